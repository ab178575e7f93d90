"""The chat example in a real browser, with an API key for a fake OpenAI-compatible server."""

import json
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import Queue
from typing import TYPE_CHECKING, Any, Final
from uuid import uuid4

import pytest
from browsers import axe_violations, chromium, watched_page
from endpoints import END, STREAMED, event
from waiting import TIMEOUT

from demo_chat import Server

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page

pytestmark = pytest.mark.process

PAYMENT: Final = {"name": "pay", "arguments": json.dumps({"recipient": "Ada", "euros": 30})}
CALL: Final = {"index": 0, "id": "call_0", "type": "function", "function": PAYMENT}
PAY_ADA: Final = event(None, delta={"tool_calls": [CALL]})


class ModelRequest(BaseHTTPRequestHandler):
    """A request that the test answers part by part. It stays open until its client leaves."""

    server: FakeOpenAI
    body: dict[str, Any]

    def do_POST(self) -> None:
        self.body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.client_has_left = threading.Event()
        self.server.requests.put(self)
        try:
            self.rfile.read()
        finally:
            self.client_has_left.set()

    def write(self, *parts: str) -> None:
        for part in parts:
            self.wfile.write(part.encode())


class FakeOpenAI(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), ModelRequest)
        self.requests = Queue[ModelRequest]()

    def answer(self, *parts: str) -> ModelRequest:
        """Wait for the next request, and begin its response."""
        request = self.requests.get(timeout=TIMEOUT)
        request.write(f"HTTP/1.0 200 OK\r\nContent-Type: {STREAMED}\r\n\r\n", *parts)
        return request

    def refuse(self, status: str = "401 Unauthorized", error: object = None) -> None:
        request = self.requests.get(timeout=TIMEOUT)
        body = json.dumps({"error": error})
        head = f"Content-Type: application/json\r\nContent-Length: {len(body)}"
        request.write(f"HTTP/1.0 {status}\r\n{head}\r\n\r\n{body}")


@pytest.fixture(scope="module")
def model() -> Iterator[FakeOpenAI]:
    with FakeOpenAI() as fake:
        threading.Thread(target=fake.serve_forever).start()
        yield fake
        fake.shutdown()


@pytest.fixture(scope="module")
def server(model: FakeOpenAI, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    running = Server(
        tmp_path_factory.mktemp("chat"),
        OPENAI_API_KEY="for another program",
        CHAT_API_KEY="of-a-test",
        CHAT_URL=f"http://127.0.0.1:{model.server_port}/v1",
        CHAT_MODEL="small",
        NO_PROXY="127.0.0.1",
    )
    with closing(running):
        yield running


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as launched:
        yield launched


def click(page: Page, button: str) -> None:
    page.get_by_role("button", name=button).click()


def send(page: Page, question: str) -> None:
    page.get_by_label("Message").fill(question)
    page.get_by_role("button", name="Send").dblclick()


def texts(page: Page) -> list[str]:
    return page.locator(".text:visible").all_inner_texts()


def wait_for_end(page: Page) -> None:
    page.locator("#send:enabled").wait_for()


def test_after_a_kill_and_a_reload_the_answer_appears_once_and_the_tool_has_paid_once(
    browser: Browser, server: Server, model: FakeOpenAI
) -> None:
    # Not `watched_page`, because the browser logs the broken connection as an error.
    with browser.new_context() as context:
        context.set_default_timeout(TIMEOUT * 1000)
        errors: list[object] = []
        context.on("weberror", lambda error: errors.append(error.error))
        page = context.new_page()
        page.goto(server.url)
        send(page, "Pay Ada 30 euros")
        first = model.answer(event("One moment."), PAY_ADA, END)
        assert first.headers["Authorization"] == "Bearer of-a-test"
        assert first.body["model"] == "small"
        click(page, "Approve")
        model.answer(event("I have "), event("sent the"))
        never_reloaded = context.new_page()
        never_reloaded.goto(page.url)
        for tab in (page, never_reloaded):
            tab.get_by_text("I have sent the").wait_for()

        with server.killed():
            page.get_by_text("Reconnecting").wait_for()
        page.reload()
        repetition = model.answer(event("Ada has "), event("her <b>30</b>"))
        # The end replaces the text with the saved answer, which would hide a wrong stream.
        for tab in (page, never_reloaded):
            tab.get_by_text("her <b>30</b>").wait_for()
            assert texts(tab) == ["One moment.", "Ada has her <b>30</b>"]
            assert tab.locator(".approval .note").all_inner_texts() == ["Approved"]

        repetition.write(event(" euros."), END)
        wait_for_end(page)
        page.reload()
        for tab in (page, never_reloaded):
            wait_for_end(tab)
            assert tab.locator(".question").all_inner_texts() == ["Pay Ada 30 euros"]
            assert texts(tab) == ["One moment.\n\nAda has her <b>30</b> euros."]
    assert server.payments_to("Ada") == [30]
    assert model.requests.empty()
    assert errors == []


def test_a_user_rejects_a_payment_and_stops_the_next_answer(
    browser: Browser, server: Server, model: FakeOpenAI
) -> None:
    with watched_page(browser) as page:
        page.goto(server.url)
        earlier_payments = server.payments_to("Ada")
        send(page, "Pay Ada 30 euros")
        model.answer(PAY_ADA, END)
        page.get_by_text("euros: 30").wait_for()
        assert axe_violations(page) == []
        # The second half of a double click, which was meant for an earlier approval.
        page.get_by_role("button", name="Approve").dispatch_event("click", {"detail": 2})
        click(page, "Reject")
        model.answer(event("I have paid nothing."), END)
        wait_for_end(page)
        assert server.payments_to("Ada") == earlier_payments

        send(page, "Why?")
        request = model.answer(event("Because"))
        roles = [message["role"] for message in request.body["messages"]]
        assert roles == ["system", "user", "assistant", "tool", "assistant", "user"]
        page.get_by_text("Because").wait_for()
        click(page, "Stop")
        page.get_by_text("Stopped.").wait_for()
        assert request.client_has_left.wait(TIMEOUT)


@pytest.mark.parametrize("repair", ["resume", "fail", "Stop"])
def test_the_page_follows_a_stuck_turn_to_its_end(
    browser: Browser, server: Server, model: FakeOpenAI, repair: str
) -> None:
    with watched_page(browser) as page:
        page.goto(server.url)
        send(page, "Hello")
        model.refuse()
        page.get_by_text("The assistant has a problem").wait_for()
        if repair == "Stop":
            click(page, "Stop")
        else:
            run = page.url.partition("chat=")[2] + "/1"
            command = [sys.executable, "-m", "effactor", "runs", repair, "runs.db", run]
            subprocess.run(command, cwd=server.folder, check=True, timeout=TIMEOUT)
        if repair == "resume":
            model.answer(event("Hello again."), END)
        wait_for_end(page)
        assert texts(page) == (["Hello again."] if repair == "resume" else [])
        assert page.get_by_role("status").inner_text() == ""


# What llama.cpp's server answers if the messages do not fit into its context.
FULL_IN_LLAMA_CPP: Final = {
    "code": 400,
    "message": "request (731 tokens) exceeds the available context size (512 tokens)",
    "type": "exceed_context_size_error",
    "n_prompt_tokens": 731,
    "n_ctx": 512,
}
AT_THE_LIMIT: Final = event(None, delta={}, finish_reason="length") + "data: [DONE]\n\n"


def test_a_full_context_or_a_long_answer_ends_the_turn_and_the_chat_continues(
    browser: Browser, server: Server, model: FakeOpenAI
) -> None:
    refusals = [
        (FULL_IN_LLAMA_CPP, "This chat is too long"),
        ({"code": "context_length_exceeded", "message": "too long"}, "This chat is too long"),
        ({"message": "the prompt was filtered"}, "The model could not answer"),
    ]
    half_a_call = {**CALL, "function": {"name": "pay", "arguments": '{"recipient": "A'}}
    beginnings = [event("Once upon a"), event(None, delta={"tool_calls": [half_a_call]})]
    with watched_page(browser) as page:
        page.goto(server.url)
        answers = page.locator(".answer")
        for number, (error, sentence) in enumerate(refusals):
            send(page, "Hello")
            model.refuse("400 Bad Request", error)
            answers.nth(number).get_by_text(sentence).wait_for()
        for number, beginning in enumerate(beginnings, len(refusals)):
            send(page, "Write a book")
            model.answer(beginning, AT_THE_LIMIT)
            answers.nth(number).get_by_text("The answer was cut off").wait_for()

        send(page, "Be brief")
        request = model.answer(event("Yes."), END)
        assert [message["content"] for message in request.body["messages"][1:]] == ["Be brief"]
        wait_for_end(page)
        assert texts(page) == ["Yes."]
    assert model.requests.empty()


def test_arguments_that_the_bank_refuses_end_the_turn(server: Server, model: FakeOpenAI) -> None:
    payment = {"name": "pay", "arguments": json.dumps({"recipient": "Ada", "euros": 1.5})}
    turn = f"/chats/{uuid4()}/turns/1"
    server.put(turn, question="Pay Ada 1.50")
    model.answer(event(None, delta={"tool_calls": [{**CALL, "function": payment}]}), END)
    approval = server.next_approval(turn)
    server.put(f"{turn}/approvals/{approval.data['id']}", approved=True)
    *_, last = server.events(turn)
    assert last.type == "end"
    assert last.data["answer"].startswith("The bank did not understand")
