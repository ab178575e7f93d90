"""Plain asyncio code: a cancel or a timeout comes at a moment that nobody thought of."""

import asyncio
from collections import deque
from contextlib import suppress
from typing import override

from benchmarks.bugs.actorbugs.bug import Bug

# ---------------------------------------------------------------- a connection given back twice


class Connection:
    def __init__(self) -> None:
        self.busy = False

    async def query(self) -> None:
        assert not self.busy, "two tasks use one connection"
        self.busy = True
        try:
            await asyncio.sleep(0)
        finally:
            self.busy = False


async def requests(*, give_back: bool) -> None:
    free = [Connection(), Connection()]
    used: dict[str, Connection] = {}

    async def request(user: str) -> None:
        connection = used[user] = free.pop()
        try:
            await connection.query()
        finally:
            free.append(connection)

    first = asyncio.create_task(request("alice"))
    for _ in range(2):
        await asyncio.sleep(0)
    # Alice closes her browser.
    if first.cancel() and give_back and "alice" in used:
        # Bug: `finally` gives it back as well.
        free.append(used["alice"])
    await asyncio.wait([first])
    await asyncio.gather(request("bob"), request("carol"))


async def connection_for_two() -> None:
    await requests(give_back=True)


async def connection_for_two_fixed() -> None:
    await requests(give_back=False)


# ---------------------------------------------------------------- a connection for nobody


class Pool:
    """Hands its only connection to whoever has waited longest."""

    def __init__(self) -> None:
        self.free = True
        self.waiting: deque[asyncio.Future[None]] = deque()

    def release(self) -> None:
        while self.waiting:
            following = self.waiting.popleft()
            if not following.done():
                following.set_result(None)
                return
        self.free = True

    async def acquire(self) -> None:
        if self.free:
            self.free = False
            return
        turn = asyncio.get_running_loop().create_future()
        self.waiting.append(turn)
        # Bug: a cancel may come after the connection was handed over.
        await turn


class FixedPool(Pool):
    @override
    async def acquire(self) -> None:
        if self.free:
            self.free = False
            return
        turn = asyncio.get_running_loop().create_future()
        self.waiting.append(turn)
        try:
            await turn
        except asyncio.CancelledError:
            if not turn.cancelled():
                self.release()
            raise


async def borrow(pool: Pool) -> None:
    async def query() -> None:
        await pool.acquire()
        try:
            await asyncio.sleep(0)
        finally:
            pool.release()

    first, second = (asyncio.create_task(query()) for _ in range(2))
    for _ in range(3):
        await asyncio.sleep(0)
    second.cancel()
    await asyncio.wait([first, second])
    await query()


async def connection_for_nobody() -> None:
    await borrow(Pool())


async def connection_for_nobody_fixed() -> None:
    await borrow(FixedPool())


# ---------------------------------------------------------------- somebody else's reply


class Line:
    """A connection to a server that answers questions in their order."""

    def __init__(self) -> None:
        self.replies: asyncio.Queue[str] = asyncio.Queue()
        self.answering: set[asyncio.Task[None]] = set()

    async def answer(self, user: str) -> None:
        await asyncio.sleep(0.001)
        self.replies.put_nowait(f"the orders of {user}")

    async def ask(self, user: str) -> str:
        self.answering.add(asyncio.create_task(self.answer(user)))
        return await self.replies.get()


async def orders(*, keep: bool) -> None:
    line = Line()
    asking = asyncio.create_task(line.ask("alice"))
    await asyncio.sleep(0.002)
    if asking.cancel() and not keep:
        line = Line()
    # Bug: the reply to a question that was cancelled is still to come.
    reply = await line.ask("bob")
    assert reply == "the orders of bob", f"bob sees {reply}"


async def anothers_reply() -> None:
    await orders(keep=True)


async def anothers_reply_fixed() -> None:
    await orders(keep=False)


# ---------------------------------------------------------------- a load that many wait for


async def load() -> str:
    await asyncio.sleep(0.001)
    return "a page"


async def visitors(*, shielded: bool) -> None:
    loading: list[asyncio.Task[str]] = []

    async def visit() -> str:
        if not loading:
            loading.append(asyncio.create_task(load()))
        # Bug: to cancel one who waits for a task is to cancel the task.
        return await (asyncio.shield(loading[0]) if shielded else loading[0])

    first, second = (asyncio.create_task(visit()) for _ in range(2))
    await asyncio.sleep(0.002)
    first.cancel()
    await asyncio.wait([first, second])
    assert not second.cancelled(), "one visitor has left, and another gets no page"


async def cancelled_for_all() -> None:
    await visitors(shielded=False)


async def cancelled_for_all_fixed() -> None:
    await visitors(shielded=True)


# ---------------------------------------------------------------- whose cancel it was


async def beat() -> None:
    try:
        await asyncio.sleep(60)
    finally:
        await asyncio.sleep(0.001)  # says goodbye


async def session(*, wait: bool) -> None:
    async def talk() -> None:
        beating = asyncio.create_task(beat())
        await asyncio.sleep(0.001)
        beating.cancel()
        if wait:
            await asyncio.wait([beating])
            return
        # Bug: this is also how a cancel of the session itself arrives.
        with suppress(asyncio.CancelledError):
            await beating

    talking = asyncio.create_task(talk())
    await asyncio.sleep(0.003)
    if talking.cancel():
        await asyncio.wait([talking])
        assert talking.cancelled(), "the session continued after it was cancelled"


async def swallowed_cancel() -> None:
    await session(wait=False)


async def swallowed_cancel_fixed() -> None:
    await session(wait=True)


# ---------------------------------------------------------------- a reply after the timeout


async def call(*, careful: bool) -> None:
    waiting = {1: asyncio.get_running_loop().create_future()}

    async def ask() -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(1):
                await waiting[1]
        del waiting[1]

    async def listen() -> None:
        await asyncio.sleep(0.001)
        if careful and (1 not in waiting or waiting[1].done()):
            return
        # Bug: the asker may have been cancelled.
        waiting[1].set_result("yes")

    await asyncio.gather(ask(), listen())


async def unwanted_reply() -> None:
    await call(careful=False)


async def unwanted_reply_fixed() -> None:
    await call(careful=True)


# ---------------------------------------------------------------- a payment, tried again


async def pay(*, numbered: bool) -> None:
    paid: list[int] = []
    charging: list[asyncio.Task[None]] = []

    async def charge(order: int) -> None:
        await asyncio.sleep(0.001)
        if not numbered or order not in paid:
            paid.append(order)

    for _ in range(2):
        charging.append(asyncio.create_task(charge(7)))
        with suppress(TimeoutError):
            async with asyncio.timeout(1):
                # Bug: a timeout does not tell whether the customer has paid.
                await asyncio.shield(charging[-1])
                break
    await asyncio.gather(*charging)
    assert paid == [7], "the customer has paid twice"


async def paid_twice() -> None:
    await pay(numbered=False)


async def paid_twice_fixed() -> None:
    await pay(numbered=True)


BUGS = (
    Bug(
        "connection_for_two",
        "a connection is given back by a cancelled request, and by who cancelled it",
        "double release, a recurring report against connection pools",
        "atomicity violation",
        None,
        1,
        connection_for_two,
        connection_for_two_fixed,
    ),
    Bug(
        "connection_for_nobody",
        "a connection is handed to a task that is cancelled before it resumes",
        "cancellation of acquire, a recurring report against pools and semaphores",
        "behavioural deadlock",
        None,
        1,
        connection_for_nobody,
        connection_for_nobody_fixed,
    ),
    Bug(
        "anothers_reply",
        "a question is cancelled, and its reply goes to who uses the connection next",
        "redis-py, issue 2624; OpenAI, March 20 ChatGPT outage (2023)",
        "order violation",
        None,
        1,
        anothers_reply,
        anothers_reply_fixed,
    ),
    Bug(
        "cancelled_for_all",
        "who waits for a shared task is cancelled, and the task with him",
        "the documentation of `asyncio.shield`",
        "order violation",
        None,
        1,
        cancelled_for_all,
        cancelled_for_all_fixed,
    ),
    Bug(
        "swallowed_cancel",
        "a task that suppresses its child's cancel suppresses its own",
        "the documentation of asyncio, Task Cancellation",
        "order violation",
        None,
        1,
        swallowed_cancel,
        swallowed_cancel_fixed,
    ),
    Bug(
        "unwanted_reply",
        "a reply comes when its request has timed out, and ends the task that delivers",
        "correlation identifiers; Hohpe and Woolf, Enterprise Integration Patterns (2003)",
        "timeout race",
        None,
        1,
        unwanted_reply,
        unwanted_reply_fixed,
    ),
    Bug(
        "paid_twice",
        "a payment that has timed out is tried again, and the first one arrives as well",
        "idempotent receivers; Hohpe and Woolf (2003)",
        "timeout race",
        None,
        1,
        paid_twice,
        paid_twice_fixed,
    ),
)
