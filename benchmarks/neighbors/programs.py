"""Programs: runs, branches, forks, finalizers, coordination and streams."""

from collections.abc import Callable
from typing import Any

from benchmarks.neighbors.scenes import HOUR, Count, Puppet, Scene, Step, Table
from effactor import (
    Do,
    Program,
    at_least,
    fail,
    free_ask,
    free_join,
    free_sleep,
    free_spawn,
    free_stop,
    free_tell,
    free_wait_for_signal,
    gather,
    program,
    pure,
    race,
    scoped,
    traverse,
)
from effactor.actors import free_ask_stream, schedule_once
from effactor.coordination import Deferred, Queue, Semaphore
from effactor.programs import acquire_release, first_success, never
from effactor.streams import received, stream_of
from effactor.topics import Subscription, free_publish, topic

table = Table()
type AnyProgram = Program[Any, Any]
YIELD: AnyProgram = gather([pure(0)])
"""Lets the programs that are ready take their turns."""


def running(scene: Scene, work: AnyProgram) -> Step:
    return lambda: scene.system.run_free(work)


def start_many(scene: Scene, work: AnyProgram) -> None:
    for _ in range(scene.size):
        scene.start(scene.system.run_free(work))


async def in_one_scope(scene: Scene, neighbor: AnyProgram, work: AnyProgram) -> Step:
    """Run *neighbor* many times in one program. The step lets the same program run *work*."""
    requests = Queue[None]()
    replies = Queue[None]()

    @program
    def serve() -> Do[None]:
        for _ in range(scene.size):
            yield from neighbor
        while True:
            yield from replies.put(None)
            yield from requests.get()
            yield from work

    scene.start(scene.system.run_free(scoped(serve())))
    await scene.system.run_free(replies.get())
    return running(scene, requests.put(None).then(replies.get()))


def interrupt_a_waiter(scene: Scene, wait: Callable[[], AnyProgram]) -> Step:
    start_many(scene, wait())
    return running(scene, race(wait(), YIELD))


@table.row("`run_free` with `free_ask` and `free_tell`", "runs")
async def run_among_runs(scene: Scene) -> Step:
    start_many(scene, never())
    ref = await scene.system.spawn(Puppet)
    return running(scene, free_tell(ref, 0).then(free_ask(ref, 0)).then(YIELD))


@table.row("`free_sleep`, `timeout`, `schedule_once`", "sleeping runs")
async def sleep_among_sleepers(scene: Scene) -> Step:
    start_many(scene, free_sleep(HOUR))
    ref = await scene.system.spawn(Puppet)
    timer = schedule_once(HOUR, 0, ref).bind(lambda timer: timer.cancel())
    return running(scene, timer.then(free_sleep(0)).timeout(HOUR))


@table.row("`gather`", "branches", for_each=True)
async def gather_branches(scene: Scene) -> Step:
    return running(scene, gather([YIELD] * scene.size))


@table.row("`traverse`, half of them at once", "items", for_each=True)
async def traverse_items(scene: Scene) -> Step:
    return running(scene, traverse(range(scene.size), lambda _: YIELD, scene.size // 2))


@table.row("`race`", "branches", for_each=True)
async def race_branches(scene: Scene) -> Step:
    sleepers = [free_sleep(HOUR)] * scene.size
    return running(scene, race(*sleepers, YIELD))


@table.row("`first_success`, `at_least`", "branches", for_each=True)
async def count_successes(scene: Scene) -> Step:
    failures = [fail("no")] * scene.size
    successes = [pure(0)] * scene.size
    return running(scene, first_success(*failures, pure(0)).then(at_least(scene.size, *successes)))


@table.row("`fork`, `join`, `interrupt`", "forks")
async def fork_among_forks(scene: Scene) -> Step:
    joined = pure(0).fork().bind(lambda fiber: fiber.join())
    interrupted = never().fork().bind(lambda fiber: fiber.interrupt())
    return await in_one_scope(scene, never().fork(), joined.then(interrupted))


@table.row("`free_spawn`, `free_stop`, `free_join`", "actors of the scope")
async def spawn_in_a_scope(scene: Scene) -> Step:
    stopped = free_spawn(Puppet).bind(lambda ref: free_stop(ref).then(free_join(ref)))
    return await in_one_scope(scene, free_spawn(Puppet), stopped)


@table.row("`free_ask_stream`, `close`", "finalizers")
async def stream_among_finalizers(scene: Scene) -> Step:
    ref = await scene.system.spawn(Puppet)
    closed = free_ask_stream(ref, Count(), credits=1).bind(lambda replies: replies.close())
    return await in_one_scope(scene, acquire_release(pure(0), pure), closed)


@table.row("the end of a scope", "forks and finalizers", for_each=True)
async def end_a_scope(scene: Scene) -> Step:
    @program
    def fill() -> Do[None]:
        for _ in range(scene.size):
            yield from never().fork()
            yield from acquire_release(pure(0), pure)

    return running(scene, scoped(fill()))


@table.row("`Queue.put`, `get`, by priority", "items")
async def put_among_items(scene: Scene) -> Step:
    queue = Queue[int](order="priority")
    await scene.system.run_free(traverse(range(scene.size), lambda item: queue.put(item, item)))
    return running(scene, queue.put(0).then(queue.get()))


@table.row("`Queue.put`, `process`, `join`", "waiting getters")
async def put_among_getters(scene: Scene) -> Step:
    queue = Queue[int]()

    @program
    def work() -> Do[None]:
        while True:
            yield from queue.process(pure)

    start_many(scene, work())
    return running(scene, queue.put(0).then(queue.join()))


@table.row("`Queue.get`", "waiting putters")
async def get_among_putters(scene: Scene) -> Step:
    queue = Queue[int](1)

    @program
    def produce() -> Do[None]:
        while True:
            yield from queue.put(0)

    start_many(scene, produce())
    return running(scene, queue.get().then(YIELD))


async def interrupt_a_put_into(scene: Scene, queue: Queue[int]) -> Step:
    await scene.system.run_free(traverse(range(scene.size), queue.put))

    @program
    def interrupt() -> Do[None]:
        putter = yield from queue.put(0).fork()
        yield from YIELD
        yield from queue.get()
        yield from putter.interrupt()
        yield from queue.put(0)

    return running(scene, interrupt())


@table.row("`Queue.put`, interrupted as it gets room", "items")
async def interrupt_a_put(scene: Scene) -> Step:
    return await interrupt_a_put_into(scene, Queue[int](scene.size))


@table.row(
    "`Queue.put` by priority, interrupted as it gets room",
    "items",
    reason="the item is taken out of a heap",
)
async def interrupt_a_put_by_priority(scene: Scene) -> Step:
    return await interrupt_a_put_into(scene, Queue[int](scene.size, "priority"))


@table.row("`Queue.get`, interrupted", "waiters")
async def interrupt_a_get(scene: Scene) -> Step:
    return interrupt_a_waiter(scene, Queue[int]().get)


@table.row("`Deferred.get`, interrupted", "waiters")
async def interrupt_a_wait_for_a_deferred(scene: Scene) -> Step:
    return interrupt_a_waiter(scene, Deferred[int]().get)


@table.row("`Deferred.succeed`", "waiters", for_each=True)
async def complete_a_deferred(scene: Scene) -> Step:
    async def step() -> None:
        deferred = Deferred[int]()
        waiters: list[AnyProgram] = [deferred.get()] * scene.size
        await scene.system.run_free(gather([*waiters, deferred.succeed(0)]))

    return step


@table.row("`Semaphore.with_permit`", "waiters", for_each=True)
async def take_permits(scene: Scene) -> Step:
    return running(scene, gather([Semaphore(1).with_permit(YIELD)] * scene.size))


@table.row("`signal`, `free_wait_for_signal`", "awaited signals")
async def signal_among_signals(scene: Scene) -> Step:
    for number in range(scene.size):
        scene.start(scene.system.run_free(free_wait_for_signal(f"signal {number}")))

    async def step() -> None:
        await scene.system.signal("go")
        await scene.system.run_free(free_wait_for_signal("go"))

    return step


@table.row("`Stream.merge`", "streams", for_each=True)
async def merge_streams(scene: Scene) -> Step:
    streams = [stream_of([0])] * scene.size
    return running(scene, stream_of([0]).merge(*streams).to_list())


@table.row(
    "an item of `Stream.merge`", "consumer groups", reason="each source is told what was handled"
)
async def merge_groups(scene: Scene) -> Step:
    topics = [topic(f"room.{number}", int) for number in range(scene.size)]
    first, *others = [received(Subscription(each, group="readers")) for each in topics]
    handled = Queue[int]()
    scene.start(scene.system.run_free(first.merge(*others).to(handled)))
    return running(scene, free_publish(topics[0], 0).then(handled.get()))


@table.row("an item of `Stream.traverse`", "running programs")
async def traverse_a_stream(scene: Scene) -> Step:
    stream = stream_of(range(10**9)).traverse(pure, scene.size)
    items = aiter(scene.system.items(stream))
    await anext(items)
    return lambda: anext(items)


@table.row("`Stream.batch`, `throttle`, `fold`", "items", for_each=True)
async def batch_a_stream(scene: Scene) -> Step:
    batches = stream_of(range(scene.size)).throttle(scene.size, HOUR).batch(scene.size)
    return running(scene, batches.fold(lambda total, batch: total + len(batch), 0))
