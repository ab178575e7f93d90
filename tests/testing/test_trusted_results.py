"""What a green session means: the run on asyncio, shared fixtures, the counts, and time limits."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest
from plugin_sessions import AUTO, FEW, kept

# The inner sessions forget what they have imported; these are to stay the same modules.
from effactor_interpreters.testing import explored_item

if TYPE_CHECKING:
    from plugin_sessions import Session

assert explored_item

pytestmark = pytest.mark.process

PRELUDE = """
import asyncio, unittest

def is_simulated(): return "Simulated" in type(asyncio.get_running_loop()).__name__

async def race():
    ended = []
    async def job(seconds):
        await asyncio.sleep(seconds)
        ended.append(seconds)
    await asyncio.gather(job(0.001), job(0.009))
    assert not is_simulated() or ended == sorted(ended), "the race"
"""


def red(result: pytest.RunResult, kind: str = "FAILED") -> set[str]:
    return set(re.findall(rf"^{kind} \S*::test_(\w+)", result.stdout.str(), re.MULTILINE))


# ------------------------------------------------------------------------ the run on asyncio


@pytest.mark.campaign
def test_what_is_red_on_asyncio_is_red_with_explore(
    session: Session, pytester: pytest.Pytester
) -> None:
    body = f"""{PRELUDE}
import time

async def test_real_time(clock=time.monotonic):
    began = clock()
    await asyncio.sleep(0.05)
    assert clock() - began < 0.04

warm = []

async def test_cold_cache():
    warm.append(1)
    assert len(warm) > 1

async def test_both():
    assert is_simulated(), "on asyncio"
    await race()

@pytest.fixture
async def bad_start(): assert is_simulated()

@pytest.fixture
async def bad_end():
    yield
    assert is_simulated()

async def test_start(bad_start): ...

async def test_end(bad_end): ...

class TestCase(unittest.IsolatedAsyncioTestCase):
    async def test_case(self): self.assertTrue(is_simulated())

@pytest.mark.xfail(strict=True)
async def test_expected(): assert is_simulated()
"""
    result = session(body, *AUTO, "--explore", FEW)
    assert red(result) == {"real_time", "cold_cache", "both", "case"}
    assert red(result, "ERROR") == {"start", "end"}
    result.assert_outcomes(failed=4, errors=2, passed=1, xfailed=1)
    result.stdout.fnmatch_lines(
        ["E *: on asyncio", "This is the run on asyncio, *", "5 not explored: * pass on asyncio*"]
    )
    assert kept(pytester) == []


@pytest.mark.campaign
def test_the_run_on_asyncio_has_fixtures_and_output_of_its_own(session: Session) -> None:
    body = f"""{PRELUDE}
events = []

@pytest.fixture
async def rows(tmp_path):
    (tmp_path / "rows").mkdir()
    events.append(("start", is_simulated()))
    yield
    events.append(("end", is_simulated()))

async def test_race(rows):
    print("simulated:", is_simulated())
    await race()

def test_events():
    assert events[:3] == [("start", False), ("end", False), ("start", True)]
    assert events.count(("start", False)) == 1

@pytest.fixture
def screenshot(request):
    yield
    request.node.call_report

async def test_fixture_reads_the_report(screenshot): ...

class Reports:
    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item, call):
        report = yield
        setattr(item, call.when + "_report", report)
        return report

@pytest.fixture(scope="module", autouse=True)
def reports(pytestconfig): pytestconfig.pluginmanager.register(Reports())
"""
    result = session(body, *AUTO, "--explore", FEW)
    result.assert_outcomes(failed=1, passed=2)
    printed = [line for line in result.outlines if line.startswith("simulated:")]
    assert printed == ["simulated: True"]


@pytest.mark.campaign
def test_a_test_for_the_simulator_does_not_need_asyncio(session: Session) -> None:
    body = f"""{PRELUDE}
from effactor.interpreters import cancel_anywhere

@pytest.mark.explore
async def test_marked(): assert is_simulated()

async def test_sim(sim): assert is_simulated()

async def test_cancels():
    assert is_simulated()
    cancel_anywhere(asyncio.create_task(asyncio.sleep(1)))

async def cancel(): cancel_anywhere(asyncio.create_task(asyncio.sleep(1)))

async def test_cancels_in_a_helper():
    async with asyncio.TaskGroup() as group: group.create_task(cancel())

@pytest.mark.asyncio(loop_scope="module")
async def test_an_hour(): await asyncio.sleep(3600)

class TestRunner:  # as anyio's own class is called
    @pytest.mark.asyncio(loop_scope="module")
    async def test_a_day(self): await asyncio.sleep(86400)

@pytest.mark.asyncio(loop_scope="module")
async def test_no_task_is_left():
    await asyncio.sleep(0)
    assert len(asyncio.all_tasks()) == 1

async def test_a_long_timeout_is_no_long_wait():
    await asyncio.wait_for(asyncio.to_thread(lambda: None), 3600)
    assert is_simulated()
"""
    result = session(body, *AUTO, "--explore", FEW)
    assert red(result) == {"a_long_timeout_is_no_long_wait"}
    result.stdout.fnmatch_lines(
        [
            "*test_cancels: not run on asyncio, because it calls cancel_anywhere; *",
            "*test_cancels_in_a_helper: not run on asyncio, because it calls cancel_anywhere; *",
            "*test_an_hour: not run on asyncio, because it waits for more than 60 s; *",
            "tests: * 1 not explored",
        ]
    )


@pytest.mark.campaign
def test_a_hang_on_asyncio_beside_a_distant_timer_meets_its_time_limit(session: Session) -> None:
    body = f"""{PRELUDE}
@pytest.mark.timeout(1)
async def test_hangs():
    await asyncio.wait_for(asyncio.sleep(0) if is_simulated() else asyncio.Future(), 120)
"""
    assert red(session(body, *AUTO, "-ptimeout", "--explore", FEW)) == {"hangs"}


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
def test_a_shared_async_fixture_keeps_only_the_users_of_its_loop_from_being_explored(
    session: Session, pytester: pytest.Pytester, plugin: str
) -> None:
    body = f"""{PRELUDE}{plugin}{SERVICE}
async def test_race(service): await race()

@pytest.mark.explore
async def test_marked_race(service): await race()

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

async def test_server(service):
    _, writer = await asyncio.open_connection(*service.address)
    writer.close()

async def test_once(service): assert made == [False]
"""
    result = session(body, "-panyio", "--explore", FEW, "-v")
    races = {"race", "marked_race", "class_race"}
    assert red(result) == {*races, "marked_connection", "marked_wait"}
    result.assert_outcomes(failed=5, passed=6)
    assert {line.rpartition("test_")[2] for line in kept(pytester)} == races
    result.stdout.fnmatch_lines(
        [
            "the test uses * of a shared async fixture (service), *: it writes to a connection *",
            "6 not explored: the test uses a task or a connection of a shared async fixture",
            "  test_it.py::test_connection[[]one*: it writes to a connection at test_it.py:*",
            "  test_it.py::test_task[[]1]: it wakes a task at test_it.py:*",
            "1 not explored: nothing in the simulation listens at an address",
        ]
    )


# ------------------------------------------------------------------------ the counts


@pytest.mark.campaign
def test_the_summary_counts_each_test_of_each_framework(session: Session) -> None:
    body = f'''{PRELUDE}
import tornado.testing

def test_plain():
    """
    >>> 1
    1
    """

class TestTornado(tornado.testing.AsyncTestCase):
    @tornado.testing.gen_test
    async def test_async(self): ...

    def test_callbacks(self): ...

class TestCase(unittest.IsolatedAsyncioTestCase):
    async def test_one(self): ...

    async def test_two(self): await asyncio.gather(asyncio.sleep(0.001), asyncio.sleep(0.002))

@pytest.fixture
def anyio_backend(): return "trio"

@pytest.mark.anyio
async def test_trio(): ...

@pytest.mark.skip
async def test_skipped(): ...
'''
    result = session(body, "-panyio", "--explore", FEW, "--doctest-modules", "-n1", "-q")
    result.assert_outcomes(passed=7, skipped=1)
    result.stdout.fnmatch_lines_random(
        [
            "tests: 1 explored in more than one schedule, 1 with only one schedule, 6 not explored",
            "2 not explored: the test is for tornado",
            "1 not explored: the test is for trio",
            "1 not explored: the test is not async",
            "1 not explored: the test is not a function",
            "1 not explored: the test is skipped",
        ]
    )


# ------------------------------------------------------------------------ pytest-timeout

ENDLESS = """
import asyncio

@pytest.mark.explore(schedules=10**9, budget=1000)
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

async def test_only_on_asyncio():
    if is_simulated(): spin()

async def test_teardown_is_watched(watched): await asyncio.sleep(0)
"""
    result = session(body, *AUTO, "-ptimeout", "--explore")
    assert red(result) == {"never_ends", "catches_it", "stuck_later", "shrinking"}
    result.assert_outcomes(failed=4, passed=2)
    timeouts = [line for line in result.outlines if line.startswith("Timeout (>100s) from")]
    assert len(timeouts) == 3
    assert result.stdout.str().count("found by schedule") == 1
    result.stdout.fnmatch_lines(
        ["E *AssertionError: the race", "4 not explored: * pytest-timeout*"]
    )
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
