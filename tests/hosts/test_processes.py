"""What only child processes have: scripts, signals, and the end of the processes."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest

from effactor.hosts import ProcessHosts

pytestmark = pytest.mark.process

ACTORS = """
import asyncio, os, signal, sys
from dataclasses import dataclass
from effactor import Actor, ActorSystem, Message, handler

CALLS = []

@dataclass(frozen=True)
class Double(Message[object]):
    number: int

    def count(self):
        CALLS.append(self)

class Doubler(Actor[Double | str]):
    @handler
    def double(self, message: Double) -> object:
        return Double(2 * message.number)

    @handler
    def other(self, message: str) -> int:
        print(os.getpid())
        return sum(range(10**15)) if message == "for ever" else os.getpid()

    def on_stopped(self):
        print("stopped")
"""

DOUBLES = """
async def main():
    async with ActorSystem() as system:
        ref = await system.spawn(Doubler, dispatcher="process")
        for number in range(3):
            (reply := await ref.ask(Double(number))).count()
        print(reply == Double(4), len(CALLS))
"""

GUARD = '\nif __name__ == "__main__":\n    asyncio.run(main())\n'


def script(folder: Path, text: str) -> list[str]:
    (folder / "script.py").write_text(ACTORS + text)
    return [sys.executable, "-u", "-W", "error", str(folder / "script.py")]


def run(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)


def runs(pid: int) -> bool:
    """Tell whether a process exists, and is no zombie that nobody has reaped."""
    state = run(["ps", "-o", "stat=", "-p", str(pid)]).stdout.strip()
    return bool(state) and not state.startswith("Z")


PAGES = """
import pydantic

class Page[T](pydantic.BaseModel):
    item: T

class Folder(pydantic.BaseModel):
    size: int
    page: "Page[Folder] | None" = None

class Reader(Actor):
    def on_receive(self, page):
        return type(page) is Page[Folder], page.model_dump(exclude_none=True)

async def main():
    async with ActorSystem() as system:
        ref = await system.spawn(Reader, dispatcher="process")
        print(await ref.ask(Folder(size=1, page={"item": {"size": 2}}).page))
"""


def test_a_generic_model_of_a_script_keeps_its_class_and_its_fields(tmp_path: Path) -> None:
    done = run(script(tmp_path, PAGES + GUARD))
    assert (done.stdout, done.stderr) == ("(True, {'item': {'size': 2}})\n", "")


@pytest.mark.parametrize("has_file", [True, False], ids=["script", "notebook"])
def test_classes_of_the_main_module_work_and_stay_intact(tmp_path: Path, has_file: bool) -> None:
    typed = [sys.executable, "-u", "-c", ACTORS + DOUBLES + "\nasyncio.run(main())"]
    done = run(script(tmp_path, DOUBLES + GUARD) if has_file else typed)
    assert (done.stdout, done.stderr) == ("True 3\nstopped\n", "")


def test_a_script_without_the_guard_is_told_to_add_it(tmp_path: Path) -> None:
    done = run(script(tmp_path, DOUBLES + "\nasyncio.run(main())"))
    assert 'below `if __name__ == "__main__":`' in done.stderr.splitlines()[-2]


def test_without_cloudpickle_one_line_says_what_to_install(tmp_path: Path) -> None:
    done = run(script(tmp_path, DOUBLES + "\nsys.modules['cloudpickle'] = None" + GUARD))
    assert done.stderr.endswith("needs cloudpickle: install effactor with its extra `processes`\n")


def test_a_host_ignores_ctrl_c_and_sigterm_and_a_shutdown_kills_one_that_computes(
    tmp_path: Path,
) -> None:
    main = """
from effactor.hosts import ProcessHosts

if __name__ != "__main__":
    os.kill(os.getpid(), signal.SIGTERM)

async def main():
    system = ActorSystem(dispatchers={"process": ProcessHosts(grace_period=1000)})
    ref = await system.spawn(Doubler, dispatcher="process")
    os.kill(pid := await ref.ask("pid"), signal.SIGINT)
    os.kill(pid, signal.SIGTERM)
    assert await ref.ask("pid") == pid
    await ref.tell("for ever")
    await system.shutdown(timeout=0.2)
    try:
        os.waitpid(-1, os.WNOHANG)
    except ChildProcessError:
        print("no child")
"""
    done = run(script(tmp_path, main + GUARD))
    assert done.stdout.endswith("no child\n"), done.stderr


CALLER = """
import atexit, multiprocessing, subprocess, threading, time
from effactor.hosts import ProcessHosts

class Caller(Actor[object]):
    def on_receive(self, message):
        return message()
"""


def test_a_host_has_the_options_of_python_and_no_input_and_its_end_is_reported(
    tmp_path: Path,
) -> None:
    main = """
def exit_and_leave_a_fork():
    os._exit(4) if os.fork() else signal.pause()

async def main():
    async with ActorSystem() as system:
        for end in lambda: sys.exit(3), exit_and_leave_a_fork, lambda: signal.raise_signal(9):
            ref = await system.spawn(Caller, dispatcher="process")
            print(await ref.ask(lambda: (sys.warnoptions, sys.stdin.read())))
            [error] = await asyncio.gather(ref.ask(end), return_exceptions=True)
            print(type(error).__name__, str(error).rpartition("; ")[2])
            await ref.stop("now")
"""
    done = run(script(tmp_path, CALLER + main + GUARD))
    assert done.stdout.splitlines() == [
        "(['error'], '')",
        "AskLost the host exited with status 3",
        "(['error'], '')",
        "AskLost the host exited with status 4",
        "(['error'], '')",
        "AskLost the host was killed by SIGKILL, which the kernel also sends when it is out of memory",  # noqa: E501
    ], done.stderr


def test_a_host_has_its_env_and_its_children_can_be_terminated_and_it_runs_its_exit_hooks(
    tmp_path: Path,
) -> None:
    main = """
def terminate_children():
    program = subprocess.Popen(["sleep", "60"])
    program.terminate()
    fork = multiprocessing.get_context("fork").Process(target=time.sleep, args=[60])
    fork.start()
    fork.terminate()
    fork.join()
    return program.wait(), fork.exitcode

async def main():
    os.environ["AT_HOME"] = "a"
    async with ActorSystem(dispatchers={"one": ProcessHosts(env={"ON_HOST": "b"})}) as system:
        ref = await system.spawn(Caller, dispatcher="one")
        print(await ref.ask(lambda: os.environ["AT_HOME"] + os.environ["ON_HOST"]))
        print(await ref.ask(terminate_children))
        await ref.ask(lambda: atexit.register(print, "exit hook"))
    print("end")
"""
    done = run(script(tmp_path, CALLER + main + GUARD))
    assert done.stdout == "ab\n(-15, -15)\nexit hook\nend\n", done.stderr


def test_a_host_has_the_long_command_line_of_its_home(tmp_path: Path) -> None:
    main = """
import socket
socket.setdefaulttimeout(5)

async def main():
    async with ActorSystem() as system:
        ref = await system.spawn(Caller, dispatcher="process")
        print(await ref.ask(lambda: len(sys.argv)))
"""
    done = run([*script(tmp_path, CALLER + main + GUARD), *["images/a photo.jpg"] * 20_000])
    assert done.stdout == "20001\n", done.stderr


def test_a_host_whose_exit_hook_hangs_is_killed_after_the_grace_period(tmp_path: Path) -> None:
    main = """
async def main():
    async with ActorSystem(dispatchers={"one": ProcessHosts(grace_period=0.2)}) as system:
        ref = await system.spawn(Caller, dispatcher="one")
        await ref.ask(lambda: atexit.register(sum, range(10**15)))
        print(await ref.ask(os.getpid))
"""
    done = run(script(tmp_path, CALLER + main + GUARD))
    assert "did not exit within grace_period=0.2 s" in done.stderr
    assert not runs(int(done.stdout))


def test_nothing_of_a_large_message_is_kept_at_either_end(tmp_path: Path) -> None:
    main = """
import gc, time, tracemalloc

def watch():
    gc.disable()
    tracemalloc.start()

def sizes():
    # A thread of the pipe may have done its work, but not yet have returned from it.
    deadline = time.monotonic() + 10
    while tracemalloc.get_traced_memory()[0] > SIZE / 2 and time.monotonic() < deadline:
        time.sleep(0.01)
    return [round(size / SIZE) for size in tracemalloc.get_traced_memory()]

SIZE = 20 << 20

class Echo(Actor[object]):
    def on_receive(self, message):
        return message() if callable(message) else message

async def main():
    async with ActorSystem() as system:
        ref = await system.spawn(Echo, dispatcher="process")
        await ref.ask(watch)
        watch()
        await ref.ask(bytes(SIZE))
        print(await ref.ask(sizes), sizes())
"""
    done = run(script(tmp_path, main + GUARD))
    assert done.stdout == "[0, 1] [0, 2]\n", done.stderr


def test_a_host_that_computes_for_ever_ends_when_its_home_is_killed(tmp_path: Path) -> None:
    main = """
async def main():
    async with ActorSystem() as system:
        await (await system.spawn(Doubler, dispatcher="process")).ask("for ever")
"""
    with subprocess.Popen(script(tmp_path, main + GUARD), stdout=subprocess.PIPE) as home:
        try:
            assert home.stdout is not None
            host = int(home.stdout.readline())
        finally:
            home.kill()
    deadline = time.monotonic() + 30
    while runs(host):
        if time.monotonic() > deadline:
            os.kill(host, signal.SIGKILL)
            pytest.fail("the host has outlived its home")


def test_a_host_ends_with_its_lifeline_which_is_all_that_it_has_on_macos(tmp_path: Path) -> None:
    main = """
async def main():
    host = await ProcessHosts()._start()
    host._process.stdin.close()
    print(await asyncio.wait_for(host.wait(), 20))
"""
    done = run(script(tmp_path, CALLER + main + GUARD))
    assert done.stdout.startswith("was killed by SIGKILL"), done.stderr


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"size": 0}, "size must be .* got 0"),
        ({"grace_period": 0}, "grace_period must be .* got 0"),
        ({"handler_timeout": -1}, "handler_timeout must be .* or None, got -1"),
        ({"env": ["A"]}, "env must map names to strings.* got a list"),
        ({"env": {"A": 1}}, "env must map names to strings.* got int for 'A'"),
        ({"env": {"A=B": "1"}}, "env has the variable 'A=B'"),
    ],
)
def test_a_bad_option_is_named_at_once(options: dict[str, Any], text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=f"ProcessHosts: {text}"):
        ProcessHosts(**options)


def test_neither_a_host_nor_its_home_opens_a_port(tmp_path: Path) -> None:
    main = """
import psutil

async def main():
    async with ActorSystem() as system:
        ref = await system.spawn(Doubler, dispatcher="process")
        for pid in os.getpid(), await ref.ask("pid"):
            # The two ends of a pair of sockets have no address to which others could connect.
            sockets = psutil.Process(pid).net_connections("all")
            assert sockets
            assert not any(each.laddr for each in sockets), sockets
"""
    done = run(script(tmp_path, main + GUARD))
    assert done.stderr == ""
    assert done.returncode == 0
