"""Async tests that know nothing of effactor, in many schedules: fixtures, other plugins."""

import re

import pytest
from plugin_sessions import AUTO, FEW, STRICT, Session, command_of, kept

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
def test_all_schedules_share_a_tmp_path_that_is_looked_up_by_name(session: Session) -> None:
    body = """
import asyncio
folders = []

@pytest.fixture
def backend(request):
    return request.getfixturevalue("tmp_path")

@pytest.mark.explore(schedules=3)
@pytest.mark.parametrize("n", [1, 2])
async def test_rows(backend, n):
    folders.append(backend)
    (backend / "rows").mkdir()
    await asyncio.gather(asyncio.sleep(1), asyncio.sleep(1))

def test_folders(): assert len(folders) > len(set(folders)) == 2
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
def test_the_mark_of_a_module_explores_all_its_async_tests(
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

    body = body.replace("EXPLORED", "True") + "pytestmark = pytest.mark.explore"
    result = session(body, *mode)
    result.assert_outcomes(passed=1, failed=3)
    assert [line.partition(" ")[2] for line in kept(pytester)] == [
        "test_pays",
        "TestBank::test_pays",
        "TestCase::test_pays",
    ]
    result = session(body, *mode, "test_it.py::test_pays")
    session(body, *mode, *command_of(result)).assert_outcomes(failed=1)


@pytest.mark.search
def test_a_test_that_cannot_be_simulated_fails_and_a_skipped_one_does_not(session: Session) -> None:
    body = """
import os, unittest
pytestmark = pytest.mark.explore

async def test_process(): os.system("")

class TestCase(unittest.IsolatedAsyncioTestCase):
    async def test_skips(self): self.skipTest("needs another loop")

    @unittest.skip("is not run")
    async def test_skipped(self): ...

    @unittest.expectedFailure
    async def test_expects(self): assert False
"""
    result = session(body, *AUTO, FEW)
    result.assert_outcomes(failed=1, xfailed=1, skipped=2)
    result.stdout.fnmatch_lines(["E *EscapedEffect: os.system at test_it.py:*"])


@pytest.mark.campaign
def test_a_fixture_that_runs_a_loop_gets_the_simulated_one(session: Session) -> None:
    body = f"""{BANK}
async def pay_twice():
    bank = Bank()
    await asyncio.gather(bank.withdraw(10), bank.withdraw_later(10))
    assert bank.balance == 80

@pytest.fixture
def paid(): asyncio.run(pay_twice())

@pytest.mark.explore
async def test_paid(paid): ...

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
    result = session(body, *AUTO, FEW)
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
def test_the_summary_of_many_tests_is_short_also_with_several_processes(session: Session) -> None:
    body = """
import asyncio

@pytest.mark.explore(max_delay=0)
@pytest.mark.parametrize("seconds", [60, 5, 7, 8])
async def test_waits(seconds): await asyncio.wait_for(asyncio.sleep(0.01), seconds)
"""
    result = session(body, *AUTO, FEW, "-n2", "-q")
    result.stdout.fnmatch_lines(
        [
            "*= effactor =*",
            "timers out of reach: * and 1 more; max_delay=4* the shortest in *test_waits?5? *",
            "4 passed*",
        ],
        consecutive=True,
    )


@pytest.mark.campaign
@pytest.mark.parametrize(
    ("options", "failed"),
    [
        ((), {"order", "delay"}),
        (("--effactor-order=asyncio",), {"delay"}),
        (("-oeffactor_max_delay=0",), {"order"}),
        (("-oeffactor_order=asyncio", "--effactor-max-delay=0"), set[str]()),
    ],
)
def test_the_options_set_the_order_and_the_delay(
    session: Session, options: tuple[str, ...], failed: set[str]
) -> None:
    body = """
import asyncio
pytestmark = pytest.mark.explore

async def test_order():
    queue = asyncio.Queue()
    await asyncio.gather(queue.put(1), queue.put(2))
    assert queue.get_nowait() == 1

async def test_delay():
    work = asyncio.create_task(asyncio.sleep(0.01))
    assert (await asyncio.wait([work], timeout=0.5))[0]
"""
    assert failures(session(body, *AUTO, FEW, *options)) == failed


def failures(result: pytest.RunResult) -> set[str]:
    return set(re.findall(r"^FAILED \S*::test_(\w+)", result.stdout.str(), re.MULTILINE))


@pytest.mark.campaign
def test_the_error_of_a_subtest_or_a_cleanup_is_reported_once(session: Session) -> None:
    body = f"""{BANK}
import logging, unittest
pytestmark = pytest.mark.explore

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
    result = session(body, *AUTO, FEW)
    result.assert_outcomes(failed=3)
    assert len(re.findall(r"\nE +AssertionError: 90 != 80", result.stdout.str())) == 3


@pytest.mark.campaign
def test_tests_of_anyio_run_on_the_loop_of_the_simulation(session: Session) -> None:
    body = """
import anyio
pytestmark = [pytest.mark.anyio, pytest.mark.explore]

@pytest.fixture(params=["asyncio", "trio"], scope="module")
def anyio_backend(request): return request.param

@pytest.fixture
async def group():
    async with anyio.create_task_group() as group: yield group

async def test_sleeps(group):
    group.start_soon(anyio.sleep, 3600)
    await anyio.sleep(3600)
"""
    result = session(body, "-panyio", FEW, "-k not trio")
    result.assert_outcomes(passed=1, deselected=1)


@pytest.mark.campaign
@pytest.mark.parametrize("backend", ['"trio"', '("trio", {})'])
def test_a_test_for_trio_runs_on_it_and_the_summary_says_so(session: Session, backend: str) -> None:
    body = f"""
import asyncio
pytestmark = pytest.mark.explore

@pytest.fixture
def anyio_backend(): return {backend}

loops = []

@pytest.mark.anyio
async def test_runs(): loops.append(asyncio._get_running_loop())

def test_ran(): assert loops == [None]
"""
    result = session(body, "-panyio")
    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["the tests for trio ran as usual, and were not explored"])


@pytest.mark.thorough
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
