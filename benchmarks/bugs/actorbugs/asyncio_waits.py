"""Plain asyncio code: a task waits for what has been, for what another took, or for a lock."""

import asyncio
from contextlib import suppress
from typing import override

from benchmarks.bugs.actorbugs.bug import Bug

# ---------------------------------------------------------------- `if` instead of `while`


class Buffer:
    def __init__(self) -> None:
        self.items: list[str] = []
        self.changed = asyncio.Condition()

    async def put(self, item: str) -> None:
        async with self.changed:
            self.items.append(item)
            self.changed.notify()

    async def take(self) -> str:
        async with self.changed:
            # Bug: another may take the item before the one that was woken resumes.
            if not self.items:
                await self.changed.wait()
            return self.items.pop()


class FixedBuffer(Buffer):
    @override
    async def take(self) -> str:
        async with self.changed:
            while not self.items:
                await self.changed.wait()
            return self.items.pop()


async def trade(buffer: Buffer) -> None:
    async def come_later() -> None:
        await asyncio.sleep(0)
        await buffer.take()

    async def produce() -> None:
        await buffer.put("bread")
        await asyncio.sleep(0)
        await buffer.put("butter")

    await asyncio.gather(buffer.take(), produce(), come_later())


async def stolen_item() -> None:
    await trade(Buffer())


async def stolen_item_fixed() -> None:
    await trade(FixedBuffer())


# ---------------------------------------------------------------- notify one of many


async def post(*, everybody: bool) -> None:
    parcels: list[str] = []
    arrived = asyncio.Condition()

    async def fetch(name: str) -> None:
        await asyncio.sleep(0)
        async with arrived:
            await arrived.wait_for(lambda: name in parcels)

    async def deliver(name: str) -> None:
        async with arrived:
            parcels.append(name)
            # Bug: `notify` may wake one who waits for another parcel.
            arrived.notify(2 if everybody else 1)

    async def postman() -> None:
        for name in ("alice", "bob"):
            await asyncio.sleep(0.001)
            await deliver(name)

    await asyncio.gather(fetch("alice"), fetch("bob"), postman())


async def wrong_waiter() -> None:
    await post(everybody=False)


async def wrong_waiter_fixed() -> None:
    await post(everybody=True)


# ---------------------------------------------------------------- an event, cleared too late


async def write_to_disk(_lines: list[str]) -> None:
    await asyncio.sleep(0.001)


async def log(*, clear_first: bool) -> None:
    lines: list[str] = []
    some = asyncio.Event()

    def add(line: str) -> None:
        lines.append(line)
        some.set()

    async def flush() -> None:
        flushed = 0
        while flushed < 2:
            await some.wait()
            if clear_first:
                some.clear()
            batch = lines[flushed:]
            await write_to_disk(batch)
            flushed += len(batch)
            if not clear_first:
                # Bug: this forgets the lines that came during the write.
                some.clear()

    async def request() -> None:
        add("begin")
        await asyncio.sleep(0.002)
        add("end")

    await asyncio.gather(flush(), request())


async def missed_event() -> None:
    await log(clear_first=False)


async def missed_event_fixed() -> None:
    await log(clear_first=True)


# ---------------------------------------------------------------- two locks in two orders


async def transfers(*, ordered: bool) -> None:
    locks = {"checking": asyncio.Lock(), "savings": asyncio.Lock()}

    async def transfer(source: str, target: str) -> None:
        # Bug: two transfers in opposite directions each hold what the other needs.
        first, second = sorted((source, target)) if ordered else (source, target)
        async with locks[first]:
            await asyncio.sleep(0)
            async with locks[second]:
                pass

    async def confirm_and_transfer() -> None:
        await asyncio.sleep(0)
        await transfer("savings", "checking")

    await asyncio.gather(transfer("checking", "savings"), confirm_and_transfer())


async def lock_order() -> None:
    await transfers(ordered=False)


async def lock_order_fixed() -> None:
    await transfers(ordered=True)


# ---------------------------------------------------------------- a crawler with one slot


class Crawler:
    def __init__(self) -> None:
        self.slots = asyncio.Semaphore(1)
        self.pages: dict[str, str] = {}

    async def load(self, url: str) -> None:
        await asyncio.sleep(0)
        self.pages[url] = "a page"

    async def visit(self, url: str) -> None:
        if url in self.pages:
            return
        await self.slots.acquire()
        if url in self.pages:
            # Bug: who finds that another was quicker keeps the slot.
            return
        await self.load(url)
        self.slots.release()


class FixedCrawler(Crawler):
    @override
    async def visit(self, url: str) -> None:
        async with self.slots:
            if url not in self.pages:
                await self.load(url)


async def crawl(crawler: Crawler) -> None:
    async def follow() -> None:
        await asyncio.sleep(0)
        await crawler.visit("/")

    await asyncio.gather(crawler.visit("/"), follow())
    await crawler.visit("/about")


async def leaked_semaphore() -> None:
    await crawl(Crawler())


async def leaked_semaphore_fixed() -> None:
    await crawl(FixedCrawler())


# ---------------------------------------------------------------- the end of a queue


async def export(*, waits_for_room: bool) -> None:
    rows: asyncio.Queue[str | None] = asyncio.Queue(maxsize=1)

    async def write() -> None:
        while await rows.get() is not None:
            pass

    async def read() -> None:
        await rows.put("a row")
        await asyncio.sleep(0)
        if waits_for_room:
            await rows.put(None)
            return
        # Bug: without the end, the writer waits for ever.
        with suppress(asyncio.QueueFull):
            rows.put_nowait(None)

    await asyncio.gather(write(), read())


async def lost_sentinel() -> None:
    await export(waits_for_room=False)


async def lost_sentinel_fixed() -> None:
    await export(waits_for_room=True)


# ---------------------------------------------------------------- two workers, one job


async def work(*, wait: bool) -> None:
    jobs: asyncio.Queue[str] = asyncio.Queue()
    jobs.put_nowait("a job")

    async def worker() -> None:
        while not jobs.empty():
            await asyncio.sleep(0)
            if wait:
                # Bug: another worker may have taken the last job.
                await jobs.get()
                continue
            with suppress(asyncio.QueueEmpty):
                jobs.get_nowait()

    async def start_later() -> None:
        await asyncio.sleep(0)
        await worker()

    await asyncio.gather(worker(), start_later())


async def last_job() -> None:
    await work(wait=True)


async def last_job_fixed() -> None:
    await work(wait=False)


# ---------------------------------------------------------------- between acquire and try


async def save(*, log_inside: bool) -> None:
    lock = asyncio.Lock()

    async def write() -> None:
        await lock.acquire()
        if not log_inside:
            # Bug: a cancel here leaves the lock taken.
            await asyncio.sleep(0)
        try:
            if log_inside:
                await asyncio.sleep(0)
            await asyncio.sleep(0)
        finally:
            lock.release()

    writing = asyncio.create_task(write())
    for _ in range(2):
        await asyncio.sleep(0)
    writing.cancel()
    async with lock:
        pass


async def cancelled_before_try() -> None:
    await save(log_inside=False)


async def cancelled_before_try_fixed() -> None:
    await save(log_inside=True)


BUGS = (
    Bug(
        "stolen_item",
        "a woken consumer finds nothing: `if` where `while` is needed",
        "condition waits, Goetz et al., Java Concurrency in Practice (2006), 14.2.2",
        "atomicity violation",
        None,
        1,
        stolen_item,
        stolen_item_fixed,
    ),
    Bug(
        "wrong_waiter",
        "`notify` wakes one who waits for something else, and the right one sleeps on",
        "hijacked signals, Goetz et al. (2006), 14.2.4",
        "communication deadlock",
        None,
        1,
        wrong_waiter,
        wrong_waiter_fixed,
    ),
    Bug(
        "missed_event",
        "an event is cleared after the work, with what was set during it",
        "the lost signal of condition variables; Goetz et al. (2006), 14.2.3",
        "communication deadlock",
        None,
        1,
        missed_event,
        missed_event_fixed,
    ),
    Bug(
        "lock_order",
        "two transfers take two locks in opposite orders",
        "lock-ordering deadlocks, Goetz et al. (2006), 10.1.2",
        "behavioural deadlock",
        None,
        1,
        lock_order,
        lock_order_fixed,
    ),
    Bug(
        "leaked_semaphore",
        "an early return keeps the only slot",
        "double-checked loading; `async with` is the usual cure",
        "behavioural deadlock",
        None,
        1,
        leaked_semaphore,
        leaked_semaphore_fixed,
    ),
    Bug(
        "lost_sentinel",
        "the queue is full when the end is to be put in",
        "the poison pill of Goetz et al. (2006), 7.2.3, needs an unbounded queue",
        "communication deadlock",
        None,
        1,
        lost_sentinel,
        lost_sentinel_fixed,
    ),
    Bug(
        "last_job",
        "two workers see one job, and one of them waits for ever",
        "the documentation of `queue.Queue.empty` warns of it",
        "communication deadlock",
        None,
        1,
        last_job,
        last_job_fixed,
    ),
    Bug(
        "cancelled_before_try",
        "a cancel comes between `acquire` and `try`, and the lock stays taken",
        "PEP 419 names this gap; `async with` is the usual cure",
        "behavioural deadlock",
        None,
        1,
        cancelled_before_try,
        cancelled_before_try_fixed,
    ),
)
