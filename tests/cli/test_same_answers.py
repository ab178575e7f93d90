"""`Durable`, `DurableClient`, the command and the web page answer each verb alike.

tests/durable/in_django/test_project.py checks the same table through Django.
"""

import asyncio
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
from operator_situations import Answer, answer_of_command, answer_of_method, fill, wrong_answers
from shell import Shell
from ui_clients import OWN_ORIGIN, hidden_fields, links, text_of, viewing

from effactor import ActorSystem
from effactor.durable import Durable, DurableClient
from effactor.errors import RunStuck

pytestmark = pytest.mark.process


@pytest.fixture(params=["sqlite", "postgres"])
def where(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    database = str(tmp_path / "shop.db")
    if request.param == "postgres":
        database = str(request.getfixturevalue("postgres_server").new_schema())
    asyncio.run(fill(database))
    return database


@pytest.fixture
def client(where: str) -> Iterator[DurableClient]:
    opened = DurableClient(where, [])
    yield opened
    opened.close()


def test_durable_gives_the_answers_of_the_table(where: str) -> None:
    async def apply(verb: str, run: str) -> None:
        async with ActorSystem() as system:
            await getattr(Durable(system, where, []), verb)(run)

    def call(verb: str, run: str) -> None:
        asyncio.run(apply(verb, run))

    assert wrong_answers(lambda verb, run: answer_of_method(partial(call, verb), run)) == []


def test_a_client_gives_the_answers_of_the_table(client: DurableClient) -> None:
    with pytest.raises(RunStuck, match="waits for the run 'child-of-inner-grandparent-1'"):
        client.result("grandparent-1", timeout=60)
    assert wrong_answers(lambda verb, run: answer_of_method(getattr(client, verb), run)) == []


def test_the_command_gives_the_answers_of_the_table(where: str, shell: Shell) -> None:
    def ask(verb: str, run: str) -> Answer:
        said = shell.effactor("runs", verb, where, run, "--yes")
        assert "Traceback" not in said.err
        return answer_of_command(said.status, said.out + said.err)

    assert wrong_answers(ask) == []


def test_the_page_gives_the_answers_of_the_table_and_foretells_them(where: str) -> None:
    async def ask(verb: str, run: str) -> Answer:
        async with viewing(where) as web:
            is_offered = bool(links(await web.get(f"run?id={run}"), f"{verb}?"))
            confirmation = await web.get(f"{verb}?id={run}")
            form = hidden_fields(confirmation)
            reply = await web.post(f"{verb}?id={run}", data=form, headers=OWN_ORIGIN)
        answer = {
            303: Answer("done"),
            202: Answer("waiting", text_of(reply)),
            409: Answer("refused", text_of(reply)),
        }[reply.status_code]
        assert is_offered == (answer.kind != "refused")
        assert ("<button" in confirmation.text) == is_offered
        assert ("but the run stays stuck" in text_of(confirmation)) == (answer.kind == "waiting")
        return answer

    assert wrong_answers(lambda verb, run: asyncio.run(ask(verb, run))) == []
