"""The steps of tiny scenarios, which run unchanged on asyncio and in the simulator.

A scenario is data, so that it can be shrunk. Each step is written as a program, and also as
a coroutine or a plain call if users can write it so. All that happens goes into one history: each
outcome of a step, and each begin of a handler or hook. So two runs with equal histories have equal
results and equal logs of actors, also for code that shares variables.
"""

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from functools import cache, partial
from typing import Any, ClassVar, Final, Literal, override

from ordinary_classes import ERRORS, record_class
from simulation.interchange.surroundings import PacedThread

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    AllForOneStrategy,
    Directive,
    MemoryMailbox,
    Middleware,
    OneForOneStrategy,
    Program,
    SendOptions,
    Terminated,
    at_least,
    bracket,
    fail,
    free_ask,
    free_call,
    free_join,
    free_sleep,
    free_spawn,
    free_stop,
    free_tell,
    free_thread,
    free_watch,
    gather,
    handler,
    pool,
    pure,
    race,
    scoped,
    traverse,
    virtual,
    zip_,
)
from effactor.actors import Next, Overflow, ShutdownMode, stash, unstash_all
from effactor.actors._ref import HowToStop
from effactor.coordination import Queue, Semaphore
from effactor.programs import Died, Exit, FailedWith, Succeeded, first_success
from effactor.streams import replies, stream_of
from effactor.topics import free_publish, free_subscribe, topic

Style = Literal["def", "async", "program"]
AnyProgram = Program[Any, Any]

NEWS: Final = topic("news", object)
END: Final = "the end"
"""The last entry of each history."""

CANCELLED_HOOK: Final = "a last hook was cancelled"
"""No history may have this entry."""

_ALL_IS_OVER: Final = 1000
"""Seconds after which nothing happens any more."""


class Planted(Exception):
    """What the step `Raise` raises."""


@dataclass(frozen=True)
class Classes:
    """How the errors, messages and replies of a scenario are written: see `ordinary_classes`."""

    error: str | None = None
    message: str | None = None
    reply: str | None = None

    def planted(self) -> Exception:
        return Planted() if self.error is None else ERRORS[self.error]("planted")

    def reply_of(self, name: str) -> object:
        return name if self.reply is None else record_class(self.reply, Reply, "name")(name=name)


class Reply:
    __slots__ = ()


class Stage:
    """What the steps of one run share."""

    classes = Classes()

    def __init__(self, system: ActorSystem, history: list[str]) -> None:
        self.system = system
        self.refs: dict[str, ActorRef[Any]] = {}
        self.queue: Queue[str] = Queue(1, name="queue")
        self.semaphore = Semaphore(1, name="semaphore")
        self.tasks: list[asyncio.Task[None]] = []
        self.has_ended = False
        self.loop_thread = threading.current_thread()
        self._history = history

    def note(self, name: str, what: object) -> None:
        if not self.has_ended:
            self._history.append(f"{name}: {what}")

    def note_exit(self, name: str, outcome: Exit[Any, Any]) -> None:
        match outcome:
            case Succeeded(value):
                self.note(name, value)
            case FailedWith(error) | Died(error):
                self.note(name, type(error).__name__)
            case _:
                self.note(name, "interrupted")

    def may_wait_for_loop(self) -> bool:
        """Return False in a paced thread, because the event loop is waiting for that thread."""
        return threading.current_thread() is self.loop_thread

    def end(self) -> None:
        self._history.append(END)
        self.has_ended = True


class Step:
    """Something that a task, a program or a handler does. *name* says where it is in a scenario."""

    def program(self, stage: Stage, name: str) -> AnyProgram:
        return free_call(self.call, stage, name)

    async def coroutine(self, stage: Stage, name: str) -> object:
        return await stage.system.run_free(self.program(stage, name))

    def call(self, stage: Stage, name: str) -> object:
        """Do what a `def` handler can do of this step."""
        return "left out"


Steps = tuple[Step, ...]


def as_program(steps: Steps, stage: Stage, name: str) -> AnyProgram:
    """Run steps one after the other, and note their outcomes. Only `Raise` ends them early."""
    program: AnyProgram = pure(name)
    for number, step in reversed(list(enumerate(steps))):
        here = f"{name}.{number}"
        first = step.program(stage, here)
        if not isinstance(step, Raise):
            first = first.exit().map(partial(stage.note_exit, here))
        program = first.then(program)
    return program


async def as_coroutine(steps: Steps, stage: Stage, name: str) -> str:
    for number, step in enumerate(steps):
        here = f"{name}.{number}"
        try:
            stage.note(here, await step.coroutine(stage, here))
        except Exception as error:
            if isinstance(step, Raise):
                raise
            stage.note(here, type(error).__name__)
    return name


def as_call(steps: Steps, stage: Stage, name: str) -> str:
    for number, step in enumerate(steps):
        here = f"{name}.{number}"
        try:
            stage.note(here, step.call(stage, here))
        except Exception as error:
            if isinstance(step, Raise):
                raise
            stage.note(here, type(error).__name__)
    return name


# ---------------------------------------------------------------- actors


@dataclass(frozen=True)
class Work:
    """What the handler of a message does, and how it is written."""

    steps: Steps = ()
    style: Style = "def"


@dataclass(frozen=True, repr=False)
class Job:
    stage: Stage
    name: str
    steps: Steps


class PlainJob(Job): ...


class AsyncJob(Job): ...


class ProgramJob(Job): ...


class StreamJob(Job): ...


class OtherJob:
    """The base of messages that have the fields of a `Job`, but are another kind of class."""

    __slots__ = ()


class OtherPlainJob(OtherJob):
    __slots__ = ()


class OtherAsyncJob(OtherJob):
    __slots__ = ()


class OtherProgramJob(OtherJob):
    __slots__ = ()


@dataclass(frozen=True, repr=False)
class LateJob(Job):
    """A job whose handler waits for so many seconds before it replies."""

    seconds: float


def job_of(work: Work, stage: Stage, name: str) -> Job:
    if stage.classes.message is not None:
        bases = {"def": OtherPlainJob, "async": OtherAsyncJob, "program": OtherProgramJob}
        cls = record_class(stage.classes.message, bases[work.style], "stage", "name", "steps")
        return cls(stage=stage, name=name, steps=work.steps)
    kinds = {"def": PlainJob, "async": AsyncJob, "program": ProgramJob}
    return kinds[work.style](stage, name, work.steps)


class Worker(Actor[Job | OtherJob | Terminated]):
    """It does what its messages say."""

    stage: Stage | None = None
    has_stashed = False

    def _begin(self, job: Job) -> tuple[Steps, Stage, str]:
        self.stage = job.stage
        job.stage.note(job.name, f"handled by {self.context.self_ref.path}")
        return job.steps, job.stage, job.name

    @handler
    def plain(self, job: PlainJob | OtherPlainJob) -> object:
        return job.stage.classes.reply_of(as_call(*self._begin(job)))

    @handler
    async def awaiting(self, job: AsyncJob | OtherAsyncJob) -> object:
        return job.stage.classes.reply_of(await as_coroutine(*self._begin(job)))

    @handler
    def returning(self, job: ProgramJob | OtherProgramJob) -> AnyProgram:
        program = as_program(*self._begin(job))
        if Stash() in job.steps and not self.has_stashed:
            self.has_stashed = True
            return stash()
        return program.map(job.stage.classes.reply_of)

    @handler
    async def streaming(self, job: StreamJob) -> AsyncIterator[int]:
        steps, stage, name = self._begin(job)
        yield 1
        await as_coroutine(steps, stage, name)
        yield 2

    @handler
    async def late(self, job: LateJob) -> None:
        self._begin(job)
        if job.seconds:
            await asyncio.sleep(job.seconds)

    @handler
    def terminated(self, notice: Terminated) -> None:
        assert self.stage is not None
        self.stage.note(self.context.self_ref.path, f"saw the end of {notice.ref.path}")


class WorkerWithHooks(Worker):
    def __init__(self, stage: Stage) -> None:
        self.stage: Stage = stage

    @override
    def on_started(self) -> None:
        self.stage.note(self.context.self_ref.path, "started")

    @override
    def on_stopped(self) -> None:
        self.stage.note(self.context.self_ref.path, "stopped")


class WorkerWithWaitingHooks(Worker):
    def __init__(self, stage: Stage) -> None:
        self.stage: Stage = stage

    async def _wait_in(self, hook: str) -> None:
        path = self.context.self_ref.path
        self.stage.note(path, f"{hook} began")
        await asyncio.sleep(0)
        self.stage.note(path, f"{hook} ended")

    async def _wait_in_last_hook(self, hook: str) -> None:
        try:
            await self._wait_in(hook)
        except asyncio.CancelledError:
            self.stage.note(hook, CANCELLED_HOOK)
            raise

    @override
    async def on_started(self) -> None:
        await self._wait_in("on_started")

    @override
    async def on_pre_restart(self, error: BaseException, message: object) -> None:
        await self._wait_in_last_hook("on_pre_restart")

    @override
    async def on_stopped(self) -> None:
        await self._wait_in_last_hook("on_stopped")


class Noting(Middleware):
    @override
    async def on_receive(self, ctx: Any, message: Any, next_fn: Next) -> Any:
        try:
            return await next_fn(ctx, message)
        finally:
            if isinstance(message, Job | OtherJob):
                message.stage.note(message.name, "left the middleware")


@dataclass(frozen=True)
class Kind:
    """How an actor is spawned."""

    has_hooks: bool = False
    capacity: int | None = None
    overflow: Overflow = "block"
    has_priorities: bool = False
    concurrency: int = 1
    workers: int = 0
    has_middleware: bool = False
    is_virtual: bool = False
    has_waiting_hooks: bool = False
    has_threads: bool = False

    def spawn(self, stage: Stage, name: str) -> Program[ActorRef[Any]]:
        if self.is_virtual:
            return pure(virtual(Worker, name))
        actor: Any = partial(WorkerWithHooks, stage) if self.has_hooks else Worker
        if self.has_waiting_hooks:
            actor = partial(WorkerWithWaitingHooks, stage)
        options: dict[str, Any] = {}
        if self.has_threads:
            options["dispatcher"] = "thread"
        if self.capacity or self.has_priorities:
            order = "priority" if self.has_priorities else "fifo"
            overflow = self.overflow if self.capacity else "block"
            options["mailbox"] = MemoryMailbox(self.capacity, overflow, order=order)
        if self.has_middleware:
            options["middlewares"] = [Noting()]
        if self.workers:
            actor = pool(actor, self.workers)
        elif self.concurrency > 1:
            options["concurrency"] = self.concurrency
        return free_spawn(actor, name, **options)


# ---------------------------------------------------------------- messages


@dataclass(frozen=True)
class Tell(Step):
    to: str
    work: Work = Work()
    priority: int | None = None

    def _sent(self, stage: Stage, name: str) -> tuple[ActorRef[Any], Job, SendOptions | None]:
        stage.note(name, f"sent to {self.to}")
        options = None if self.priority is None else SendOptions(priority=self.priority)
        return stage.refs[self.to], job_of(self.work, stage, name), options

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        def send(_: None) -> AnyProgram:
            ref, job, options = self._sent(stage, name)
            return free_tell(ref, job, options=options)

        return pure(None).bind(send)

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        ref, job, options = self._sent(stage, name)
        return await ref.tell(job, options=options)

    @override
    def call(self, stage: Stage, name: str) -> object:
        ref, job, options = self._sent(stage, name)
        if threading.current_thread() is not stage.loop_thread:
            return ref.tell_threadsafe(job, options=options)
        return ref.tell_nowait(job, options=options)


@dataclass(frozen=True)
class Ask(Tell):
    timeout: float | None = None

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        def send(_: None) -> AnyProgram:
            ref, job, options = self._sent(stage, name)
            return free_ask(ref, job, timeout=self.timeout, options=options)

        return pure(None).bind(send)

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        ref, job, options = self._sent(stage, name)
        return await ref.ask(job, timeout=self.timeout, options=options)


class Link(Actor[Job | OtherJob]):
    """It passes each job on through nested helpers, as with a client class and some decorators."""

    envelopes = False

    def __init__(self, following: ActorRef[Any], helpers: int, *, through_programs: bool) -> None:
        self.following = following
        self.helpers = helpers
        self.through_programs = through_programs

    @override
    async def on_receive(self, message: Job | OtherJob) -> object:
        # These entries guide the search, which may need a deviation for each hop.
        message.stage.note(message.name, f"reached {self.context.self_ref.path}")
        try:
            return await self._ask(message, self.helpers)
        finally:
            message.stage.note(message.name, f"left {self.context.self_ref.path}")

    async def _ask(self, job: Job, helpers: int) -> object:
        if helpers:
            return await self._ask(job, helpers - 1)
        if self.through_programs:
            return await self.context.ask(self.following, job)
        return await self.following.ask(job)


@dataclass(frozen=True)
class AskThroughChain(Step):
    """An ask that passes through new actors. Live, each of them may run on its asker's stack."""

    work: Work = Work()
    links: int = 1
    helpers: int = 0
    through_programs: bool = False
    has_envelopes: bool = False

    def _spawn_link(self, following: ActorRef[Any]) -> Program[ActorRef[Any]]:
        link = partial(Link, following, self.helpers, through_programs=self.through_programs)
        return free_spawn(link, middlewares=[Middleware()] if self.has_envelopes else [])

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        first_link: AnyProgram = free_spawn(Worker, name)
        for _ in range(self.links):
            first_link = first_link.bind(self._spawn_link)
        return first_link.bind(lambda link: free_ask(link, job_of(self.work, stage, name)))


class NewWorker(Worker):
    """It notes when it is made. That decides its number, which a search else learns too late."""

    note: ClassVar[Callable[[], object]]

    def __init__(self) -> None:
        type(self).note()


@cache
def _new_worker(_name: str) -> type[NewWorker]:
    """Make one class for each step, because the class holds the step's `note`."""
    return type("Worker", (NewWorker,), {})


@dataclass(frozen=True)
class AskNewActor(Step):
    """An ask of an ephemeral actor."""

    work: Work = Work()

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        worker = _new_worker(name)
        worker.note = partial(stage.note, name, "made")
        return free_ask(worker, job_of(self.work, stage, name))


@dataclass(frozen=True)
class TellChild(Step):
    """Spawn an actor, which is a child in a handler, and give it work."""

    work: Work = Work()
    kind: Kind = Kind()
    is_scoped: bool = False

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        job = job_of(self.work, stage, name)
        program = self.kind.spawn(stage, name).bind(lambda child: free_tell(child, job))
        return scoped(program) if self.is_scoped else program


@dataclass(frozen=True)
class Stash(Step):
    """The first message with this step that a handler in the style `program` gets is stashed."""


@dataclass(frozen=True)
class Unstash(Step):
    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return unstash_all()


# ---------------------------------------------------------------- the lives of actors


@dataclass(frozen=True)
class Raise(Step):
    is_declared: bool = False

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        if self.is_declared:
            return fail(stage.classes.planted())
        return super().program(stage, name)

    @override
    def call(self, stage: Stage, name: str) -> object:
        raise stage.classes.planted()


@dataclass(frozen=True)
class Stop(Step):
    to: str
    mode: HowToStop = "graceful"

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return free_stop(stage.refs[self.to], self.mode)

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        return await stage.refs[self.to].stop(self.mode)

    @override
    def call(self, stage: Stage, name: str) -> object:
        if not stage.may_wait_for_loop():
            return "left out"
        return stage.refs[self.to].stop_nowait(self.mode)


@dataclass(frozen=True)
class Join(Step):
    to: str

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return free_join(stage.refs[self.to])

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        return await stage.refs[self.to].join()


@dataclass(frozen=True)
class Watch(Step):
    to: str

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return free_watch(stage.refs[self.to])


@dataclass(frozen=True)
class IsAlive(Step):
    to: str

    @override
    def call(self, stage: Stage, name: str) -> object:
        return stage.refs[self.to].is_alive


@dataclass(frozen=True)
class Respawn(Step):
    """Spawn an actor under a name that may still be taken."""

    to: str

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return free_spawn(Worker, self.to).map(partial(stage.refs.__setitem__, self.to))


@dataclass(frozen=True)
class ShutDown(Step):
    mode: ShutdownMode = "graceful"

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        return await stage.system.shutdown(self.mode)


# ---------------------------------------------------------------- time, tasks and threads


@dataclass(frozen=True)
class Sleep(Step):
    seconds: float = 0

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return free_sleep(self.seconds)

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        return await asyncio.sleep(self.seconds)


@dataclass(frozen=True)
class CallSoon(Step):
    @override
    def call(self, stage: Stage, name: str) -> object:
        asyncio.get_running_loop().call_soon(stage.note, name, "called back")


@dataclass(frozen=True)
class StartTask(Step):
    steps: Steps = ()

    @override
    def call(self, stage: Stage, name: str) -> object:
        stage.tasks.append(asyncio.create_task(as_client(self.steps, "async", stage, name)))


@dataclass(frozen=True)
class AwaitInProgram(Step):
    """A `free_call` of a coroutine function."""

    steps: Steps = ()

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return free_call(as_coroutine, self.steps, stage, name)


@dataclass(frozen=True)
class Block(Step):
    """A blocking call of a handler in a thread. On the event loop it does nothing."""

    @override
    def call(self, stage: Stage, name: str) -> object:
        thread = threading.current_thread()
        if isinstance(thread, PacedThread):
            thread.block()
        elif thread is not stage.loop_thread:
            time.sleep(0)


@dataclass(frozen=True)
class InThread(Step):
    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return free_thread(len, name)


# ---------------------------------------------------------------- combinators

COMBINATORS: Final[dict[str, Callable[[AnyProgram, AnyProgram], AnyProgram]]] = {
    "gather": lambda p, q: gather([p, q]),
    "gather one at a time": lambda p, q: gather([p, q], 1),
    "collect": lambda p, q: gather([p, q], mode="collect").map(len),
    "traverse": lambda p, q: traverse([p, q], lambda branch: branch),
    "zip": zip_,
    "race": race,
    "first_success": first_success,
    "at_least": lambda p, q: at_least(1, p, q).map(lambda quorum: "enough"),
    "fork and join": lambda p, q: p.fork().bind(lambda fiber: q.then(fiber.join())),
    "fork and leave": lambda p, q: scoped(p.fork().then(q)),
    "ensure": lambda p, q: p.ensure(q.attempt()),
    "bracket": lambda p, q: bracket(p, lambda _: free_sleep(0), lambda _: q.attempt()),
    "timeout": lambda p, q: p.ensure(q.attempt()).timeout(1),
    "retry": lambda p, q: p.retry(1).lash(lambda _: q),
    "uninterruptible": lambda p, q: race(p.uninterruptible(), q),
}


@dataclass(frozen=True)
class Both(Step):
    combinator: str
    first: Steps = ()
    second: Steps = ()

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        first = as_program(self.first, stage, f"{name}a")
        second = as_program(self.second, stage, f"{name}b")
        return COMBINATORS[self.combinator](first, second)


@dataclass(frozen=True)
class WithTimeout(Step):
    steps: Steps = ()
    seconds: float = 1

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return as_program(self.steps, stage, name).timeout(self.seconds)


@dataclass(frozen=True)
class BothInTasks(Step):
    first: Steps = ()
    second: Steps = ()

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        first = as_client(self.first, "async", stage, f"{name}a")
        second = as_client(self.second, "async", stage, f"{name}b")
        return await asyncio.gather(first, second)


@dataclass(frozen=True)
class AskNewActors(Step):
    """A `gather` whose branches are nothing but an ask of an ephemeral actor."""

    works: tuple[Work, ...] = ()

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        asks = [
            AskNewActor(work).program(stage, f"{name}-{n}") for n, work in enumerate(self.works)
        ]
        return gather(asks)


# ---------------------------------------------------------------- topics, streams and queues


@dataclass(frozen=True)
class Subscribe(Step):
    to: str

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return free_subscribe(NEWS, stage.refs[self.to])


@dataclass(frozen=True)
class Publish(Step):
    work: Work = Work()

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return free_publish(NEWS, job_of(self.work, stage, name))


@dataclass(frozen=True)
class AskStream(Step):
    to: str
    steps: Steps = ()
    ahead: int = 1

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        items = replies(stage.refs[self.to], StreamJob(stage, name, self.steps), credits=self.ahead)
        return items.map(partial(stage.note, name)).to_list()

    @override
    async def coroutine(self, stage: Stage, name: str) -> object:
        job = StreamJob(stage, name, self.steps)
        async with stage.refs[self.to].ask_stream(job, credits=self.ahead) as items:
            async for item in items:
                stage.note(name, item)


@dataclass(frozen=True)
class ForEachItem(Step):
    """A stream of two items, from a list or from an async generator."""

    steps: Steps = ()
    is_async: bool = False
    concurrency: int = 1

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        async def generate() -> AsyncIterator[str]:
            for item in "xy":
                stage.note(name, f"made {item}")
                yield item

        def work(item: str) -> AnyProgram:
            return as_program(self.steps, stage, f"{name}{item}")

        def run(_: None) -> AnyProgram:
            items = stream_of(generate() if self.is_async else "xy")
            return items.traverse(work, self.concurrency).to_list()

        return pure(None).bind(run)


@dataclass(frozen=True)
class Put(Step):
    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return stage.queue.put(name)


@dataclass(frozen=True)
class Get(Step):
    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return stage.queue.get()


@dataclass(frozen=True)
class WithPermit(Step):
    steps: Steps = ()

    @override
    def program(self, stage: Stage, name: str) -> AnyProgram:
        return stage.semaphore.with_permit(as_program(self.steps, stage, name))


# ---------------------------------------------------------------- scenarios


async def as_client(steps: Steps, style: Style, stage: Stage, name: str) -> None:
    """Run steps outside of actors, and note how that ends."""
    stage.note(name, "began")
    try:
        if style == "program":
            await stage.system.run_free(as_program(steps, stage, name))
        else:
            await as_coroutine(steps, stage, name)
    except Exception as error:
        stage.note(name, type(error).__name__)
    else:
        stage.note(name, "ended")


@dataclass(frozen=True)
class Scenario:
    """Two actors, `a` and `b`, and clients that run beside each other."""

    clients: tuple[Work, ...]
    a: Kind = Kind()
    b: Kind = Kind()
    directive: Directive = Directive.RESTART
    is_all_for_one: bool = False
    classes: Classes = Classes()

    def make_system(self, **options: Any) -> ActorSystem:
        kind = AllForOneStrategy if self.is_all_for_one else OneForOneStrategy
        strategy = kind(decider=lambda _: self.directive)
        return ActorSystem("it", strategy=strategy, **options)

    async def play(self, system: ActorSystem, history: list[str]) -> None:
        stage = Stage(system, history)
        stage.classes = self.classes
        async with system:
            for name, kind in (("a", self.a), ("b", self.b)):
                stage.refs[name] = await system.run_free(kind.spawn(stage, name))
            for number, client in enumerate(self.clients):
                work = as_client(client.steps, client.style, stage, str(number))
                stage.tasks.append(asyncio.create_task(work))
            await asyncio.sleep(_ALL_IS_OVER)
            stage.end()
            await system.shutdown("now")
