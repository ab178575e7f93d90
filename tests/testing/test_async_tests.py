"""Async tests that know nothing of effactor, in many schedules: fixtures, other plugins."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest
from plugin_sessions import AUTO, FEW, STRICT, command_of, kept

if TYPE_CHECKING:
    from plugin_sessions import Session

BANK = """
import asyncio

class Bank:
    def __init__(self): self.balance = 100
    async def withdraw(self, amount):
        balance = self.balance
        await asyncio.sleep(0.001)
        self.balance = balance - amount
    async def withdraw_later(self, amount):
        await asyncio.sleep(0.005)
        await self.withdraw(amount)
"""


@pytest.mark.search
def test_function_fixtures_are_made_anew_and_ended_for_each_schedule(session: Session) -> None:
    body = """
import asyncio, contextvars, os, pytest_asyncio
made = []
user = contextvars.ContextVar("user")

@pytest.fixture(scope="module")
def settings():
    made.append("settings")
    return {}

@pytest.fixture
def rows(settings, monkeypatch, tmp_path):
    monkeypatch.setenv("ROWS", os.environ.get("ROWS", "") + "x")
    assert not list(tmp_path.iterdir())
    (tmp_path / "rows").mkdir()
    (tmp_path / "rows" / "1").write_text("1")
    made.append(tmp_path)
    yield []
    made.append("rows end")

@pytest_asyncio.fixture
async def database(rows):
    await asyncio.sleep(3600)
    user.set("ann")
    yield rows
    await asyncio.sleep(3600)
    made.append("database ends")

@pytest.mark.explore(schedules=30)
@pytest.mark.parametrize("n", [1, 2])
async def test_rows(database, rows, n):
    assert os.environ["ROWS"] == "x" and user.get() == "ann" and database is rows
    rows.append(n)
    assert rows == [n]
    await asyncio.gather(*[asyncio.sleep(1) for _ in range(3)])

def test_made():
    assert made[0] == "settings" and made.count("settings") == 1
    folder = made[1]
    assert made[1:7] == [folder, "database ends", "rows end"] * 2
    assert made.count(folder) > 5
"""
    session(body).assert_outcomes(passed=3)


@pytest.mark.search
def test_each_schedule_of_a_test_case_of_unittest_has_a_new_instance(session: Session) -> None:
    body = """
import asyncio, unittest

instances = []

@pytest.mark.explore(schedules=5)
class TestCase(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        assert not hasattr(self, "rows")
        self.rows = []

    async def test_rows(self):
        instances.append(self)
        await asyncio.gather(asyncio.sleep(0.001), asyncio.sleep(0.002))

def test_instances(): assert len({id(each) for each in instances}) == len(instances) > 1
"""
    session(body).assert_outcomes(passed=2)


@pytest.mark.search
def test_fixtures_may_use_the_simulation(session: Session) -> None:
    body = """
@pytest.fixture
def counter(sim): return sim.spawn(Counter, "counter")

def test_counts(sim, counter):
    sim.run_all([add_one(counter), add_one(counter)])
    assert sim.actor(counter).n == 2
"""
    result = session(body)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*add_one#2 began before add_one#1 received the reply*"])


@pytest.mark.campaign
@pytest.mark.parametrize("mode", [STRICT, AUTO], ids=["strict", "auto"])
def test_all_async_tests_of_a_suite_are_explored_on_request(
    session: Session, pytester: pytest.Pytester, mode: tuple[str, str]
) -> None:
    body = f"""{BANK}
import unittest, pytest_asyncio

@pytest_asyncio.fixture
async def bank(): return Bank()

runs = []

async def pay_twice(bank):
    runs.append(1)
    await asyncio.gather(bank.withdraw(10), bank.withdraw_later(10))
    assert bank.balance == 80

@pytest.mark.asyncio
async def test_pays(bank): await pay_twice(bank)

class TestBank:
    @pytest.mark.asyncio
    async def test_pays(self, bank): await pay_twice(bank)

class TestCase(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self): self.bank = Bank()
    async def asyncTearDown(self): del self.bank
    async def test_pays(self): await pay_twice(self.bank)

def test_runs(): assert (len(runs) > 3) == EXPLORED
"""
    live = session(body.replace("EXPLORED", "False"), *mode)
    live.assert_outcomes(passed=4)
    assert kept(pytester) == []

    result = session(body.replace("EXPLORED", "True"), *mode, "--explore")
    result.assert_outcomes(passed=1, failed=3)
    assert [line.partition(" ")[2] for line in kept(pytester)] == [
        "test_pays",
        "TestBank::test_pays",
        "TestCase::test_pays",
    ]
    result = session(body, *mode, "--explore", "test_it.py::test_pays")
    session(body, *mode, *command_of(result)).assert_outcomes(failed=1)


@pytest.mark.campaign
def test_a_test_that_cannot_be_simulated_runs_as_usual_and_is_counted(session: Session) -> None:
    body = """
import asyncio, os, socket, unittest, pytest_asyncio

def is_simulated(): return "Simulated" in type(asyncio.get_running_loop()).__name__

@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def shared(): return []

@pytest.mark.asyncio(loop_scope="module")
async def test_shared(shared):
    shared.append(1)
    assert shared == [1] and not is_simulated()

@pytest.fixture
def once():
    yield []

async def test_process(once, tmp_path):
    once.append(1)
    (tmp_path / "new").mkdir()
    assert os.system("") == 0 and once == [1]

class TestCase(unittest.IsolatedAsyncioTestCase):
    async def test_process(self): os.system("")

    async def test_skips(self):
        if is_simulated(): self.skipTest("needs another loop")

    @unittest.skip("is not counted")
    async def test_skipped(self): ...

    @unittest.expectedFailure
    async def test_expects(self): assert is_simulated()

@pytest.mark.xfail(strict=True)
async def test_expects(): assert is_simulated()

async def test_server():
    with socket.socket() if is_simulated() else socket.create_server(("127.0.0.1", 0)) as server:
        port = 1 if is_simulated() else server.getsockname()[1]
        _, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.close()

async def test_loop(): assert not is_simulated()

async def test_long():
    for _ in range(10_100): await asyncio.sleep(1e-9)

def runs(test): return lambda: test().close()

@runs
async def test_hidden(): ...

async def test_one(): ...

async def test_two(): await asyncio.gather(asyncio.sleep(0.001), asyncio.sleep(0.002))

@pytest.mark.explore
async def test_asks(): os.system("")
"""
    result = session(body, *AUTO, "--explore", FEW, "-q")
    result.assert_outcomes(passed=10, failed=1, xfailed=2, skipped=1)
    result.stdout.fnmatch_lines_random(
        [
            "E *EscapedEffect: os.system at test_it.py:*",
            "tests: 1 explored in more *, 2 with only one schedule, 11 not explored",
            "2 not explored: a call cannot be simulated",
            "  test_it.py::TestCase::test_process: os.system at test_it.py:*",
            "1 not explored: the test is skipped",
            "2 not explored: the default order fails, or the test passes only once",
            "1 not explored: nothing in the simulation listens at an address",
            "1 not explored: a decorator runs the test",
            "1 not explored: the test has too many steps",
            "  test_it.py::test_loop: AssertionError: *",
        ]
    )


@pytest.mark.campaign
def test_a_decorator_or_fixture_that_runs_a_loop_gets_the_simulated_one(session: Session) -> None:
    body = f"""{BANK}
async def pay_twice():
    bank = Bank()
    await asyncio.gather(bank.withdraw(10), bank.withdraw_later(10))
    assert bank.balance == 80

def runs(test): return lambda: asyncio.run(test())

@runs
async def test_hidden(): await pay_twice()

@pytest.fixture
def loop():
    loop = asyncio.new_event_loop()
    yield loop
    loop.run_until_complete(loop.create_task(asyncio.sleep(0.01)))
    loop.call_soon(loop.stop)
    loop.run_forever()
    loop.close()

@pytest.mark.explore
async def test_own_loop(loop):
    assert loop is asyncio.get_running_loop()
    await pay_twice()

@pytest.mark.explore
async def test_nested(loop): loop.run_until_complete(pay_twice())
"""
    result = session(body, *AUTO, "--explore", FEW)
    result.assert_outcomes(failed=3)
    result.stdout.fnmatch_lines(["E *90 == 80", "E *90 == 80", "E *loop.run_until_complete at *"])


@pytest.mark.search
def test_a_global_lock_is_not_bound_to_the_loop_of_one_schedule(session: Session) -> None:
    body = """
import asyncio
lock = asyncio.Lock()

async def use():
    async with lock: await asyncio.sleep(0.001)

@pytest.mark.asyncio
async def test_uses_on_asyncio(): await asyncio.gather(use(), use())

@pytest.mark.explore
async def test_uses(): await asyncio.gather(use(), use())
"""
    session(body, FEW).assert_outcomes(passed=2)


@pytest.mark.campaign
def test_the_counts_of_many_tests_are_short_also_with_several_processes(session: Session) -> None:
    body = """
import asyncio, os

@pytest.mark.parametrize("n", range(4))
async def test_process(n): os.system("")

@pytest.mark.parametrize("seconds", [60, 5, 7, 8])
async def test_waits(seconds): await asyncio.wait_for(asyncio.sleep(0.01), seconds)
"""
    result = session(body, *AUTO, "--explore", "-n2", "-q", "--effactor-jobs=1")
    result.stdout.fnmatch_lines(
        [
            "*= effactor =*",
            "timers out of reach: * and 1 more; max_delay=4* reaches the shortest *",
            "tests: 0 explored in more than one schedule, 4 with only one schedule, 4 not explored",
            "4 not explored: a call cannot be simulated (-v lists all)",
            "  test_it.py::test_process[[]0]: *",
            "  test_it.py::test_process[[]1]: *",
            "8 passed*",
        ],
        consecutive=True,
    )


@pytest.mark.campaign
@pytest.mark.parametrize(
    ("options", "failed"),
    [
        ((), {"marked_order", "marked_delay"}),
        (("--effactor-order=any",), {"order", "marked_order", "marked_delay"}),
        (("-oeffactor_max_delay=inf",), {"delay", "marked_order", "marked_delay"}),
        (("-oeffactor_order=asyncio", "--effactor-max-delay=0"), set[str]()),
    ],
)
def test_a_test_without_the_marker_gets_the_order_of_asyncio_and_no_delays(
    session: Session, options: tuple[str, ...], failed: set[str]
) -> None:
    body = """
import asyncio

async def test_order():
    queue = asyncio.Queue()
    await asyncio.gather(queue.put(1), queue.put(2))
    assert queue.get_nowait() == 1

async def test_delay():
    work = asyncio.create_task(asyncio.sleep(0.01))
    assert (await asyncio.wait([work], timeout=0.5))[0]

@pytest.mark.explore
async def test_marked_order(): await test_order()

@pytest.mark.explore
async def test_marked_delay(): await test_delay()
"""
    assert failures(session(body, *AUTO, "--explore", FEW, *options)) == failed


def failures(result: pytest.RunResult) -> set[str]:
    return set(re.findall(r"^FAILED \S*::test_(\w+)", result.stdout.str(), re.MULTILINE))


@pytest.mark.campaign
def test_a_failure_is_reported_unless_it_comes_from_repeating_the_test(session: Session) -> None:
    body = """
import asyncio, itertools, random

async def race():
    ended = []
    async def job(seconds):
        await asyncio.sleep(seconds)
        ended.append(seconds)
    await asyncio.gather(job(0.001), job(0.005))
    return ended

async def test_rare_number(): assert random.random() < 0.8

async def test_usual_number(): assert random.random() < 0.2

@pytest.mark.parametrize(("bad", "runs"), [(n, itertools.count(1)) for n in (2, 3)])
async def test_not_again(bad, runs):
    await race()
    assert next(runs) != bad, "only once"

@pytest.mark.parametrize(("most", "runs"), [(n, itertools.count(1)) for n in (1, 2)])
async def test_state(most, runs):
    await race()
    assert next(runs) <= most

switch = itertools.cycle([True, False])

async def test_switch(): assert next(switch)

async def test_polls_for_ever():
    ended = await race()
    while ended != sorted(ended): await asyncio.sleep(1)

orders = itertools.cycle([(0.001, 0.02), (0.02, 0.001)])

async def test_set():
    await asyncio.gather(*[asyncio.sleep(seconds) for seconds in next(orders)])

async def test_set_and_race():
    await test_set()
    assert await race() == [0.001, 0.005]
"""
    result = session(body, *AUTO, "--explore", FEW, "-v")
    assert failures(result) == {
        *("rare_number", "usual_number", "not_again", "polls_for_ever", "set_and_race")
    }
    result.assert_outcomes(failed=6, passed=4)
    result.stdout.no_fnmatch_line("E *NonDeterminism*")
    result.stdout.fnmatch_lines(
        ["2 not explored: the test fails when it runs again*", "* the test is not deterministic"]
    )
    result.stdout.fnmatch_lines(
        ["1 not explored: *, or the test passes only once", "  test_it.py::test_state[[]1-*"]
    )


@pytest.mark.campaign
def test_the_error_of_a_subtest_or_a_cleanup_is_reported_once(session: Session) -> None:
    body = f"""{BANK}
import logging, unittest

async def pay_twice():
    bank = Bank()
    await asyncio.gather(bank.withdraw(10), bank.withdraw_later(10))
    return bank.balance

class TestCase(unittest.IsolatedAsyncioTestCase):
    async def test_subtest(self):
        with self.subTest(n=1): self.assertEqual(await pay_twice(), 80)

    async def test_cleanup(self): self.addCleanup(self.assertEqual, await pay_twice(), 80)

    async def test_log(self):
        with self.assertLogs("bank") as logs:
            logging.getLogger("bank").info(await pay_twice())
        self.assertEqual(int(logs.records[0].message), 80)
"""
    result = session(body, *AUTO, "--explore", FEW)
    result.assert_outcomes(failed=3)
    assert len(re.findall(r"\nE +AssertionError: 90 != 80", result.stdout.str())) == 3


@pytest.mark.campaign
def test_an_attempt_that_is_abandoned_leaves_nothing_behind(session: Session) -> None:
    body = """
import asyncio, gc, logging, os, socket, warnings

async def test_is_abandoned(caplog):
    logging.warning("once")
    warnings.warn("once", BytesWarning)
    left = [socket.socket(), asyncio.sleep(1)]
    left.append(left)
    os.system("")
    left[0].close()
    await asyncio.wait([asyncio.create_task(left[1])], timeout=0.001)
    assert len(caplog.records) == 1

def test_next(): gc.collect()
"""
    errors = (
        "-Werror::ResourceWarning",
        "-Werror::RuntimeWarning",
        "-Werror::pytest.PytestUnraisableExceptionWarning",
    )
    result = session(body, *AUTO, "--explore", "-rP", "-Wignore", "-Walways::BytesWarning", *errors)
    result.assert_outcomes(passed=2, warnings=1)
    assert result.stdout.str().count("WARNING  root") == 1


@pytest.mark.campaign
def test_the_limit_of_pytest_timeout_ends_the_search_and_not_the_test(session: Session) -> None:
    body = """
import asyncio

@pytest.mark.timeout(2)
async def test_many(): await asyncio.gather(*[asyncio.sleep(0.01) for _ in range(20)])
"""
    options = "-ptimeout", "--explore", "--effactor-schedules=1000000"
    session(body, *AUTO, *options).assert_outcomes(passed=1)


@pytest.mark.campaign
def test_tests_of_anyio_run_on_the_loop_of_the_simulation(session: Session) -> None:
    body = """
import anyio
pytestmark = pytest.mark.anyio

@pytest.fixture(params=["asyncio", "trio"], scope="module")
def anyio_backend(request): return request.param

@pytest.fixture
async def group():
    async with anyio.create_task_group() as group: yield group

async def test_sleeps(group):
    group.start_soon(anyio.sleep, 3600)
    await anyio.sleep(3600)
"""
    result = session(body, "-panyio", "--explore", FEW, "-k not trio")
    result.assert_outcomes(passed=1, deselected=1)


@pytest.mark.campaign
@pytest.mark.parametrize(
    "backend", ['"trio"', '("trio", {})', '("asyncio", {"loop_factory": Own})']
)
def test_a_test_for_another_event_loop_runs_on_it(session: Session, backend: str) -> None:
    body = f"""
import asyncio

class Own(asyncio.SelectorEventLoop): ...

@pytest.fixture
def anyio_backend(): return {backend}

loops = []

@pytest.mark.anyio
async def test_runs(): loops.append(asyncio._get_running_loop())

def test_ran(): assert [type(loop) for loop in loops] in ([Own], [type(None)])
"""
    session(body, "-panyio", "--explore").assert_outcomes(passed=2)


def test_a_deadlock_names_the_test_and_no_fixture_that_waits_for_its_end(session: Session) -> None:
    body = """
import asyncio, pytest_asyncio

@pytest_asyncio.fixture
async def database(): yield

@pytest.mark.explore
async def test_waits(database): await asyncio.Event().wait()
"""
    result = session(body)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["E *Deadlock: the test waits for an Event that is never set at*"])
    result.stdout.no_fnmatch_line("*def run_test*")


@pytest.mark.search
def test_a_failing_fixture_does_not_hide_the_failure_of_the_test(session: Session) -> None:
    body = """
@pytest.fixture
def fails():
    yield
    raise ValueError("the fixture's")

@pytest.mark.explore
async def test_fails(fails): assert False, "the test's"

@pytest.mark.explore
async def test_passes(fails): ...
"""
    result = session(body)
    result.assert_outcomes(failed=2)
    result.stdout.fnmatch_lines(["E *AssertionError: the test's", "E *ValueError: the fixture's"])


@pytest.mark.search
def test_a_sleep_of_a_decorated_test_is_on_time_and_that_of_a_fixture_is_not(
    session: Session,
) -> None:
    body = """
import asyncio, unittest.mock, pytest_asyncio

async def work(seconds):
    await asyncio.sleep(seconds)

@pytest_asyncio.fixture
async def scenario():
    task = asyncio.create_task(work(0.01))
    await asyncio.sleep(0.05)
    return task.done()

@pytest.mark.explore(schedules=20)
@unittest.mock.patch("os.getlogin", None)
async def test_plain():
    task = asyncio.create_task(work(0.01))
    await asyncio.sleep(0.05)
    assert task.done()

@pytest.mark.explore(schedules=20)
@unittest.mock.patch("os.getlogin", None)
async def test_with_fixtures(monkeypatch):
    task = asyncio.create_task(work(0.01))
    await asyncio.sleep(0.05)
    assert task.done()

@pytest.mark.explore(schedules=20)
async def test_fixture(scenario):
    assert scenario
"""
    result = session(body)
    result.assert_outcomes(passed=2, failed=1)
    result.stdout.fnmatch_lines(["FAILED *::test_fixture*"])
