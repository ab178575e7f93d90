"""The promises of hosts, on each engine: see tests/hosts/host_engines.py."""

# The functions of `Do` get an actor of any class.
# pyright: reportUnknownLambdaType=false, reportUnknownMemberType=false

import asyncio
import json
import pickle
import threading
from collections.abc import AsyncIterator
from dataclasses import dataclass
from functools import partial
from typing import Any
from unittest.mock import patch

import pytest
from hosts.host_engines import connection_of, engine, killer, on_hosts
from hosts.placed_actors import (
    NEWS,
    PID,
    Account,
    Add,
    Cart,
    Chief,
    Count,
    Counter,
    Do,
    FarChief,
    FarShout,
    Hooked,
    Reader,
    Shout,
    TooMuch,
    TwoArguments,
    Urgent,
)
from lease_rows import query, store_of
from waiting import eventually, until

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Directive,
    OneForOneStrategy,
    free_ask,
    free_spawn,
    handler,
    pool,
    virtual,
)
from effactor.actors import CancellationToken, MemoryMailbox, SendOptions, stash
from effactor.agents import AgentSystem, Task
from effactor.errors import (
    ActorStopped,
    AskCancelled,
    AskLost,
    AskTimeout,
    MailboxFull,
    NotStored,
    Unencodable,
    Unhandled,
)
from effactor_interpreters.runtime.persistence import leases
from effactor_interpreters.runtime.system.actor_system import system_of

__all__ = ["engine"]


class Log(Actor[Any]):
    def __init__(self, lines: list[Any]) -> None:
        self.lines = lines

    def on_receive(self, message: Any) -> None:
        self.lines.append(message)


class Supervisor(Counter):
    def __init__(self, directive: Directive) -> None:
        super().__init__()
        self.directive = directive

    def supervisor_strategy(self) -> OneForOneStrategy:
        return OneForOneStrategy(decider={Exception: self.directive})


async def logged(system: ActorSystem) -> tuple[ActorRef[Any], list[Any]]:
    lines: list[Any] = []
    return await system.spawn(partial(Log, lines)), lines


async def placed(
    system: ActorSystem, kind: Any = Counter, **options: Any
) -> tuple[ActorRef[Any], list[Any]]:
    """Spawn an actor on a host; return it with what it tells its log."""
    log, lines = await logged(system)
    return await system.spawn(partial(kind, log), "placed", dispatcher="far", **options), lines


async def blocked(ref: ActorRef[Any], lines: list[Any], **options: Any) -> asyncio.Future[Any]:
    running = asyncio.ensure_future(ref.ask_nowait(Do(Counter.block), **options))
    await until(lambda: "blocks" in lines)
    return running


def fail(error: BaseException) -> Any:
    raise error


# ------------------------------------------------------------ as in one process


@pytest.mark.thorough
@on_hosts
async def test_a_program_places_an_actor_which_keeps_the_name_of_its_class(
    system: ActorSystem,
) -> None:
    ref = await system.run_free(free_spawn(Counter, dispatcher="far"))
    assert ref.name.startswith("Counter#")
    assert await system.run_free(free_ask(ref, Add(3))) == 3
    assert connection_of(system, ref.path) is not None
    with pytest.raises(Unhandled, match=f"/home{ref.path}"):
        await system.ask(ref.path, "what")
    assert await ref.ask(Add(0)) == 3


@pytest.mark.search
@on_hosts
async def test_messages_are_handled_once_and_in_order(system: ActorSystem) -> None:
    ref, _ = await placed(system)
    for number in range(100):
        await ref.tell(Do(lambda actor, number=number: actor.seen.append(number)))  # type: ignore[misc]
    assert await ref.ask(Do(lambda actor: actor.seen)) == list(range(100))


@pytest.mark.search
@on_hosts
async def test_a_declared_failure_keeps_the_state_and_a_defect_restarts(
    system: ActorSystem,
) -> None:
    ref, lines = await placed(system, Hooked)
    await ref.ask(Add(1))
    with pytest.raises(TooMuch) as declared:
        await ref.ask(Add(5000))
    assert str(declared.value) == "5000 is too much"
    with pytest.raises(ZeroDivisionError) as defect:
        await ref.ask(Do(lambda _: 1 / 0))
    assert "in <lambda>" in "".join(defect.value.__notes__)
    assert await ref.ask(Add(0)) == 0
    assert lines == [
        "started",
        "pre_restart ZeroDivisionError Do",
        "stopped 1",
        "restart ZeroDivisionError",
        "started",
    ]


@on_hosts
async def test_a_failed_start_fails_the_spawn_and_frees_the_name(system: ActorSystem) -> None:
    with pytest.raises(AssertionError):
        await system.spawn(Hooked, "placed", dispatcher="far")
    with pytest.raises(KeyError):
        await system.spawn(lambda: fail(KeyError()), "placed", dispatcher="far")
    ref, _ = await placed(system)
    assert await ref.ask(Add(1)) == 1


@on_hosts
async def test_priorities_and_the_bound_of_the_mailbox_hold(system: ActorSystem) -> None:
    log, lines = await logged(system)
    ref = await system.spawn(
        lambda: Counter(log), dispatcher="far", mailbox=MemoryMailbox(2, order="priority")
    )
    token = CancellationToken()
    running = await blocked(ref, lines, options=SendOptions(cancellation=token))
    late, urgent = ref.ask_nowait(Add(5)), ref.ask_nowait(Urgent())
    with pytest.raises(MailboxFull):
        ref.tell_nowait(Add(1))
    token.cancel()
    assert (await urgent, await late) == (0, 5)
    with pytest.raises(AskCancelled):
        await running
    assert lines == ["blocks", "unblocked"]


@pytest.mark.search
@on_hosts
async def test_the_handler_sees_the_envelope(system: ActorSystem) -> None:
    ref, _ = await placed(system)

    def look(actor: Any) -> Any:
        seen = actor.context.message
        left = (seen.deadline - seen.sent_at).total_seconds()
        return seen.id, seen.correlation_id, dict(seen.headers), round(left), seen.sender

    home = await system.spawn(Counter)
    options = SendOptions(id="a", correlation_id="b", headers={"c": 1})
    seen = await home.ask(Do(lambda _: ref.ask(Do(look), timeout=100, options=options)))
    assert seen == ("a", "b", {"c": 1}, 100, home)


@pytest.mark.search
@on_hosts
async def test_the_asks_of_the_handler_have_its_sender_and_no_deadline(system: ActorSystem) -> None:
    ref, _ = await placed(system)
    near = await system.spawn(Counter)
    look = Do(lambda actor: (actor.context.message.sender, bool(actor.context.message.deadline)))
    assert await ref.ask(Do(lambda _: near.ask(look)), timeout=100) == (ref, False)
    assert await ref.ask(Do(lambda _: near.ask(look))) == (ref, False)


@on_hosts
async def test_handlers_overlap_if_the_actor_is_reentrant(system: ActorSystem) -> None:
    ref, lines = await placed(system, reentrant=True)
    await ref.tell(Do(Counter.block))
    await until(lambda: lines)
    assert await ref.ask(Add(1)) == 1


@on_hosts
async def test_a_stream_is_ahead_by_its_credits_and_ends_when_it_is_left(
    system: ActorSystem,
) -> None:
    ref, _ = await placed(system)
    async with ref.ask_stream(Count(10**9), credits=4) as items:
        assert [await anext(items) for _ in range(6)] == list(range(6))
    assert 6 <= await ref.ask(Do(lambda actor: actor.made)) <= 10
    assert [item async for item in ref.ask_stream(Count(50))] == list(range(50))
    assert [item async for item in ref.ask_stream(Count(0))] == []
    assert [item async for item in ref.ask_stream(Add(2))] == [2]


@pytest.mark.thorough
@on_hosts
async def test_an_actor_on_a_host_can_leave_the_stream_of_another_one(system: ActorSystem) -> None:
    producer, _ = await placed(system)
    consumer: ActorRef[Any] = await system.spawn(Counter, "consumer", dispatcher="far")

    async def take_first(_actor: Counter) -> object:
        async with producer.ask_stream(Count(10**9), credits=4) as items:
            return await anext(items)

    assert await consumer.ask(Do(take_first)) == 0
    assert await producer.ask(Add(1), timeout=10) == 1


@on_hosts
async def test_stop_now_interrupts_the_handler_before_on_stopped(system: ActorSystem) -> None:
    ref, lines = await placed(system, Hooked)
    running = await blocked(ref, lines)
    await ref.stop("now")
    await ref.join()
    with pytest.raises(ActorStopped):
        await running
    assert lines == ["started", "blocks", "unblocked", "stopped 0"]


@on_hosts
async def test_stop_self_handles_the_messages_that_wait_at_home(system: ActorSystem) -> None:
    ref, lines = await placed(system, Hooked, mailbox=MemoryMailbox(5))
    ref.tell_nowait(Do(lambda actor: actor.stop_self()))
    ref.tell_nowait(Add(7))
    await ref.join()
    assert lines == ["started", "stopped 7"]


@on_hosts
async def test_a_message_behind_stop_self_gets_actor_stopped(system: ActorSystem) -> None:
    ref, lines = await placed(system, Hooked, mailbox=MemoryMailbox(5))

    async def stop(actor: Any) -> None:
        await actor.stop_self("after_current")
        await asyncio.sleep(0.01)  # in the simulator, a stop takes a step

    ref.tell_nowait(Do(stop))
    with pytest.raises(ActorStopped):
        await ref.ask(Add(7))
    await ref.join()
    assert lines == ["started", "stopped 0"]


@on_hosts
async def test_watch_stop_and_join_work_in_both_directions(system: ActorSystem) -> None:
    far, lines = await placed(system)
    log, at_home = await logged(system)
    near, other = await system.spawn(partial(Counter, log)), await system.spawn(Counter, "other")
    await near.ask(Do(lambda actor: actor.context.watch(far)))
    await far.ask(Do(lambda actor: actor.context.watch(other)))
    await far.ask(Do(lambda _: other.stop()))
    await far.ask(Do(lambda _: other.join()))
    await until(lambda: lines == ["/other"])
    await far.stop()
    await until(lambda: at_home == ["/placed"])


@pytest.mark.thorough
@on_hosts
async def test_refs_work_between_the_home_and_all_hosts(system: ActorSystem) -> None:
    near = await system.spawn(Counter, "near", mailbox=MemoryMailbox(5))
    one, two = [await system.spawn(Counter, dispatcher="far") for _ in range(2)]
    assert connection_of(system, one.path) is not connection_of(system, two.path)
    child = await one.ask(Do(lambda actor: actor.spawn(Counter, "child", dispatcher="far")))
    assert child.path == f"{one.path}/child"
    assert await child.ask(PID) == await one.ask(PID)
    assert await child.ask(Do(lambda actor: actor.context.parent)) == one
    for target in near, one, child:
        await two.ask(Do(lambda _, to=target: to.tell(Add(1))))  # type: ignore[misc]
        assert await two.ask(Do(lambda _, to=target: free_ask(to, Add(1)))) == 2  # type: ignore[misc]
    assert await two.ask(Do(lambda actor: actor.ask("/near", Add(1)))) == 3
    await one.stop()
    await child.join()
    with pytest.raises(ActorStopped):
        await two.ask(Do(lambda _: child.ask(Add(1))))


@on_hosts
async def test_the_parent_of_a_placed_actor_is_the_ref_at_home(system: ActorSystem) -> None:
    parent = await system.spawn(Counter)
    child = await parent.ask(Do(lambda actor: actor.spawn(Counter, dispatcher="far")))
    assert await child.ask(Do(lambda actor: actor.context.parent)) is parent


@on_hosts
async def test_a_pool_has_a_worker_on_each_host(system: ActorSystem) -> None:
    ref = await system.spawn(pool(Counter, 2), "pool", dispatcher="far")
    assert connection_of(system, "/pool/1") is not connection_of(system, "/pool/2")
    assert min(await asyncio.gather(ref.ask(Add(1)), ref.ask(Add(1)))) == 1


@pytest.mark.thorough
@on_hosts
async def test_virtual_actors_are_activated_at_home_and_stop_when_idle(system: ActorSystem) -> None:
    far, _ = await placed(system)
    cart = virtual(Cart, "ada")

    async def add_two(actor: Any) -> Any:
        return await asyncio.gather(*(actor.ask(cart, Add(1)) for _ in range(2)))

    assert sorted(await far.ask(Do(add_two))) == [1, 2]
    await until(lambda: cart.path not in system.actors())
    assert await system.ask(cart, Add(1)) == 1


@pytest.mark.search
@on_hosts
async def test_topics_are_those_of_the_home(system: ActorSystem) -> None:
    log, lines = await logged(system)
    await system.spawn(partial(Reader, log), "near")
    await system.spawn(lambda: Reader(log), "far", dispatcher="far")
    ref = await system.spawn(Counter, "parent", dispatcher="far")
    await ref.ask(Do(lambda actor: actor.spawn(partial(Reader, log), "child")))
    await ref.ask(Do(lambda actor: actor.context.system.publish(NEWS, "it")))
    await until(lambda: len(lines) == 3)
    assert sorted(lines) == ["/far read it", "/near read it", "/parent/child read it"]


@pytest.mark.search
@pytest.mark.parametrize("timer", ["schedule_once", "every"])
def test_the_failure_of_a_timers_message_goes_to_the_supervisor(engine: Any, timer: str) -> None:
    async def body(system: ActorSystem) -> None:
        ref, lines = await placed(system, Hooked)
        await ref.tell(Do(lambda actor: getattr(actor.context, timer)(0.01, Do(lambda _: 1 / 0))))
        await until(lambda: "restart ZeroDivisionError" in lines)

    engine(body)


@pytest.mark.search
@on_hosts
async def test_what_a_child_escalates_goes_to_the_supervisor(system: ActorSystem) -> None:
    top = await system.spawn(partial(Supervisor, Directive.STOP))
    escalating = partial(Supervisor, Directive.ESCALATE)
    ref = await top.ask(Do(lambda actor: actor.spawn(escalating, dispatcher="far")))
    child = await ref.ask(Do(lambda actor: actor.spawn(Counter)))
    await child.tell(Do(lambda _: 1 / 0))
    await ref.join()
    with pytest.raises(ActorStopped, match="ZeroDivisionError"):
        await ref.ask(Add(1))


@pytest.mark.search
@on_hosts
async def test_large_buffers_arrive_in_order_with_their_types(system: ActorSystem) -> None:
    ref, _ = await placed(system, reentrant=True)
    data = bytes(range(251)) * 21_000  # more than one call of Ray carries
    sent = [data, b"small", bytearray(data[1:]), data[:300_000].hex(), [data, data]]
    echoes = await asyncio.gather(*(ref.ask(Do(partial(echo, each))) for each in sent))
    assert [type(each) for each in echoes] == [type(each) for each in sent]
    assert echoes == sent
    array = pickle.PickleBuffer(bytearray(data))
    assert await ref.ask(Do(partial(echo, array))) == data


def echo(value: object, _actor: object) -> object:
    return value


@on_hosts
async def test_a_large_buffer_may_be_changed_after_it_was_sent_from_a_host(
    system: ActorSystem,
) -> None:
    ref, lines = await placed(system)

    def send_and_change(actor: Any) -> None:
        buffer = bytearray(1 << 20)
        actor.log.tell_nowait(buffer)
        buffer[-1] = 1

    await ref.ask(Do(send_and_change))
    await until(lambda: lines)
    assert lines[0][-1] == 0


# ------------------------------------------------------------ agents


@pytest.mark.thorough
@pytest.mark.parametrize(("chief", "helper"), [(Chief, FarShout), (FarChief, Shout)])
def test_an_agent_has_the_same_events_as_at_home(engine: Any, chief: Any, helper: Any) -> None:
    async def events(system: ActorSystem, agent: Any, other: Any) -> list[Any]:
        run = AgentSystem(system).run(agent, other, run_id="run")
        seen = [event async for event in run]
        assert run.result.output == "HI!"
        assert len({event.task_id for event in seen}) == 2
        return [(e.type, e.sequence, e.run_id, e.parent_task_id, e.parent_agent_path) for e in seen]

    async def body(system: ActorSystem) -> None:
        expected = await events(system, Chief, Shout)
        assert await events(system, chief, helper) == expected
        assert await events(system, chief, await system.spawn(helper)) == expected

    engine(body)


@on_hosts
async def test_a_placed_agent_has_its_card_and_continues_after_a_failed_task(
    system: ActorSystem,
) -> None:
    ref = await system.spawn(FarShout)
    assert AgentSystem(system).agents() == [(ref, FarShout.describe())]
    before = system_of(system).cells[ref.path].actor
    with pytest.raises(TwoArguments, match="1 and 2"):
        await ref.ask(Task(""))
    assert (await ref.ask(Task("a"))).output == "A"
    assert system_of(system).cells[ref.path].actor is before


# ------------------------------------------------------------ what is refused


@pytest.mark.thorough
@on_hosts
async def test_what_cannot_travel_fails_only_its_message(system: ActorSystem) -> None:
    ref, _ = await placed(system)
    await ref.ask(Add(1))
    lock = threading.Lock()
    for message in Do(lambda _: lock), Do(lambda _: threading.Lock()):
        with pytest.raises(TypeError, match=r"cannot be sent to another .*lock.*send plain data"):
            await ref.ask(message)
        await ref.tell(message)
    with pytest.raises(Unencodable, match=r"Add cannot be encoded: amount\[1\] cannot be sent"):
        await ref.ask(Add([1, lock]))
    with pytest.raises(TypeError, match="cannot be rebuilt"):
        await ref.ask(Do(lambda _: Broken()))
    assert await ref.ask(Add(1)) == 2
    assert ["cannot be sent" in dead_letter.reason for dead_letter in system.dead_letters] == [True]


class Locks(Counter):
    async def on_receive(self, message: Any) -> AsyncIterator[object]:
        yield threading.Lock()
        yield 1


@pytest.mark.thorough
@on_hosts
async def test_an_item_that_cannot_travel_fails_only_its_stream(system: ActorSystem) -> None:
    far: Any = (await placed(system, Locks))[0]
    near: Any = await system.spawn(Locks)

    async def read(ref: Any) -> None:
        await ref.ask(Add(1))
        async for _ in ref.ask_stream("locks"):
            pass

    with pytest.raises(TypeError, match="cannot be sent"):
        await read(far)
    assert await far.ask(Add(0)) == 1
    with pytest.raises(TypeError, match="cannot be sent"):
        await far.ask(Do(lambda _: read(near)))
    assert await near.ask(Add(0)) == 1


class Broken:
    def __reduce__(self) -> Any:
        return int, ("no number",)


class BrokenError(Exception):
    def __reduce__(self) -> Any:
        return int, ("no number",)


@on_hosts
async def test_an_error_that_cannot_be_rebuilt_is_a_runtime_error(system: ActorSystem) -> None:
    ref, _ = await placed(system)
    with pytest.raises(RuntimeError, match="BrokenError: why") as caught:
        await ref.ask(Do(lambda _: fail(BrokenError("why"))))
    assert "its class cannot be rebuilt" in "".join(caught.value.__notes__)


@dataclass(frozen=True)
class FrozenError(Exception):
    code: int


class SlottedError(json.JSONDecodeError):
    __slots__ = ("code",)

    def __init__(self, *, code: int) -> None:
        super().__init__("bad", "text", 0)
        self.code = code


@on_hosts
async def test_an_error_travels_without_its_constructor(system: ActorSystem) -> None:
    ref, _ = await placed(system)
    errors = [
        TwoArguments(1, 2),
        FrozenError(3),
        SlottedError(code=4),
        FileNotFoundError(2, "missing", "a.txt"),
        UnicodeDecodeError("utf-8", b"\xff", 0, 1, "invalid"),
        ExceptionGroup("several", [TwoArguments(1, 2)]),
        json.JSONDecodeError("bad", "text", 0),
    ]
    copies = await ref.ask(Do(lambda _: errors))
    for error, copy in zip(errors, copies, strict=True):
        assert type(copy) is type(error)
        assert repr(copy) == repr(error)
        assert str(copy) == str(error)
        assert vars(copy) == vars(error)
        assert getattr(copy, "code", None) == getattr(error, "code", None)


class Locked(TooMuch):
    def __init__(self) -> None:
        super().__init__(0)
        self.lock = threading.Lock()
        self.broken = Broken()
        self.itself = self
        self.code = 7
        self.__cause__ = TwoArguments(1, 2)

    def __str__(self) -> str:
        return f"locked: {self.lock.locked()}"


class Refuser(Counter):
    @handler
    def add(self, message: Add) -> int:
        if message.amount < 0:
            raise Locked
        return super().add(message)


@on_hosts
async def test_a_declared_failure_whose_parts_cannot_travel_keeps_the_state(
    system: ActorSystem,
) -> None:
    ref, _ = await placed(system, Refuser)
    await ref.ask(Add(5))
    with pytest.raises(Locked, match="locked: False") as caught:
        await ref.ask(Add(-1))
    assert caught.value.code == 7
    assert type(caught.value.__cause__) is TwoArguments
    with pytest.raises(NotStored, match=r"Locked\.lock"):
        caught.value.lock.acquire()
    assert await ref.ask(Add(0)) == 5


@on_hosts
async def test_stashing_on_a_host_is_an_error(system: ActorSystem) -> None:
    ref, _ = await placed(system)
    with pytest.raises(RuntimeError, match="runs on a host, and its mailbox is at home"):
        await ref.ask(Do(lambda _: stash()))


@on_hosts
async def test_a_shutdown_on_a_host_is_an_error(system: ActorSystem) -> None:
    ref, _ = await placed(system)
    with pytest.raises(RuntimeError, match="on a host cannot shut the system down"):
        await ref.ask(Do(lambda actor: actor.context.system.shutdown()))


@on_hosts
async def test_options_of_a_class_that_a_lambda_hides_are_an_error(system: ActorSystem) -> None:
    with pytest.raises(TypeError, match=r"created it at home; write spawn\(partial\(Cart"):
        await system.spawn(lambda: Cart())  # noqa: PLW0108 - the lambda is the point
    with pytest.raises(TypeError, match=r"options of the class Account .* spawn\(Account\)"):
        await system.spawn(lambda: Account(), "a", dispatcher="far")  # noqa: PLW0108 - the same
    assert not system.actors()


@pytest.mark.thorough
@on_hosts
async def test_a_placed_persistent_actor_stores_its_timers_and_can_be_deleted(
    system: ActorSystem,
) -> None:
    def set_timers(actor: Account) -> None:
        actor.context.schedule_once(0, Add(100), name="cancelled")
        actor.context.cancel_timer("cancelled")
        actor.context.schedule_once(0, Add(5))
        actor.context.every(86_400, Add(1), name="daily")

    account = await system.spawn(Account, "timers")
    await account.ask(Do(set_timers))
    stored_timers = partial(query, system, "SELECT receiver FROM effactor_outbox")
    await eventually(stored_timers, [("timer daily",)])
    assert await account.ask(Add(0)) == 5
    await system.delete_state(account)
    assert await account.ask(Add(1)) == 1


@pytest.mark.thorough
@on_hosts
async def test_a_placed_persistent_actor_can_delete_its_own_state(system: ActorSystem) -> None:
    def delete(actor: Account) -> None:
        actor.context.delete_state()
        actor.context.every(86_400, Add(1), name="daily")

    def delete_and_fail(actor: Account) -> None:
        actor.context.delete_state()
        raise OSError

    account = await system.spawn(Account, "expiring")
    await account.ask(Add(5))
    with pytest.raises(OSError):  # noqa: PT011 - it has no text
        await account.ask(Do(delete_and_fail))
    assert await account.ask(Add(0)) == 5
    await account.ask(Do(delete))
    assert await query(system, "SELECT receiver FROM effactor_outbox") == []
    assert await account.ask(Add(1)) == 1


class Bank(Counter, persistent="bank"):
    pass


@pytest.mark.thorough
@on_hosts
async def test_a_cycle_across_replicas_ends_at_the_ask_of_a_placed_actor(
    system: ActorSystem,
) -> None:
    async def ask_account(_bank: Bank) -> int:
        is_bank_busy.set()
        await eventually(partial(query, system, wanted), [("bank",)])
        return await copy_of_account.ask(Add(1), timeout=100)

    async def ask_bank(_account: Account) -> None:
        with pytest.raises(AskTimeout, match=r"within 0\.5 s"):
            await bank.ask(Add(1), timeout=0.5)
        await bank.ask(Add(1))

    class AccountAtHome(Counter, persistent="account"):
        __module__ = Account.__module__  # so it belongs to the same service

    wanted = "SELECT id FROM effactor_actors WHERE wanted IS NOT NULL"
    is_bank_busy = asyncio.Event()
    account = await system.spawn(Account, "cycle")
    bank = await system.spawn(Bank, "bank")
    async with ActorSystem("other", store=store_of(system).path) as other:
        copy_of_account = await other.spawn(AccountAtHome, "cycle")
        copy_of_bank = await other.spawn(Bank, "bank")
        from_bank = copy_of_bank.ask_nowait(Do(ask_account))
        await is_bank_busy.wait()
        with patch.object(leases, "LONGEST_NESTED_WAIT", 0.05):
            with pytest.raises(AskTimeout, match=r"within 0\.05 s.*busy on another replica"):
                await account.ask(Do(ask_bank))
            assert await from_bank == 1


# ------------------------------------------------------------ a lost host


@pytest.mark.search
@on_hosts
async def test_a_killed_host_loses_the_running_ask_and_the_state_but_no_messages(
    system: ActorSystem,
) -> None:
    ref, lines = await placed(system, Hooked)
    await ref.ask(Add(100))
    kill = await killer(system, ref, ref.ask(PID))
    running = await blocked(ref, lines)
    waiting = [ref.ask_nowait(Add(1)) for _ in range(50)]
    kill()
    with pytest.raises(AskLost):
        await running
    assert await asyncio.gather(*waiting) == list(range(1, 51))
    assert lines == ["started", "blocks", "restart ConnectionError", "started"]


@pytest.mark.thorough
@on_hosts
async def test_the_calls_that_a_connection_serves_are_interrupted_when_it_ends(
    system: ActorSystem,
) -> None:
    ref, _ = await placed(system)
    log, lines = await logged(system)
    near = await system.spawn(partial(Counter, log), "near")
    kill = await killer(system, ref, ref.ask(PID))

    async def read(_actor: Counter) -> None:
        async for _ in near.ask_stream(Do(Counter.block)):
            pass

    await ref.tell(Do(read))
    await until(lambda: lines)
    kill()
    assert await near.ask(Add(1), timeout=30) == 1
    assert lines == ["blocks", "unblocked"]


@pytest.mark.search
@on_hosts
async def test_the_supervisors_of_the_idle_actors_of_a_killed_host_decide(
    system: ActorSystem,
) -> None:
    log, lines = await logged(system)
    refs: list[Any] = []
    for directive in Directive.STOP, Directive.RESUME:
        top = await system.spawn(partial(Supervisor, directive))
        refs += [await top.ask(Do(lambda a: a.spawn(partial(Hooked, log), dispatcher="far")))]
    account = await system.spawn(Account, "ada")
    before = await account.ask(Add(5))
    for kill in [await killer(system, ref, ref.ask(PID)) for ref in refs]:
        kill()
    await refs[0].join()
    await until(lambda: "restart ConnectionError" in lines)  # there is nothing to resume
    assert await refs[1].ask(Add(1)) == 1
    assert await account.ask(Add(1)) == before + 1
