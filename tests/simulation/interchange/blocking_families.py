"""The families of scenarios with blocking actors.

They are smaller than those of `families`: each call of a thread has events without an entry.
"""

from collections.abc import Callable
from random import Random
from typing import Final, NamedTuple

from simulation.interchange import blocking_steps as b
from simulation.interchange import steps as s

from effactor import Directive
from effactor.actors._ref import HowToStop

MORE_THAN_A_POOL: Final = 33
"""The default pool of Python has at most 32 threads, on any machine."""


class Draw:
    """Draws the parts of one scenario."""

    def __init__(self, family: Family, seed: str) -> None:
        self._family = family
        self._random = Random(seed)
        self._left = 0  # steps that the present client may still cause in handlers

    def one_of[T](self, *values: T) -> T:
        return self._random.choice(values)

    def actor(self) -> str:
        return self.one_of(*self._family.receivers)

    def mode(self) -> HowToStop:
        modes: tuple[HowToStop, ...] = ("graceful", "after_current", "now", "now")
        return self.one_of(*modes)

    def work(self) -> s.Work:
        count = min(self.one_of(1, 1, 2), self._left)
        self._left -= count
        choices = (send, *self._family.steps)
        steps = tuple(self.one_of(*choices)(self) for _ in range(count))
        return s.Work(steps, "async" if self._random.randrange(6) == 0 else "def")

    def client(self, most_steps: int) -> s.Steps:
        count = self.one_of(1, 1, 2)
        self._left = max(0, most_steps - count)
        choices = (send, *self._family.steps_of_clients)
        first = send(self)
        further = [self.one_of(*choices)(self) for _ in range(count - 1)]
        return (*self._family.opening, first, *further)

    def hook(self, other: str) -> s.Steps:
        """Draw the steps of a hook. They cause no failure, which could repeat for ever."""
        asks = (b.BlockOn(s.Ask(other)), b.AskThreadsafe(other))
        steps = (*asks, s.Tell(other), b.SetTimer(), b.WatchActor(other), b.Become())
        return self.one_of((), (self.one_of(*steps),))

    def scenario(self) -> b.BlockingScenario:
        family = self._family
        count = self.one_of(1, 2, 2)
        return b.BlockingScenario(
            clients=tuple(self.client(family.most_steps // count) for _ in range(count)),
            a=self.one_of(*family.roles)(self, "b"),
            b=self.one_of(*family.roles)(self, "a"),
            links=self.one_of(*family.links),
            directive=self.one_of(Directive.RESTART, Directive.RESTART, Directive.STOP),
        )


# ---------------------------------------------------------------- roles


def blocking(draw: Draw, other: str) -> b.Role:
    return b.Role()


def on_the_loop(draw: Draw, other: str) -> b.Role:
    return b.Role(dispatcher=None)


def pooled(draw: Draw, other: str) -> b.Role:
    """Make only `a` a pool. The orders in which two pools stop would take the search too long."""
    return b.Role(workers=2) if other == "b" else b.Role()


def sharing_a_thread(draw: Draw, other: str) -> b.Role:
    return b.Role(dispatcher="small")


def with_busy_hooks(draw: Draw, other: str) -> b.Role:
    return b.Role(on_started=draw.hook(other), on_stopped=draw.hook(other))


# ---------------------------------------------------------------- steps


def ask(draw: Draw) -> s.Step:
    to = draw.actor()
    work = draw.work()
    return draw.one_of(b.BlockOnAsk(to, work), b.AskThreadsafe(to, work))


def tell(draw: Draw) -> s.Step:
    step = s.Tell(draw.actor(), draw.work())
    return draw.one_of(step, step, b.BlockOn(step))


def send(draw: Draw) -> s.Step:
    return draw.one_of(ask, ask, tell)(draw)


def fail(draw: Draw) -> s.Step:
    return s.Raise()


def stop_nowait(draw: Draw) -> s.Step:
    return s.Stop(draw.actor(), draw.mode())


def stop(draw: Draw) -> s.Step:
    return b.BlockOn(s.Stop(draw.actor(), draw.mode()))


def set_timer(draw: Draw) -> s.Step:
    return b.SetTimer(draw.work(), draw.one_of(0, 0, 0.001))


def cancel_timer(draw: Draw) -> s.Step:
    return b.CancelTimer()


def watch(draw: Draw) -> s.Step:
    return b.WatchActor(draw.actor())


def become(draw: Draw) -> s.Step:
    return b.Become()


def ask_child(draw: Draw) -> s.Step:
    return b.AskChild(draw.work())


# ---------------------------------------------------------------- the families


class Family(NamedTuple):
    """Scenarios about one group of features.

    Attributes:
        steps: Each draws a step of a handler. All handlers and clients also ask and tell.
        steps_of_clients: Each draws a step of a plain thread.
        roles: Each draws how an actor is spawned, and gets the name of the other actor.
        receivers: The actors that steps may name.
        links: The possible lengths of the chain.
        most_steps: The limit of one scenario, without the steps of hooks.
        opening: The steps with which each client begins.
    """

    steps: tuple[Callable[[Draw], s.Step], ...] = ()
    steps_of_clients: tuple[Callable[[Draw], s.Step], ...] = ()
    roles: tuple[Callable[[Draw, str], b.Role], ...] = (blocking, blocking, blocking, on_the_loop)
    receivers: tuple[str, ...] = ("a", "b")
    links: tuple[int, ...] = (0,)
    most_steps: int = 5
    opening: s.Steps = ()


FAMILIES: Final = {
    "asks and cycles": Family(),
    "timers": Family((set_timer, set_timer, set_timer, cancel_timer, fail)),
    "restarts": Family((fail, fail, become, watch)),
    "stops": Family((stop_nowait, stop_nowait, stop, watch), (stop, stop)),
    "children": Family((ask_child, ask_child, stop_nowait, fail), (stop,), most_steps=4),
    "hooks": Family((fail, fail, stop_nowait), (stop,), (with_busy_hooks,), most_steps=4),
    "pools": Family(
        (fail, stop_nowait, set_timer, watch),
        roles=(pooled,),
        receivers=("a", "a", "b"),
        most_steps=4,
    ),
    "a small dispatcher": Family((ask, fail), roles=(sharing_a_thread, sharing_a_thread, blocking)),
    "chains": Family(receivers=("chain", "chain", "b"), links=(2, 3), most_steps=4),
    # After its first ask, `a` is in demand, so its thread takes the next messages itself.
    "runs": Family(
        (tell, fail, stop_nowait, stop_nowait, set_timer, become),
        (stop,),
        (blocking,),
        receivers=("a", "a", "b"),
        most_steps=4,
        opening=(b.AskThreadsafe("a"),),
    ),
    "all together": Family(
        (ask, ask_child, become, fail, set_timer, stop, stop_nowait, watch),
        (stop, stop),
        (blocking, on_the_loop, with_busy_hooks, with_busy_hooks),  # a pool would be too dear
    ),
}


def scenario_of(family: str, seed: str) -> b.BlockingScenario:
    return Draw(FAMILIES[family], f"{family} {seed}").scenario()
