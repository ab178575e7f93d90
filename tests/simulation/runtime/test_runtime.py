"""The runtime under its own simulator: each feature, at work, with all that can go wrong.

Every scenario is explored under as many schedules as `effort` says, and further until it has met
all that it is for. `campaign` explores by hand, `invariants` and `ledger` say what must hold.
Virtual actors have theirs in `test_virtual_actors`.
"""

import asyncio
import math
from collections import Counter
from typing import Any

import pytest
from effort import SEED, sample
from simulation.runtime import stream_agents, topics
from simulation.runtime.campaign import SCENARIOS, Scenario, campaign, with_workload
from simulation.runtime.invariants import no_timer_is_left
from simulation.runtime.lives import a_long_queue
from simulation.runtime.messages import Slow
from simulation.runtime.play import Play

from effactor import MemoryMailbox
from effactor.interpreters import Simulation, explore, replay, simulate
from effactor_interpreters.runtime.state.blocked_senders import BlockedSender

SCHEDULES = sample(gate=10, campaign=20)  # a workload has ten
MORE: dict[Scenario, int] = {
    scenario: sample(gate=50, campaign=100) // len(group) + 1
    for group in (topics.SCENARIOS, stream_agents.SCENARIOS)
    for scenario in group
}

MET: dict[str, tuple[str, ...]] = {
    "plain_actors": (
        "ask: ActorStopped",
        "ask: AskTimeout",
        "ask: Boom",
        "dead letters",
        "crashed",
    ),
    "a_long_queue": ("on_restart", "ask: ActorStopped while handled"),
    "one_for_one": ("on_restart", "ask: Boom", "ask: Halt", "ask: Up", "ask: Skip"),
    "all_for_one": ("on_restart", "ask: ActorStopped"),
    "rest_for_one": ("on_restart", "ask: ActorStopped"),
    "back_off": ("on_restart", "ask: ActorStopped"),
    "stops": ("ask: ActorStopped while handled", "stopped", "crashed"),
    "shutdown_drains": ("tell: handled", "dead letters"),
    "shutdown_after_current": ("ask: ActorStopped", "ask: interrupted sender"),
    "shutdown_now": ("ask: ActorStopped while handled", "ask: interrupted sender"),
    "shutdown_when": ("ask: ActorStopped",),
    "stop_policies": ("dead letters", "stopped"),
    "watch_and_join": ("Terminated", "on_restart"),
    "mailbox_that_blocks": ("tell: ActorStopped", "ask: ActorStopped", "a blocked sender"),
    "mailbox_that_rejects": ("tell: MailboxFull", "ask: MailboxFull"),
    "mailbox_that_drops_the_newest": ("ask: MessageDropped", "dead letters"),
    "mailbox_that_drops_the_oldest": ("ask: MessageDropped", "dead letters"),
    "mailbox_by_priority": ("ask: handled",),
    "time_to_live": ("tell: handled", "dead letters"),
    "middleware_that_drops": ("ask: MessageDropped", "dead letters"),
    "tokens": ("ask: AskCancelled",),
    "deadlines_through_chains": ("ask: AskTimeout", "ask: handled"),
    "reentrant": ("handlers overlap", "on_restart"),
    "concurrency": ("handlers overlap", "on_restart"),
    "pools": ("on_restart", "ask: Boom"),
    "streams": ("ask: AskTimeout", "ask: ActorStopped while handled"),
    "timers": ("on_restart", "a beat", "a timer that fires"),
    "stashes": ("ask: AskTimeout", "on_restart", "stashed"),
    "orchestration": ("ask: interrupted sender",),
    "all_together": ("ask: ActorStopped", "ask: AskTimeout", "ask: MessageDropped", "on_restart"),
    "requests_behind_messages": ("a request has waited", "ask: Boom"),
    "virtual_failures": (
        "a virtual actor restarts",
        "ask: Boom",
        "ask: Halt",
        "ask: Up",
        "crashed",
    ),
    "topics_in_trouble": (
        "handled again",
        "a dead letter of a group",
        "a lost acknowledgement",
        "a loop that is left",
        "stop",
        "crash",
        "leave",
    ),
    "topics_of_two_systems": ("handled again",),
    "agents_in_trouble": (
        "again",
        "late",
        "dead-lettered",
        "a late acknowledgement",
        "a lost session",
        "a refused commit",
        "a failed restore",
        "the tail of a changelog",
        "crash",
        "stop",
        "AskTimeout",
        "MessageDropped",
    ),
    "joins_of_topics": ("inner join", "left join", "outer join"),
    "events_on_their_way": ("group_by", "through", "RuntimeError"),
}


each = pytest.mark.parametrize(
    "scenario", [pytest.param(one, id=one.__name__) for one in SCENARIOS]
)


@pytest.mark.search
@each
def test_every_invariant_holds_in(scenario: Scenario) -> None:
    wanted = MET.get(scenario.__name__, ())
    report = campaign(scenario, MORE.get(scenario, SCHEDULES), first=SEED, until=wanted)
    assert report.failure is None, report.explain()
    never = [name for name in wanted if not report.seen[name]]
    assert not never, f"{scenario.__name__} never met {never} in {dict(report.seen)}"


@pytest.mark.search
def test_a_timer_is_not_left_if_a_ready_callback_cancels_it() -> None:
    """In this workload the scenario can end before the done callback of its last ask has run."""
    report = campaign(a_long_queue, 10, first=122003)
    assert report.failure is None, report.explain()


def test_a_due_timer_is_not_left_if_a_ready_callback_cancels_it() -> None:
    """A reply has come at the deadline of its ask, and its done callback has not run yet."""

    async def scenario(sim: Simulation) -> None:
        play = Play(sim, 0)
        timer = play.world.call_later(0, lambda: None, "timeout")
        reply: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        reply.add_done_callback(lambda _: timer.cancel())
        reply.set_result(None)
        assert not timer.cancelled
        no_timer_is_left(play)

    verdict = explore(scenario, 20)
    assert verdict.failure is None, verdict.failure.explain()


@pytest.mark.parametrize("seconds", [0, 5])
def test_a_forgotten_timer_is_left_even_if_it_is_already_due(seconds: float) -> None:
    async def scenario(sim: Simulation) -> None:
        play = Play(sim, 0)
        play.world.call_later(seconds, lambda: None, "forgotten")
        no_timer_is_left(play)

    assert "no timers left" in str(simulate(scenario).error)


async def _blocked_tell(play: Play, job: Slow) -> asyncio.Task[Any]:
    """Return a task whose tell of *job* waits for room, behind one message in the mailbox."""
    ref = await play.spawn("a", mailbox=MemoryMailbox(1))
    sender = play.sender("client")
    await sender.tell(ref, Slow(play.number(), (("pause", 5),)))
    await asyncio.sleep(1)
    await sender.tell(ref, Slow(play.number(), (("pause", 5),)))
    telling = asyncio.create_task(sender.tell(ref, job))
    await asyncio.sleep(1)
    return telling


def test_the_ledger_lets_a_tell_be_handled_that_got_room_before_its_sender_left() -> None:
    async def scenario(sim: Simulation) -> None:
        play = Play(sim, 0)
        job = Slow(play.number(), ())
        telling = await _blocked_tell(play, job)
        [blocked] = play.queues[0].blocked
        # The sender learns of the room only in its next step, so cancel it just before.
        sim.always(lambda: not blocked.room.done() or telling.cancel() or True)
        await asyncio.wait([telling])
        assert telling.cancelled()
        await play.finish()
        assert play.ledger.entries[job.number].handled

    run = simulate(scenario)
    assert run.ok, run.error


def test_the_ledger_finds_a_tell_that_got_room_after_its_sender_had_left(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(BlockedSender, "has_left", lambda _: False)

    async def scenario(sim: Simulation) -> None:
        play = Play(sim, 0)
        telling = await _blocked_tell(play, Slow(play.number(), ()))
        telling.cancel()
        await play.finish()

    assert "what its sender has cancelled is not handled" in str(simulate(scenario).error)


@pytest.mark.search
@each
def test_a_token_replays(scenario: Scenario) -> None:
    seen: Counter[str] = Counter()
    run = simulate(with_workload(scenario, 1, seen), seed=1, max_delay=math.inf)
    again = replay(with_workload(scenario, 1, seen), run.token)
    assert again.digest == run.digest


def test_what_an_invariant_finds_is_the_error_of_the_run() -> None:
    async def loses(sim: Simulation) -> None:
        play = Play(sim, 0)
        ref = await play.spawn("a")
        play.ledger.sends("nobody", ref, play.job(), "tell").outcome = None
        await play.finish()

    error: Any = simulate(loses).error
    assert str(error).startswith("'no message told is lost'")
