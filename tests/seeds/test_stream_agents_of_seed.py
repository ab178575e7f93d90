"""The programs of Faust's guide "Agents" run with only their import lines changed."""

from __future__ import annotations

import asyncio
import sys
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest
from foreign_code import blocks

from effactor.errors import ActorStopped, MessageDropped

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from kafka_node import KafkaAddress
    from worlds import World

    from effactor import ActorSystem

NAMES = ("agent", "send_to_agent", "noagents", "groupby")
PROGRAMS = blocks(Path(__file__).with_name("stream_agents.txt"))


@pytest.fixture
def example(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[str], Any]]:
    """Import a program as a module of the package `examples`."""
    package = tmp_path / "examples"
    package.mkdir()
    for name, code in zip(NAMES, PROGRAMS, strict=True):
        ours = code.replace("import faust\n", "")
        (package / f"{name}.py").write_text(f"from effactor import stream_agents as faust\n{ours}")
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    yield lambda name: import_module(f"examples.{name}")
    for name in [name for name in sys.modules if name.partition(".")[0] == "examples"]:
        del sys.modules[name]


def test_an_agent_adds_numbers_for_whoever_asks(
    world: World, example: Callable[[str], Any], capsys: pytest.CaptureFixture[str]
) -> None:
    async def body(_: ActorSystem) -> None:
        program = example("send_to_agent")
        with pytest.raises(ActorStopped, match="agent-example has not started"):
            await program.send_value()
        async with example("agent").app:
            await program.send_value()

    world.run(body)
    assert capsys.readouterr().out == "8\n"


@pytest.mark.process
@pytest.mark.parametrize("server", ["kafka_server"])
async def test_an_agent_adds_numbers_for_another_process(
    server: str,
    request: pytest.FixtureRequest,
    example: Callable[[str], Any],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("EFFACTOR_BROKER", request.getfixturevalue(server).url)
    async with example("agent").app:
        script = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "examples.send_to_agent"),
            cwd=tmp_path,
            stdout=asyncio.subprocess.PIPE,
        )
        printed, _ = await script.communicate()
    assert printed == b"8\n"


def test_a_stream_needs_no_agent(
    world: World, example: Callable[[str], Any], capsys: pytest.CaptureFixture[str]
) -> None:
    async def body(_: ActorSystem) -> None:
        program = example("noagents")
        running = asyncio.create_task(program.start_streams())
        await asyncio.sleep(1)  # until the stream waits for events
        await program.topic.send(value={"a": 1})
        await program.app.stop()
        await running

    world.run(body)
    assert capsys.readouterr().out == "Received: {'a': 1}\n"


async def test_transfers_are_grouped_by_account(
    world: World, example: Callable[[str], Any]
) -> None:
    program = example("groupby")
    async with program.app:
        # This error shows that the agent has handled the event.
        with pytest.raises(MessageDropped, match="the agent sent no reply"):
            await program.stream.ask(program.BankTransfer("a", 1.5))


async def test_the_other_programs_run_on_kafka(
    kafka_server: KafkaAddress,
    example: Callable[[str], Any],
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setenv("EFFACTOR_BROKER", kafka_server.url)
    program = example("noagents")
    running = asyncio.create_task(program.start_streams())
    async with asyncio.timeout(60):
        while "Received: {'a': 1}\n" not in capsys.readouterr().out:  # its stream begins now
            await asyncio.sleep(0.1)
            await program.topic.send(value={"a": 1})
    await program.app.stop()
    await running

    program = example("groupby")
    async with program.app:
        with pytest.raises(MessageDropped, match="the agent sent no reply"):
            await program.stream.ask(program.BankTransfer("a", 1.5))
