"""A failure is told in one screen, drawn, and put on a page that is safe to open."""

import asyncio
import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from racing_scenarios import Counter, Get, Set

from effactor import (
    Actor,
    ActorRef,
    Do,
    Message,
    free_ask,
    free_sleep,
    free_stop,
    free_tell,
    gather,
    handler,
    program,
)
from effactor.errors import AskFailed, AskTimeout, Deadlock, Violation
from effactor.faults import Faults
from effactor.interpreters import Simulation, SimulationFailure, explore


@program
def add_one(counter: ActorRef[Get | Set]) -> Do[None, AskFailed]:
    n = yield from free_ask(counter, Get())
    yield from free_ask(counter, Set(n + 1))


def lost_update(sim: Simulation) -> None:
    counter, other = sim.spawn(Counter, "counter"), sim.spawn(Counter, "other")
    sim.run_all([add_one(counter), add_one(other), add_one(counter), add_one(other)])
    assert sim.actor(counter).n == 2, f"counted {sim.actor(counter).n}"


def failure_of(scenario: Callable[[Simulation], Any], **options: Any) -> SimulationFailure:
    failure = explore(scenario, **options).failure
    assert failure is not None
    return failure


@pytest.fixture(scope="module")
def lost() -> SimulationFailure:
    """Search once for all tests that only read the failure."""
    return failure_of(lost_update)


# ------------------------------------------------------------------ the slice


def paths(failure: SimulationFailure) -> set[str]:
    kept = set(failure._details.relevant)
    return {p for r in failure.trace if r.step in kept for p in (r.source, r.target)}


@pytest.mark.search
def test_only_what_the_failure_depends_on_is_told(lost: SimulationFailure) -> None:
    counted = sorted({r.source for r in lost.trace if r.target == "/counter"})
    assert paths(lost) == {"/counter", *counted}
    text = lost.explain()
    assert "other" not in text
    assert re.search(r"\(\d+ unrelated events? (is|are) not shown\)", text)
    assert "AssertionError: counted 1" in text
    assert f'replay(lost_update, "{lost.token}")' in text


@pytest.mark.search
def test_a_cause_in_another_actor_is_part_of_it() -> None:
    class Relay(Actor[Set]):
        def __init__(self, to: ActorRef[Get | Set]) -> None:
            self.to = to

        @handler
        async def set(self, message: Set) -> None:
            await self.to.tell(message)

    def scenario(sim: Simulation) -> None:
        counter, other = sim.spawn(Counter, "counter"), sim.spawn(Counter, "other")
        relay = sim.spawn(lambda: Relay(counter), "relay")
        sim.run_all(
            [free_tell(relay, Set(1)), free_tell(counter, Set(2)), free_tell(other, Set(9))]
        )
        sim.settle()
        assert sim.actor(counter).n != 1

    failure = failure_of(scenario)
    assert {"/relay", "/counter"} <= paths(failure)
    assert "/other" not in paths(failure)


@pytest.mark.search
def test_causes_of_causes_are_part_of_it_and_what_an_actor_did_before() -> None:
    class Relay(Actor[Set]):
        def __init__(self, to: ActorRef[Any]) -> None:
            self.to = to

        @handler
        async def set(self, message: Set) -> None:
            await self.to.tell(message)

    def scenario(sim: Simulation) -> None:
        counter, other = sim.spawn(Counter, "counter"), sim.spawn(Counter, "other")
        middle = sim.spawn(lambda: Relay(counter), "middle")
        first = sim.spawn(lambda: Relay(middle), "first")
        for ref, n in ((other, 1), (first, 2), (other, 3), (counter, 4)):
            sim.run(free_tell(ref, Set(n)))
            sim.settle()
        assert sim.actor(counter).n != 4

    failure = failure_of(scenario)
    assert failure.deviations == ()
    assert {"/first", "/middle", "/counter"} <= paths(failure)
    assert "/other" not in paths(failure)
    kept = [
        r.subject for r in failure.trace if r.kind == "tell" and r.step in failure._details.relevant
    ]
    assert kept == [Set(2), Set(2), Set(2), Set(4)]


@pytest.mark.search
def test_what_a_run_answers_depends_on_the_runs() -> None:
    def scenario(sim: Simulation) -> None:
        counter, other = sim.spawn(Counter, "counter"), sim.spawn(Counter, "other")
        sim.run(free_tell(other, Set(3)))
        sim.settle()
        _, got = sim.run_all([free_ask(counter, Set(1)), free_ask(counter, Get())])
        assert got == 1

    failure = failure_of(scenario)
    assert "/counter" in paths(failure)


def test_the_slice_of_a_property_ends_with_the_step_that_broke_it() -> None:
    def scenario(sim: Simulation) -> None:
        counter, other = sim.spawn(Counter, "counter"), sim.spawn(Counter, "other")
        sim.always(lambda: sim.actor(counter).n < 5, name="small")
        sim.run(free_ask(other, Set(6)))
        sim.run_all([free_ask(counter, Set(5)), free_ask(other, Set(6))])

    failure = failure_of(scenario, strategy="exhaustive")
    assert isinstance(failure.error, Violation)
    assert "/other" not in paths(failure)
    assert max(failure._details.relevant) == len(failure.trace)


def test_the_slice_of_a_deadlock_is_that_of_who_waits() -> None:
    class Silent(Actor[Get]):
        @handler
        async def get(self, message: Get) -> int:
            await asyncio.get_running_loop().create_future()
            return 0

    def scenario(sim: Simulation) -> None:
        silent, other = sim.spawn(Silent, "silent"), sim.spawn(Counter, "other")
        sim.run(free_ask(other, Set(6)))
        sim.run(free_ask(silent, Get()))

    failure = failure_of(scenario)
    assert isinstance(failure.error, Deadlock)
    assert "/silent" in paths(failure)
    assert "/other" not in paths(failure)


# ------------------------------------------------------------------ the words


@pytest.mark.search
def test_the_nearest_passing_run_is_told(lost: SimulationFailure) -> None:
    first, later = lost._details.passing
    assert first == "if counter receives Set(1) from add_one#1 before Get() from add_one#3"
    assert re.fullmatch(r"then counter replies 1 to add_one#\d, not 0", later)
    assert "passes:  if counter receives " in lost.explain()


def test_a_failure_in_the_default_order_is_held_against_a_run_that_deviates() -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        sim.run_all([free_ask(counter, Set(1)), free_ask(counter, Set(2))])
        assert sim.actor(counter).n == 1

    failure = failure_of(scenario)
    assert failure.deviations == ()
    assert (
        failure._details.passing[0]
        == "if counter receives Set(2) from ask#2 before Set(1) from ask#1"
    )


def test_a_race_of_two_branches_names_them() -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        first = free_ask(counter, Get()).then(free_ask(counter, Set(1)))
        sim.run(gather([first, free_ask(counter, Set(2))]))
        assert sim.actor(counter).n == 1

    failure = failure_of(scenario)
    assert failure._details.race == (
        "Set(1) from branch 1 of gather#1 came before Set(2) from branch 2 of gather#1"
    )
    assert failure.deviations == (
        "counter received Get() from gather#1 before branch 2 of gather#1 ran",
    )


@pytest.mark.thorough
def test_a_race_of_messages_is_drawn_without_the_tasks_that_only_wait_for_it() -> None:
    async def scenario(sim: Simulation) -> None:
        counter = await sim.system.spawn(Counter, "counter")
        await asyncio.gather(*(sim.system.run_free(add_one(counter)) for _ in range(2)))
        assert await counter.ask(Get()) == 2

    drawn = "\n".join(rows(failure_of(scenario)))
    assert drawn.count("Set(1)") == 2
    assert "continues" not in drawn


def test_without_a_passing_run_nothing_is_said_of_one() -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        sim.run_all([free_ask(counter, Set(1)), free_ask(counter, Set(1))])
        assert sim.actor(counter).n == 2

    failure = failure_of(scenario)
    assert failure._details.passing == ()
    assert "passes:" not in failure.explain()


@pytest.mark.search
def test_a_timer_that_beat_a_message_comes_with_a_hint() -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")

        @program
        def hasty() -> Do[int, AskFailed]:
            return (yield from free_ask(counter, Get(), timeout=5))

        sim.run(hasty())

    failure = failure_of(scenario, max_delay=5)
    assert isinstance(failure.error, AskTimeout)
    text = failure.explain()
    assert "the timeout of Get to /counter in hasty#1 expired before" in text
    assert "which was 5 s late\n" in text
    assert "explore with a smaller max_delay" in text
    assert explore(scenario).ok


@pytest.mark.search
def test_a_timer_of_asyncio_is_told_in_good_words() -> None:
    class Sleepy(Actor[Get]):
        @handler
        async def get(self, message: Get) -> int:
            await asyncio.sleep(1)
            done.append("slept")
            return 0

    done: list[str] = []

    def scenario(sim: Simulation) -> None:
        done.clear()
        counter, sleepy = sim.spawn(Counter, "counter"), sim.spawn(Sleepy, "sleepy")
        sim.always(lambda: not done or sim.actor(counter).n == 1, name="first")
        sim.run_all([free_ask(sleepy, Get()), free_ask(counter, Set(1))])

    (said,) = failure_of(scenario).deviations
    assert said.startswith("the sleep of 1 s in sleepy ended before ")


@pytest.mark.search
def test_a_story_fits_one_screen() -> None:
    def scenario(sim: Simulation) -> None:
        counters = [sim.spawn(Counter, f"counter-{n}") for n in range(9)]

        @program
        def client(n: int) -> Do[None, AskFailed]:
            for counter in counters:
                yield from free_ask(counter, Set(n))
                yield from free_sleep(1)

        sim.run_all([client(n) for n in range(9)])
        state = [sim.actor(counter).n for counter in counters]
        assert state == sorted(state, reverse=True), "\n".join(["x" * 500] * 500)
        raise AssertionError("\n".join(["y" * 500] * 500))

    text = failure_of(scenario, schedules=60).explain()
    assert len(text.splitlines()) <= 80
    assert max(map(len, text.splitlines())) <= 410


# ------------------------------------------------------------------ the picture


def rows(failure: SimulationFailure) -> list[str]:
    """Return the lines of the picture, without its columns."""
    lines = failure.explain().splitlines()
    end = next(i for i, line in enumerate(lines) if line.startswith("    x"))
    begin = max(i for i, line in enumerate(lines[:end]) if not line)
    return [" ".join(line.replace("|", " ").split()) for line in lines[begin + 1 : end + 1]]


class Monitor(Actor[Get]):
    """Reads a counter once a second."""

    def __init__(self, counter: ActorRef[Get | Set]) -> None:
        self.counter = counter
        self.seen = 0

    async def on_started(self) -> None:
        self.context.every(1.0, Get())

    @handler
    async def get(self, message: Get) -> int:
        self.seen = await self.counter.ask(Get())
        return 0


def failure_among_heartbeats(workflows: int) -> SimulationFailure:
    """Let each workflow add one, while a monitor waits to see 2."""

    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        monitor = sim.spawn(lambda: Monitor(counter), "monitor")
        sim.goal(lambda: sim.actor(monitor).seen == 2, name="sees 2")
        sim.run_all([add_one(counter) for _ in range(workflows)])

    return failure_of(scenario)


@pytest.mark.search
def test_heartbeats_do_not_hide_the_race() -> None:
    failure = failure_among_heartbeats(workflows=2)
    assert len(failure.trace) > 300
    cause = "cause:   Get() from add_one#2 came between Get() and Set(1) from add_one#1"
    assert cause in failure.explain()
    drawn = rows(failure)
    assert sum("<- cause" in row for row in drawn) == 3
    assert sum("Set(1)" in row for row in drawn) == 2
    assert not any("fires" in row for row in drawn)


@pytest.mark.thorough
def test_heartbeats_are_folded_if_no_race_explains_the_failure() -> None:
    failure = failure_among_heartbeats(workflows=1)
    assert len(failure.trace) > 300
    drawn = rows(failure)
    assert sum("periodic Get timer of /monitor fires" in row for row in drawn) == 1
    assert re.search(r"<- the last 4 events repeated \d+ times", drawn[-2])
    diagram, page = failure.diagram(), failure.html()
    assert len(re.findall(r"Note over p\d: timer", diagram)) == 1
    assert "the last 4 events repeated" in diagram
    assert "other steps" in page


@pytest.mark.search
def test_rounds_whose_values_alone_differ_are_folded_but_for_the_last() -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")

        @program
        def counts() -> Do[None, AskFailed]:
            for n in range(100):
                yield from free_ask(counter, Set(n))

        sim.always(lambda: sim.actor(counter).n < 99, name="small")
        sim.run(counts())

    failure = failure_of(scenario)
    drawn = rows(failure)
    assert len(drawn) == 7
    assert "Set(0)" in drawn[1]
    assert "<- the last 2 events repeated 97 times, with other values" in drawn[2]
    assert "Set(99)" in drawn[-2]
    assert failure.diagram().count("Set(") == 3


@pytest.mark.thorough
def test_two_equal_rounds_are_drawn_both() -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")

        @program
        def asks(times: int) -> Do[None, AskFailed]:
            for _ in range(times):
                yield from free_ask(counter, Get())

        sim.run(asks(2))
        assert False, "always"  # noqa: B011, PT015

    assert sum("Get()" in row for row in rows(failure_of(scenario))) == 2


@pytest.mark.search
def test_of_a_long_run_what_is_near_a_mark_and_the_end_is_drawn() -> None:
    def racing(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        sim.run_all([add_one(counter), add_one(counter)])
        lost = sim.actor(counter).n == 1
        for n in range(100, 150):
            sim.run(free_ask(counter, Set(n)))
        assert not lost

    drawn = rows(failure_of(racing))
    assert drawn[0].startswith("add_one#1 counter add_one#2")
    assert "* begins <- differs from the default order" in drawn
    between = [row for row in drawn if re.fullmatch(r"\.\.\. \d+ other events", row)]
    assert len(between) == 1
    assert "Set(149)" in drawn[-3]


@pytest.mark.search
def test_whoever_races_has_a_column_and_the_others_are_counted() -> None:
    class Hop(Actor[Set]):
        def __init__(self, to: ActorRef[Any]) -> None:
            self.to = to

        @handler
        async def set(self, message: Set) -> None:
            await self.to.tell(message)

    def scenario(sim: Simulation) -> None:
        target: ActorRef[Any] = sim.spawn(Counter, "target")
        first = target
        for n in range(9):
            first = sim.spawn(partial(Hop, first), f"hop{n}")

        @program
        def go() -> Do[None, Any]:
            yield from free_tell(target, Set(1))
            yield from free_tell(first, Set(2))

        sim.run(go())
        sim.settle()
        assert sim.actor(target).n == 2

    failure = failure_of(scenario, delivery="network")
    drawn = rows(failure)
    assert drawn[0] == "go#1 hop8 hop7 hop1 hop0 target"
    assert "-Set(1)-" in drawn[-2]
    assert "... 6 other events" in drawn
    assert "(not shown: hop6, hop5, hop4 and 2 more)" in failure.explain()


@pytest.mark.search
def test_a_circle_of_asks_is_drawn() -> None:
    @dataclass(frozen=True)
    class Ping(Message[int]):
        n: int

    class Peer(Actor[Ping]):
        def __init__(self) -> None:
            self.other: ActorRef[Ping] | None = None

        @handler
        async def ping(self, message: Ping) -> int:
            assert self.other is not None
            return await self.other.ask(Ping(message.n - 1)) if message.n else 0

    def scenario(sim: Simulation) -> None:
        a, b = sim.spawn(Peer, "a"), sim.spawn(Peer, "b")
        sim.actor(a).other, sim.actor(b).other = b, a
        sim.run_all([free_ask(a, Ping(1)), free_ask(b, Ping(1))])

    failure = failure_of(scenario)
    assert isinstance(failure.error, Deadlock)
    drawn = rows(failure)
    waits = [i for i, row in enumerate(drawn) if "waits (Ping)" in row]
    assert [drawn[i][0] for i in waits] == ["<", "-"]
    assert "! Deadlock" in drawn[waits[-1] + 1]
    assert failure.diagram().count("waits (Ping)") == 2


@pytest.mark.search
def test_what_a_crashed_actor_was_doing_is_part_of_it() -> None:
    class Holder(Actor[Set]):
        def __init__(self, lock: asyncio.Lock, counter: ActorRef[Any]) -> None:
            self.lock = lock
            self.counter = counter

        @handler
        async def set(self, message: Set) -> None:
            async with self.lock:
                await self.counter.ask(Get())

    def scenario(sim: Simulation) -> None:
        lock, counter = asyncio.Lock(), sim.spawn(Counter, "counter")
        holders = [sim.spawn(lambda: Holder(lock, counter), name) for name in "ab"]
        sim.run_all([free_tell(holder, Set(n)) for n, holder in enumerate(holders)])

    failure = failure_of(scenario, faults=Faults(crash=True))
    assert failure._details.faults
    drawn = rows(failure)
    assert any("Set(0)" in row for row in drawn[: drawn.index("* crashes <- fault")])


@pytest.mark.search
@pytest.mark.parametrize(
    ("delivery", "events"),
    [("local", ["begin", "stop", "begin"]), ("network", ["begin", "begin", "stop", "tell"])],
)
def test_a_message_to_a_stopped_actor_is_drawn(delivery: str, events: list[str]) -> None:
    def scenario(sim: Simulation) -> None:
        counter = sim.spawn(Counter, "counter")
        sim.no_dead_letters()
        sim.run_all([free_tell(counter, Set(1)), free_stop(counter)])

    failure = failure_of(scenario, strategy="exhaustive", delivery=delivery)
    assert [r.kind for r in failure.trace] == events
    assert "Set(1) unhandled" in rows(failure)[-2]
    assert "Set(1) unhandled" in failure.diagram()


@pytest.mark.search
def test_each_line_of_a_note_is_one() -> None:
    failure = failure_of(lost_update)
    failure.error.add_note("Not every run fails so: first 1, then 2\nlikely cause: a clock")
    assert "\nlikely cause: a clock\n" in failure.explain()


# ------------------------------------------------------------------ drawings

HOSTILE = (
    '</title></style></svg><script>alert("1")</script><img src=x onerror=alert(2)>&lt;\x00\u202e'
)


@dataclass(frozen=True)
class Say(Message[str]):
    text: str


class Shouter(Actor[Say]):
    @handler
    def say(self, message: Say) -> str:
        return message.text


def hostile(sim: Simulation) -> None:
    sim.spawn(Counter, "<script>x")
    shouter = sim.spawn(Shouter, "<script>alert(3)<")
    sim.run_all([free_ask(shouter, Say(HOSTILE)), free_tell(shouter, Say("\"'><b>"))])
    raise ValueError(HOSTILE)


@pytest.mark.search
def test_drawings_are_written_to_files(lost: SimulationFailure, tmp_path: Path) -> None:
    source = lost.diagram()
    assert source.startswith("sequenceDiagram")
    assert source.count(": cause") == 3
    assert "other" not in source
    assert lost.diagram(tmp_path / "out.html") == source
    assert (tmp_path / "out.html").read_text(encoding="utf-8") == lost.html()
    assert lost.diagram(str(tmp_path / "out.mmd")) == source
    assert (tmp_path / "out.mmd").read_text(encoding="utf-8") == source
    assert lost.html(tmp_path / "page") == (tmp_path / "page").read_text(encoding="utf-8")


@pytest.mark.search
def test_a_diagram_shows_hostile_text_as_text(lost: SimulationFailure) -> None:
    source = failure_of(hostile).diagram()
    assert "<" not in source
    assert "script" in source
    with pytest.raises(FileNotFoundError):
        lost.diagram("/no/such/folder/out.mmd")


class Speechless(Exception):
    def __str__(self) -> str:
        raise RuntimeError


@pytest.mark.search
def test_an_error_whose_text_raises_is_explained() -> None:
    def scenario(_sim: Simulation) -> None:
        raise Speechless

    assert failure_of(scenario).explain().startswith("Speechless: <Speechless>")
