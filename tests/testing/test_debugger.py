"""`q` in the debugger ends all runs at once, wherever the breakpoint is."""

import asyncio
import pdb  # noqa: T100
import subprocess
import sys
from bdb import BdbQuit
from collections.abc import Iterator
from contextlib import suppress
from io import StringIO
from pathlib import Path
from typing import override

import pytest
from hypothesis import given
from racing_scenarios import count

from effactor import Actor, Do, free_call, free_sleep, free_tell, program
from effactor.interpreters import Simulation, explore
from effactor.testing import World, crash_sweep, worlds
from effactor_interpreters.simulation.sandbox.threads.scheduler import current_threads


class User:
    """Types the same command at each prompt of pdb."""

    def __init__(self) -> None:
        self.command = "q"
        self.debugger = pdb.Pdb
        self._screen = StringIO()

    def stop(self) -> None:
        keys = StringIO(f"{self.command}\n")
        self.debugger(stdin=keys, stdout=self._screen, nosigint=True).set_trace()

    @property
    def prompts(self) -> int:
        return self._screen.getvalue().count("(Pdb)")


@pytest.fixture
def user() -> Iterator[User]:
    trace = sys.gettrace()  # pdb removes that of a coverage tool
    yield User()
    sys.settrace(trace)


PLACES = ["handler", "async handler", "start", "stop", "body", "task", "thread", "always", "test"]


@pytest.mark.parametrize("is_caught", [False, True])
@pytest.mark.parametrize("place", [*PLACES, "cleanup"])
def test_one_q_ends_the_search(user: User, place: str, is_caught: bool) -> None:
    runs: list[None] = []

    def reach(here: str) -> bool:
        for _ in range(2 if here == place else 0):
            with suppress(BaseException) if is_caught else suppress(KeyError):
                user.stop()
        return True

    class Plain(Actor[str]):
        @override
        def on_receive(self, message: str) -> None:
            reach("handler")

    class Waiting(Actor[str]):
        @override
        async def on_started(self) -> None:
            reach("start")

        @override
        async def on_receive(self, message: str) -> None:
            await asyncio.sleep(0)
            reach("async handler")

        @override
        async def on_stopped(self) -> None:
            reach("stop")

    @program
    def body() -> Do[None]:
        yield from free_sleep(1)
        reach("body")

    async def background() -> None:
        reach("task")
        try:
            await asyncio.Event().wait()
        finally:
            reach("cleanup")

    async def scenario(sim: Simulation) -> None:
        runs.append(None)
        sim.allow(Exception)  # so the supervisor restarts an actor that fails
        sim.always(lambda: reach("always"))
        sim.run_all([free_tell(sim.spawn(Plain), "go"), free_tell(sim.spawn(Waiting), "go")])
        sim.run_all([body(), body()])
        tasks = [asyncio.create_task(background()) for _ in range(2)]
        await asyncio.gather(*(asyncio.to_thread(reach, "thread") for _ in tasks))
        reach("test")

    with pytest.raises(BdbQuit):
        explore(scenario, 5)
    assert user.prompts == 1
    assert len(runs) == 1


@pytest.mark.search
def test_one_q_ends_each_stage_of_the_analysis(user: User) -> None:
    runs: list[None] = []
    first_stop = sys.maxsize

    def scenario(sim: Simulation) -> None:
        runs.append(None)
        if len(runs) >= first_stop:
            user.stop()
        assert count(sim, 2) == 2

    assert not explore(scenario).ok
    for first_stop in range(1, len(runs) + 1):
        runs.clear()
        with pytest.raises(BdbQuit):
            explore(scenario)
        assert len(runs) == first_stop


def test_a_debugger_may_quit_with_system_exit_as_in_python_3_14(user: User) -> None:
    class Exiting(pdb.Pdb):
        def do_leave(self, _argument: str) -> None:
            sys.exit(1)

    user.debugger = Exiting
    user.command = "leave"
    with pytest.raises(SystemExit):
        explore(lambda sim: user.stop())
    assert user.prompts == 1


def test_continuing_does_not_end_the_search(user: User) -> None:
    @program
    def body() -> Do[None]:
        yield from free_sleep(1)
        user.stop()

    user.command = "c"
    assert explore(body(), 2).ok


def test_a_thread_may_wait_at_the_prompt_for_any_time(user: User) -> None:
    answers: list[bool] = []

    class Asking(pdb.Pdb):
        def do_ask(self, _argument: str) -> None:
            threads = current_threads.latest()
            assert threads is not None
            answers.append(threads._may_take_long(threads.calls[0]))

    async def scenario() -> None:
        await asyncio.to_thread(user.stop)

    user.debugger = Asking
    user.command = "ask\nq"
    with pytest.raises(BdbQuit):
        explore(scenario)
    assert answers == [True]


def test_one_q_ends_a_crash_sweep(user: User) -> None:
    def charge() -> None:
        user.stop()

    @program
    def order() -> Do[None]:
        yield from free_call(charge)

    with pytest.raises(BdbQuit):
        crash_sweep(order())
    assert user.prompts == 1


def test_hypothesis_does_not_shrink_a_q(user: User) -> None:
    @given(worlds())
    def test(world: World) -> None:
        world.run(lambda sim: user.stop())

    with pytest.raises(KeyboardInterrupt, match="the debugger was quit"):
        test()
    assert user.prompts == 1


TEST_FILE = """
import sys

def test_in_the_search(sim):
    breakpoint()

def test_in_the_page(sim):
    frame = sys._getframe()
    while frame := frame.f_back:
        if frame.f_code.co_name in ("_write_page", "_fail_again"):
            breakpoint()
    assert False
"""


@pytest.mark.process
@pytest.mark.parametrize("options", ["-k search", "-k search -s", "-k page"])
def test_pytest_shows_one_prompt_and_saves_no_token(options: str, tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(TEST_FILE)
    command = [sys.executable, "-m", "pytest", *options.split()]
    done = subprocess.run(
        command, cwd=tmp_path, input="q\ny\n" * 50, text=True, capture_output=True, check=False
    )
    assert done.stdout.count("(Pdb)") == 1, done.stdout
    assert done.returncode == pytest.ExitCode.INTERRUPTED
    assert "replay" not in done.stdout
