"""The guide to the chat service quotes its example, whose own tests run that code."""

from contextlib import suppress
from textwrap import indent
from typing import Final

import pytest
from fragments import DOCS, blocks, fragment

from effactor import ActorSystem, Do, free_call, free_wait_for_signal, program
from effactor.durable import Durable
from effactor.errors import RunCancelled, RunStuck, Unencodable
from effactor.interpreters import simulate

EXCERPTS: Final = [
    ("chat_service.py", fragment("agents/chat-service.md", "new_row = insert")),
    ("chat_workflow.py", fragment("agents/chat-service.md", "@program\ndef answer")),
    ("chat_agent.py", fragment("agents/chat-service.md", "class Assistant")),
    ("chat_service.py", fragment("agents/chat-service.md", "async for entry")),
    ("chat_agent.py", fragment("agents/chat-service.md", "async def call_with_key")),
    ("chat_workflow.py", fragment("agents/chat-service.md", "@program\ndef ask_user")),
    ("chat_workflow.py", fragment("agents/chat-service.md", "@program\ndef take_turn")),
    *(("page/chat.js", code) for code in blocks("agents/chat-service.md", "js")),
]


@pytest.mark.parametrize(("file", "code"), EXCERPTS, ids=[file for file, _ in EXCERPTS])
def test_an_excerpt_is_in_the_example(file: str, code: str) -> None:
    source = (DOCS / "examples/chat" / file).read_text("utf-8")
    assert any(indent(code, " " * depth) in source for depth in (0, 2, 4, 8))


@pytest.mark.parametrize(
    ("photo", "error"),
    [(bytes(800_000), Unencodable), (800_000, RunStuck)],
    ids=["argument", "result"],
)
def test_a_photo_does_not_fit_into_a_run(photo: bytes | int, error: type[Exception]) -> None:
    @program
    def look(photo_or_size: bytes | int) -> Do[None]:
        yield from free_call(bytes, photo_or_size)

    async def main() -> None:
        async with ActorSystem() as system, Durable(system, "runs.db", [look]) as durable:
            await durable.run(look(photo), id="turn")

    assert isinstance(simulate(main).error, error)


def test_a_turn_that_is_stopped_before_a_worker_has_it_runs_its_cleanup() -> None:
    states: list[str] = []

    @program
    def turn() -> Do[None]:
        yield from free_wait_for_signal("never").on_error(free_call(states.append, "stopped"))

    async def main() -> None:
        async with ActorSystem() as system:
            client = Durable(system, "runs.db", [turn])
            await client.start(turn(), id="turn")
            await client.cancel("turn")
            async with Durable(system, "runs.db", [turn]) as durable:
                with suppress(RunCancelled):
                    await durable.result("turn")

    assert simulate(main).ok
    assert states == ["stopped"]
