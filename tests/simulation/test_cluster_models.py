"""The benchmark of clusters: each bug needs a fault, and is not in its twin."""

import asyncio
from contextlib import closing
from functools import partial
from itertools import chain, repeat
from unittest.mock import Mock

import pytest
from effort import SEED, scaled

from benchmarks.bugs.actorbugs import Bug
from benchmarks.bugs.clusters import nodes, on_tcp
from benchmarks.bugs.clusters.catalogue import HELD_OUT, MODELS
from benchmarks.bugs.heartbeats.figures import ORDERS, first_failure, twin_of
from effactor import ActorRef
from effactor.errors import Violation
from effactor.interpreters import Simulation, explore, simulate
from effactor_interpreters.simulation.choices.conditions import DEFAULT_CONDITIONS
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.sandbox.guard import guarded
from effactor_interpreters.simulation.scenario.arguments import as_test
from effactor_interpreters.simulation.strategies.timeline import RecordingDefault

BY_NAME = {bug.name: bug for bug in MODELS}

QUICKEST_SEEDS = {
    "truncated_log": 0,
    "lone_leader": 1,
    "split_brain": 0,
    "forgotten_promise": 2,
    "reset_incarnation": 0,
    "sorcerers_apprentice": 1,
    "unlogged_commit": 1,
    "paused_holder": 2,
    "lost_reply_cache": 2,
    "gap_in_chain": 2,
}
"""For each bug that the gate searches for, the seed that needs the fewest orders."""

each = pytest.mark.parametrize("bug", MODELS, ids=lambda bug: bug.name)


def test_there_are_twelve_models_and_two_are_kept_aside() -> None:
    assert len(BY_NAME) == 12
    assert len(HELD_OUT) == 2


@pytest.mark.search
@each
def test_the_bug_does_not_show_without_a_fault(bug: Bug) -> None:
    verdict = explore(bug.scenario, 2, delivery=bug.delivery)
    assert verdict.ok, str(verdict)


@pytest.mark.search
@pytest.mark.parametrize(("name", "seed"), QUICKEST_SEEDS.items())
def test_the_default_search_finds_the_bug(name: str, seed: int) -> None:
    error = first_failure(BY_NAME[name], ORDERS, seed).error
    assert isinstance(error, AssertionError | Violation)


@pytest.mark.campaign
def test_the_default_search_finds_the_stale_read_whose_orders_are_long() -> None:
    assert isinstance(first_failure(BY_NAME["deposed_reader"], ORDERS, 0).error, AssertionError)


@pytest.mark.search
@each
def test_the_twin_passes(bug: Bug) -> None:
    assert first_failure(twin_of(bug), min(scaled(5), 50), SEED).error is None


@pytest.mark.search
def test_a_restart_between_two_candidates_gives_a_term_two_leaders(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The search misses this bug, so we arrange its moments to show that the model has it."""

    def arranged(sim: Simulation, *, saves_vote: bool) -> None:
        timeouts = chain([2, 2.2, 3], repeat(3))
        monkeypatch.setattr(on_tcp, "random", Mock(uniform=Mock(side_effect=timeouts)))
        disks = on_tcp.start_raft(sim, saves_vote=saves_vote, confirms=True)
        first, second, voter = (ActorRef[None].at(f"/server{number}") for number in (1, 2, 3))
        sim.partition([first], [second])
        sim.advance(1)
        sim.pause(voter)
        sim.advance(1.1)
        # The first candidate must learn of its vote late, or its heartbeat outdates the second.
        sim.pause(first)
        sim.resume(voter)
        sim.advance(0.01)
        sim.restart(voter)
        sim.advance(0.3)
        sim.resume(first)
        sim.advance(0.1)
        assert [disk.terms_as_leader for disk in disks] == [[1], [] if saves_vote else [1], []]

    for saves_vote in (False, True):
        assert simulate(partial(arranged, saves_vote=saves_vote)).error is None


def test_a_node_can_crash_with_a_connection_that_it_has_not_accepted() -> None:
    async def answer(_request: nodes.Words) -> str:
        return "OK"

    async def connect() -> None:
        await asyncio.sleep(1)
        _, writer = await asyncio.open_connection(nodes.HOST, 7001)
        with closing(writer):
            await asyncio.sleep(5)

    def test(sim: Simulation) -> None:
        server = ActorRef[None].at("/server")
        nodes.start(sim, "server", partial(nodes.serve, 7001, answer))
        nodes.start(sim, "client", connect)
        sim.advance(0.5)
        sim.pause(server)
        sim.advance(1)
        sim.crash(server)

    assert simulate(test).error is None


def test_nodes_that_only_send_packets_get_a_slow_sender() -> None:
    first = RecordingDefault()
    trials = Trials(as_test("explore", on_tcp.unlogged_commit), 0, 10_000, DEFAULT_CONDITIONS)
    with guarded():
        trials.run_once(first, 0)
    assert first.timeline.has_messages
    assert "PREPARE" in {entry.name.series.what for entry in first.timeline.entries}


@pytest.mark.search
def test_the_writes_that_a_partition_has_held_up_count_as_one_second_of_the_primary() -> None:
    """The second order of this seed cuts the client off, whose six writes then arrive at once."""
    assert first_failure(twin_of(BY_NAME["split_brain"]), 2, 1).error is None
