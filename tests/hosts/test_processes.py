"""What only child processes have: scripts, signals, and the end of the processes."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from effactor.interpreters import ProcessHosts

pytestmark = pytest.mark.slow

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


def run(command: list[str]) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=120)


def runs(pid: int) -> bool:
    """Tell whether a process exists, and is no zombie that nobody has reaped."""
    state = run(["ps", "-o", "stat=", "-p", str(pid)]).stdout.strip()
    return bool(state) and not state.startswith("Z")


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
    assert done.stderr.endswith("needs cloudpickle: pip install 'effactor[processes]'\n")


def test_a_host_ignores_ctrl_c_and_a_shutdown_kills_one_that_computes(tmp_path: Path) -> None:
    main = """
async def main():
    system = ActorSystem()
    ref = await system.spawn(Doubler, dispatcher="process")
    os.kill(pid := await ref.ask("pid"), signal.SIGINT)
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


def test_a_host_has_the_options_of_python_and_no_input_and_its_end_is_noticed(
    tmp_path: Path,
) -> None:
    main = """
class Caller(Actor[object]):
    def on_receive(self, message):
        return message()

async def main():
    async with ActorSystem() as system:
        ref = await system.spawn(Caller, dispatcher="process")
        print(await ref.ask(lambda: (sys.warnoptions, sys.stdin.read())))
        for end in sys.exit, lambda: os._exit(1) if os.fork() else signal.pause():
            [error] = await asyncio.gather(ref.ask(end), return_exceptions=True)
            print(type(error).__name__, await ref.ask(int))
"""
    done = run(script(tmp_path, main + GUARD))
    assert done.stdout == "(['error'], '')\nAskLost 0\nAskLost 0\n", done.stderr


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


def test_the_size_is_at_least_one() -> None:
    with pytest.raises(ValueError, match=r"ProcessHosts: size must be .* got 0"):
        ProcessHosts(0)
