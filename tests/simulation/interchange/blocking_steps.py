"""Tiny scenarios of blocking actors and plain threads, which run unchanged live and simulated.

Live, their threads are the real ones, and run freely. The order of all entries is then too strict
to compare, because a thread's tell is only a callback that the loop calls later. So we compare
logs: an entry belongs to the log of the actor or step whose name it begins with. A thread calls
`time.sleep` wherever a switch matters, because the simulator switches only at such calls.

No outcome depends on a timeout: a scenario ends by joining its clients, and by a graceful shutdown
without a limit.
"""

import asyncio
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from itertools import count
from typing import Any, Final, Literal, override

from simulation.interchange.steps import (
    AsyncJob,
    Job,
    PlainJob,
    Raise,
    Stage,
    Step,
    Steps,
    Tell,
    Work,
    as_coroutine,
    job_of,
)

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Directive,
    OneForOneStrategy,
    Terminated,
    handler,
    pool,
)

Dispatcher = Literal["thread", "small"]
"""The dispatcher `small` has one thread, so its actors hang if one of them waits for another."""

_NO_WORK: Final = Work()

HANGS: Final = "it hangs"
"""The last entry of a run that has not ended."""

WRONG_THREAD: Final = "in a wrong thread"
"""No history may have this entry: an actor has left its own thread, or shares it."""


class BlockingStage(Stage):
    """What the threads of one run share. *draw_pause* gives the seconds before each step."""

    def __init__(
        self, system: ActorSystem, history: list[str], draw_pause: Callable[[], float]
    ) -> None:
        super().__init__(system, history)
        self.draw_pause = draw_pause
        self.performers: dict[str, Performer] = {}  # by the name of the job or hook
        self.hook_numbers: dict[str, count[int]] = {}  # by the path of the actor
        self._threads: dict[str, threading.Thread] = {}
        self._owners: dict[threading.Thread, str] = {}

    @override
    def may_wait_for_loop(self) -> bool:
        return True  # our threads run freely

    def performer_of(self, step_name: str) -> Performer:
        return self.performers[step_name.rpartition(".")[0]]

    def place_of(self, path: str, dispatcher: Dispatcher | None) -> str:
        """Say in which thread the code of an actor is running. `async def` has no *dispatcher*."""
        thread = threading.current_thread()
        if thread is self.loop_thread:
            return WRONG_THREAD if dispatcher == "thread" else "on the loop"
        if dispatcher is None:
            return WRONG_THREAD
        if dispatcher == "small":
            return "in a shared thread"
        has_kept_thread = self._threads.setdefault(path, thread) is thread
        is_alone = self._owners.setdefault(thread, path) == path
        return "in its own thread" if has_kept_thread and is_alone else WRONG_THREAD

    def end_as_hanging(self) -> None:
        self.has_ended = True
        self._history.append(HANGS)


def pause(stage: Stage) -> None:
    """Let other threads run."""
    assert isinstance(stage, BlockingStage)
    time.sleep(stage.draw_pause())


def in_thread(steps: Steps, stage: Stage, name: str) -> str:
    """Run steps in a client's or an actor's thread, and note their outcomes."""
    for number, step in enumerate(steps):
        here = f"{name}.{number}"
        pause(stage)
        try:
            stage.note(here, step.call(stage, here))
        except asyncio.CancelledError:
            stage.note(here, "cancelled")
            raise
        except Exception as error:
            if isinstance(step, Raise):
                raise
            stage.note(here, type(error).__name__)
    return name


# ---------------------------------------------------------------- actors


@dataclass(frozen=True)
class Role:
    """How an actor is spawned, and what its hooks do.

    Attributes:
        dispatcher: None for an actor that has only `async def` handlers.
        workers: The size of a pool; 0 for a single actor.
    """

    dispatcher: Dispatcher | None = "thread"
    workers: int = 0
    on_started: Steps = ()
    on_stopped: Steps = ()


class Performer(Actor[Any]):
    """It does what its messages say, and keeps a log of its handlers and hooks."""

    def __init__(self, stage: BlockingStage, role: Role) -> None:
        self.stage = stage
        self.role = role

    def note(self, what: str, *, is_async: bool = False) -> None:
        path = self.context.self_ref.path
        dispatcher = None if is_async else self.role.dispatcher
        self.stage.note(path, f"{what} {self.stage.place_of(path, dispatcher)}")

    def begin(
        self, job: Job, verb: str = "handles", *, is_async: bool = False
    ) -> tuple[Steps, Stage, str]:
        self.stage.performers[job.name] = self
        self.note(f"{verb} {job.name}", is_async=is_async)
        return job.steps, self.stage, job.name

    def begin_hook(self, hook: str, steps: Steps) -> tuple[Steps, Stage, str]:
        path = self.context.self_ref.path
        number = next(self.stage.hook_numbers.setdefault(path, count()))
        return self.begin(Job(self.stage, f"{path}-{number}", steps), f"runs {hook} as")

    @handler
    def terminated(self, notice: Terminated) -> None:
        self.note(f"sees the end of {notice.ref.path}")


class AsyncPerformer(Performer):
    @handler
    async def awaiting(self, job: Job) -> str:
        return await as_coroutine(*self.begin(job, is_async=True))


class BlockingPerformer(Performer):
    @override
    def on_started(self) -> None:
        in_thread(*self.begin_hook("on_started", self.role.on_started))

    @override
    def on_pre_restart(self, error: BaseException, message: object) -> None:
        self.note("runs on_pre_restart")

    @override
    def on_stopped(self) -> None:
        in_thread(*self.begin_hook("on_stopped", self.role.on_stopped))

    @handler
    def blocking(self, job: PlainJob) -> str:
        return in_thread(*self.begin(job))

    @handler
    async def awaiting(self, job: AsyncJob) -> str:
        return await as_coroutine(*self.begin(job, is_async=True))

    def after_become(self, job: PlainJob) -> str:
        return in_thread(*self.begin(job, "has changed, and handles"))


class BlockingLink(Performer):
    """It holds its thread until the next actor of a chain has replied."""

    def __init__(self, stage: BlockingStage, following: ActorRef[Any], number: int) -> None:
        super().__init__(stage, Role())
        self.following = following
        self.number = number

    @handler
    def blocking(self, job: Job) -> object:
        self.note(f"passes on {job.name}")
        try:
            if self.number % 2:
                return self.following.ask_threadsafe(job).result()
            return self.stage.system.block_on(self.following.ask(job))
        except Exception as error:  # a restart of each link would multiply the orders
            return type(error).__name__
        finally:
            self.note(f"is done with {job.name}")


# ---------------------------------------------------------------- steps


@dataclass(frozen=True)
class BlockOn(Step):
    """A thread passes a step to `block_on`. An `async def` handler awaits the step."""

    step: Step

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        return await self.step.coroutine(stage, name)

    @override
    def call(self, stage: Stage, name: str) -> object:
        return stage.system.block_on(self.step.coroutine(stage, name))


@dataclass(frozen=True)
class AskThreadsafe(Tell):
    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        ref, job, _ = self._sent(stage, name)
        return await ref.ask(job)

    @override
    def call(self, stage: Stage, name: str) -> object:
        ref, job, _ = self._sent(stage, name)
        reply = ref.ask_threadsafe(job)
        pause(stage)
        return reply.result()


@dataclass(frozen=True)
class BlockOnAsk(AskThreadsafe):
    """Unlike `BlockOn`, it passes the very coroutine of `ref.ask`, which may need no task."""

    @override
    def call(self, stage: Stage, name: str) -> object:
        ref, job, _ = self._sent(stage, name)
        return stage.system.block_on(ref.ask(job))


class StepOfActor(Step):
    """A call of the context, which looks the same in a thread and on the loop."""

    def perform(self, performer: Performer, name: str) -> object:
        raise NotImplementedError

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        return self.call(stage, name)

    @override
    def call(self, stage: Stage, name: str) -> object:
        assert isinstance(stage, BlockingStage)
        return self.perform(stage.performer_of(name), name)


@dataclass(frozen=True)
class SetTimer(StepOfActor):
    """It replaces the actor's earlier timer."""

    work: Work = _NO_WORK
    seconds: float = 0

    @override
    def perform(self, performer: Performer, name: str) -> object:
        job = job_of(self.work, performer.stage, name)
        performer.context.schedule_once(self.seconds, job, name="timer")
        return "set"


@dataclass(frozen=True)
class CancelTimer(StepOfActor):
    @override
    def perform(self, performer: Performer, name: str) -> object:
        return performer.context.cancel_timer("timer")


@dataclass(frozen=True)
class TellItself(StepOfActor):
    """In a pool, the message bypasses the shared mailbox."""

    @override
    def perform(self, performer: Performer, name: str) -> object:
        job = job_of(_NO_WORK, performer.stage, name)
        return performer.context.self_ref.tell_threadsafe(job)


@dataclass(frozen=True)
class WatchActor(StepOfActor):
    to: str

    @override
    def perform(self, performer: Performer, name: str) -> object:
        return performer.context.watch(performer.stage.refs[self.to])


@dataclass(frozen=True)
class Become(StepOfActor):
    @override
    def perform(self, performer: Performer, name: str) -> object:
        if not isinstance(performer, BlockingPerformer):
            return "left out"
        handlers = (performer.after_become, performer.awaiting, performer.terminated)
        return performer.context.become(*handlers)


@dataclass(frozen=True)
class AskChild(StepOfActor):
    """Spawn a blocking child and ask it. A restart or stop of its parent cancels its handler."""

    work: Work = _NO_WORK

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        assert isinstance(stage, BlockingStage)
        factory = partial(BlockingPerformer, stage, Role())
        parent = stage.performer_of(name)
        child = await parent.spawn(factory, name.replace("/", ""), dispatcher="thread")
        return await child.ask(job_of(self.work, stage, name))

    @override
    def call(self, stage: Stage, name: str) -> object:
        return stage.system.block_on(self.coroutine(stage, name))


# ---------------------------------------------------------------- scenarios


@dataclass(frozen=True)
class BlockingScenario:
    """Two actors, `a` and `b`, and clients that each have a thread.

    Attributes:
        links: The length of a chain of blocking actors. It passes the jobs for `chain` on to `a`.
    """

    clients: tuple[Steps, ...]
    a: Role = Role()
    b: Role = Role()
    links: int = 0
    directive: Directive = Directive.RESTART

    @property
    def may_starve(self) -> bool:
        """Whether it may hang. Otherwise each cycle of waits must end with a `Deadlock`."""
        return self.a.dispatcher == self.b.dispatcher == "small"

    def make_stage(self, history: list[str], draw_pause: Callable[[], float]) -> BlockingStage:
        strategy = OneForOneStrategy(decider=lambda _: self.directive)
        system = ActorSystem("it", strategy=strategy, dispatchers={"small": 1})
        return BlockingStage(system, history, draw_pause)

    def play(self, stage: BlockingStage) -> None:
        """Run the scenario in a thread that has no event loop."""
        system = stage.system
        system.block_on(self._spawn_actors(stage))
        clients = [
            threading.Thread(target=in_thread, args=(steps, stage, str(number)), daemon=True)
            for number, steps in enumerate(self.clients)
        ]
        for client in clients:
            client.start()
        for client in clients:
            client.join()
        system.block_on(system.shutdown(timeout=None))
        stage.end()

    async def _spawn_actors(self, stage: BlockingStage) -> None:
        stage.loop_thread = threading.current_thread()
        spawn = stage.system.spawn
        for name, role in (("a", self.a), ("b", self.b)):
            kind = BlockingPerformer if role.dispatcher else AsyncPerformer
            actor: Any = partial(kind, stage, role)
            if role.workers:
                actor = pool(actor, role.workers)
            options: dict[str, Any] = {"dispatcher": role.dispatcher} if role.dispatcher else {}
            stage.refs[name] = await spawn(actor, name, **options)
        stage.refs["chain"] = stage.refs["a"]
        for number in range(self.links):
            link = partial(BlockingLink, stage, stage.refs["chain"], number)
            stage.refs["chain"] = await spawn(link, f"link{number}", dispatcher="thread")
