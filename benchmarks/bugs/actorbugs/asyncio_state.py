"""Plain asyncio code: while a task waits, another changes what it relies on."""

import asyncio
from collections.abc import Awaitable, Callable

from benchmarks.bugs.actorbugs.bug import Bug

# ---------------------------------------------------------------- a fee and a deposit


class Account:
    """A row of a fake database, which is as far away as one turn of the event loop."""

    def __init__(self) -> None:
        self.balance = 100

    async def read(self) -> int:
        await asyncio.sleep(0)
        return self.balance

    async def write(self, balance: int) -> None:
        await asyncio.sleep(0)
        self.balance = balance

    async def add(self, amount: int) -> None:
        await asyncio.sleep(0)
        self.balance += amount


async def fee() -> int:
    await asyncio.sleep(0)
    return 5


async def forgotten_deposit() -> None:
    account = Account()

    async def add(amount: int) -> None:
        # Bug: the balance may be another one by the time that it is written.
        await account.write(await account.read() + amount)

    async def charge() -> None:
        await add(-await fee())

    await asyncio.gather(add(50), charge())
    assert account.balance == 145, f"145 expected, got {account.balance}"


async def forgotten_deposit_fixed() -> None:
    account = Account()

    async def charge() -> None:
        await account.add(-await fee())

    await asyncio.gather(account.add(50), charge())
    assert account.balance == 145, f"145 expected, got {account.balance}"


# ---------------------------------------------------------------- one flight for all


class Pages:
    """A cache that is to render each page once, however many ask for it."""

    def __init__(self) -> None:
        self.flights: dict[str, asyncio.Task[str]] = {}
        self.rendered = 0

    async def render(self, url: str) -> str:
        self.rendered += 1
        await asyncio.sleep(0.001)
        return f"the page {url}"

    async def count_miss(self) -> None:
        await asyncio.sleep(0)

    async def get(self, url: str) -> str:
        if url not in self.flights:
            # Bug: whoever asks meanwhile finds no flight either.
            await self.count_miss()
            self.flights[url] = asyncio.create_task(self.render(url))
        return await self.flights[url]

    async def get_fixed(self, url: str) -> str:
        if url not in self.flights:
            self.flights[url] = asyncio.create_task(self.render(url))
            await self.count_miss()
        return await self.flights[url]


async def visits(pages: Pages, get: Callable[[str], Awaitable[str]]) -> None:
    async def log_in_and_get() -> None:
        await asyncio.sleep(0)
        await get("/")

    await asyncio.gather(get("/"), log_in_and_get())
    assert pages.rendered == 1, f"rendered {pages.rendered} times"


async def second_flight() -> None:
    pages = Pages()
    await visits(pages, pages.get)


async def second_flight_fixed() -> None:
    pages = Pages()
    await visits(pages, pages.get_fixed)


# ---------------------------------------------------------------- connected, or nearly so


class Client:
    """Connects when it is first used."""

    def __init__(self) -> None:
        self.connected = False
        self.session: str | None = None
        self.connecting = asyncio.Lock()

    async def connect(self) -> None:
        # Bug: it is not connected yet.
        self.connected = True
        await asyncio.sleep(0.001)
        self.session = "a session"

    async def get(self) -> None:
        if not self.connected:
            await self.connect()
        assert self.session is not None, "used before it was connected"

    async def get_fixed(self) -> None:
        async with self.connecting:
            if not self.connected:
                await self.connect()
        assert self.session is not None, "used before it was connected"


async def use(get: Callable[[], Awaitable[None]]) -> None:
    async def later() -> None:
        await asyncio.sleep(0.002)
        await get()

    await asyncio.gather(get(), later())


async def half_connected() -> None:
    await use(Client().get)


async def half_connected_fixed() -> None:
    await use(Client().get_fixed)


# ---------------------------------------------------------------- search as you type


async def search(text: str) -> str:
    await asyncio.sleep(0.001)
    return f"results for {text}"


async def enter(*, latest_only: bool) -> None:
    entered = shown = ""

    async def show(text: str) -> None:
        nonlocal shown
        results = await search(text)
        # Bug: the results for what was entered before may come last.
        if text == entered or not latest_only:
            shown = results

    async with asyncio.TaskGroup() as searches:
        for entered in ("rac", "race"):
            searches.create_task(show(entered))
    assert shown == "results for race", f"{shown} are shown"


async def outdated_results() -> None:
    await enter(latest_only=False)


async def outdated_results_fixed() -> None:
    await enter(latest_only=True)


# ---------------------------------------------------------------- a chat room


async def send(_member: str) -> None:
    await asyncio.sleep(0.001)


async def chat(members: set[str], broadcast: Callable[[], Awaitable[None]]) -> None:
    async def join() -> None:
        await asyncio.sleep(0.003)
        members.add("carol")

    await asyncio.gather(broadcast(), join())


async def joined_meanwhile() -> None:
    members = {"alice", "bob"}

    async def broadcast() -> None:
        # Bug: a set must not change while a loop goes through it.
        for member in members:
            await send(member)

    await chat(members, broadcast)


async def joined_meanwhile_fixed() -> None:
    members = {"alice", "bob"}

    async def broadcast() -> None:
        for member in tuple(members):
            await send(member)

    await chat(members, broadcast)


# ---------------------------------------------------------------- after the database was closed


async def shop(*, wait: bool) -> None:
    is_open = True

    async def audit() -> None:
        await asyncio.sleep(0)
        assert is_open, "written to a closed database"

    # Bug: nobody waits for it.
    auditing = asyncio.create_task(audit())
    for _ in range(2):
        await asyncio.sleep(0)
    if wait:
        await auditing
    is_open = False
    await asyncio.sleep(0.001)


async def written_after_close() -> None:
    await shop(wait=False)


async def written_after_close_fixed() -> None:
    await shop(wait=True)


BUGS = (
    Bug(
        "forgotten_deposit",
        "a fee is taken off a balance that was read before a deposit",
        "P4 of Berenson et al., A Critique of ANSI SQL Isolation Levels (1995)",
        "atomicity violation",
        None,
        1,
        forgotten_deposit,
        forgotten_deposit_fixed,
    ),
    Bug(
        "second_flight",
        "a cache that loads once for all loads twice: a wait between the look and the entry",
        "check-then-act, Goetz et al., Java Concurrency in Practice (2006), 2.2",
        "atomicity violation",
        None,
        1,
        second_flight,
        second_flight_fixed,
    ),
    Bug(
        "half_connected",
        "a client counts as connected while it connects",
        "lazy initialization, Goetz et al. (2006), 2.2.2",
        "order violation",
        None,
        1,
        half_connected,
        half_connected_fixed,
    ),
    Bug(
        "outdated_results",
        "the reply to an earlier search replaces that to a later one",
        "search as you type; `switchMap` of ReactiveX is the usual cure",
        "order violation",
        None,
        1,
        outdated_results,
        outdated_results_fixed,
    ),
    Bug(
        "joined_meanwhile",
        "somebody joins a chat room while a message goes round",
        "the documentation of websockets warns of it, on broadcasting",
        "atomicity violation",
        None,
        1,
        joined_meanwhile,
        joined_meanwhile_fixed,
    ),
    Bug(
        "written_after_close",
        "a task that nobody waits for writes to a database that is closed",
        "fire and forget; Smith, Notes on structured concurrency (2018)",
        "order violation",
        None,
        1,
        written_after_close,
        written_after_close_fixed,
    ),
)
