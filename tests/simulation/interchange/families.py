"""The families of scenarios. A new shortcut of the live runtime needs one that reaches it.

Rejected: strategies of Hypothesis. To draw and to print these nested values took far longer than to
check them, and `smaller` shrinks them better.
"""

from collections.abc import Callable, Iterator
from dataclasses import MISSING, fields, is_dataclass, replace
from random import Random
from typing import Any, Final, NamedTuple, get_args

import pytest
from ordinary_classes import ERRORS, RECORDS
from simulation.interchange import steps as s

from effactor import Directive
from effactor.actors import Overflow
from effactor_interpreters.runtime.state.system import MAX_DEPTH

_MOST_STEPS: Final = 10
"""Of one scenario, with those in branches and in the handlers of messages."""

_MOST_LOOPS: Final = 2


class Draw:
    """Draws the parts of one scenario."""

    def __init__(self, family: Family, seed: str) -> None:
        self._family = family
        self._random = Random(seed)
        self._left = 0  # steps of the present client
        self.has_chain = False
        self._loops = 0  # around the step that is being drawn

    def one_of[T](self, *values: T) -> T:
        return self._random.choice(values)

    def flag(self) -> bool:
        return self.one_of(False, True)

    def actor(self) -> str:
        return self.one_of("a", "b")

    def style(self) -> s.Style:
        return self.one_of(*get_args(s.Style))

    def work(self) -> s.Work:
        return s.Work(self.steps(self.one_of(0, 0, 1, 2)), self.style())

    def branch(self) -> s.Steps:
        return self.steps(self.one_of(1, 1, 2))

    def repeated_branch(self) -> s.Steps:
        """Draw steps that run twice. Three such loops inside each other would not be tiny."""
        if self._loops == _MOST_LOOPS:
            return ()
        self._loops += 1
        steps = self.branch()
        self._loops -= 1
        return steps

    def steps(self, count: int) -> s.Steps:
        count = min(count, self._left)
        self._left -= count
        choices = (ask, ask, tell, *self._family.steps)
        return tuple(self.one_of(*choices)(self) for _ in range(count))

    def scenario(self) -> s.Scenario:
        family = self._family
        clients: list[s.Work] = []
        count = self.one_of(1, 2, 2, 3)
        for _ in range(count):
            self._left = family.most_steps // count
            steps = self.steps(self.one_of(1, 2, 3))
            clients.append(s.Work(steps, self.one_of("async", "program")))
        directive = self.one_of(Directive.RESTART, Directive.STOP, Directive.RESUME)
        a = self.one_of(*family.kinds)(self)
        b = self.one_of(*family.kinds)(self)
        is_all_for_one = family.has_all_for_one and self.flag()
        classes = s.Classes(
            error=self.one_of(None, *ERRORS),
            message=self.one_of(None, *RECORDS),
            reply=self.one_of(None, *RECORDS),
        )
        return s.Scenario(tuple(clients), a, b, directive, is_all_for_one, classes)


# ---------------------------------------------------------------- kinds of actors


def plain(draw: Draw) -> s.Kind:
    return s.Kind()


def with_hooks(draw: Draw) -> s.Kind:
    return s.Kind(has_hooks=True)


def with_mailbox(draw: Draw) -> s.Kind:
    return s.Kind(
        capacity=draw.one_of(None, 1, 1, 2),
        overflow=draw.one_of(*get_args(Overflow)),
        has_priorities=draw.flag(),
        has_middleware=draw.flag(),
    )


def pooled(draw: Draw) -> s.Kind:
    return s.Kind(workers=draw.one_of(2, 3), has_hooks=draw.flag())


def concurrent(draw: Draw) -> s.Kind:
    return s.Kind(concurrency=2, has_middleware=draw.flag())


def virtual(draw: Draw) -> s.Kind:
    return s.Kind(is_virtual=True)


def with_waiting_hooks(draw: Draw) -> s.Kind:
    return s.Kind(has_waiting_hooks=True, concurrency=draw.one_of(1, 1, 1, 2))


def with_threads(draw: Draw) -> s.Kind:
    return s.Kind(has_threads=True, workers=draw.one_of(0, 0, 2), concurrency=draw.one_of(1, 2))


ANY_KIND: Final = (plain, plain, with_hooks, with_mailbox, pooled, concurrent)

# ---------------------------------------------------------------- steps of several families


def ask(draw: Draw) -> s.Step:
    return s.Ask(draw.actor(), draw.work())


def tell(draw: Draw) -> s.Step:
    return s.Tell(draw.actor(), draw.work())


def any_combinator(draw: Draw) -> s.Step:
    return s.Both(draw.one_of(*s.COMBINATORS), draw.branch(), draw.branch())


def gather_or_race(draw: Draw) -> s.Step:
    return s.Both(draw.one_of("gather", "race"), draw.branch(), draw.branch())


def let_others_run(draw: Draw) -> s.Step:
    return s.Sleep(0)


def sleep(draw: Draw) -> s.Step:
    return s.Sleep(draw.one_of(0, 1, 1, 2))


def fail(draw: Draw) -> s.Step:
    return s.Raise(draw.flag())


def stop(draw: Draw) -> s.Step:
    return s.Stop(draw.actor(), draw.one_of("graceful", "after_current", "now"))


def look(draw: Draw) -> s.Step:
    return s.IsAlive(draw.actor())


def watch(draw: Draw) -> s.Step:
    return s.Watch(draw.actor())


def tell_child(draw: Draw) -> s.Step:
    return s.TellChild(draw.work(), s.Kind(has_hooks=draw.flag()), draw.flag())


def call_soon(draw: Draw) -> s.Step:
    return s.CallSoon()


def shut_down(draw: Draw) -> s.Step:
    return s.ShutDown(draw.one_of("graceful", "after_current", "now"))


def send_step(draw: Draw, step: s.Step) -> s.Step:
    """Draw a message whose handler takes this step, and perhaps one more."""
    work = s.Work((step, *draw.steps(draw.one_of(0, 1))), draw.style())
    return draw.one_of(s.Tell, s.Ask)(draw.actor(), work)


def send_blocking_work(draw: Draw) -> s.Step:
    work = s.Work((s.Block(), *draw.steps(draw.one_of(0, 1))))
    return draw.one_of(s.Tell, s.Ask)(draw.actor(), work)


def tell_child_with_waiting_hooks(draw: Draw) -> s.Step:
    return s.TellChild(draw.work(), s.Kind(has_waiting_hooks=True))


def ask_through_chain(draw: Draw) -> s.Step:
    """Draw a chain around the nesting limit of direct calls, or one that no stack could hold.

    A scenario gets only one chain, which neither fails nor is part of a circle of asks. Otherwise
    the search would take hours: its runs double with each link that restarts.
    """
    if draw.has_chain:
        return ask(draw)
    draw.has_chain = True
    return s.AskThroughChain(
        s.Work(draw.one_of((), (), (s.Sleep(0),)), draw.style()),
        links=draw.one_of(MAX_DEPTH - 1, MAX_DEPTH, 30, 30),
        helpers=draw.one_of(0, 40, 40),
        through_programs=draw.flag(),
        has_envelopes=draw.flag(),
    )


def publish(draw: Draw) -> s.Step:
    return s.Publish(draw.work())


# ---------------------------------------------------------------- the families


class Family(NamedTuple):
    """Scenarios about one group of features.

    Attributes:
        steps: Each draws a step. All families also have asks and tells.
        kinds: Each draws how an actor is spawned.
        has_all_for_one: Whether a failure may also restart or stop the other actors.
        most_steps: The limit of one scenario.
    """

    steps: tuple[Callable[[Draw], s.Step], ...]
    kinds: tuple[Callable[[Draw], s.Kind], ...] = (plain,)
    has_all_for_one: bool = False
    most_steps: int = _MOST_STEPS


FAMILIES: Final = {
    "combinators": Family((any_combinator, any_combinator, any_combinator, fail, sleep)),
    "tasks": Family(
        (
            lambda draw: s.BothInTasks(draw.branch(), draw.branch()),
            lambda draw: s.StartTask(draw.branch()),
            lambda draw: s.AwaitInProgram(draw.branch()),
            call_soon,
            gather_or_race,
            let_others_run,
        )
    ),
    "timers": Family(
        (
            lambda draw: s.Ask(draw.actor(), draw.work(), timeout=draw.one_of(1, 2)),
            lambda draw: s.Both("timeout", draw.branch(), draw.branch()),
            gather_or_race,
            sleep,
            sleep,
        )
    ),
    "shortcuts of runs": Family(
        (
            *[lambda draw: s.AwaitInProgram(draw.steps(draw.one_of(0, 1, 2)))] * 3,
            *[lambda draw: s.WithTimeout(draw.branch(), draw.one_of(0, 1, 1, 2))] * 2,
            lambda draw: s.StartTask(draw.branch()),
            any_combinator,
            call_soon,
            sleep,
        )
    ),
    "handlers": Family(
        (
            lambda draw: s.AskNewActor(draw.work()),
            lambda draw: s.AskNewActors((draw.work(), draw.work())),
            tell_child,
            gather_or_race,
            let_others_run,
        ),
        (plain, with_hooks),
    ),
    "long chains": Family(
        (*[ask_through_chain] * 4, fail, let_others_run),
        most_steps=3,  # each link has its own events
    ),
    "mailboxes": Family(
        (
            lambda draw: s.Tell(draw.actor(), draw.work(), draw.one_of(0, 1, 2)),
            lambda draw: draw.one_of(s.Tell, s.Ask)("a", s.Work((s.Stash(),), "program")),
            lambda draw: draw.one_of(s.Tell, s.Ask)("a", s.Work((s.Unstash(),), "program")),
            tell,
            gather_or_race,
            sleep,
        ),
        (plain, with_mailbox, with_mailbox, with_mailbox),
    ),
    "routers": Family((tell, gather_or_race, sleep, fail), (pooled, concurrent)),
    "stops": Family(
        (
            lambda draw: s.Join(draw.actor()),
            lambda draw: s.Respawn(draw.actor()),
            stop,
            stop,
            look,
            watch,
            tell_child,
            sleep,
        ),
        ANY_KIND,
    ),
    "restarts": Family(
        (
            lambda draw: s.Ask(draw.actor(), s.Work((s.Raise(),), draw.style())),
            lambda draw: s.Tell(draw.actor(), s.Work((s.Raise(),), draw.style())),
            fail,
            look,
            watch,
            tell_child,
            let_others_run,
        ),
        ANY_KIND,
    ),
    "shutdowns": Family((shut_down, shut_down, tell, look, gather_or_race, sleep), ANY_KIND),
    "virtual actors": Family((stop, stop, fail, gather_or_race, sleep), (virtual,)),
    "topics": Family(
        (lambda draw: s.Subscribe(draw.actor()), publish, publish, gather_or_race, let_others_run)
    ),
    "streams": Family(
        (
            lambda draw: s.AskStream(draw.actor(), draw.branch(), draw.one_of(1, 16)),
            lambda draw: s.ForEachItem(draw.repeated_branch(), draw.flag(), draw.one_of(1, 2)),
            call_soon,
            let_others_run,
        )
    ),
    "queues": Family(
        (
            lambda draw: s.Put(),
            lambda draw: s.Get(),
            lambda draw: s.WithPermit(draw.branch()),
            gather_or_race,
            let_others_run,
        )
    ),
    "threads": Family((lambda draw: s.InThread(), lambda draw: s.InThread(), gather_or_race)),
    "handlers in threads": Family(
        (send_blocking_work, send_blocking_work, gather_or_race, fail, stop),
        (plain, with_threads, with_threads),
        most_steps=4,  # each message has several events in its thread, and real switches are slow
    ),
    "hooks that wait": Family(
        (
            lambda draw: send_step(draw, s.Stop(draw.actor(), "now")),
            lambda draw: send_step(draw, stop(draw)),
            tell_child_with_waiting_hooks,
            stop,
            fail,
            shut_down,
        ),
        (plain, with_waiting_hooks, with_waiting_hooks),
    ),
    "supervision": Family(
        (
            lambda draw: send_step(draw, s.Raise()),
            lambda draw: send_step(draw, s.Raise()),
            tell_child_with_waiting_hooks,
            stop,
            watch,
            look,
        ),
        (with_hooks, with_waiting_hooks),
        has_all_for_one=True,
    ),
}


def scenario_of(family: str, seed: str) -> s.Scenario:
    return Draw(FAMILIES[family], f"{family} {seed}").scenario()


# ---------------------------------------------------------------- shrinking


def smaller(value: Any) -> Iterator[Any]:
    """List what differs from a scenario, or from a part of one, by a single simplification."""
    if isinstance(value, tuple):
        for index, item in enumerate(value):
            before, after = value[:index], value[index + 1 :]
            yield before + after
            if isinstance(item, s.Step):  # its inner steps take its place
                yield from (before + inner + after for inner in _inner_steps(item))
            yield from ((*before, simpler, *after) for simpler in smaller(item))
    elif is_dataclass(value) and not isinstance(value, type):
        for field in fields(value):
            part = getattr(value, field.name)
            if field.default is not MISSING and part != field.default:
                yield replace(value, **{field.name: field.default})
            yield from (replace(value, **{field.name: simpler}) for simpler in smaller(part))


def _inner_steps(step: s.Step) -> Iterator[s.Steps]:
    for name in ("steps", "first", "second"):
        if hasattr(step, name):
            yield getattr(step, name)


def shrunk[T](scenario: T, fails: Callable[[T], bool]) -> T:
    """Simplify a scenario for as long as it fails."""
    while (simpler := next(filter(fails, smaller(scenario)), None)) is not None:
        scenario = simpler
    return scenario


def check_with_shrinking[T](check: Callable[[T], object], scenario: T) -> None:
    """Raise the error of the smallest scenario that has failed. Threads may not repeat it."""
    errors: list[AssertionError] = []

    def fails(simpler: T) -> bool:
        try:
            check(simpler)
        except AssertionError as error:
            error.add_note(f"in {simpler}")
            errors.append(error)
            return True
        return False

    if fails(scenario):
        try:
            shrunk(scenario, fails)
        except pytest.fail.Exception as timeout:
            # Each failing search may use all its runs, so the test's time can end while we shrink.
            raise errors[-1] from timeout
        raise errors[-1]
