"""A search reaches the different outcomes of a race, also where timers never end."""

import asyncio
import contextlib
import math
from collections.abc import Callable
from typing import Any, Literal

import pytest
from common import Add
from simulation.generated import Double, Fetch, Nap, Node, Relay, one_by_one

from effactor import (
    Actor,
    ActorRef,
    Do,
    MemoryMailbox,
    Program,
    free_ask,
    free_call,
    free_now,
    free_sleep,
    free_spawn,
    free_stop,
    free_tell,
    handler,
    program,
    pure,
)
from effactor.errors import AskTimeout
from effactor.interpreters import Simulation, explore
from effactor.topics import Subscription, free_publish, free_subscribe, topic
from effactor_interpreters.simulation.events.not_tried import SEEN_ON_THE_CLOCK


class Log(Actor[Add]):
    """Keeps what it was told, in order."""

    def __init__(self) -> None:
        super().__init__()
        self.numbers: list[int] = []

    @handler
    def add(self, message: Add) -> int:
        self.numbers.append(message.n)
        return len(self.numbers)


class Heart(Log):
    """Tells itself something each second, for ever."""

    async def on_started(self) -> None:
        self.context.every(1.0, Add(0))


# ------------------------------------------------------------ what the order decides


def looked_at_while_others_work(sim: Simulation) -> object:
    """What has arrived depends on which of two programs ends last: then the scenario looks."""
    ref = sim.spawn(Log, "log")
    sim.run_all([free_tell(ref, Add(1)), free_tell(ref, Add(2))])
    return list(sim.actor(ref).numbers)


def looked_at_in_a_program(sim: Simulation) -> object:
    ref = sim.spawn(Log, "log")
    looked = free_tell(ref, Add(1)).map(lambda _: list(sim.actor(ref).numbers))
    return sim.run_all([looked, free_tell(ref, Add(2)).map(lambda _: None)])


def read() -> int:
    """Read a row of a database."""
    raise OSError


def write(n: int) -> None:
    """Write it."""
    raise OSError


async def increment_slowly() -> int:
    """Read it and write it, in two steps."""
    raise OSError


def counted_outside(sim: Simulation) -> object:
    """Two functions share what is behind their answers, and two actors share nothing."""
    row = [0]

    def replace(n: int) -> None:
        row[0] = n

    sim.answer(read, lambda: row[0])
    sim.answer(write, replace)

    @program
    def increment(ref: ActorRef[Add]) -> Do[None, Any]:
        n = yield from free_call(read)
        yield from free_ask(ref, Add(1))
        yield from free_call(write, n + 1)

    sim.run_all([increment(sim.spawn(Log, "a")), increment(sim.spawn(Log, "b"))])
    return row[0]


def counted_outside_slowly(sim: Simulation) -> object:
    """What an `async` function does after it has waited is outside too."""
    row = [0]

    async def increment() -> int:
        n = row[0]
        await asyncio.sleep(1)
        row[0] = n + 1
        return n

    sim.answer(increment_slowly, increment)
    later = free_sleep(1).then(free_call(increment_slowly))
    return sim.run_all([free_call(increment_slowly), later]), row[0]


def called_for_real(sim: Simulation) -> object:
    """A function that nobody answers in place of is called: it may share anything."""
    came: list[int] = []

    def note(n: int) -> None:
        came.append(n)

    sim.run_all([free_call(note, 1), free_call(note, 2)])
    return came


def stopped_with_a_full_mailbox(sim: Simulation) -> object:
    """Who fills the mailbox makes the other wait, until the actor has stopped."""
    ref = sim.spawn(Log, "log", mailbox=MemoryMailbox(1))
    programs: list[Program[Any, Any]] = [free_tell(ref, Add(1)), free_ask(ref, Add(2))]
    ended = sim.run_all([*(each.exit() for each in programs), free_stop(ref, "now").exit()])
    return [type(each).__name__ for each in ended], sim.actor(ref).numbers


class Beating(Actor[Add]):
    """Tells another actor something each second, for a while."""

    def __init__(self, to: ActorRef[Add]) -> None:
        super().__init__()
        self.to = to

    @handler
    def add(self, message: Add) -> Program[int]:
        timer = self.context.every(1.0, message, to=self.to)
        return free_sleep(2.5).map(lambda _: int(timer.cancel()))


def left_out_while_the_last_beat_waits(sim: Simulation) -> object:
    ref = sim.spawn(Log, "log")
    sim.run(free_ask(sim.spawn(lambda: Beating(ref), "beating"), Add(1)))
    sim.settle()
    return sim.actor(ref).numbers


def circle_while_a_reply_is_under_way(sim: Simulation) -> object:
    """An ask fails if its target waits for the asker: it depends on what that has received."""
    a, b = (sim.spawn(Node, name) for name in "ab")
    one = one_by_one(free_ask(a, Fetch(b.path, 1)), free_tell(b, Double()))
    other = one_by_one(free_ask(b, Double()), free_tell(b, Fetch(a.path, 3)))
    ended = sim.run_all([one, other])
    sim.settle()
    return ended, sim.actor(a).value, sim.actor(b).value


def late_reply_that_a_timeout_takes_back(sim: Simulation) -> object:
    """The reply reads the clock, unless a timeout comes first."""
    a, b = (sim.spawn(Node, name) for name in "ab")
    one = one_by_one(free_ask(a, Double()), free_ask(b, Nap(2.0)))
    return sim.run_all([one, one_by_one(free_ask(b, Double(), timeout=2.0), free_now())])


def looked_at_after_an_early_timer(sim: Simulation) -> object:
    """A timer may fire before the program begins whose end lets the scenario continue."""
    ref = sim.spawn(Node, "node")
    sim.run_all([free_tell(ref, Nap(3.0)), free_sleep(2.0)])
    return sim.actor(ref).value


def looked_for_dead_letters(sim: Simulation) -> object:
    """The message may come before the actor's end, after it, or after the look."""
    ref = sim.spawn(Log, "log")
    sim.run_all([free_tell(ref, Add(1)), free_stop(ref)])
    return len(sim.system.dead_letters)


def looked_at_the_last_dead_letter(sim: Simulation) -> object:
    """Which one that is depends on two actors that share nothing."""
    refs = [sim.spawn(Log, name) for name in "ab"]
    sim.run_all([free_stop(ref) for ref in refs])
    sim.settle()
    sim.run_all([free_tell(ref, Add(1)) for ref in refs])
    return sim.system.dead_letters[-1].target


def looked_at_dead_letters_backwards(sim: Simulation) -> object:
    """Their order is that of two programs."""
    ref = sim.spawn(Log, "log")
    sim.run_all([free_stop(ref), *(free_tell(ref, Add(n)) for n in (1, 2))])
    return [dead_letter.message for dead_letter in reversed(sim.system.dead_letters)]


def looked_at_who_lives(sim: Simulation) -> object:
    """An actor that was told to stop may still be there, if it had a message to handle."""
    ref = sim.spawn(Log, "log")
    sim.run_all([free_tell(ref, Add(1)).then(free_stop(ref)), free_spawn(Log, "other")])
    return sorted(sim.system.actors())


def watched_beside_an_actor(sim: Simulation) -> object:
    """A property may look at dead letters."""
    ref, others = sim.spawn(Log, "log"), [sim.spawn(Log, name) for name in "ab"]
    came: set[object] = set()

    def look() -> bool:
        came.add((len(sim.actor(ref).numbers), len(sim.system.dead_letters)))
        return True

    sim.always(look)
    sim.run_all([free_stop(others[0])])
    sim.settle()
    sim.run_all([free_tell(others[0], Add(1)), free_tell(ref, Add(1))])
    sim.settle()
    return sorted(came, key=repr)


def told_after_a_timeout(sim: Simulation) -> object:
    """The message is sent only if the timeout fires."""
    one, other = sim.spawn(Log, "one"), sim.spawn(Log, "other")
    asked = free_ask(other, Add(2), timeout=1.0).exit()
    late = asked.bind(lambda ended: free_tell(one, Add(3)) if _is_late(ended) else pure(None))
    sim.run_all([free_tell(other, Add(1)), late])
    seen = list(sim.actor(one).numbers)
    sim.settle()
    return seen, sim.actor(other).numbers


def _is_late(ended: object) -> bool:
    return isinstance(getattr(ended, "error", None), AskTimeout)


def looked_at_after_no_programs(sim: Simulation) -> object:
    """Nothing ends in between."""
    ref = sim.spawn(Log, "log")
    sim.run_all([free_tell(ref, Add(1)), free_sleep(0.0)])
    sim.run_all([])
    return list(sim.actor(ref).numbers)


def message_for_a_sleeper_while_time_passes(sim: Simulation) -> object:
    """What is sent before some time passes may arrive before it or after it."""
    sleeper, other = sim.spawn(Node, "sleeper"), sim.spawn(Node, "other")
    sim.run_all([free_tell(sleeper, Nap(5.0)), free_tell(other, Relay("/sleeper", 4))])
    sim.advance(1.0)
    return sim.actor(sleeper).value


def restarted_if_it_has_not_stopped(sim: Simulation) -> object:
    """An actor that has stopped by itself cannot come back."""
    ref = sim.spawn(Log, "log")
    sim.run_all([free_tell(ref, Add(1)).then(free_stop(ref)), free_sleep(0.0)])
    try:
        sim.restart(ref)
    except ValueError:
        return "stopped"
    return "restarted"


def stopped_while_it_may_be_idle(sim: Simulation) -> object:
    """An idle actor stops within the call, and one that is in a handler does not."""
    ref = sim.spawn(Node, "node")
    sim.run(free_tell(ref, Nap(1.0)))
    sim.advance(0.5)
    stopping = free_sleep(0.5).then(free_stop(ref))
    return sim.run(stopping.map(lambda _: ref.path in sim.system.actors()))


def told_before_or_after_a_stop(sim: Simulation) -> object:
    """The stop comes first by default, and the tell to a closed actor is no event."""
    ref = sim.spawn(Log, "log")
    sim.run_all([free_stop(ref), free_tell(ref, Add(1))])
    sim.settle()
    return sim.actor(ref).numbers


@pytest.mark.search
@pytest.mark.parametrize("delivery", ["local", "network"])
@pytest.mark.parametrize(
    "scenario",
    [
        stopped_while_it_may_be_idle,
        told_before_or_after_a_stop,
        told_after_a_timeout,
        looked_at_after_no_programs,
        message_for_a_sleeper_while_time_passes,
        restarted_if_it_has_not_stopped,
        watched_beside_an_actor,
        looked_for_dead_letters,
        looked_at_the_last_dead_letter,
        looked_at_dead_letters_backwards,
        looked_at_who_lives,
        looked_at_while_others_work,
        looked_at_in_a_program,
        counted_outside,
        counted_outside_slowly,
        called_for_real,
        stopped_with_a_full_mailbox,
        left_out_while_the_last_beat_waits,
        circle_while_a_reply_is_under_way,
        late_reply_that_a_timeout_takes_back,
        looked_at_after_an_early_timer,
    ],
)
def test_the_exhaustive_search_comes_to_several_outcomes(
    scenario: Callable[[Simulation], object], delivery: Literal["local", "network"]
) -> None:
    outcomes: set[str] = set()

    def recorded(sim: Simulation) -> None:
        outcomes.add(repr(scenario(sim)))

    verdict = explore(recorded, 5_000, strategy="exhaustive", max_delay=5, delivery=delivery)
    reads_the_clock = scenario is late_reply_that_a_timeout_takes_back
    assert verdict.runs < 5_000
    assert verdict.left_out == ((SEEN_ON_THE_CLOCK,) if reads_the_clock else ())
    assert verdict.exhausted is not reads_the_clock
    assert len(outcomes) > 1


@pytest.mark.search
def test_a_search_sees_who_was_not_waited_for() -> None:
    """The reply that an actor does not send any more could have come before its asker timed out."""
    outcomes: set[object] = set()

    async def scenario(sim: Simulation) -> None:
        log, slow = sim.spawn(Log, "log"), sim.spawn(Node, "slow")
        quick = asyncio.create_task(log.ask(Add(1)))
        cancelled = asyncio.create_task(slow.ask(Nap(1.0)))
        await asyncio.wait([quick])
        is_done = cancelled.done()
        cancelled.cancel()
        await log.ask(Add(2))
        outcomes.add((is_done, sim.actor(slow).value))

    assert explore(scenario, 1_000, strategy="exhaustive").exhausted
    assert len(outcomes) > 2


# ------------------------------------------------------------ timers that never end


@pytest.mark.search
@pytest.mark.parametrize("strategy", ["deviations", "portfolio"])
def test_a_heartbeat_is_no_livelock_and_nothing_that_can_be_exhausted(strategy: str) -> None:
    def scenario(sim: Simulation) -> None:
        sim.run(free_ask(sim.spawn(Heart, "heart"), Add(1)))

    verdict = explore(scenario, 300, strategy=strategy, max_delay=math.inf)
    assert verdict.ok
    assert not verdict.exhausted
    assert verdict.steps < 150 * verdict.runs


@pytest.mark.search
def test_a_search_finds_a_race_beside_a_heartbeat() -> None:
    def scenario(sim: Simulation) -> None:
        ref = sim.spawn(Heart, "heart")
        sim.run_all([free_ask(ref, Add(n)) for n in (1, 2, 3)])
        assert [n for n in sim.actor(ref).numbers if n] != [3, 2, 1]

    assert not explore(scenario, 100, strategy="deviations", max_delay=math.inf).ok


@pytest.mark.search
def test_timers_that_free_an_actor_for_the_next_message_are_bounded_too() -> None:
    """Two actors for ever ask each other in vain; `second` can begin at any time all the while."""

    class Hasty(Actor[Add]):
        def __init__(self) -> None:
            self.other: ActorRef[Add] = ActorRef.at("/nobody")

        @handler
        async def add(self, message: Add) -> int:
            with contextlib.suppress(AskTimeout):
                await self.other.ask(message, timeout=1)
            return 0

    def scenario(sim: Simulation) -> None:
        a, b = sim.spawn(Hasty, "a"), sim.spawn(Hasty, "b")
        sim.actor(a).other, sim.actor(b).other = b, a
        sim.run_all([free_tell(a, Add(1)), free_tell(b, Add(1)).named("second")])

    assert (
        explore(scenario, 50, strategy="deviations", max_delay=math.inf, max_steps=300).failure
        is None
    )


@pytest.mark.thorough
def test_timers_in_a_row_that_end_are_exhausted() -> None:
    def scenario(sim: Simulation) -> None:
        ref = sim.spawn(Log, "log")
        naps = free_sleep(1)
        for _ in range(5):
            naps = naps.then(free_sleep(1))
        sim.run_all([naps.then(free_ask(ref, Add(1))), free_ask(ref, Add(2))])
        came.add(tuple(sim.actor(ref).numbers))

    came: set[tuple[int, ...]] = set()
    assert explore(scenario, strategy="deviations", max_delay=math.inf).exhausted
    assert came == {(1, 2), (2, 1)}


# ------------------------------------------------------------ topics


class Hears(Actor[int]):
    def __init__(self, heard: list[int]) -> None:
        self.heard = heard

    @handler
    def hear(self, number: int) -> None:
        self.heard.append(number)


@pytest.mark.search
@pytest.mark.parametrize("group", [None, "hearers"])
def test_a_search_sees_who_subscribes_when_and_what_is_published_first(group: str | None) -> None:
    numbers = topic("numbers", int)
    seen: set[tuple[int, ...]] = set()

    def scenario(sim: Simulation) -> None:
        heard: list[int] = []
        ref = sim.spawn(lambda: Hears(heard))
        subscribing = free_subscribe(Subscription(numbers, group=group), ref)
        sim.run_all([subscribing, free_publish(numbers, 1), free_publish(numbers, 2)])
        sim.settle()
        seen.add(tuple(heard))

    assert explore(scenario, strategy="deviations", max_delay=0)._is_complete_within_reach
    assert seen == {(), (1,), (2,), (1, 2), (2, 1)}


# ------------------------------------------------------------ what actors share


class Table:
    """A fake database."""

    def __init__(self) -> None:
        self.n = 0


class Clerk(Actor[str]):
    def __init__(self, table: Table) -> None:
        self.table = table

    @handler
    def count(self, message: str) -> int:
        before = self.table.n
        self.table.n = 2 * before + len(message)
        return before


def test_what_actors_share_makes_a_difference() -> None:
    seen: set[int] = set()

    def scenario(sim: Simulation) -> None:
        table = Table()
        clerks = [sim.spawn(lambda: Clerk(table), name) for name in ("one", "two")]
        sim.run_all([free_ask(clerks[0], "a"), free_ask(clerks[1], "bcd")])
        seen.add(table.n)

    verdict = explore(scenario, strategy="deviations")
    assert verdict.ok
    assert verdict.exhausted
    assert seen == {5, 7}
