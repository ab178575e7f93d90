"""Scenarios about topics: members of consumer groups that fail, leave, crash and come late."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Generator, Iterable, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from simulation.runtime.lives import DECIDER
from simulation.runtime.messages import FAILURES

from effactor import Actor, ActorSystem, Do, OneForOneStrategy, free_sleep, pool, program
from effactor.faults import Faults
from effactor.topics import (
    Broker,
    Encoded,
    Subscription,
    Topic,
    free_publish,
    free_publish_gather,
    free_subscribe,
    free_unsubscribe,
    topic,
)
from effactor.topics._broker import Batch, BrokerBackend, Listener, Member, Output
from effactor.topics._metadata import NO_METADATA, MessageMetadata
from effactor_interpreters.brokers.memory import MemoryBackend
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.runtime.topics.system_topics import topics_of

if TYPE_CHECKING:
    from simulation.runtime.play import Play


LEASE: Final = 5.0
MAX_ATTEMPTS: Final = 3
GROUPS: Final = ("billing", "audit")
MESSAGES: Final = 6


@dataclass(frozen=True)
class Note:
    """A message.

    Attributes:
        number: Its own.
        key: Its key.
        seconds: How long its handlers take.
        fails: How many of them fail, in each group.
        failure: What they raise, a name in `FAILURES`.
    """

    number: int
    key: str
    seconds: float = 0.0
    fails: int = 0
    failure: str = "boom"


class Record:
    """What was published, and what each group has done with it."""

    def __init__(self, play: Play) -> None:
        self.play = play
        self.positions: dict[int, int] = {}  # of each message, in the order of publishing
        self.begins: dict[str, int] = {}  # how many messages there were before each group
        self.attempts: Counter[tuple[str, int]] = Counter()
        self.handled: Counter[tuple[str, int]] = Counter()
        self._latest: defaultdict[tuple[str, str], int] = defaultdict(int)

    def published(self, note: Note) -> None:
        """Learn that the broker takes a message."""
        self.positions[note.number] = len(self.positions) + 1

    @contextmanager
    def handling(self, group: str, note: Note) -> Generator[None]:
        """Note that a handler of a group begins with a message, and that it has ended."""
        what = group, note.number
        self.attempts[what] += 1
        if self.attempts[what] == 1:
            position, latest = self.positions[note.number], self._latest[group, note.key]
            self.play.ledger.demand(
                position > latest, "the first deliveries of each key are in order", group, note
            )
            self._latest[group, note.key] = position
        else:
            self.play.seen["handled again"] += 1
        yield
        if self.attempts[what] <= note.fails:
            raise FAILURES[note.failure](note.number)
        self.handled[what] += 1

    def dead(self, group: str) -> set[int]:
        """List the messages of which a group has made dead letters."""
        return {
            dead_letter.message.number
            for system in self.play.world.participants.systems
            for dead_letter in system.dead_letters
            if isinstance(dead_letter.message, Note)
            and (f"/{group}" in dead_letter.target or f" of {group} " in dead_letter.reason)
        }

    def left(self, group: str) -> list[int]:
        """List the messages that a group has still to handle."""
        dead = self.dead(group)
        return [n for n in self.meant(group) if not self.handled[group, n] and n not in dead]

    def meant(self, group: str) -> list[int]:
        """List the messages that were published since a group has its first member."""
        return list(self.positions)[self.begins.get(group, len(self.positions)) :]


class Watched(BrokerBackend):
    """A broker in memory that checks what is acknowledged, and may lose acknowledgements."""

    def __init__(self, record: Record, *, loses: float) -> None:
        self.record = record
        self.loses = loses
        self._broker = MemoryBackend(encode=record.play.chance(0.2))

    def publish(
        self,
        topic: Topic[Any],
        message: Any,
        key: Any,
        sender: Any,
        partition: int | None = None,
        metadata: MessageMetadata = NO_METADATA,
    ) -> Awaitable[None] | None:
        self.record.published(message)
        self._broker.publish(topic, message, key, sender, metadata=metadata)
        return asyncio.sleep(0) if self.loses else None

    def attach(self, listener: Listener) -> Callable[[], None]:
        return self._broker.attach(listener)

    def join(
        self, subscription: Subscription[Any], wake: Callable[[], None], *, temporary: bool = False
    ) -> Member:
        self.record.begins.setdefault(str(subscription.group), len(self.record.positions))
        return WatchedMember(self, subscription, self._broker.join(subscription, wake))

    async def latest(self, topic: Topic[Any]) -> dict[Any, Any]:
        return await self._broker.latest(topic)


class WatchedMember:
    """A member at a broker that is watched."""

    def __init__(self, broker: Watched, subscription: Subscription[Any], member: Member) -> None:
        self.broker = broker
        self.group = str(subscription.group)
        self.codec: Any = getattr(subscription.topics, "codec", None)
        self.take = member.take
        self.renew = member.renew
        self.leave = member.leave
        self.dead_letter = member.dead_letter
        self.count_attempt = member.count_attempt
        self.assignment = member.assignment
        self.commit = member.commit
        self.member = member

    def acknowledge(self, batch: Batch, handled: int, outputs: Sequence[Output] = ()) -> bool:
        record = self.broker.record
        for message, _ in batch.messages[:handled]:
            note = self.codec.decode(message) if isinstance(message, Encoded) else message
            record.play.ledger.demand(
                record.handled[self.group, note.number] or note.number in record.dead(self.group),
                "what is acknowledged was handled",
                self.group,
                note,
            )
        if record.play.chance(self.broker.loses):
            record.play.seen["a lost acknowledgement"] += 1
            return False
        return self.member.acknowledge(batch, handled, outputs)


class Clerk(Actor[Note]):
    """Handles messages of a group."""

    def __init__(self, record: Record, subscription: Subscription[Any], *, declares: bool) -> None:
        self.record = record
        self.subscription = subscription
        self.declares = declares

    def subscriptions(self) -> Iterable[Subscription[Any]]:
        return [self.subscription] if self.declares else []

    async def on_receive(self, message: Note) -> None:
        with self.record.handling(str(self.subscription.group), message):
            if message.seconds:
                await asyncio.sleep(message.seconds)


class Hearer(Actor[Note]):
    """Hears all messages, without a group."""

    def __init__(self, heard: list[int]) -> None:
        self.heard = heard

    def on_receive(self, message: Note) -> None:
        self.heard.append(message.number)


class Publisher(Actor[Note]):
    """Publishes what it receives, once."""

    def __init__(self, notes: Topic[Note]) -> None:
        self.notes = notes
        self.seen: set[int] = set()

    async def on_receive(self, message: Note) -> None:
        if message.number not in self.seen:
            self.seen.add(message.number)
            await self.context.system.publish(self.notes, message)


class Office:
    """The groups of one run, and what publishes to them."""

    def __init__(
        self, play: Play, *, loses: float = 0.0, stays: tuple[int, ...] = (1, 3, MESSAGES)
    ) -> None:
        self.play = play
        self.stays = stays
        self.record = Record(play)
        topics: Any = topics_of(system_of(play.system))
        self.broker = topics.broker = Watched(self.record, loses=loses)
        self.broker.attach(topics)
        self.notes = topic(
            "notes", Note, key=lambda note: note.key, partitions=play.random.randint(1, 3)
        )
        self.groups = GROUPS[: play.random.randint(1, 2)]
        self.is_over = False
        self._members = 0

    def subscription(self, group: str) -> Subscription[Note]:
        """Draw how somebody subscribes for a group."""
        return Subscription(self.notes, group, max_attempts=MAX_ATTEMPTS, lease=LEASE)

    async def member(self, group: str, where: ActorSystem | None = None) -> None:
        """Let an actor, a pool or a loop join a group."""
        play = self.play
        system: ActorSystem = where or play.system
        self._members += 1
        name = f"{group}-{self._members}"
        subscription = self.subscription(group)
        drawn = play.random.random()
        if drawn < 0.25:
            play.begin(name, self._loops(group, subscription, system))
            return
        clerk = partial(Clerk, self.record, subscription)
        options: dict[str, Any] = {}
        if drawn < 0.75 and play.chance(0.3):
            options["concurrency"] = 3
        declares = drawn < 0.6
        factory: Any = partial(clerk, declares=declares)
        if drawn >= 0.75:
            factory = pool(partial(clerk, declares=False), 2)
        ref = await system.spawn(factory, name, **options)
        if system is play.system:
            play.refs[name] = ref
        if not declares:
            await system.run_free(free_subscribe(subscription, ref))

    async def _loops(
        self, group: str, subscription: Subscription[Note], system: ActorSystem
    ) -> None:
        """Handle messages outside of actors; what fails ends a loop, and another one begins."""
        while not self.is_over and not system_of(system).closing:
            stays = self.play.random.choice(self.stays)
            try:
                async for note in system.messages(subscription):
                    with self.record.handling(group, note):
                        await asyncio.sleep(note.seconds)
                    stays -= 1
                    if not stays:
                        self.play.seen["a loop that is left"] += 1
                        break
            except tuple(FAILURES.values()):
                pass

    async def publishers(self, make: Callable[[], Note]) -> list[asyncio.Task[None]]:
        """Let a task, a program and an actor publish."""
        play = self.play
        publisher = await play.spawn("publisher", partial(Publisher, self.notes))

        async def awaits() -> None:
            for _ in range(MESSAGES // 3):
                await play.system.publish(self.notes, make())
                if play.chance(0.3):
                    await asyncio.sleep(play.pause())

        async def tells() -> None:
            for _ in range(MESSAGES // 3):
                await publisher.tell(make())
                if play.chance(0.3):
                    await asyncio.sleep(play.pause())

        @program
        def flows() -> Do[None]:
            for _ in range(MESSAGES // 3):
                yield from free_publish(self.notes, make())
                if play.chance(0.3):
                    yield from free_sleep(play.pause())

        loop = asyncio.get_running_loop()
        works = awaits(), tells(), play.runs(flows().named("flows"))
        return [loop.create_task(work) for work in works]

    async def ends(self) -> None:
        """Let healthy members handle what is left, then judge."""
        play = self.play
        for group in self.groups:
            for _ in range(20):
                if not self.record.left(group):
                    break
                self._members += 1
                clerk = partial(Clerk, self.record, self.subscription(group), declares=True)
                ref = await play.system.spawn(clerk, f"{group}-{self._members}")
                await asyncio.sleep(4 * LEASE)
                await ref.stop()
            left = self.record.left(group)
            play.seen["a dead letter of a group"] += len(self.record.dead(group))
            play.ledger.demand(not left, "no message of a group is lost", group, left)
        await self.finish()

    async def finish(self) -> None:
        """Shut down, and judge: members outlive the shutdown by a moment."""
        self.is_over = True
        self.play.ledger.check()
        members = [task for task in asyncio.all_tasks() if " of /" in task.get_name()]
        if members:
            self.play.begin("members", asyncio.wait(members))
        await self.play.finish(wait=False)


def _note(play: Play, **how: Any) -> Note:
    return Note(play.number(), play.random.choice("abcd"), **how)


async def topics_in_calm(play: Play) -> None:
    """Members come, unsubscribe and stop between messages: each message is handled exactly once."""
    # To leave a loop acknowledges nothing, so the last message would come again.
    office = Office(play, stays=(MESSAGES + 1,))
    heard: list[int] = []
    hearer = await play.spawn("hearer", partial(Hearer, heard))
    await play.system.run_free(free_subscribe(office.notes, hearer))
    received = play.system.messages(office.notes)
    for group in office.groups:
        await office.member(group)

    def make() -> Note:
        return _note(play, seconds=play.random.choice([0.0, 0.0, 0.5, 1.0]))

    tasks = await office.publishers(make)
    for _ in range(play.random.randint(0, 3)):
        await asyncio.sleep(play.pause())
        await _strikes(play, office, ("stop", "leave", "join"), ("graceful", "after_current"))
    for group in office.groups:
        await office.member(group)
    await asyncio.gather(*tasks)
    await asyncio.sleep(10 * LEASE)
    numbers = list(office.record.positions)
    for group in office.groups:
        counts = [office.record.handled[group, n] for n in office.record.meant(group)]
        play.ledger.demand({1}.issuperset(counts), "without faults, exactly once", group, counts)
    play.ledger.demand(sorted(heard) == sorted(numbers), "all subscribers hear all", heard)
    await office.finish()
    looped = [note.number async for note in received]
    play.ledger.demand(looped == numbers, "a loop has all messages in order", looped, numbers)
    play.ledger.check()


async def topics_in_trouble(play: Play) -> None:
    """Handlers fail or take too long, members stop, crash, unsubscribe and come again."""
    system_of(play.system).strategy = OneForOneStrategy(decider=DECIDER)
    office = Office(play, loses=play.random.choice([0.0, 0.2]))
    for group in office.groups:
        for _ in range(play.random.randint(1, 3)):
            await office.member(group)
    hearer = await play.spawn("hearer", partial(Hearer, []))
    await play.system.run_free(free_subscribe(office.notes, hearer))

    def make() -> Note:
        seconds = play.random.choice([0.0, 0.0, 0.0, 0.5, 2.0, 2 * LEASE])
        fails = play.random.choice([0, 0, 0, 0, 1, MAX_ATTEMPTS])
        return _note(
            play, seconds=seconds, fails=fails, failure=play.random.choice(["boom", "skip", "halt"])
        )

    tasks = await office.publishers(make)
    for _ in range(play.random.randint(0, 5)):
        await asyncio.sleep(play.pause())
        await _strikes(play, office)
    await asyncio.gather(*tasks)
    outcomes = await play.system.run_free(
        free_publish_gather(office.notes, _note(play), timeout=play.pause())
    )
    play.ledger.demand(len(outcomes) <= 1, "every ask ends", outcomes)
    await office.ends()


async def _strikes(
    play: Play,
    office: Office,
    events: tuple[str, ...] = ("stop", "crash", "leave", "join"),
    modes: tuple[Any, ...] = ("graceful", "after_current", "now"),
) -> None:
    """Let something happen to a member."""
    names = [name for name in play.refs if name.startswith(GROUPS)]
    what = play.random.choice(events)
    if what == "join" or not names:
        await office.member(play.random.choice(office.groups))
        return
    ref = play.refs[play.random.choice(names)]
    if what == "crash":
        play.crash(ref)
    elif what == "stop":
        await ref.stop(play.random.choice(modes))
    else:
        cell = system_of(play.system).find(ref)
        topics: Any = topics_of(system_of(play.system))
        for subscription, member in list(topics._consumers):
            if member is cell:
                await play.system.run_free(free_unsubscribe(subscription, ref))
                if play.chance(0.5):
                    await play.system.run_free(free_subscribe(subscription, ref))
    play.seen[what] += 1


async def topics_of_two_systems(play: Play) -> None:
    """A system shuts down while its actors handle messages; another one has the rest."""
    office = Office(play)
    for group in office.groups:
        await office.member(group)
    other = ActorSystem("other", broker=Broker(office.broker))
    for group in office.groups:
        await office.member(group, other)

    def make() -> Note:
        return _note(play, seconds=play.random.choice([0.0, 0.5, 2.0]))

    tasks = await office.publishers(make)
    await asyncio.sleep(play.pause())
    await other.shutdown(play.random.choice(["graceful", "after_current", "now"]))
    await asyncio.gather(*tasks)
    await office.ends()


SCENARIOS = (topics_in_calm, topics_in_trouble, topics_of_two_systems)

CONDITIONS: Final[dict[str, dict[str, Any]]] = {
    "topics_in_calm": {"max_delay": 0},
    "topics_in_trouble": {
        "faults": Faults(2, drop=True, duplicate=True, delay=True, pause=True),
    },
}
"""Under which conditions `explore` runs them."""
