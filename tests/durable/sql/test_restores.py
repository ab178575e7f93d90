"""After a restore, the work in the backup keeps its keys, and later work gets new ones."""

import asyncio
import logging
import re
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from datetime import datetime
from functools import partial
from random import Random
from typing import Any

import pytest
from durable.restored_shop import SimulatedBackups
from lives import as_main, engine_of, outsider, process, simulated

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Timeout,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    free_uuid,
    free_wait_for_signal,
    gather,
    program,
    race,
    virtual,
)
from effactor.actors import SendOptions
from effactor.durable import Durable
from effactor.interpreters import Simulation, simulate
from effactor.programs import Again, free_cron, free_start, step_key
from effactor_interpreters.storage.outbox import entries as outbox
from effactor_interpreters.storage.outbox.message_secrets import DerivedIds
from effactor_interpreters.storage.transactions import execute

BACKUPS = SimulatedBackups()
HOUR = 3600
KEYS: dict[str, list[str]] = {}  # the keys that the provider has got for each invoice


async def charge(invoice: str) -> None:
    KEYS.setdefault(invoice, []).append(step_key())


def repeated() -> set[str]:
    """Check that each invoice has one key of its own. Return those that were sent again."""
    assert [invoice for invoice, keys in KEYS.items() if len(set(keys)) > 1] == []
    assert len({keys[0] for keys in KEYS.values()}) == len(KEYS), KEYS
    return {invoice for invoice, keys in KEYS.items() if len(keys) > 1}


@asynccontextmanager
async def lost_afterwards() -> AsyncGenerator[None]:
    """Make a backup before the block, and restore it after the block."""
    KEYS.clear()
    async with ActorSystem() as system:
        backup = await BACKUPS.back_up(system)
    yield
    await BACKUPS.restore(backup)


# ---------------------------------------------------------------- rounds


@program
def pay_next() -> Do[None]:
    yield from free_call(charge, (yield from free_wait_for_signal("invoice", str)))


@program
def pay_either() -> Do[None]:
    waits = [free_wait_for_signal(name, str) for name in ("invoice", "urgent")]
    yield from free_call(charge, (yield from race(*waits)))


@program
def pay_urgent_first() -> Do[None, Timeout]:
    yield from free_sleep(1)
    try:
        invoice = yield from free_wait_for_signal("urgent", str).timeout(1)
    except Timeout:
        invoice = yield from free_wait_for_signal("invoice", str)
    yield from free_call(charge, invoice)


@program
def read_nothing() -> Do[None]:
    yield from free_sleep(1)


@program
def pay_urgent_unless_free() -> Do[None]:
    """For a free invoice it ends at once, before the later signals have reached its journal."""
    invoice = yield from free_wait_for_signal("urgent", str)
    if invoice != "free":
        yield from free_call(charge, invoice)


ROUNDS = (pay_next, pay_either, pay_urgent_first, read_nothing, pay_urgent_unless_free)


async def send(signals: str, start: Any = pay_next) -> None:
    """Store signals such as "urgent:a invoice:b" while no worker runs. The name may be left out."""
    async with outsider(*ROUNDS) as durable:
        for signal in signals.split():
            name, _, value = signal.rpartition(":")
            await durable.signal("ada", name or "invoice", value, start=start())


async def work() -> None:
    async with process(*ROUNDS):
        await asyncio.sleep(60)


@pytest.mark.parametrize(
    ("start", "in_backup", "lost", "new"),
    [
        (pay_next, "a b c", "d e", "f g"),
        (pay_next, "a misspelled:x b", "c d", "e f"),
        (pay_next, "misspelled:x a", "c d", "e f"),
        (pay_either, "a urgent:b c urgent:d", "e urgent:f", "urgent:g h"),
        (pay_urgent_first, "a urgent:b urgent:c", "d", "e"),
        (pay_next, " ".join(f"a{n}" for n in range(40)), "misspelled:x b", "c"),
    ],
    ids=["backlog", "unread", "unread first", "two names", "priority", "long"],
)
@simulated
async def test_waiting_signals_keep_the_keys_of_their_rounds_and_later_signals_get_new_keys(
    start: Any, in_backup: str, lost: str, new: str
) -> None:
    def invoices(signals: str) -> set[str]:
        return {signal.rpartition(":")[2] for signal in signals.split()} - {"x"}

    await send(in_backup, start)
    async with lost_afterwards():
        await send(lost, start)
        await work()
    await send(new, start)
    await work()
    assert repeated() == invoices(in_backup)
    assert KEYS.keys() == invoices(f"{in_backup} {lost} {new}")


@pytest.mark.parametrize("stop", ["end", "cancel", "terminate"])
@simulated
async def test_a_signal_that_was_left_without_a_round_keeps_its_keys(stop: str) -> None:
    await send("a", read_nothing)
    if stop == "end":
        await work()
    else:
        async with outsider(*ROUNDS) as durable:
            await getattr(durable, stop)("ada")
    async with lost_afterwards():
        await send("b")
        await work()
    await send("c")
    await work()
    assert repeated() == {"a"}
    assert KEYS.keys() == {"a", "b", "c"}


@simulated
async def test_an_unread_signal_that_was_left_without_a_round_lends_no_keys() -> None:
    await send("misspelled:x", read_nothing)
    await work()
    async with lost_afterwards():
        await send("b")
        await work()
    await send("c")
    await work()
    assert repeated() == set()
    assert KEYS.keys() == {"b", "c"}


@simulated
async def test_an_unread_signal_lends_its_keys_only_to_the_first_round_that_it_begins() -> None:
    await send("a misspelled:x")
    async with lost_afterwards():
        await send("b c")
        await work()
    await send("d e")
    await work()
    assert KEYS.pop("d") == KEYS["b"]  # the limit that the page states
    assert repeated() == {"a"}


@pytest.mark.thorough
@simulated
async def test_a_restored_round_that_receives_another_signal_reuses_its_keys_only_once() -> None:
    await send("misspelled:x")
    async with lost_afterwards():
        for invoice in "abc":
            await send(invoice)
            await work()
    for invoice in "def":
        await send(invoice)
        await work()
    assert KEYS.pop("d") == KEYS["a"]  # the limit that the page states
    assert repeated() == set()


@simulated
async def test_a_signal_that_stays_unread_gives_each_round_other_keys() -> None:
    KEYS.clear()
    await send("urgent:free misspelled:x", pay_urgent_unless_free)
    async with process(*ROUNDS) as durable:
        for invoice in "abc":
            await asyncio.sleep(60)
            await durable.signal("ada", "urgent", invoice, start=pay_urgent_unless_free())
        await asyncio.sleep(60)
    assert repeated() == set()
    assert KEYS.keys() == {"a", "b", "c"}


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(3))
@simulated
async def test_rounds_that_read_at_random_never_share_a_key(seed: int) -> None:
    random = Random(seed)
    keys: list[str] = []

    async def choose_names() -> list[str]:
        keys.append(step_key())
        return random.sample("ab", random.randint(0, 2))

    @program
    def read_some() -> Do[Again | None]:
        names = yield from free_call(choose_names)
        if names == ["b", "a"]:
            return Again(read_some())
        yield from race(free_sleep(5), *map(free_wait_for_signal, names))
        return None

    async with process(read_some) as durable:
        for number in range(60):
            # With a long backlog, the first signal would always be in the journal.
            send_one = partial(durable.signal, f"tenant {number // 4}", start=read_some())
            names = random.choices("ab", k=random.randint(1, 3))
            await asyncio.gather(*map(send_one, names))
            await asyncio.sleep(random.choice([1, 1, 7]))
    assert len(set(keys)) == len(keys) > 10


# ---------------------------------------------------------------- schedules


@program
def hourly(after: datetime | None, *, catches_up: bool) -> Do[Again]:
    due = yield from free_cron("0 * * * *", after=after)
    if catches_up:
        yield from free_call(charge, f"{due:%H}")
        return Again(hourly(due, catches_up=True))
    yield from free_start(pay_with_uuid(f"{due:%H}"), id=f"bill/{due:%H}")
    return Again(hourly(None, catches_up=False))


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("catches_up", "again"), [(True, {"01", "02", "03"}), (False, {"01"})], ids=["after", "job"]
)
@simulated
async def test_the_schedules_that_the_guide_advises_charge_each_time_once(
    catches_up: bool, again: set[str]
) -> None:
    async with process(hourly, pay_with_uuid) as durable:
        await durable.start(hourly(None, catches_up=catches_up), id="hourly")
        await asyncio.sleep(60)
    async with lost_afterwards(), process(hourly, pay_with_uuid):
        await asyncio.sleep(3.5 * HOUR)
    async with process(hourly, pay_with_uuid):
        await asyncio.sleep(2 * HOUR)
    assert subjects(repeated()) == again
    assert subjects(KEYS) == {"01", "02", "03", "04", "05"}


NEXT_HOUR = free_cron("0 * * * *")


@program
def next_hour_from_a_fork() -> Do[datetime, Any]:
    return (yield from (yield from NEXT_HOUR.fork()).join())


WAITS_FOR_THE_HOUR: dict[str, Any] = {
    "itself": NEXT_HOUR,
    "in a race": race(NEXT_HOUR, free_wait_for_signal("stop")),
    "in a timeout": NEXT_HOUR.timeout(2 * HOUR),
    "in a fork": next_hour_from_a_fork(),
}


@program
def charges_hourly(wait: str, way: str, hour: str = "") -> Do[Again, Any]:
    if hour:
        yield from pay_with_uuid(hour)
    while True:
        hour = f"{(yield from WAITS_FOR_THE_HOUR[wait]):%H}"
        match way:
            case "after Again":
                return Again(charges_hourly(wait, way, hour))
            case "child":
                yield from free_start(pay_with_uuid(hour))
            case "branch":
                yield from gather([pay_with_uuid(hour)])
            case _:
                yield from pay_with_uuid(hour)
        if way != "loop":
            return Again(charges_hourly(wait, way))


@pytest.mark.parametrize(
    ("wait", "way"),
    [
        *(("itself", way) for way in ("step", "loop", "after Again", "child", "branch")),
        *((wait, "step") for wait in list(WAITS_FOR_THE_HOUR)[1:]),
    ],
)
@simulated
async def test_a_restored_schedule_never_uses_one_key_for_two_times(wait: str, way: str) -> None:
    async with process(charges_hourly, pay_with_uuid) as durable:
        await durable.start(charges_hourly(wait, way), id="hourly")
        await asyncio.sleep(60)
    async with lost_afterwards(), process(charges_hourly, pay_with_uuid):
        await asyncio.sleep(3.5 * HOUR)
    async with process(charges_hourly, pay_with_uuid):
        await asyncio.sleep(2 * HOUR)
    assert subjects(KEYS) >= {"01", "02", "03", "04", "05"}
    assert subjects(repeated()) == {"01"}


# ---------------------------------------------------------------- persistent actors


class Stateless(Actor[Any]):
    def save_state(self) -> int:
        return 0

    def load_state(self, state: int) -> None:
        pass


class Cashier(Stateless, persistent="cashier"):
    async def on_receive(self, message: str) -> None:
        await charge(message)


@program
def pay_with_uuid(invoice: str) -> Do[None]:
    yield from free_call(charge, invoice)
    yield from free_call(note_uuid, invoice, str((yield from free_uuid())))


async def note_uuid(invoice: str, uuid: str) -> None:
    KEYS.setdefault(f"UUID of {invoice}", []).append(uuid)


class Billing(Stateless, persistent="billing"):
    """Sends an invoice on in each way, three times. A tick's invoice is named for its hour."""

    @program
    def on_receive(self, message: str) -> Do[None, Any]:
        if message == "subscribe":
            self.context.every(HOUR, "tick", name="hourly")
            return
        if message == "tick":
            message = f"hour {asyncio.get_running_loop().time() // HOUR:.0f}"
        if message.startswith("later "):
            self.context.schedule_once(HOUR, message.removeprefix("later "))
            return
        for copy in "123":
            yield from free_tell(virtual(Cashier, "one"), f"{message}: first cashier {copy}")
            yield from free_tell(virtual(Cashier, "two"), f"{message}: second cashier {copy}")
            yield from free_start(pay_with_uuid(f"{message}: run {copy}"))


ADA = virtual(Billing, "ada")


@program
def ask_billing(invoice: str, message_id: str | None) -> Do[None, Any]:
    yield from free_ask(ADA, invoice, options=SendOptions(id=message_id))


@asynccontextmanager
async def shop() -> AsyncGenerator[Durable]:
    async with process(pay_with_uuid, ask_billing, actors=[Billing, Cashier]) as durable:
        yield durable


def subjects(invoices: Any) -> set[str]:
    return {invoice.removeprefix("UUID of ").partition(":")[0] for invoice in invoices}


@pytest.mark.thorough
@simulated
async def test_all_that_a_chain_of_stored_timers_sends_keeps_its_keys() -> None:
    async with shop():
        await ADA.ask("later later a")
        await ADA.ask("later later b")
    async with lost_afterwards(), shop():
        await asyncio.sleep(3 * HOUR)
    async with shop():
        await asyncio.sleep(3 * HOUR)
    assert repeated() == KEYS.keys()
    assert len(KEYS) == 24


@pytest.mark.thorough
@simulated
async def test_a_periodic_timer_keeps_the_keys_of_a_tick_and_later_ticks_get_new_keys() -> None:
    async with shop():
        await ADA.ask("subscribe")
    async with lost_afterwards(), shop():
        await ADA.ask("subscribe")  # as at a deployment; it keeps the timer
        await asyncio.sleep(3.5 * HOUR)
    lost = dict(KEYS)
    KEYS.clear()
    async with shop():
        await asyncio.sleep(2 * HOUR)
    assert subjects(lost) == {"hour 1", "hour 2", "hour 3"}
    assert subjects(KEYS) == {"hour 3", "hour 4", "hour 5"}
    # The tick of the first hour rings late, in the third hour.
    for invoice, keys in lost.items():
        if "hour 1" in invoice:
            assert KEYS.pop(invoice.replace("hour 1", "hour 3")) == keys
    KEYS.update(lost)
    assert repeated() == set()


@pytest.mark.thorough
@pytest.mark.parametrize("message_id", [None, "chosen"])
@simulated
async def test_what_an_actor_sends_for_a_step_keeps_its_keys(message_id: str | None) -> None:
    async with outsider(ask_billing) as durable:
        await durable.start(ask_billing("a", message_id), id="r")
    async with lost_afterwards(), shop():
        await asyncio.sleep(60)
    async with shop() as durable:
        await asyncio.sleep(60)
        await durable.prune(0)
        await durable.start(ask_billing("b", message_id), id="r")
        await asyncio.sleep(60)
    assert subjects(repeated()) == {"a"}
    assert len(KEYS) == 24


@pytest.mark.parametrize("is_in_step", [False, True])
@simulated
async def test_a_message_id_that_counts_as_new_again_gives_its_tells_new_ids(
    is_in_step: bool,
) -> None:
    @program
    def in_one_step() -> Do[None]:
        yield from free_call(ask_twice)

    async def ask_twice() -> None:
        for invoice in "ab":
            await ADA.ask(invoice, options=SendOptions(id="same"))
            await asyncio.sleep(60)
            await system.delete_state(ADA)

    KEYS.clear()
    programs = [pay_with_uuid, in_one_step]
    async with ActorSystem() as system, Durable(system, "shop.db", programs) as durable:
        await (durable.run(in_one_step(), id="r") if is_in_step else ask_twice())
    assert repeated() == set()
    assert len(KEYS) == 24


@pytest.mark.thorough
@simulated
async def test_two_actors_that_get_one_id_from_a_step_send_different_ids() -> None:
    async def ask_both() -> None:
        for name in "ada", "bob":
            await virtual(Billing, name).ask(name, options=SendOptions(id=step_key()))

    main = as_main(free_call(ask_both))
    KEYS.clear()
    async with process(main, pay_with_uuid) as durable:
        await durable.run(main(), id="r")
        await asyncio.sleep(60)
    assert repeated() == set()
    assert len(KEYS) == 24


class Dunning(Stateless, persistent="dunning"):
    """When its timer rings, it bills those who are in `DEBTORS`, in each way that has a name."""

    @program
    def on_receive(self, message: str) -> Do[None, Any]:
        if message == "set":
            self.context.schedule_once(HOUR, "ring")
        elif message == "ring":
            for name in DEBTORS:
                self.context.schedule_once(1, f"{name}: timer", name=name)
                yield from free_tell(virtual(Cashier, name), f"{name}: tell")
                yield from free_start(pay_with_uuid(f"{name}: run"), id=name)
                if name == "ada":
                    yield from free_start(read_nothing())
            yield from free_start(pay_with_uuid("total"))
        else:
            yield from free_call(charge, message)


DEBTORS: list[str] = []


@pytest.mark.thorough
@simulated
async def test_the_id_of_a_send_does_not_depend_on_the_sends_for_others() -> None:
    dunning = partial(process, pay_with_uuid, read_nothing, actors=[Dunning, Cashier])
    async with dunning():
        await virtual(Dunning, "all").ask("set")
    DEBTORS[:] = ["ada", "bob"]
    async with lost_afterwards(), dunning():
        await asyncio.sleep(2 * HOUR)
    DEBTORS[:] = ["bob", "eve"]
    async with dunning():
        await asyncio.sleep(60)
    assert subjects(repeated()) == {"bob", "total"}
    assert len(KEYS) == 14


class Forwarder(Stateless, persistent="forwarder"):
    """Passes "ada cashier a" on to the forwarder "ada", as "cashier a". It fails for `FAULTS`."""

    async def on_receive(self, message: str) -> None:
        name, _, rest = message.partition(" ")
        if name == "timer":
            self.context.schedule_once(1, "cashier replaced", name="only")
            self.context.schedule_once(1, rest, name="only")
        else:
            await virtual(Cashier if name == "cashier" else Forwarder, name).tell(rest)
        if message in FAULTS:
            FAULTS.remove(message)
            raise ValueError(message)


FAULTS: set[str] = set()


@simulated
async def test_the_sends_of_a_handler_are_numbered_as_in_earlier_releases(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # A backup may be restored under a later release, which must derive the same ids.
    sends: set[tuple[str, int]] = set()
    identity = DerivedIds.identity

    def noted_identity(ids: DerivedIds) -> str:
        sends.add((ids.target, ids.count_before))
        return identity(ids)

    monkeypatch.setattr(DerivedIds, "identity", noted_identity)
    async with shop() as durable:
        await durable.run(ask_billing("a", None), id="r")
    assert {count for target, count in sends if target == "tell /virtual/cashier/one"} == {0, 1, 2}


@simulated
async def test_a_chain_of_stored_tells_keeps_its_keys() -> None:
    async with process(actors=[Forwarder]):
        await virtual(Forwarder, "ada").ask("timer bob eve cashier a")
    async with lost_afterwards(), process(actors=[Forwarder, Cashier]):
        await asyncio.sleep(60)
    async with process(actors=[Forwarder, Cashier]):
        await asyncio.sleep(60)
    assert repeated() == {"a"}


@pytest.mark.thorough
def test_without_a_restore_no_id_is_used_twice() -> None:
    """The forwarder "hub" gets many stored tells at once, so they share its commits."""
    KEYS.clear()
    FAULTS.update({"cashier 3", "cashier 11"})

    async def send_invoice(number: int) -> None:
        await virtual(Forwarder, str(number)).ask(f"timer timer timer hub cashier {number}")

    async def scenario(sim: Simulation) -> None:
        sim.allow(ValueError)
        async with process(actors=[Forwarder, Cashier]):
            await asyncio.gather(*map(send_invoice, range(20)))
            await asyncio.sleep(60)

    assert simulate(scenario, jitter=0).error is None
    assert not FAULTS
    assert repeated() == set()
    assert len(KEYS) == 20


async def stored_secrets(durable: Durable) -> list[str]:
    read = partial(execute, "SELECT body FROM effactor_outbox")
    return re.findall(r"seed-(\w+)", str(await engine_of(durable).database.read(read)))


@pytest.mark.thorough
@simulated
async def test_the_uuids_of_a_run_that_a_timer_starts_follow_from_no_id() -> None:
    async with shop():
        await ADA.ask("later a")
    async with lost_afterwards(), shop():
        await asyncio.sleep(2 * HOUR)
    async with outsider() as durable:
        [secret] = await stored_secrets(durable)
        change = partial(execute, "UPDATE effactor_outbox SET body = replace(body, $1, $2)")
        await engine_of(durable).database.write(partial(change, secret, "0" * 32))
    async with shop():
        await asyncio.sleep(60)
    assert {len(set(keys)) for keys in KEYS.values()} == {2}


@simulated
async def test_the_list_of_the_outbox_shows_no_secret() -> None:
    async with ActorSystem(store=BACKUPS.store) as system:
        durable = Durable(system, BACKUPS.store, [pay_with_uuid])  # not open, so the starts wait
        await ADA.ask("later a")
        await ADA.ask("b")
        database = engine_of(durable).database
        bodies = await database.read(partial(execute, "SELECT body FROM effactor_outbox"))
        listed = await database.read(partial(outbox.list_entries, 100, 0))
    of_messages = re.findall(r"seed-(\w{32})", str(bodies))
    of_runs = re.findall(r'"\w{8}-(\w{32})', str(bodies))
    assert of_messages
    assert len(of_runs) == 3
    assert [secret for secret in of_messages + of_runs if secret in str(listed)] == []
    assert "b: run 1" in str(listed)


@pytest.mark.thorough
@simulated
async def test_a_timer_that_cannot_be_decoded_does_not_show_its_secret(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.DEBUG, "effactor")
    async with shop() as durable:
        await ADA.ask("later a")
        [secret] = await stored_secrets(durable)
        damage = """UPDATE effactor_outbox SET body = replace(body, '"a"', '{"$lives:Gone":{}}')"""
        database = engine_of(durable).database
        await database.write(partial(execute, damage))
        await asyncio.sleep(2 * HOUR)
        [[error]] = await database.read(partial(execute, "SELECT error FROM effactor_outbox"))
        [letter] = durable._system.dead_letters
    assert "Gone" in error
    assert "Gone" in letter.message
    assert secret[-12:] not in f"{error} {letter.message} {caplog.text}"
