"""The outbox: what a persistent actor's handler sends is stored with its state, and delivered."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial, wraps
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from accounts import Account, Credit, Statement, Transfer
from lease_rows import end_leases, store_of
from lives import DAY
from waiting import until
from worlds import in_one_of_each

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Directive,
    Do,
    MemoryMailbox,
    Message,
    OneForOneStrategy,
    SendOptions,
    free_ask,
    free_sleep,
    free_start,
    free_tell,
    handler,
    program,
    virtual,
)
from effactor.actors import stash
from effactor.brokers import MemoryBroker
from effactor.durable import Durable
from effactor.errors import StoreFailed
from effactor.interpreters import Simulation, simulate
from effactor.testing import crash_sweep
from effactor.topics import free_publish, free_subscribe, topic
from effactor_interpreters.runtime.outbox import relay, track_delivery
from effactor_interpreters.runtime.outbox.relays import outbox_of
from effactor_interpreters.runtime.persistence.stores import stores_of
from effactor_interpreters.runtime.system.actor_system import system_of
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.transactions import execute

BANK = "bank.db"
NEWS = topic("news", str)
ADA = virtual(Account, "ada")
BOB = virtual(Account, "bob")
INBOX: ActorRef[Any] = ActorRef[Any].at("/inbox")


def simulated[**P](test: Callable[P, Awaitable[None]]) -> Callable[P, None]:
    """Run a test in virtual time, on the real SQL in memory. Its receivers may raise."""

    @wraps(test)
    def run(*args: P.args, **kwargs: P.kwargs) -> None:
        async def scenario(sim: Simulation) -> bool:
            sim.allow(ValueError, ConnectionError)
            await test(*args, **kwargs)
            return True

        ended = simulate(scenario, jitter=0)
        if ended.error is not None:
            raise ended.error
        assert ended.value

    return run


class DeclinedError(Exception):
    pass


@dataclass(frozen=True)
class Act(Message[Any, DeclinedError]):
    action: Callable[[], Any]


class Sender(Actor[Act], persistent="sender"):
    """Its handler does what the message says."""

    count = 0

    @handler
    def act(self, message: Act) -> Any:
        self.count += 1
        return message.action()

    def save_state(self) -> int:
        return self.count

    def load_state(self, state: int) -> None:
        self.count = state


SENDER = virtual(Sender, "s")


class Receiver(Actor[Any]):
    """It is not persistent, so it shows each repetition."""

    def __init__(self, got: list[Any], then: Callable[[Any], Any] = lambda _: None) -> None:
        self.got = got
        self.then = then

    def on_receive(self, message: Any) -> Any:
        self.got.append(message)
        return self.then(message)


async def receiver(
    system: ActorSystem, then: Callable[[Any], Any] = lambda _: None, **how: Any
) -> list[Any]:
    """Spawn `INBOX`, and return the list of what it gets."""
    got: list[Any] = []
    await system.spawn(lambda: Receiver(got, then), "inbox", **how)
    return got


def tells(*messages: object, to: ActorRef[Any] = INBOX, **options: Any) -> Act:
    @program
    def send() -> Do[None]:
        for message in messages:
            yield from free_tell(to, message, options=SendOptions(**options))

    return Act(lambda: send())  # noqa: PLW0108 - a digest of a program would need its arguments


def refuse_bad(message: object) -> None:
    if message == "bad":
        raise ValueError("no good")


def never(_message: object) -> Awaitable[object]:
    return asyncio.Event().wait()


async def entries(system: ActorSystem) -> list[outbox.ListedEntry]:
    return await store_of(system).database.read(partial(outbox.list_entries, 100, 0))


async def delivered(system: ActorSystem) -> None:
    """Wait until no entry waits. It counts looks, as a fake clock races while a file commits."""
    select = partial(execute, "SELECT 1 FROM effactor_channels")
    for _ in range(500):
        if not await store_of(system).database.read(select):
            return
        await asyncio.sleep(0.25)
    pytest.fail("entries still wait")


async def leave_entries(*messages: object, **options: Any) -> None:
    """Let a process end while its receiver hangs in the first of these messages."""
    async with ActorSystem(store=BANK) as system:
        got = await receiver(system, never)
        await system.ask(SENDER, tells(*messages, **options))
        await until(lambda: got)
        await system.shutdown("now")


@pytest.fixture
def with_store(tmp_path: Path) -> Callable[[ActorSystem], None]:
    def give(system: ActorSystem) -> None:
        stores = stores_of(system_of(system))
        stores.own = stores.at("test", tmp_path / BANK)

    return give


# ---------------------------------------------------------------- exactly if the state is stored


async def test_each_way_to_send_waits_for_the_commit_and_keeps_its_order(
    system: ActorSystem, with_store: Callable[[ActorSystem], None]
) -> None:
    async def send(ending: Exception | None) -> None:
        await inbox.tell("tell")
        inbox.tell_nowait("nowait")
        await asyncio.create_task(inbox.tell("task"))
        await system.run_free(free_tell(inbox, "program"))
        await system.publish(NEWS, "publish")
        await system.run_free(free_publish(NEWS, "free_publish"))
        await asyncio.sleep(0.01)
        assert not got
        if ending is not None:
            raise ending

    with_store(system)
    got = await receiver(system)
    inbox = await system.get_actor("/inbox")
    await system.run_free(free_subscribe(NEWS, inbox))
    for error in (DeclinedError(), OSError()):
        with pytest.raises(type(error)):
            await system.ask(SENDER, Act(partial(send, error)))
    assert await entries(system) == []
    await system.ask(SENDER, Act(partial(send, None)))
    await delivered(system)
    assert got == ["tell", "nowait", "task", "program", "publish", "free_publish"]


@simulated
async def test_a_handler_that_runs_again_or_a_repeated_id_sends_once() -> None:
    runs: list[None] = []

    async def lose_once() -> None:
        runs.append(None)
        await inbox.tell(f"run {len(runs)}")
        await nameless.tell(f"run {len(runs)}")
        if len(runs) == 1:
            await end_leases(system)
            await other.ask(SENDER, Act(int))

    async with ActorSystem(store=BANK) as system, ActorSystem(store=BANK) as other:
        got = await receiver(system)
        inbox = await system.get_actor("/inbox")
        nameless = await system.spawn(lambda: Receiver(got))
        for _ in range(2):
            await system.ask(SENDER, Act(lose_once), options=SendOptions(id="one"))
        await delivered(system)
    assert got == ["run 2", "run 2"]


@simulated
async def test_a_commit_whose_answer_is_lost_still_sends_everything_once() -> None:
    async def save_and_fail(*arguments: Any) -> None:
        await save(*arguments)
        raise StoreFailed(BANK, "the answer is lost")

    async def send() -> None:
        await nameless.tell("from memory")
        await system.run_free(free_tell(INBOX, "stored"))

    async with ActorSystem(store=BANK) as system:
        got = await receiver(system)
        nameless = await system.spawn(lambda: Receiver(got))
        store: Any = store_of(system)
        save = store.save
        store.save = save_and_fail
        with pytest.raises(StoreFailed):
            await system.ask(SENDER, Act(send), options=SendOptions(id="one"))
        store.save = save
        await system.ask(SENDER, Act(send), options=SendOptions(id="one"))
        await delivered(system)
    assert sorted(got) == ["from memory", "stored"]


@simulated
async def test_a_message_keeps_its_id_conversation_and_headers_in_the_next_process() -> None:
    seen: list[Any] = []

    class Reader(Actor[str]):
        async def on_receive(self, message: str) -> None:
            envelope = self.context.message
            seen.append((envelope.id, envelope.correlation_id, dict(envelope.headers)))
            await asyncio.sleep(1)

    async with ActorSystem(store=BANK) as system:
        await system.spawn(Reader, "inbox")
        order = SendOptions(correlation_id="order-7")
        await system.ask(SENDER, tells("a", headers={"tenant": "x"}), options=order)
        await until(lambda: seen)
        await system.shutdown("now")
    async with ActorSystem(store=BANK) as system:
        await system.spawn(Reader, "inbox")
        await delivered(system)
    [first, second] = seen
    assert second == first
    assert first[1:] == ("order-7", {"tenant": "x"})


@simulated
async def test_the_time_in_the_outbox_counts_towards_the_time_to_live() -> None:
    await leave_entries("stale", time_to_live=60)
    await asyncio.sleep(DAY)
    async with ActorSystem(store=BANK) as system:
        got = await receiver(system)
        await delivered(system)
        assert [each.message for each in system.dead_letters] == ["stale"]
    assert got == []


# ---------------------------------------------------------------- crashes


@program
def pay_bob() -> Do[None, Any]:
    yield from free_ask(ADA, Transfer("bob", (1, 2)))
    yield from free_ask(ADA, Transfer("bob", (3,)))
    yield from free_sleep(1)  # so that the process can also die during the deliveries


@pytest.mark.search
def test_after_a_crash_at_any_point_each_credit_is_booked_once_and_in_order() -> None:
    async def check(system: ActorSystem) -> None:
        await asyncio.sleep(60)
        assert await system.ask(ADA, Statement()) == [-1, -2, -3]
        assert await system.ask(BOB, Statement()) == [1, 2, 3]

    verdict = crash_sweep(pay_bob(), check, actors=[Account], cancel=False, max_downtime=0)
    assert verdict.ok, str(verdict)


class Seat(Actor[str], persistent="seat"):
    state = "free"

    @handler
    @program
    def change(self, message: str) -> Do[str]:
        if message == "hold":
            self.state = "held"
            yield from free_start(expire(), id="expiry")
        elif message == "expire" and self.state == "held":
            self.state = "expired"
        return self.state

    def save_state(self) -> str:
        return self.state

    def load_state(self, state: str) -> None:
        self.state = state


SEAT = virtual(Seat, "a1")


@program
def expire() -> Do[None]:
    yield from free_sleep(1)
    yield from free_tell(SEAT, "expire")


@program
def hold() -> Do[None, Any]:
    yield from free_ask(SEAT, "hold")


@pytest.mark.search
def test_a_reminder_does_not_overtake_the_state_that_it_is_about() -> None:
    """If it did, it would find the seat free after a crash, and the seat would stay held."""

    async def check(system: ActorSystem) -> None:
        await asyncio.sleep(60)
        assert await system.ask(SEAT, "look") == "expired"

    async def client(durable: Durable) -> None:
        await durable.start(hold(), id="hold")

    verdict = crash_sweep(client, check, programs=[hold, expire], actors=[Seat], orders=1)
    assert verdict.ok, str(verdict)


@simulated
async def test_the_start_of_a_handler_that_fails_does_not_happen() -> None:
    @program
    def start_and_fail() -> Do[None]:
        yield from free_start(expire())
        yield from free_sleep(5)
        raise DeclinedError

    async with ActorSystem() as system, Durable(system, BANK, [expire], actors=[Seat]) as durable:
        with pytest.raises(DeclinedError):
            await system.ask(SENDER, Act(lambda: start_and_fail()))  # noqa: PLW0108
        with pytest.raises(ValueError, match="hold"):
            await system.ask(SENDER, Act(lambda: free_start(hold())))
        await asyncio.sleep(60)
        assert await durable.runs() == []


@simulated
async def test_an_actor_on_a_host_has_its_reminders_stored_at_home() -> None:
    async with ActorSystem() as system, Durable(system, BANK, [expire], actors=[Seat]) as durable:
        seat = await system.spawn(Seat, "a1", dispatcher="process")
        await seat.ask("hold")
        await asyncio.sleep(60)
        assert (await durable.status("expiry")).state == "succeeded"


@in_one_of_each
async def test_a_handler_in_a_thread_sends_only_with_its_commit(
    system: ActorSystem, with_store: Callable[[ActorSystem], None]
) -> None:
    def send(text: str) -> None:
        inbox.tell_threadsafe(text)
        if text == "declined":
            raise DeclinedError

    with_store(system)
    got = await receiver(system)
    inbox = await system.get_actor("/inbox")
    sender = await system.spawn(Sender, "sender", dispatcher="thread")
    with pytest.raises(DeclinedError):
        await sender.ask(Act(partial(send, "declined")))
    await sender.ask(Act(partial(send, "stored")))
    await delivered(system)
    assert got == ["stored"]


@pytest.mark.search
@pytest.mark.parametrize("when", ["before it is entered", "after it was left"])
@simulated
async def test_a_start_is_stored_also_while_the_durable_is_not_open(when: str) -> None:
    async with ActorSystem(store=BANK) as system:
        durable = Durable(system, BANK, [expire], actors=[Seat])
        if when == "after it was left":
            async with durable:
                pass
        await system.ask(SEAT, "hold")
    async with ActorSystem() as system, Durable(system, BANK, [expire], actors=[Seat]):
        await asyncio.sleep(60)
        assert await system.ask(SEAT, "look") == "expired"


@simulated
async def test_an_entry_with_which_processes_die_is_set_aside_alone() -> None:
    await leave_entries("deadly", "harmless")
    async with ActorSystem(store=BANK) as system:
        died = "UPDATE effactor_channels SET holder = 'dead', crashes = $1"
        change = partial(execute, died, track_delivery.MAX_CRASHES - 1)
        await store_of(system).database.write(change)
        got = await receiver(system)
        await delivered(system)
        [entry] = await entries(system)
    assert got == ["harmless"]
    assert entry.error == "20 processes have died while they delivered it"


# ---------------------------------------------------------------- receivers that fail or lack


@simulated
async def test_a_failing_entry_holds_back_its_track_until_it_is_set_aside(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with ActorSystem(store=BANK) as system:
        got = await receiver(system, refuse_bad)
        await system.ask(SENDER, tells("first", "bad", "last"))
        await system.ask(SENDER, tells(Credit(1), to=BOB))
        await asyncio.sleep(10)
        assert got == ["first", "bad", "bad", "bad", "bad"]
        assert await system.ask(BOB, Statement()) == [1]
        await asyncio.sleep(600)
        assert got == ["first", *["bad"] * 10, "last"]
        [entry] = await entries(system)
        assert [each.message for each in system.dead_letters] == ["bad"]
        gauge = await outbox_of(system_of(system)).gauge("effactor.outbox.entries")
    assert entry.state == "set_aside"
    assert entry.error == "10 attempts have failed, the last with ValueError: no good"
    assert "effactor outbox retry" in caplog.text
    counts = {reading.attributes["effactor.entry.state"]: reading.value for reading in gauge}
    assert counts == {"waiting": 0, "set_aside": 1}


@pytest.mark.search
@simulated
async def test_the_attempts_of_all_processes_count_together() -> None:
    """Else an entry that stops its receiver would do so in each new process, for ever."""
    await leave_entries("bad", "last")
    got: list[Any] = []
    stops = OneForOneStrategy(decider={ValueError: Directive.STOP})
    for _ in range(track_delivery.MAX_ATTEMPTS + 1):
        async with ActorSystem(store=BANK, strategy=stops) as system:
            got = await receiver(system, refuse_bad)
            await asyncio.sleep(10)
    assert got == ["last"]


@simulated
async def test_a_declared_failure_of_the_receiver_sets_the_message_aside_at_once(
    caplog: pytest.LogCaptureFixture,
) -> None:
    def decline(_message: object) -> None:
        raise DeclinedError

    async with ActorSystem(store=BANK) as system:
        got = await receiver(system, decline)
        await system.ask(SENDER, tells(Declinable()))
        await delivered(system)
        [entry] = await entries(system)
    assert got == [Declinable()]
    assert entry.state == "set_aside"
    assert "its handler has refused it with DeclinedError" in caplog.text


@dataclass(frozen=True)
class Declinable(Message[None, DeclinedError]):
    pass


@pytest.mark.search
@pytest.mark.parametrize("error", [StoreFailed(BANK, "it is away"), ConnectionError()])
@simulated
async def test_an_outage_sets_nothing_aside_and_the_pauses_grow(error: Exception) -> None:
    outage = [error]

    def fail_in_outage(_message: object) -> None:
        if outage:
            raise outage[0]

    async with ActorSystem(store=BANK) as system:
        got = await receiver(system, fail_in_outage)
        await system.ask(SENDER, tells("a", "b"))
        await asyncio.sleep(900)
        outage.clear()
        await delivered(system)
        assert await entries(system) == []
    assert got == [*["a"] * 21, "b"]


@pytest.mark.search
@simulated
async def test_a_full_mailbox_loses_nothing() -> None:
    async with ActorSystem(store=BANK) as system:
        got = await receiver(system, free_sleep, mailbox=MemoryMailbox(1, "reject"))
        await system.tell(INBOX, 900)
        await until(lambda: got)
        await system.tell(INBOX, 1)
        await system.ask(SENDER, tells(2))
        await asyncio.sleep(1000)
    assert got == [900, 1, 2]


@simulated
async def test_a_broker_that_is_away_gets_the_message_later() -> None:
    broker = MemoryBroker()
    got: list[Any] = []
    async with ActorSystem(store=BANK, broker=broker) as system:
        nameless = await system.spawn(lambda: Receiver(got))
        await system.run_free(free_subscribe(NEWS, nameless))
        with mock.patch.object(broker._backend, "publish", side_effect=TimeoutError):
            await system.ask(SENDER, Act(lambda: free_publish(NEWS, "a")))
            await asyncio.sleep(900)
        await delivered(system)
    assert got == ["a"]


@simulated
async def test_progress_is_recorded_when_the_store_is_back() -> None:
    async def fail(*_arguments: Any, **_options: Any) -> None:
        raise StoreFailed(BANK, "it is away")

    async with ActorSystem(store=BANK) as system:
        got = await receiver(system, free_sleep)
        await system.ask(SENDER, tells(2, 3))
        database: Any = store_of(system).database
        database.write = fail
        await asyncio.sleep(30)
        del database.write
        await delivered(system)
    assert got == [2, 3]


@simulated
async def test_entries_wait_for_a_process_that_has_their_receiver(
    caplog: pytest.LogCaptureFixture,
) -> None:
    await leave_entries("a", "b")
    await asyncio.sleep(DAY)
    async with ActorSystem(store=BANK) as lacking:
        await asyncio.sleep(DAY)
        assert [entry.attempts for entry in await entries(lacking)] == [0, 0]
        assert "they wait until a process can deliver them; spawn the actor /inbox" in caplog.text
        async with ActorSystem(store=BANK) as system:
            got = await receiver(system)
            await delivered(system)
    assert got == ["a", "b"]


@pytest.mark.search
@simulated
async def test_the_next_process_finds_the_topic_in_the_module_of_the_sender() -> None:
    broker = MemoryBroker(encode=True)
    async with ActorSystem(store=BANK, broker=broker) as listener:
        got = await receiver(listener)
        await listener.run_free(free_subscribe(NEWS, INBOX))
        failing: Any = MemoryBroker()
        failing._backend.publish = mock.Mock(side_effect=TimeoutError)
        async with ActorSystem(store="other.db", broker=failing) as system:
            await system.ask(SENDER, Act(lambda: free_publish(NEWS, "a")))
        async with ActorSystem(store="other.db", broker=broker) as system:
            await delivered(system)
        await asyncio.sleep(1)
    assert got == ["a"]


# ---------------------------------------------------------------- the operator


@simulated
async def test_a_message_whose_class_was_renamed_is_set_aside_and_can_be_retried() -> None:
    await leave_entries(Credit(5))
    rename = "UPDATE effactor_outbox SET body = replace(body, 'Credit', 'OldCredit')"
    async with ActorSystem(store=BANK) as system:
        await store_of(system).database.write(partial(execute, rename))
        await receiver(system)
        await asyncio.sleep(600)
        [entry] = await entries(system)
        await store_of(system).database.write(partial(outbox.retry, [], 0))
    async with ActorSystem(store=BANK, renames={"accounts.OldCredit": Credit}) as system:
        got = await receiver(system)
        await delivered(system)
    assert "OldCredit" in entry.error
    assert got == [Credit(5)]


@dataclass(frozen=True)
class Pin:
    holder: str
    digits: str = field(repr=False)


@simulated
async def test_the_dead_letter_of_an_entry_that_cannot_be_decoded_has_no_hidden_field() -> None:
    await leave_entries(Pin("ada", "80417"))
    rename = "UPDATE effactor_outbox SET body = replace(body, 'Pin', 'OldPin')"
    async with ActorSystem(store=BANK) as system:
        await store_of(system).database.write(partial(execute, rename))
        await receiver(system)
        await asyncio.sleep(600)
        [dead_letter] = system.dead_letters
    assert "ada" in dead_letter.message
    assert "80417" not in dead_letter.message


@simulated
async def test_discarding_the_entries_of_a_receiver_that_is_gone_ends_their_track() -> None:
    await leave_entries("a", id="gone")
    async with ActorSystem(store=BANK) as system:
        await store_of(system).database.write(partial(outbox.discard, ["gone"]))
        await delivered(system)


async def set_aside_bad(system: ActorSystem) -> tuple[list[Any], list[None]]:
    """Return what the receiver gets afterwards, and a list to clear when its code is mended."""
    is_broken = [None]

    def handle(message: object) -> Any:
        if message == "bad" and is_broken:
            raise ValueError
        return free_sleep(0.1)

    got = await receiver(system, handle)
    await system.ask(SENDER, tells("bad", id="the bad one"))
    await asyncio.sleep(600)
    got.clear()
    return got, is_broken


@simulated
async def test_an_entry_that_is_retried_during_later_deliveries_is_not_lost() -> None:
    async with ActorSystem(store=BANK) as system:
        got, is_broken = await set_aside_bad(system)
        is_broken.clear()
        await system.ask(SENDER, tells("a", "b"))
        assert await store_of(system).database.write(partial(outbox.retry, ["the bad one"], 0)) == 1
        await delivered(system)
        assert await entries(system) == []
    assert got == ["a", "b", "bad"]


@simulated
async def test_an_entry_that_is_discarded_between_attempts_is_not_sent_again() -> None:
    async with ActorSystem(store=BANK) as system:
        got = await receiver(system, refuse_bad)
        await system.ask(SENDER, tells("bad", id="the bad one"))
        await system.ask(SENDER, tells("last"))
        await asyncio.sleep(0.5)
        await store_of(system).database.write(partial(outbox.discard, ["the bad one"]))
        await delivered(system)
    assert got == ["bad", "last"]


@simulated
async def test_prune_keeps_the_reply_to_a_message_that_may_come_again() -> None:
    async with ActorSystem(store=BANK) as system:
        store = store_of(system)
        await system.ask(BOB, Credit(5), options=SendOptions(id="credit"))
        await receiver(system, never)
        await system.ask(SENDER, tells("hangs", id="credit"))
        await store.prune(until=1e12)
        await system.ask(BOB, Credit(5), options=SendOptions(id="credit"))
        assert await system.ask(BOB, Statement()) == [5]
        await system.shutdown("now")


# ---------------------------------------------------------------- leases and the shutdown


def test_a_holder_that_was_replaced_gets_no_more_entries_and_sets_none_aside(
    tmp_path: Path,
) -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            write = stores_of(system_of(system)).at("test", tmp_path / BANK).database.write
            new = [outbox.NewEntry("b", "needs", entry_id, "") for entry_id in "xy"]
            lease = outbox.TrackLease("old", 5)
            [old] = await write(partial(outbox.add, "a", 1, new, lease, 0))
            claim = partial(outbox.claim, outbox.TrackLease("new", 20), "needs")
            assert await write(partial(claim, 4, [], 9)) == []
            [current] = await write(partial(claim, 5, [], 9))
            failed = outbox.FailedAttempt(old.entries[0], 10, "", is_last=True)
            progress = outbox.TrackProgress((), failed)
            assert await write(partial(outbox.advance, old, progress, 9)) == []
            rest = await write(partial(outbox.advance, current, outbox.TrackProgress(), 9))
            assert [entry.id for entry in rest] == ["x", "y"]

    asyncio.run(main())


@pytest.mark.search
@simulated
async def test_a_living_process_keeps_its_track_and_reports_a_delivery_that_hangs(
    caplog: pytest.LogCaptureFixture,
) -> None:
    url = "postgresql://db/bank"
    async with ActorSystem() as setup:
        # Only a store that is polled has leases to renew.
        stores_of(system_of(setup)).at("test", url).database.poll_interval = 1
    async with ActorSystem(store=url) as system, ActorSystem(store=url) as other:
        await receiver(system, lambda _: stash())
        got_by_other = await receiver(other)
        await system.ask(SENDER, tells("a"))
        await asyncio.sleep(70)
        assert got_by_other == []
        assert "sender/s has waited 60 s for /inbox to take" in caplog.text
        assert "slow or hangs, and `system.dump()`" in caplog.text


@simulated
async def test_a_shutdown_delivers_for_a_limited_time_and_leaves_the_rest() -> None:
    seconds = [1 + number / 1000 for number in range(20)]
    async with ActorSystem(store=BANK) as system:
        first = await receiver(system, free_sleep)
        await system.ask(SENDER, tells(*seconds))
    async with ActorSystem(store=BANK) as system:
        second = await receiver(system)
        await delivered(system)
    assert len(first) == 1 + relay.DRAIN_TIMEOUT  # it counts from the end of the first
    assert first + second == seconds


@simulated
async def test_a_shutdown_does_not_wait_for_another_attempt() -> None:
    loop = asyncio.get_running_loop()
    async with ActorSystem(store=BANK) as system:
        got = await receiver(system, refuse_bad)
        await system.ask(SENDER, tells("bad"))
        await asyncio.sleep(0.5)
        began = loop.time()
    assert loop.time() == began
    assert got == ["bad"]


# ---------------------------------------------------------------- the ids of a class


@simulated
async def test_the_ids_of_a_class_are_listed_in_pages() -> None:
    ids = ["a/b", "ada", "bob", "x" * 2000, "zoë\0"]
    async with ActorSystem(store=BANK) as system:
        await system.ask(SENDER, Act(int))
        for each in ids:
            await system.ask(virtual(Account, each), Credit(1))
        await (await system.spawn(Account, "carl")).ask(Credit(1))
        await system.spawn(Account, "silent")
    async with ActorSystem(store=BANK) as system:
        listed = await system.persistent_ids(Account, limit=2)
        assert len(listed) == 2
        for _ in range(4):
            listed += await system.persistent_ids(Account, after=listed[-1], limit=2)
    assert sorted(listed) == sorted([*ids, "carl"])


async def test_bad_arguments_for_the_list_of_ids_are_refused() -> None:
    async with ActorSystem() as system:
        with pytest.raises(TypeError, match="cls must be an actor class with persistent="):
            await system.persistent_ids(Receiver)
        with pytest.raises(ValueError, match="limit must be"):
            await system.persistent_ids(Account, limit=0)
        with pytest.raises(ValueError, match="the system has no store"):
            await system.persistent_ids(Account)


@pytest.mark.parametrize(("seconds", "is_lost"), [(1, False), (DAY, True)])
@simulated
async def test_a_publish_from_memory_is_awaited_at_shutdown_or_becomes_a_dead_letter(
    seconds: float, is_lost: bool
) -> None:
    published: list[str] = []

    async def publish_slowly(_topic: object, message: str, *_: object) -> None:
        await asyncio.sleep(seconds)
        published.append(message)

    # The outbox stores no message for the broker of another system.
    broker = MemoryBroker()
    with mock.patch.object(broker._backend, "publish", publish_slowly):
        async with ActorSystem("other", broker=broker) as other:
            async with ActorSystem(store=BANK) as system:
                await system.ask(SENDER, Act(lambda: other.publish(NEWS, "hello")))
            lost = [each.message for each in other.dead_letters]
    assert published == ([] if is_lost else ["hello"])
    assert lost == (["hello"] if is_lost else [])
