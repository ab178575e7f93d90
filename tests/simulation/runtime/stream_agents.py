"""Scenarios about stream agents: workers that fail, crash, leave and come late; and joins."""

import asyncio
import re
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from simulation.runtime.messages import Boom

from effactor.errors import ActorStopped, AskTimeout, MessageDropped
from effactor.stream_agents import App, Record, StreamT, tumbling
from effactor.topics import Broker, Subscription, Topic
from effactor.topics._broker import Batch, BrokerBackend, Group, Listener, Member, Output
from effactor.topics._changelog import Changelog, ChangelogPage, ReceivePage
from effactor.topics._metadata import NO_METADATA, MessageMetadata
from effactor_interpreters.brokers.memory import MemoryBackend

if TYPE_CHECKING:
    from simulation.runtime.play import Play


EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
SIZE: Final = 10
LATE: Final = 5
LEASE: Final = 60
PAGE: Final = 3  # entries


class Deal(Record):
    """An event. Handling it takes *seconds*, and *fails* so many times. One of 0 cents is none."""

    number: int
    account: str
    cents: int
    at: int
    seconds: float = 0.0
    fails: int = 0


class Entry(NamedTuple):
    key: str
    data: bytes | None


class Bank:
    """The workers of a run, what was published to them, and what they have done with it."""

    def __init__(self, play: Play, *, loses: float) -> None:
        self.play = play
        self.loses = loses
        self.broker = MemoryBackend()
        self.is_server = play.chance(0.3)  # then each message takes a moment
        self.partitions = play.random.randint(1, 3)
        self.numbers: list[list[int]] = [[], [], []]  # of the deals in each partition
        self.partition_of: dict[str, int] = {}  # the partition of each account
        self.latest = Counter[str]()  # the last deal of each account that was begun
        self.attempts = Counter[int]()
        self.handled: dict[int, Deal] = {}  # in this order
        self.asked = set[int]()
        self.failed = set[int]()  # those that need not come again: left out, or their askers know
        self.heard = set[int]()  # by the sink
        self.workers: list[Worker] = []
        self.changelogs = defaultdict[tuple[str, int], list[Entry]](list)  # by name and partition
        self.busy = 0  # how many agents are handling a deal

    def published(self, partition: int, message: Any) -> None:
        """Learn that the broker takes a deal, perhaps in an envelope."""
        deal = getattr(message, "value", message)
        if deal is not message:
            self.asked.add(deal.number)
        self.numbers[partition].append(deal.number)
        self.partition_of[deal.account] = partition

    def begins(self, deal: Deal) -> None:
        """Learn that an agent begins with a deal."""
        self.attempts[deal.number] += 1
        if self.attempts[deal.number] > 1:
            self.play.seen["again"] += 1
            return
        in_order = self.latest[deal.account] < deal.number
        self.play.ledger.demand(in_order, "each account's deals come in order", deal)
        self.latest[deal.account] = max(self.latest[deal.account], deal.number)

    async def start(self) -> Worker:
        """Start another worker."""
        worker = Worker(self)
        try:
            await worker.app.start()
        except ConnectionError:  # a planted fault: a start reads a changelog that has no writer yet
            worker.line.end()
            return await self.start()
        self.workers.append(worker)
        return worker

    def dead_letters(self) -> list[Any]:
        """List the dead letters of all workers."""
        return [
            each for system in self.play.world.participants.systems for each in system.dead_letters
        ]

    def dead_lettered(self) -> set[str]:
        """List the events of which agents made dead letters. `failed` has those of asks."""
        reasons = " ".join(each.reason for each in self.dead_letters())
        return set(re.findall(r"deals/\d+/\d+\b(?! failed in an ask)", reasons))

    def number_of(self, event: str) -> int:
        """Return the number of the deal that an event brings."""
        _, partition, offset = event.split("/")
        return self.numbers[int(partition)][int(offset)]

    def is_done(self, event: str) -> bool:
        """Tell whether an event has been handled, or was dead-lettered."""
        number = self.number_of(event)
        return number in self.handled or number in self.failed or event in self.dead_lettered()

    def counted(self) -> list[Deal]:
        """List the deals that were handled in time, in the order of their partitions."""
        dead_lettered = {*map(self.number_of, self.dead_lettered())}
        numbers = [
            number for each in self.numbers for number in each if number not in dead_lettered
        ]
        return [self.handled[number] for number in numbers if number in self.handled]

    def recount(self) -> tuple[dict[str, int], dict[str, dict[datetime, int]], set[int]]:
        """Count the deals in a plain loop; list those that came too late."""
        sums, late = Counter[str](), set[int]()
        windows: dict[str, Counter[int]] = {account: Counter() for account in self.partition_of}
        clocks = Counter[int]()
        for deal in self.counted():
            partition, start = self.partition_of[deal.account], deal.at // SIZE * SIZE
            clock = clocks[partition] = max(clocks[partition], deal.at)
            sums[deal.account] += deal.cents
            if clock < start + SIZE + LATE:
                windows[deal.account][start] += deal.cents
            else:
                late.add(deal.number)
        recent = {
            account: {
                EPOCH + timedelta(seconds=start): cents
                for start, cents in each.items()
                if clocks[self.partition_of[account]] < start + SIZE + LATE
            }
            for account, each in windows.items()
        }
        return dict(sums), {account: each for account, each in recent.items() if each}, late

    async def judge(self) -> None:
        """Let healthy workers handle what is left; then compare the tables with a recount."""
        demand = self.play.ledger.demand
        self.loses = 0
        last = await self.start()
        for account in "abc":  # so that a value which is wrong only in a worker is stored, too
            await last.books.cast(Deal(self.play.number(), account, 1, 20), key=account)
        await all_handled(self.broker, self.play)
        # One that has lost its lease learns only at the end of its deal that its changes are void.
        while self.busy:  # noqa: ASYNC110 - the time is virtual
            await asyncio.sleep(LEASE)
        await self.start()  # which has its replica from the changelog
        sums, recent, late = self.recount()
        stored = await last.sums.snapshot()
        demand(stored == sums, "a table equals a recount", stored, sums)
        for worker in self.workers:
            if worker.runs:
                found = {key: worker.recent.windows(key) for key in worker.recent}
                demand(found == recent, "windows equal a recount", found, recent)
        counted = {deal.number for deal in self.counted()}
        dead_letters = {
            each.message.number for each in self.dead_letters() if each.target == "table recent"
        }
        # One that several workers had may have been late only for one that did not count.
        others = {number for number in counted - late if self.attempts[number] == 1}
        is_right = late <= dead_letters and not dead_letters & others
        demand(is_right, "late events are dead letters", dead_letters, late)
        demand(self.heard == counted, "sinks get what was handled", self.heard, counted)
        self.play.seen["late"] += len(late)
        self.play.seen["dead-lettered"] += len(self.dead_lettered())
        for worker in self.workers:
            await worker.app.stop()
            worker.line.end()


async def all_handled(broker: MemoryBackend, play: Play) -> None:
    """Wait until all events have been handled."""
    for _ in range(50):
        if not [*broker.unacknowledged()]:
            return
        await asyncio.sleep(LEASE)
    left = [*broker.unacknowledged()]
    play.ledger.demand(not left, "no event is lost", left)


class Worker:
    """An app in a process of its own."""

    def __init__(self, bank: Bank) -> None:
        self.bank = bank
        self.runs = True
        self.line = Line(bank)
        self.app = app = App("bank", broker=Broker(self.line))
        deals = app.topic("deals", value_type=Deal, partitions=bank.partitions)
        windows = tumbling(SIZE, time="at", late=LATE)
        self.sums = app.Table("sums", default=int)
        self.recent = app.GlobalTable("recent", default=int, windows=windows)
        hears = app.agent(name="hears")(self.hears)
        self.books = app.agent(deals, name="books", sink=[hears], max_attempts=5)(self.book)

    async def hears(self, stream: StreamT[int]) -> None:
        """Hear of all deals that were booked."""
        async for number in stream:
            self.bank.heard.add(number)

    def is_deal(self, deal: Deal) -> bool:
        """Leave out what is none."""
        if not deal.cents:
            self.bank.failed.add(deal.number)
        return deal.cents != 0

    async def book(self, stream: StreamT[Deal]) -> AsyncIterator[int]:
        """Add up the deals of each account."""
        bank = self.bank
        async for deal in stream.filter(self.is_deal):
            bank.begins(deal)
            bank.busy += 1
            try:
                self.sums[deal.account] += deal.cents
                await asyncio.sleep(deal.seconds)
                self.recent[deal.account] += deal.cents
                if bank.attempts[deal.number] <= deal.fails:
                    raise Boom(deal.number)
                yield deal.number
            except BaseException:  # also if its sink fails
                if deal.number in bank.asked:  # then it need not come again
                    bank.failed.add(deal.number)
                    bank.handled.pop(deal.number, None)  # by a worker that was too late
                raise
            finally:
                bank.busy -= 1
            if not self.line.is_cut:
                bank.handled.setdefault(deal.number, deal)

    async def stop(self, timeout: float | None) -> None:
        """Stop, with a *timeout* for its agents."""
        self.runs = False
        await self.app.stop(timeout=timeout)

    async def crash(self) -> None:
        """End as a process does that is killed: the broker hears nothing of it."""
        self.line.is_cut = True
        await self.stop(0)


class Line(BrokerBackend):
    """Connects a worker with the broker, until it crashes.

    Acknowledgements may be late, members may lose their sessions, and restores may fail midway.
    """

    def __init__(self, bank: Bank) -> None:
        self.bank = bank
        self.is_cut = False
        self.members_here: list[LineMember] = []

    def publish(
        self,
        topic: Topic[Any],
        message: Any,
        key: Any,
        sender: Any,
        partition: int | None = None,
        metadata: MessageMetadata = NO_METADATA,
    ) -> Awaitable[None] | None:
        if self.bank.is_server:
            return self._send(topic, message, key, sender, metadata)
        self._publish(topic, message, key, sender, metadata)
        return None

    async def _send(self, *message: Any) -> None:
        await asyncio.sleep(0.01)
        self._publish(*message)

    def _publish(
        self, topic: Topic[Any], message: Any, key: Any, sender: Any, metadata: MessageMetadata
    ) -> None:
        if self.is_cut:
            return
        if topic.name == "deals":
            self.bank.published(topic._partition_of(key), message)
        self.bank.broker.publish(topic, message, key, sender, metadata=metadata)

    def prepare(
        self,
        topic: Topic[Any],
        message: Any,
        key: Any,
        partition: int | None = None,
        metadata: MessageMetadata = NO_METADATA,
    ) -> Any:
        return self.bank.broker.prepare(topic, message, key, metadata=metadata)

    def attach(self, listener: Listener) -> Callable[[], None]:
        return self.bank.broker.attach(listener)

    def join(
        self, subscription: Subscription[Any], wake: Callable[[], None], *, temporary: bool = False
    ) -> Member:
        member = LineMember(self, partial(self.bank.broker.join, subscription, wake), wake)
        self.members_here.append(member)
        return member

    async def group(self, topic: str, name: str) -> Group | None:
        return await self.bank.broker.group(topic, name)

    async def open_changelog(self, changelog: Changelog, *, creates: bool = True) -> int:
        return await self.bank.broker.open_changelog(changelog, creates=creates)

    def prepare_entry(
        self, changelog: Changelog, partition: int, position: Any, key: str, data: bytes | None
    ) -> Any:
        put = self.bank.broker.prepare_entry(changelog, partition, position, key, data)

        def store() -> None:
            self.bank.changelogs[changelog.name, partition].append(Entry(key, data))
            put()

        return store

    async def restore(
        self, changelog: Changelog, positions: Mapping[int, Any], receive: ReceivePage
    ) -> dict[int, Any]:
        """Read as from Kafka: in pages, and from the last position if there is one."""
        reached: dict[int, Any] = {}
        for partition, position in positions.items():
            entries = self.bank.changelogs[changelog.name, partition]
            end = len(entries)
            if position is not None:
                self.bank.play.seen["the tail of a changelog"] += 1
            if await self._read(partition, entries[position or 0 : end], position, receive):
                reached[partition] = end
        return reached

    async def _read(
        self, partition: int, entries: list[Entry], position: int | None, receive: ReceivePage
    ) -> bool:
        """Give some entries to a receiver; return whether it has wanted all of them."""
        play = self.bank.play
        for start in range(0, len(entries) or 1, PAGE):
            if self.bank.is_server:
                await asyncio.sleep(0.01)
            if play.chance(self.bank.loses / 2):
                play.seen["a failed restore"] += 1
                raise ConnectionError("the line is down")
            page = ChangelogPage(
                partition,
                dict(entries[start : start + PAGE]),
                is_first=position is None and start == 0,
                is_last=start + PAGE >= len(entries),
            )
            if not receive(page):
                return False
        return True

    async def follow(self, changelog: Changelog, receive: ReceivePage) -> None:
        await self.bank.broker.follow(changelog, receive)

    def members(self, topic: str, group: str) -> int | None:
        return self.bank.broker.members(topic, group)

    async def latest(self, topic: Topic[Any]) -> dict[Any, Any]:
        return await self.bank.broker.latest(topic)

    def end(self) -> None:
        """Let the broker forget the members of a worker that has crashed."""
        for member in self.members_here:
            member.member.leave()


class LineMember:
    """A member of a consumer group, behind a line."""

    def __init__(self, line: Line, join: Callable[[], Member], wake: Callable[[], None]) -> None:
        self.line = line
        self.member = join()
        self.dead_letter = self.member.dead_letter
        self.count_attempt = self.member.count_attempt
        self._join = join
        self._wake = wake
        self.acknowledgements: list[tuple[Batch, int, Sequence[Output]]] = []  # on their way
        self.timer: asyncio.TimerHandle | None = None  # when they arrive

    def take(self, *, ahead: bool = False) -> Batch | None:
        self.arrive()  # what is sent later does not overtake them
        return None if self.line.is_cut else self.member.take(ahead=ahead)

    def assignment(self) -> Mapping[int, int] | None:
        self.arrive()  # a new epoch appears only when the former one is settled
        return None if self.line.is_cut else self.member.assignment()

    def commit(self, partition: int, epoch: int, outputs: Sequence[Output]) -> None:
        self.arrive()
        if not self.line.is_cut:
            self.member.commit(partition, epoch, outputs)

    def renew(self, batch: Batch) -> bool:
        """Lose the heartbeats while the line is bad, so that the lease of a slow event ends."""
        return not self.line.is_cut and (self.line.bank.loses > 0 or self.member.renew(batch))

    def _lose_session(self) -> None:
        """Become a new member, whose partitions have new epochs."""
        self.line.bank.play.seen["a lost session"] += 1
        self.member.leave(is_tried=False)
        self.member = self._join()
        asyncio.get_running_loop().call_soon(self._wake)

    def _count_refusal(self, is_stored: bool) -> None:
        self.line.bank.play.seen["a refused commit"] += not is_stored

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = ()) -> bool:
        bank = self.line.bank
        if self.line.is_cut:
            return False
        for number in range(handled) if batch.topic == "deals" else ():
            event = batch.id_of(number)
            done = bank.is_done(event)
            bank.play.ledger.demand(done, "what is acknowledged was handled", event)
        if outputs:
            outputs = [*outputs, Output(lambda: None, self._count_refusal)]
        self.acknowledgements.append((batch, handled, outputs))
        if batch.topic == "deals" and bank.play.chance(bank.loses / 2):
            self._lose_session()
        if bank.play.chance(bank.loses) and self.timer is None:
            bank.play.seen["a late acknowledgement"] += 1
            late = bank.play.random.choice([1, 2 * LEASE])
            self.timer = asyncio.get_running_loop().call_later(late, self.arrive)
            return handled < len(batch.messages)  # which is what the member believes
        return self.arrive()

    def arrive(self) -> bool:
        """Let the broker have all acknowledgements, in order."""
        continues = False
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None
        while self.acknowledgements and not self.line.is_cut:
            continues = self.member.acknowledge(*self.acknowledgements.pop(0))
        return continues

    def leave(self, *, is_tried: bool = True) -> None:
        self.arrive()
        if not self.line.is_cut:
            self.member.leave(is_tried=is_tried)


async def agents_in_trouble(play: Play) -> None:
    """Workers crash, leave and come while they count events, which come late, and again."""
    bank = Bank(play, loses=play.random.choice([0.0, 0.2]))
    for _ in range(play.random.randint(1, 2)):
        await bank.start()
    client = Worker(bank)  # which does not start: it only asks the others

    async def sends(account: str) -> None:
        for _ in range(play.random.randint(1, 5)):
            asks = play.chance(0.5)
            # What fails in an ask comes again only if its acknowledgement is lost, behind others.
            fails = play.random.choice([0, 0, 0, 99] if asks else [0, 0, 0, 1, 99])
            cents, at = play.random.choice([0, 1, 10, 100]), play.random.randint(0, 40)
            # Of an ask, nobody could tell whether the first or the last of several workers counts.
            seconds = play.random.choice([0, 0, 0, 1, 1 if asks else 2 * LEASE])
            deal = Deal(play.number(), account, cents, at, seconds, fails)
            try:
                if asks:
                    timeout = play.random.choice([1, 300])
                    reply = await client.books.ask(deal, key=account, timeout=timeout)
                    play.ledger.demand(reply == deal.number, "replies are those of the event")
                else:
                    await client.books.cast(deal, key=account)
            except (ActorStopped, AskTimeout, MessageDropped, RuntimeError) as error:
                play.seen[type(error).__name__] += 1
            if play.chance(0.3):
                await asyncio.sleep(play.pause())

    senders = [asyncio.create_task(sends(account)) for account in "abc"]
    for _ in range(play.random.randint(0, 3)):
        await asyncio.sleep(play.pause())
        worker, what = (
            play.random.choice(bank.workers),
            play.random.choice(["crash", "stop", "start"]),
        )
        play.seen[what] += 1
        if what == "start":
            await bank.start()
        elif what == "crash":
            await worker.crash()
        else:
            await worker.stop(play.random.choice([0, 1, None]))
    await asyncio.gather(*senders)  # every ask ends
    await bank.judge()
    await client.app.stop()
    await play.finish()


async def joins_of_topics(play: Play) -> None:
    """Events of two topics are joined, which come from several publishers, late, and twice."""
    app = App("bank")
    sides = [app.topic(name, value_type=Deal) for name in ("orders", "payments")]
    within, how = play.random.randint(0, 5), play.random.choice(["inner", "left", "outer"])
    sent: tuple[list[Deal], list[Deal]] = [], []

    async def sends() -> None:
        for _ in range(play.random.randint(1, 5)):
            side, at = play.random.randint(0, 1), play.random.randint(0, 12)
            deal = Deal(play.number(), play.random.choice("ab"), 1, at)
            for _time in range(play.random.choice([1, 1, 2])):
                sent[side].append(deal)
                await sides[side].send(value=deal)
            await asyncio.sleep(play.random.choice([0, 0.05, 1]))

    await app.start()
    both: Any = sides[0].stream() & sides[1].stream()
    joined = both.join("account", within=within, how=how, time="at", late=12)
    joining = asyncio.create_task(play.system.run_free(joined.to_list()))
    await asyncio.sleep(1)
    await asyncio.gather(sends(), sends(), sends())
    await asyncio.sleep(1)
    await app.stop()  # which ends the streams after their last events
    found = Counter((a and a.number, b and b.number) for a, b in await joining)

    def fits(a: Deal, b: Deal) -> bool:
        return a.account == b.account and abs(a.at - b.at) <= within

    left, right = sent
    pairs: list[Any] = [(a.number, b.number) for a in left for b in right if fits(a, b)]
    if how != "inner":
        pairs += [(a.number, None) for a in left if not any(fits(a, b) for b in right)]
    if how == "outer":
        pairs += [(None, b.number) for b in right if not any(fits(a, b) for a in left)]
    play.ledger.demand(found == Counter(pairs), "a join equals a plain loop", found, pairs)
    play.seen[f"{how} join"] += 1
    await play.finish()


async def events_on_their_way(play: Play) -> None:
    """Events fail in steps, go through other topics, and are handled several at once."""
    broker = MemoryBackend()
    partitions, sends = play.random.randint(1, 3), play.random.choice(["group_by", "through"])
    size = play.random.randint(1, 3)
    sums, latest, attempts = Counter[str](), Counter[str](), Counter[int]()
    begun = set[int]()
    tables: list[Any] = []

    def worker() -> App:
        app = App("bank", broker=Broker(broker))
        deals = app.topic("deals", value_type=Deal, partitions=partitions)
        other = app.topic("other", value_type=Deal, partitions=partitions)
        table = app.Table("sums", default=int)
        tables.append(table)

        def checked(deal: Deal) -> Deal:
            attempts[deal.number] += 1
            if attempts[deal.number] <= deal.fails:
                raise Boom(deal.number)
            return deal

        @app.agent(deals, name="books", max_attempts=5)
        async def books(stream: StreamT[Deal]) -> AsyncIterator[int]:
            made = stream.map(checked)
            on = made.group_by("account") if sends == "group_by" else made.through(other)
            async for deal in on:
                # Those that come again, as after a lease, may follow later ones.
                in_order = deal.number in begun or latest[deal.account] < deal.number
                play.ledger.demand(in_order, "deals come in order", deal)
                begun.add(deal.number)
                latest[deal.account] = max(latest[deal.account], deal.number)
                table[deal.account] += deal.cents
                await asyncio.sleep(deal.seconds)
                yield deal.number

        async def waits(deal: Deal) -> int:
            await asyncio.sleep(deal.seconds)
            return checked(deal).number

        @app.agent(name="fetches")
        async def fetches(stream: StreamT[Deal]) -> None:
            async for events in stream.events().batch(size, within=1):
                tasks = [asyncio.create_task(waits(event.value)) for event in events]
                try:
                    numbers = await asyncio.gather(*tasks)
                finally:
                    for task in tasks:
                        task.cancel()  # if one raises, `gather` leaves the others running
                for event, number in zip(events, numbers, strict=True):
                    await event.reply(number)

        return app

    apps = [worker() for _ in range(play.random.randint(1, 2))]
    for app in apps:
        await app.start()

    async def sends_deals(account: str) -> None:
        for _ in range(play.random.randint(1, 5)):
            asks, name = play.chance(0.7), play.random.choice(["books", "fetches"])
            fails = play.random.choice([0, 0, 0, 99] if asks else [0, 0, 1, 99])
            deal = Deal(play.number(), account, 1, 0, play.random.choice([0, 0, 1]), fails)
            agent = play.random.choice(apps).agents[name]
            if name == "books" and fails < 2:
                sums[account] += 1
            try:
                if asks:
                    reply = await agent.ask(deal, key=account, timeout=300)
                    play.ledger.demand(reply == deal.number, "replies are its own", reply)
                else:
                    await agent.cast(deal, key=account)
            except AskTimeout:
                play.seen["AskTimeout"] += 1
            except RuntimeError as error:
                play.seen[type(error).__name__] += 1
                play.ledger.demand(fails, "an ask hears of no other failure", deal)

    await asyncio.gather(*map(sends_deals, "abc"))
    await all_handled(broker, play)
    for app, table in zip(apps, tables, strict=True):
        stored = await table.snapshot()
        play.ledger.demand(stored == sums, "a table equals a recount", stored, sums)
        await app.stop()
    play.seen[sends] += 1
    await play.finish()


SCENARIOS = (agents_in_trouble, joins_of_topics, events_on_their_way)
