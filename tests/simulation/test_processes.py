"""`explore(processes=)`: one search in several real processes."""

import asyncio
import multiprocessing
import os
import random
import signal
import sqlite3
import subprocess
import sys
import threading
import warnings
from contextlib import closing, suppress
from enum import StrEnum

import pytest
from waiting import block_until

from effactor import Actor, actormethod, free_ask, free_call, gather, pure
from effactor.errors import NonDeterminism
from effactor.faults import Faults
from effactor.interpreters import explore, replay
from effactor_interpreters.simulation.sandbox.guard import outside_simulation
from effactor_interpreters.simulation.strategies.deviations import Deviations

pytestmark = pytest.mark.process

getpid = os.getpid


class Counter(Actor):
    def __init__(self):
        self.arrivals = []

    @actormethod
    def arrive(self, number: int) -> int:
        self.arrivals.append(number)
        return len(self.arrivals)


def arrivals(sim):
    """Return the order in which six programs reach an actor: too many orders to try them all."""
    counter = sim.spawn(Counter, "counter")
    sim.run_all([free_ask(counter, Counter.arrive(number)) for number in range(6)])
    return sim.actor(counter).arrivals


def in_helpers(action):
    """Return a scenario that also calls *action* in each process but this one."""
    parent = getpid()

    def scenario(sim):
        arrivals(sim)
        if getpid() != parent:
            action(sim)

    return scenario


def children(pid=None):
    """Return the ids of a process's children, also of those that have ended but are not reaped."""
    command = ["ps", "-A", "-o", "pid=,ppid=,comm="]
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    rows = (line.split(None, 2) for line in lines)
    return {
        int(own) for own, parent, name in rows if int(parent) == (pid or getpid()) and name != "ps"
    }


def has_ended(pid):
    command = ["ps", "-o", "stat=", "-p", str(pid)]
    state = subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()
    # "Zl" is a process whose main thread has ended. Nobody can reap it until the others have too.
    return not state or (state.startswith("Z") and "l" not in state)


@pytest.fixture(autouse=True)
def earlier_children():
    before = children()
    yield before
    assert children() <= before


@pytest.mark.parametrize("strategy", ["portfolio", "random", "pos"])
def test_the_processes_share_the_schedules(strategy, tmp_path):
    def scenario(sim):
        arrivals(sim)
        sim.sometimes(True, "ran")
        (tmp_path / str(getpid())).touch()

    counts = []
    verdict = explore(
        scenario, 50, strategy=strategy, processes=3, progress=lambda runs, _: counts.append(runs)
    )
    assert verdict.ok
    assert len(list(tmp_path.iterdir())) == 3
    assert counts == list(range(1, 51))
    assert verdict.runs == 50
    assert verdict.hits == {"ran": 50}
    assert verdict.distinct > 40
    assert "seed 0, 3 processes" in str(verdict)


def test_no_process_is_started_for_which_no_schedule_is_left():
    verdict = explore(arrivals, 3, strategy="random", processes=50)
    assert verdict.runs == 3
    assert "2 processes" in str(verdict)


def test_each_process_has_its_own_random_numbers():
    verdict = explore(lambda sim: sim.sometimes(True, str(random.random())), 30, processes=3)
    assert len(verdict.hits) == 30


@pytest.mark.parametrize("seed", range(3))
def test_the_verdict_does_not_depend_on_which_process_is_slow(seed):
    parent = getpid()

    def search(is_slow):
        def scenario(sim):
            if is_slow(getpid()):
                sum(range(100_000))
            assert arrivals(sim)[:2] != [4, 2]

        return explore(scenario, 500, seed, "random", processes=3)

    first = search(lambda pid: pid == parent)
    second = search(lambda pid: pid != parent)
    assert first.failure.token == second.failure.token
    assert (first.runs, first.steps, first.distinct) == (second.runs, second.steps, second.distinct)


@pytest.mark.parametrize("faults", [None, Faults(budget=1, duplicate=True)])
def test_a_helpers_failure_has_its_own_exception_and_a_token_that_replays(faults):
    class Unpicklable(Exception):
        lock = threading.Lock()

    def scenario(sim):
        order = arrivals(sim)
        if order[0] == 4 and random.random() < 0.5 and (faults is None or len(order) > 6):
            raise Unpicklable

    found_by_helpers = 0
    for seed in range(3):
        verdict = explore(scenario, 2000, seed, "random", faults, processes=4)
        assert isinstance(verdict.failure.error, Unpicklable)
        assert isinstance(replay(scenario, verdict.failure.token).error, Unpicklable)
        found_by_helpers += (verdict.runs - 2) % 4 != 0
    assert found_by_helpers


def test_a_failure_that_only_a_helper_has_is_no_pass():
    verdict = explore(in_helpers(lambda _: 1 / 0), 20, strategy="random", processes=2)
    assert isinstance(verdict.failure.error, NonDeterminism)
    assert "ZeroDivisionError" in str(verdict.failure.error)
    assert "share a file" in str(verdict)


def test_a_failure_that_the_helpers_have_caused_here_is_not_blamed_on_the_order(earlier_children):
    helpers = set()

    def note_helpers(runs, _steps):
        if runs == 3:
            helpers.update(children() - earlier_children)

    def scenario(sim):
        arrivals(sim)
        for helper in helpers:  # the set stays empty in the helpers
            with suppress(ProcessLookupError), outside_simulation():
                os.kill(helper, 0)
                raise FileExistsError

    verdict = explore(scenario, 20, strategy="random", processes=2, progress=note_helpers)
    assert isinstance(verdict.failure.error, NonDeterminism)
    assert "FileExistsError" in str(verdict.failure.error)


def test_the_first_process_makes_the_systematic_runs_of_the_whole_portfolio(monkeypatch, tmp_path):
    propose = Deviations.propose

    def proposers(processes):
        file = tmp_path / str(processes)

        def noting(self):
            with file.open("a") as lines:
                lines.write(f"{getpid()}\n")
            return propose(self)

        monkeypatch.setattr(Deviations, "propose", noting)
        assert explore(arrivals, 110, processes=processes).ok
        return file.read_text().split()

    alone = proposers(1)
    shared = proposers(3)
    assert len(shared) >= 0.75 * len(alone)
    assert set(shared) == {str(getpid())}


def test_a_helper_may_append_to_a_log_that_its_parent_has_opened(tmp_path):
    with (tmp_path / "log").open("ab", buffering=0) as log:
        scenario = in_helpers(lambda _: log.write(b"line\n"))
        assert explore(scenario, 20, strategy="random", processes=2).ok


def test_a_helper_audits_its_runs():
    numbers = iter(range(1000))
    scenario = in_helpers(lambda sim: sim.run(free_call(str, next(numbers))))
    verdict = explore(scenario, 20, strategy="random", processes=2)
    assert isinstance(verdict.failure.error, NonDeterminism)


def test_the_verdict_has_what_only_a_helper_has_seen():
    class Names(StrEnum):
        HELPED = "helped"

    def price():
        return 1

    async def patient():
        async with asyncio.timeout(50):
            await asyncio.sleep(0.05)

    parent = getpid()

    def scenario(sim):
        arrivals(sim)
        sim.answer(price, 2)
        sim.sometimes(getpid() != parent, Names.HELPED)
        if getpid() != parent:
            sim.run(gather([free_call(price), free_call(patient)]))

    alone = explore(scenario, 21, strategy="random")
    assert not alone.ok
    assert alone.warnings
    shared = explore(scenario, 21, strategy="random", processes=2)
    assert shared.ok
    assert shared.hits == {"helped": 10}
    assert shared.warnings == ()
    assert len(shared.out_of_reach) == 1


def test_a_python_warning_of_a_helper_is_shown_once():
    class Local(UserWarning):
        pass

    scenario = in_helpers(lambda _: warnings.warn("careful", Local, stacklevel=1))
    with pytest.warns(UserWarning, match="careful") as caught:
        assert explore(scenario, 20, strategy="random", processes=2).ok
    assert len(caught) == 1


@pytest.mark.parametrize("strategy", ["portfolio", "exhaustive", "deviations", "deviations(1)"])
def test_a_systematic_search_has_the_verdict_of_one_process(strategy):
    def tiny(sim):
        sim.run_all([pure(1), pure(2), pure(3)])

    alone = explore(tiny, strategy=strategy)
    assert alone.bound is not None or alone.exhausted
    assert explore(tiny, strategy=strategy, processes=4) == alone


def test_a_time_limit_ends_all_processes():
    assert explore(arrivals, 10**9, time_limit=0.2, processes=3).ok


def test_a_process_with_threads_can_explore_threads_whatever_the_start_method(monkeypatch):
    monkeypatch.setattr(multiprocessing, "get_context", None)

    async def scenario():
        await asyncio.gather(*(asyncio.to_thread(int) for _ in range(4)))

    done = threading.Event()
    thread = threading.Thread(target=done.wait)
    thread.start()
    try:
        with warnings.catch_warnings(record=True, action="always") as caught:
            assert "2 processes" in str(explore(scenario, 20, strategy="random", processes=2))
        assert not caught
    finally:
        done.set()
        thread.join()


def test_a_helper_cannot_write_through_a_connection_of_its_parent(tmp_path):
    with closing(sqlite3.connect(tmp_path / "shop.db", autocommit=True)) as connection:
        connection.execute("CREATE TABLE orders (id)")
        scenario = in_helpers(lambda _: connection.execute("INSERT INTO orders VALUES (1)"))
        assert "share a file" in str(explore(scenario, 20, strategy="random", processes=2))
        assert connection.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        assert connection.execute("SELECT * FROM orders").fetchall() == []


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM, signal.SIGINT])
@pytest.mark.parametrize("at_run", [5, 30])
def test_a_lost_helper_gives_no_verdict(number, at_run, earlier_children):
    def kill_one(runs, _steps):
        if runs == at_run:
            helper = max(children() - earlier_children)
            os.kill(helper, number)
            block_until(lambda: has_ended(helper))

    handler = signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell may ignore it
    try:
        with pytest.raises(ChildProcessError, match=f"was killed by {number.name}"):
            explore(arrivals, 30, strategy="random", processes=3, progress=kill_one)
    finally:
        signal.signal(signal.SIGINT, handler)


def test_an_exception_that_ends_a_helper_gives_no_verdict():
    def interrupt(_sim):
        raise KeyboardInterrupt

    with pytest.raises(ChildProcessError, match="KeyboardInterrupt"):
        explore(in_helpers(interrupt), 20, strategy="random", processes=2)


def test_a_failing_fork_ends_the_earlier_helpers(monkeypatch):
    forks = [os.fork]

    def fork():
        if not forks:
            raise BlockingIOError(11, "no more processes")
        return forks.pop()()

    monkeypatch.setattr(os, "fork", fork)
    with pytest.raises(ChildProcessError, match="no more processes; use fewer processes"):
        explore(arrivals, 20, strategy="random", processes=3)


HANGING = """
import os, pathlib, signal, sys
from effactor import pure
from effactor.interpreters import explore

signal.signal(signal.SIGINT, signal.default_int_handler)
parent = os.getpid()

def scenario(sim):
    sim.run_all([pure(1), pure(2)])
    if os.getpid() != parent:
        pathlib.Path(sys.argv[1], str(os.getpid())).touch()
        while True:
            pass

print(explore(scenario, strategy="random", processes=3))
"""


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
def test_helpers_that_hang_end_with_their_parent(number, tmp_path):
    command = [sys.executable, "-c", HANGING, str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as parent:
        try:
            block_until(lambda: len(list(tmp_path.iterdir())) == 2)
            parent.send_signal(number)
            printed, _ = parent.communicate(timeout=120)
        finally:
            parent.kill()
    assert parent.returncode == -number
    assert not printed
    block_until(lambda: all(has_ended(each.name) for each in tmp_path.iterdir()))


@pytest.mark.parametrize("processes", [0, -1, True, "2", 2.0, None, 257])
def test_a_wrong_number_of_processes_is_refused(processes):
    with pytest.raises(ValueError, match="explore: processes must be"):
        explore(arrivals, processes=processes)


def test_runs_that_share_a_database_are_refused_before_the_first_reset():
    resets = []
    with pytest.raises(ValueError, match="processes must be 1, got 2, because with servers"):
        explore(arrivals, processes=2, reset=lambda: resets.append(1))
    assert not resets


def test_a_system_without_fork_is_refused(monkeypatch):
    monkeypatch.delattr(os, "fork")
    with pytest.raises(ValueError, match=r"this system has no os\.fork"):
        explore(arrivals, processes=2)
    assert explore(arrivals, 2).ok
