"""The real service, with the scripted model and the bank's MCP server."""

import sqlite3
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from uuid import uuid4

import pytest

from demo_chat import Server, text_of

pytestmark = pytest.mark.process


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    # The service must ignore these variables, which a shell may have for other programs.
    unasked = {"OPENAI_API_KEY": "secret", "OPENAI_BASE_URL": "http://127.0.0.1:1/v1"}
    with closing(Server(tmp_path_factory.mktemp("chat"), CHAT_MODEL="", **unasked)) as running:
        yield running


@pytest.fixture
def turns() -> str:
    return f"/chats/{uuid4()}/turns"


def ask(server: Server, turn: str, question: str) -> str:
    assert server.put(turn, question=question) == 202
    return text_of(server.events(turn))


def test_a_later_turn_has_the_history_of_its_own_chat(server: Server, turns: str) -> None:
    ask(server, f"/chats/{uuid4()}/turns/1", "Another chat")
    questions = {1: "My balance?", 2: "Thanks", 3: "Bye"}
    answers = [ask(server, f"{turns}/{number}", text) for number, text in questions.items()]
    assert answers[0].startswith("You have ")
    assert answers[1] == 'This is question 2, and you began with "My balance?".'
    assert answers[2] == 'This is question 3, and you began with "My balance?".'
    assert [turn["answer"] for turn in server.client.get(turns).json()] == answers


def test_a_reader_continues_after_its_last_event(server: Server, turns: str) -> None:
    turn = f"{turns}/1"
    server.put(turn, question="Hello")
    events = list(server.events(turn))
    assert list(server.events(turn, after=3)) == events[3:]
    assert [event.type for event in server.events(turn, after=999)] == ["reset", "end"]


def test_only_the_first_decision_counts_and_only_for_its_call(server: Server, turns: str) -> None:
    turn = f"{turns}/1"
    server.put(turn, question="Pay Ada 30 and pay Ada 40")
    first = server.next_approval(turn)
    assert first.data["args"] == {"recipient": "Ada", "euros": 30}
    assert server.payments_to("Ada") == []
    for approved in (True, True, False):
        assert server.put(f"{turn}/approvals/{first.data['id']}", approved=approved) == 202
    second = server.next_approval(turn, after=first.number)
    for approved in (False, True):
        server.put(f"{turn}/approvals/{second.data['id']}", approved=approved)
    assert "denied" in text_of(server.events(turn))
    assert server.payments_to("Ada") == [30]


def test_a_double_submit_is_one_turn(server: Server, turns: str) -> None:
    turn = f"{turns}/1"
    with ThreadPoolExecutor() as pool:
        requests = [pool.submit(server.put, turn, question="Pay Bob 5") for _ in range(2)]
    assert [request.result() for request in requests] == [202, 202]
    assert server.put(turn, question="Pay Bob 6") == 409
    assert server.put(f"{turns}/2", question="Pay Bob 5") == 409
    server.put(f"{turn}/approvals/{server.next_approval(turn).data['id']}", approved=True)
    answer = text_of(server.events(turn))
    assert ask(server, turn, "Pay Bob 5") == answer
    assert len(server.client.get(turns).json()) == 1
    assert server.payments_to("Bob") == [5]


def test_a_cancelled_turn_pays_nothing_and_the_chat_continues(server: Server, turns: str) -> None:
    turn = f"{turns}/1"
    server.put(turn, question="Pay Eve 7")
    approval = server.next_approval(turn)
    server.put(f"{turn}/cancellation")
    [end] = server.events(turn, after=approval.number)
    assert end.data["state"] == "stopped"
    assert server.put(f"{turn}/approvals/{approval.data['id']}", approved=True) == 409
    assert ask(server, f"{turns}/2", "Hello") == 'This is question 1, and you began with "Hello".'
    assert server.payments_to("Eve") == []


def test_a_call_that_fails_after_paying_is_repeated_with_its_key(
    server: Server, turns: str
) -> None:
    turn = f"{turns}/1"
    server.put(turn, question="Pay Kim 9")
    approval = server.next_approval(turn)
    with closing(sqlite3.connect(server.folder / "bank.db")) as bank:
        # FAIL raises an error, but keeps the new row.
        bank.execute(
            "CREATE TRIGGER fault AFTER INSERT ON payments WHEN new.recipient = 'Kim' "
            "BEGIN SELECT RAISE(FAIL, 'the receipt was lost'); END"
        )
    server.put(f"{turn}/approvals/{approval.data['id']}", approved=True)
    assert text_of(server.events(turn)).startswith("The bank has paid 9 euros to Kim.")
    assert server.payments_to("Kim") == [9]


def test_an_unknown_turn_is_refused(server: Server, turns: str) -> None:
    assert server.client.get(f"{turns}/1/events").status_code == 404
    assert server.put(f"{turns}/2", question="Hello") == 404
    assert server.put(f"{turns}/1/cancellation") == 409


@pytest.mark.parametrize(("host", "status"), [("localhost:8000", 200), ("evil.example", 400)])
def test_only_our_own_host_is_served(server: Server, turns: str, host: str, status: int) -> None:
    for path in ("/", turns):
        assert server.client.get(path, headers={"Host": host}).status_code == status


def test_a_long_question_is_refused(server: Server, turns: str) -> None:
    assert server.put(f"{turns}/1", question="a" * 10_001) == 422


@pytest.mark.parametrize("question", [r'"Hello \ud83d"', r'["\ud83d"]', "NaN"])
def test_a_question_that_cannot_be_encoded_is_refused(
    server: Server, turns: str, question: str
) -> None:
    body = f'{{"question": {question}}}'
    headers = {"Content-Type": "application/json"}
    assert server.client.put(f"{turns}/1", content=body, headers=headers).status_code == 422
    assert server.client.get(turns).json() == []
