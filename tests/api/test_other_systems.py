"""What differs on Windows and macOS, imitated on any system."""

import asyncio
import re
import subprocess
import sys
from collections.abc import Callable, Generator
from contextlib import redirect_stdout
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from html import unescape
from io import BytesIO, StringIO, TextIOWrapper
from pathlib import Path
from typing import Any, Final, cast
from unittest.mock import Mock

import pytest

from effactor import Actor, ActorRef, ActorSystem, free_ask, free_now, free_spawn, program
from effactor._internal.output_encoding import encodable, encodable_mermaid
from effactor._internal.unix_time import utc_datetime
from effactor.agents import AgentActor
from effactor.errors import EscapedEffect
from effactor.flow import agent, to_mermaid
from effactor.hosts import ProcessHosts
from effactor.interpreters import Simulation, dry_run, explore, simulate
from effactor.testing import crash_sweep
from effactor.traces import Trace
from effactor_interpreters.durable.records.damage import EARLIEST_TIME
from effactor_interpreters.durable.records.events import LATEST_TIME
from effactor_interpreters.simulation.drivers import libpq
from effactor_interpreters.simulation.servers.proxies import connect_to

ROOT: Final = Path(__file__).parents[2]
CODE_PAGES: Final = ["cp1252", "cp437", "ascii"]


def pipe(encoding: str) -> TextIOWrapper[BytesIO]:
    return TextIOWrapper(BytesIO(), encoding, newline="\n", write_through=True)


def printed(make: Callable[[], object], encoding: str) -> str:
    with pipe(encoding) as stream, redirect_stdout(stream):
        print(make())  # noqa: T201
        return stream.buffer.getvalue().decode(encoding)


def tea_order() -> Trace:
    order = free_ask(ActorRef.at("/shop"), "thé 茶")
    return dry_run(order.then(order), answers={str: 1})


class Shop(Actor[str]):
    def on_receive(self, message: str) -> str:
        return message


@program
def reads_the_clock() -> Generator[Any, Any]:
    yield from free_now()


async def sold_out(sim: Simulation) -> None:
    shop = await sim.system.spawn(Shop, "茶")
    raise LookupError(await shop.ask("茶"))


@pytest.mark.parametrize(
    ("encoding", "lines"),
    [
        ("utf-8", ["├─ ask /shop 'thé 茶'", "│  └─ replies 1"]),
        ("cp437", ["├─ ask /shop 'thé \\u8336'", "│  └─ replies 1"]),
        ("cp1252", ["+- ask /shop 'thé \\u8336'", "|  `- replies 1"]),
        ("ascii", ["+- ask /shop 'th\\xe9 \\u8336'", "|  `- replies 1"]),
    ],
)
def test_a_trace_loses_only_the_characters_that_stdout_lacks(
    encoding: str, lines: list[str]
) -> None:
    assert printed(tea_order, encoding).splitlines()[1:3] == lines


@pytest.mark.parametrize("stdout", [None, StringIO()], ids=["none", "StringIO"])
def test_a_stdout_without_an_encoding_changes_no_trace(stdout: StringIO | None) -> None:
    with redirect_stdout(stdout):
        assert "├─ ask /shop 'thé 茶'" in str(tea_order())


@pytest.mark.parametrize("encoding", CODE_PAGES)
def test_the_pictures_of_a_trace_can_be_printed(encoding: str) -> None:
    trace = tea_order()
    assert "#33590;" in printed(trace.to_mermaid, encoding)
    assert unescape(printed(trace.to_html, encoding)) == unescape(printed(trace.to_html, "utf-8"))


def test_a_diagram_keeps_its_own_ampersands() -> None:
    diagram = partial(encodable_mermaid, "a & b: &#35;茶&")
    assert printed(diagram, "ascii") == "a & b: &#35;#33590;&\n"


@pytest.mark.parametrize("encoding", CODE_PAGES)
def test_the_picture_of_a_flow_can_be_printed(encoding: str) -> None:
    flow: Any = agent(cast("Any", type("茶", (AgentActor,), {})))
    assert "#33590;" in printed(partial(to_mermaid, flow), encoding)


@pytest.mark.parametrize("encoding", CODE_PAGES)
def test_a_failure_can_be_printed_and_its_files_keep_all_characters(
    encoding: str, tmp_path: Path
) -> None:
    verdict = explore(sold_out, 1)
    failure = verdict.failure
    assert failure is not None
    assert "LookupError: \\u8336" in printed(lambda: verdict, encoding)
    assert "LookupError: \\u8336" in printed(lambda: failure, encoding)
    assert "#33590;" in printed(partial(failure.diagram, tmp_path / "diagram"), encoding)
    assert "&#33590;" in printed(partial(failure.html, tmp_path / "page"), encoding)
    assert "茶" in (tmp_path / "diagram").read_text(encoding="utf-8")
    assert "\\u8336" not in (tmp_path / "page").read_text(encoding="utf-8")


def test_a_verdict_without_a_failure_can_be_printed() -> None:
    for verdict in explore(free_now(), 1), crash_sweep(reads_the_clock()):
        with_warning = replace(verdict, warnings=("茶",))
        assert "warning: \\u8336" in printed(partial(str, with_warning), "cp1252")


async def test_a_dump_uses_the_encoding_of_its_file() -> None:
    async with ActorSystem("茶") as system:
        with pipe("cp1252") as file:
            system.dump(file)
            assert b"\\u8336" in file.buffer.getvalue()


def test_the_lines_of_a_tree_follow_the_encoding_of_their_own_file() -> None:
    with pipe("utf-8") as stdout, pipe("cp1252") as file, redirect_stdout(stdout):
        assert encodable("└─ shop", file) == "`- shop"


@pytest.mark.parametrize("dispatcher", ["process", "images"])
def test_child_processes_as_hosts_are_refused_on_windows(dispatcher: str) -> None:
    async def main() -> None:
        async with ActorSystem(dispatchers={"images": ProcessHosts(2)}) as system:
            with pytest.MonkeyPatch.context() as patch:
                patch.setattr(sys, "platform", "win32")
                with pytest.raises(RuntimeError, match='on Windows; use dispatcher="thread"'):
                    await system.spawn(Shop, dispatcher=dispatcher)

    asyncio.run(main())


def test_hosts_can_be_simulated_on_windows(monkeypatch: pytest.MonkeyPatch) -> None:
    order = free_spawn(Shop, dispatcher="process").bind(lambda shop: free_ask(shop, "tea"))
    simulate(order)  # this loads the simulator's modules for the real system
    monkeypatch.setattr(sys, "platform", "win32")
    assert simulate(order).value == "tea"


def test_what_needs_a_unix_socket_is_refused_on_windows(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "platform", "win32")
    with pytest.raises(EscapedEffect, match="on Windows, use the driver asyncpg"):
        libpq._Relays(Mock())
    with pytest.raises(OSError, match="on Windows; name a host and a port"):
        connect_to(Mock(address="/run/redis.sock"))


WITHOUT_UNIX_SOCKETS: Final = """
import socket
del socket.AF_UNIX
from effactor.interpreters import simulate

async def scenario():
    one, other = socket.socketpair()
    with one, other:
        one.send(b"tea")
        return other.recv(3)

run = simulate(scenario)
assert run.value == b"tea", run.error
"""


@pytest.mark.process
def test_a_pair_of_sockets_can_be_simulated_without_unix_sockets() -> None:
    subprocess.run([sys.executable, "-c", WITHOUT_UNIX_SOCKETS], check=True)


def test_each_time_that_a_run_can_store_can_be_shown() -> None:
    assert utc_datetime(LATEST_TIME) == datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
    assert utc_datetime(EARLIEST_TIME).year == 68


def test_the_shell_of_the_makefile_is_none_that_the_make_of_macos_bypasses() -> None:
    [shell] = re.findall(r"(?m)^SHELL := (.*)", (ROOT / "Makefile").read_text(encoding="utf-8"))
    assert shell not in {"/bin/sh", "/bin/bash", "/bin/dash", "/bin/zsh", "/usr/local/bin/ash"}
