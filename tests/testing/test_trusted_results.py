"""What a green session means: shared fixtures, and time limits."""

import re
from typing import TYPE_CHECKING

import pytest
from plugin_sessions import AUTO, FEW, kept

# The inner sessions forget what they have imported; these are to stay the same modules.
from effactor_interpreters.simulation.exploration import trials
from effactor_interpreters.testing import explore_marker

if TYPE_CHECKING:
    from plugin_sessions import Session

assert explore_marker

pytestmark = pytest.mark.process

PRELUDE = """
import asyncio

def is_simulated(): return "Simulated" in type(asyncio.get_running_loop()).__name__

async def race():
    ended = []
    async def job(seconds):
        await asyncio.sleep(seconds)
        ended.append(seconds)
    await asyncio.gather(job(0.001), job(0.009))
    assert ended == sorted(ended), "the race"
"""


def red(result: pytest.RunResult) -> set[str]:
    return set(re.findall(r"^FAILED \S*::test_(\w+)", result.stdout.str(), re.MULTILINE))


# ------------------------------------------------------------------------ shared fixtures

WITH_ASYNCIO = """
import functools, pytest_asyncio
shared = functools.partial(pytest_asyncio.fixture, loop_scope="session")
pytestmark = pytest.mark.asyncio(loop_scope="session")
"""
WITH_ANYIO = """
shared = pytest.fixture
pytestmark = pytest.mark.anyio

@pytest.fixture(scope="session")
def anyio_backend(): return "asyncio"
"""
SERVICE = """
made = []

class Service:
    async def work(self):
        while True:
            reply = await self.jobs.get()
            self.done += 1
            reply.set_result(self.done)

    async def tick(self):
        while True: await asyncio.sleep(0.001)

    async def echo(self, reader, writer):
        while line := await reader.readline(): writer.write(line)
        writer.close()

    async def job(self):
        reply = asyncio.get_running_loop().create_future()
        self.jobs.put_nowait(reply)
        return await reply

    async def say(self, line):
        self.writer.write(line)
        return await self.reader.readline()

@shared(scope="session")
async def service():
    made.append(is_simulated())
    self = Service()
    self.jobs, self.done = asyncio.Queue(), 0
    self.tasks = [asyncio.create_task(self.work()), asyncio.create_task(self.tick())]
    server = await asyncio.start_server(self.echo, "127.0.0.1", 0)
    self.address = server.sockets[0].getsockname()
    self.reader, self.writer = await asyncio.open_connection(*self.address)
    await self.say(b"hello\\n")
    yield self
    self.writer.close()
    server.close()
    for task in self.tasks: task.cancel()
    await asyncio.sleep(0.01)
"""


@pytest.mark.campaign
@pytest.mark.parametrize("plugin", [WITH_ASYNCIO, WITH_ANYIO], ids=["pytest-asyncio", "anyio"])
def test_a_shared_async_fixture_fails_only_the_explored_tests_that_use_its_loop(
    session: Session, pytester: pytest.Pytester, plugin: str
) -> None:
    body = f"""{PRELUDE}{plugin}{SERVICE}
@pytest.mark.explore
async def test_race(service): await race()

@pytest.mark.explore
class TestClass:
    @shared(scope="class")
    @staticmethod
    async def settings(): return {{}}

    async def test_class_race(self, settings): await race()

@pytest.mark.parametrize("n", [1, 2])
async def test_task(service, n): assert await service.job() == n

@pytest.mark.explore
async def test_marked_connection(service): await service.say(b"simulated\\n")

@pytest.mark.explore
async def test_marked_wait(service): await service.tasks[1]

@pytest.mark.parametrize("line", [b"one\\n", b"two\\n"])
async def test_connection(service, line): assert await service.say(line) == line

@pytest.mark.explore
async def test_marked_task(service): await service.job()

async def test_once(service): assert made == [False]
"""
    result = session(body, "-panyio", FEW)
    races = {"race", "class_race"}
    assert red(result) == {*races, "marked_connection", "marked_wait", "marked_task"}
    result.assert_outcomes(failed=5, passed=5)
    assert {line.rpartition("test_")[2] for line in kept(pytester)} == races
    result.stdout.fnmatch_lines(
        [
            "the test uses * of a shared async fixture (service), *: it writes to a connection *",
            "the test uses * of a shared async fixture (service), *: it wakes a task at *",
        ]
    )


# ------------------------------------------------------------------------ pytest-timeout

ENDLESS = """
import asyncio

@pytest.mark.explore(schedules=10**9, time_limit=1000)
async def test_many(): await asyncio.gather(*[asyncio.sleep(1) for _ in range(20)])
"""


@pytest.mark.parametrize(
    "options",
    [
        ("--timeout=2",),
        ("-otimeout=2", "-otimeout_func_only=true"),
        ("--timeout-method=thread",),
    ],
    ids=["option", "file", "environment"],
)
def test_each_kind_of_limit_ends_a_search_that_passes(
    session: Session, monkeypatch: pytest.MonkeyPatch, options: tuple[str, ...]
) -> None:
    if "=2" not in options[0]:
        monkeypatch.setenv("PYTEST_TIMEOUT", "3")
    result = session(ENDLESS, "-ptimeout", *options)
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*test_many: the limit of pytest-timeout ended the search after*"])


@pytest.mark.campaign
@pytest.mark.parametrize("method", ["signal", "thread"])
def test_a_limit_within_a_run_blames_no_schedule_and_loses_no_failure(
    session: Session, pytester: pytest.Pytester, method: str
) -> None:
    body = f"""{PRELUDE}
import itertools, signal, threading

# The alarm comes when the test says so, however busy the machine is.
def spin():
    signal.setitimer(signal.ITIMER_REAL, 0.001, 0.001)
    while True: pass

pytestmark = pytest.mark.timeout(100, method="{method}")

@pytest.mark.explore
async def test_never_ends(): spin()

@pytest.mark.explore
async def test_catches_it():
    try: spin()
    except BaseException: assert False, "caught"

@pytest.mark.explore
async def test_stuck_later(runs=itertools.count()):
    await asyncio.gather(*[asyncio.sleep(1) for _ in range(5)])
    if next(runs) == 5: spin()

@pytest.mark.explore
async def test_shrinking(failed=[]):
    if failed: spin()
    try: await race()
    except AssertionError:
        failed.append(1)
        raise

@pytest.fixture(scope="module")
def watched():
    yield
    has_thread = any("test_teardown_is_watched" in each.name for each in threading.enumerate())
    assert has_thread or signal.getitimer(signal.ITIMER_REAL)[0] > 0

@pytest.mark.explore
async def test_teardown_is_watched(watched): await asyncio.sleep(0)
"""
    result = session(body, *AUTO, "-ptimeout")
    assert red(result) == {"never_ends", "catches_it", "stuck_later", "shrinking"}
    result.assert_outcomes(failed=4, passed=1)
    timeouts = [line for line in result.outlines if line.startswith("Timeout (>100s) from")]
    assert len(timeouts) == 3
    assert result.stdout.str().count("found by schedule") == 1
    result.stdout.fnmatch_lines(["E *AssertionError: the race"])
    assert [line.partition(" ")[2] for line in kept(pytester)] == ["test_shrinking"]


def test_a_limit_is_no_failure_of_a_search_that_the_test_itself_starts(session: Session) -> None:
    body = """
import signal
from effactor.interpreters import explore

async def spins():
    signal.setitimer(signal.ITIMER_REAL, 0.001)
    while True: pass

def test_explores(): assert not explore(spins).ok

def test_next(): ...
"""
    result = session(body, "-ptimeout", "--timeout=100")
    result.assert_outcomes(failed=1, passed=1)
    result.stdout.fnmatch_lines(["E *Failed: Timeout (>100*"])


def test_the_limit_of_pytest_timeout_does_not_lift_the_budget_of_steps(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(trials, "steps_to_analyze", lambda _: 0)
    body = f"{PRELUDE}\nasync def test_race(sim): await race()"
    assert "the analysis was cut short" in session(body, "-ptimeout", "--timeout=3600").stdout.str()
