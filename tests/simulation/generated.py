"""Small concurrent programs, made at random: what strategies are compared by."""

import asyncio
import random
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

from effactor import (
    Actor,
    ActorRef,
    Do,
    MemoryMailbox,
    Message,
    Program,
    Terminated,
    free_ask,
    free_call,
    free_join,
    free_log,
    free_now,
    free_sleep,
    free_spawn,
    free_stop,
    free_tell,
    free_unwatch,
    free_watch,
    gather,
    handler,
    pool,
    program,
    pure,
    race,
)
from effactor.actors import Timer, schedule_once, stash, unstash_all
from effactor.coordination import Deferred, Queue, Semaphore
from effactor.errors import ActorNotFound

if TYPE_CHECKING:
    from effactor.interpreters import Simulation

MAX_DELAY = 100
"""Reaches every timeout of these programs."""


@dataclass(frozen=True)
class Add(Message[int, Any]):
    """Add to the value; answers the new one."""

    n: int


@dataclass(frozen=True)
class Double(Message[int, Any]):
    """Double the value: the order of this and of `Add` matters."""


@dataclass(frozen=True)
class Relay(Message[None, Any]):
    """Tell another actor something."""

    to: str
    n: int


@dataclass(frozen=True)
class Fetch(Message[int, Any]):
    """Ask another actor, and add what it answers."""

    to: str
    n: int


@dataclass(frozen=True)
class Nap(Message[int, Any]):
    """Wait a while, then add."""

    seconds: float


@dataclass(frozen=True)
class Both(Message[int, Any]):
    """Ask two actors at once."""

    one: str
    two: str


@dataclass(frozen=True)
class Later(Message[Timer, Any]):
    """Tell oneself something later."""

    seconds: float


@dataclass(frozen=True)
class Never(Message[bool, Any]):
    """Take back what `Later` has set."""


@dataclass(frozen=True)
class Watch(Message[None, Any]):
    """Watch another actor, or do so no more."""

    who: str
    wanted: bool = True


@dataclass(frozen=True)
class WhenOpen(Message[int, Any]):
    """Add, but not before `Open`."""

    n: int


@dataclass(frozen=True)
class Open(Message[int, Any]):
    """Take up what had to wait for this."""


@dataclass(frozen=True)
class Fail(Message[None, Any]):
    """Raise."""


def at(path: str) -> ActorRef[Any]:
    """Name an actor."""
    return ActorRef.at(path)


class Node(Actor[Any]):
    """Has a value, and knows the others by name."""

    def __init__(self) -> None:
        super().__init__()
        self.value: int = 1
        self.is_open: bool = False
        self.timer: Timer | None = None

    @handler
    def add(self, message: Add) -> int:
        self.value += message.n
        return self.value

    @handler
    def double(self, message: Double) -> int:
        self.value *= 2
        return self.value

    @handler
    def relay(self, message: Relay) -> Program[None]:
        return free_tell(at(message.to), Add(message.n))

    @handler
    @program
    def fetch(self, message: Fetch) -> Do[int, Any]:
        got = yield from free_ask(at(message.to), Add(message.n))
        self.value += got
        return self.value

    @handler
    async def nap(self, message: Nap) -> int:
        await asyncio.sleep(message.seconds)
        self.value += 3
        return self.value

    @handler
    @program
    def both(self, message: Both) -> Do[int, Any]:
        asks = [
            free_ask(at(message.one), Add(1), timeout=50.0),
            free_ask(at(message.two), Add(2), timeout=50.0),
        ]
        got = yield from gather(asks)
        self.value += 2 * got[0] + got[1]
        return self.value

    @handler
    @program
    def later(self, message: Later) -> Do[Timer]:
        self.timer = yield from schedule_once(message.seconds, Add(5), self.context.self_ref)
        return self.timer

    @handler
    def never(self, message: Never) -> Program[bool]:
        return pure(False) if self.timer is None else self.timer.cancel()

    @handler
    def watch(self, message: Watch) -> Program[None]:
        return free_watch(at(message.who)) if message.wanted else free_unwatch(at(message.who))

    @handler
    def when_open(self, message: WhenOpen) -> Program[int]:
        if not self.is_open:
            return stash()
        self.value += message.n
        return pure(self.value)

    @handler
    def open(self, message: Open) -> Program[int]:
        self.is_open = True
        return unstash_all()

    @handler
    def gone(self, message: Terminated) -> None:
        self.value += 7

    @handler
    def fail(self, message: Fail) -> None:
        raise ValueError(message)


class Overlapping(Node):
    """Handles two messages at once."""

    concurrency = 2


StopMode = Literal["graceful", "after_current", "now"]


def read() -> int:
    """Read a number that is outside of all actors."""
    raise OSError


def write(n: int) -> int:
    """Replace it; answers the old one."""
    raise OSError


async def double() -> int:
    """Replace it by its double, which takes a while."""
    raise OSError


class Outside:
    """Answers in place of those functions."""

    def __init__(self, sim: Simulation) -> None:
        self.number: int = 1
        sim.answer(read, lambda: self.number)
        sim.answer(write, self.write)
        sim.answer(double, self.double)

    def write(self, n: int) -> int:
        """Replace the number."""
        old, self.number = self.number, n
        return old

    async def double(self) -> int:
        """Read the number, and write it later."""
        number = self.number
        await asyncio.sleep(1)
        self.number = 2 * number
        return self.number


class Shared:
    """What the clients of one program have in common."""

    def __init__(self, sim: Simulation) -> None:
        self.sim: Simulation = sim
        self.outside: Outside = Outside(sim)
        self.refs: dict[str, ActorRef[Any]] = {}
        self.deferred: Deferred[int] = Deferred(name="d")
        self.queue: Queue[int] = Queue(1, name="q")
        self.semaphore: Semaphore = Semaphore(1, name="s")

    def look(self, path: str) -> int | None:
        """Look at an actor's value, whatever is happening."""
        try:
            value: int | None = getattr(self.sim.actor(self.refs[path]), "value", None)
        except ActorNotFound:
            return None
        return value


Make = Callable[[Shared], Program[Any, Any]]
"""Makes an operation of a client from what the clients share."""


def operation(draw: random.Random, paths: list[str], *, rich: bool) -> Make:
    """Draw one operation of a client."""
    to, other, n = draw.choice(paths), draw.choice(paths), draw.randrange(1, 4)
    messages: list[Any] = [Add(n), Add(n), Double(), Double()]
    messages += [Relay(other, n), Fetch(other, n), Nap(float(n))]
    if rich:
        messages += [Both(to, other), Later(float(n)), Never(), Fail()]
        messages += [Watch(other), Watch(other, wanted=False), WhenOpen(n), Open()]
    message = draw.choice(messages)

    def ask(shared: Shared) -> Program[Any, Any]:
        return free_ask(shared.refs[to], message)

    makes: list[Make] = [
        ask,
        ask,
        lambda shared: free_tell(shared.refs[to], message),
        lambda shared: free_tell(shared.refs[to], message),
        lambda shared: free_ask(shared.refs[to], message, timeout=float(n)),
        lambda shared: ask(shared).map(lambda _: shared.look(other)),
        lambda shared: free_tell(shared.refs[to], message).map(lambda _: shared.look(to)),
        lambda shared: free_call(read).bind(lambda n: ask(shared).then(free_call(write, n + 1))),
    ]
    if rich:
        mode: StopMode = draw.choice(["graceful", "after_current", "now"])
        more: list[Make] = [
            lambda shared: free_stop(shared.refs[to], mode),
            lambda shared: free_join(shared.refs[to]).timeout(float(n)),
            lambda _: free_sleep(float(n)),
            lambda _: free_now(),
            lambda _: free_spawn(Node).map(_path),
            lambda shared: race(ask(shared), free_sleep(2.0)),
            lambda shared: race(ask(shared), free_ask(shared.refs[other], Double())),
            lambda shared: ask(shared).timeout(2.0),
            lambda shared: free_tell(shared.refs[to], message).timeout(float(n)),
            lambda shared: gather([free_tell(shared.refs[to], Add(n)), ask(shared)]),
            lambda _: free_log("info", "note"),
            lambda _: free_call(double),
            lambda _: free_call(double).timeout(float(n)),
        ]
        makes += more + coordinating(float(n), ask)
    return draw.choice(makes)


def coordinating(n: float, ask: Make) -> list[Make]:
    """List what clients do with what they share."""
    return [
        lambda shared: shared.deferred.succeed(int(n)),
        lambda shared: shared.deferred.get().timeout(n),
        lambda shared: shared.queue.put(int(n)).timeout(n),
        lambda shared: shared.queue.get().timeout(n),
        lambda shared: shared.semaphore.with_permit(ask(shared)),
        lambda shared: shared.semaphore.with_permit(ask(shared)).timeout(n),
    ]


def _path(ref: ActorRef[Any]) -> str:
    return ref.path


def generated(
    seed: int, outcomes: set[Any], *, rich: bool = True, clients: int = 3
) -> Callable[[Simulation], None]:
    """Make a scenario.

    Args:
        seed: Which one.
        outcomes: What its runs come to is added here.
        rich: Whether it may stop actors, wait for time, and use coordination values.
        clients: How many programs run at once, at most; at least 2.

    Returns:
        The scenario. It never fails: what goes wrong is part of the outcome.
    """
    draw = random.Random(seed)
    paths = ["/a", "/b", "/c"][: draw.randrange(1, 4)]
    ways: list[dict[str, Any]] = [{}] * 5
    if rich:
        ways += [{"mailbox": MemoryMailbox(1)}, {"mailbox": MemoryMailbox(2, overflow="reject")}]
        ways += [{"reentrant": True}]
    how = [draw.choice(ways) for _ in paths]
    kinds = [
        draw.choice([Node, Node, Node, Overlapping, pool(Node, 2)] if rich else [Node])
        for _ in paths
    ]
    how = [way if kind is Node else {} for kind, way in zip(kinds, how, strict=True)]
    scripts = [
        [operation(draw, paths, rich=rich) for _ in range(draw.randrange(1, 3))]
        for _ in range(draw.randrange(2, clients + 1))
    ]
    by_name = draw.random() < 0.5
    looked_at = [path for path in paths if draw.random() < 0.3]

    def scenario(sim: Simulation) -> None:
        shared = Shared(sim)
        for n, path in enumerate(paths):
            kind: Any = kinds[n]
            ref = sim.spawn(kind, path[1:], **how[n])
            shared.refs[path] = at(path) if by_name else ref
        came: Any
        try:
            came = sim.run_all([one_by_one(*(make(shared) for make in makes)) for makes in scripts])
        except Exception as error:
            came = type(error).__name__
        seen = [shared.look(path) for path in looked_at]  # while others may be at work
        try:
            sim.settle()
        except Exception as error:
            came = (came, type(error).__name__)
        values = [
            (path, getattr(sim.actor(at(path)), "value", None))
            for path in paths
            if path in sim.system.actors()
        ]
        dead_letters = sorted(f"{each.target} {each.message}" for each in sim.system.dead_letters)
        outcomes.add(repr((came, seen, values, dead_letters, shared.outside.number)))

    return scenario


@program
def one_by_one(*programs: Program[Any, Any]) -> Do[list[str]]:
    """Run programs one after another, whatever becomes of each; tell how they ended."""
    came: list[str] = []
    for each in programs:
        ended: str = yield from each.exit().map(worded)
        came.append(ended)
    return came


def worded(ended: Any) -> str:
    """Say how an operation ended, without what depends on the moment."""
    for name in ("error", "defect"):
        error = getattr(ended, name, None)
        if error is not None:
            return type(error).__name__
    return repr(getattr(ended, "value", ended))
