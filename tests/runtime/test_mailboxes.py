"""Mailboxes with rules: bounds, overflow, order, what becomes of senders that wait, threads."""

import asyncio
import threading
from collections import deque
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, cast

import pytest
from common import Open
from worlds import FakeClockLoop, World, in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    FastMailbox,
    Mailbox,
    MemoryMailbox,
    Message,
    Program,
    SendOptions,
    ThreadedMailbox,
    VirtualActorRegistry,
    free_ask,
    free_sleep,
    free_spawn,
    free_tell,
    gather,
    handler,
    pool,
    race,
    virtual,
)
from effactor.actors import Full, Inbox, Queued, schedule_once, stash, unstash_all
from effactor.errors import ActorStopped, AskTimeout, Deadlock, MailboxFull, MessageDropped
from effactor.events import DeadLettered


@dataclass(frozen=True)
class Job(Message[list[Any]]):
    """Handled in as many seconds as it says, if that is a float."""

    n: Any


DONE: list[Any] = []
"""What the workers have done since one was last made busy."""


class Worker(Actor[Job]):
    def __init__(self) -> None:
        self.done: list[Any] = []

    @handler
    async def job(self, message: Job) -> list[Any]:
        self.done.append(message.n)
        DONE.append(message.n)
        if isinstance(message.n, float):
            await asyncio.sleep(message.n)
        if message.n == "break":
            raise ValueError(message.n)
        return list(self.done)


async def busy_for(ref: ActorRef[Any], seconds: float) -> asyncio.Future[Any]:
    """Let the actor be busy, and return when it is."""
    DONE.clear()
    first = asyncio.ensure_future(ref.ask(Job(seconds)))
    await asyncio.sleep(seconds / 100)
    return first


async def finished(ref: ActorRef[Any]) -> list[Any]:
    """Let the actor handle all that it has got, and return what was done."""
    await ref.stop()
    await ref.join()
    return DONE


async def results(*futures: Any) -> list[Any]:
    """Wait for all; errors are values."""
    return await asyncio.gather(*futures, return_exceptions=True)


def kinds(given: list[Any]) -> list[Any]:
    return [type(result) if isinstance(result, Exception) else result for result in given]


# ---------------------------------------------------------------- overflow


async def test_a_full_mailbox_makes_senders_wait_and_loses_nothing(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(2))
    first = await busy_for(ref, 1.0)
    told: list[int] = []

    async def produce() -> None:
        for n in range(10):
            await ref.tell(Job(n))
            told.append(n)

    producer = asyncio.ensure_future(produce())
    await asyncio.sleep(0.5)
    assert told == [0, 1]
    await first
    await producer
    assert await finished(ref) == [1.0, *range(10)]
    assert not system.dead_letters


async def test_an_ask_waits_for_room_like_a_tell(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1))
    first = await busy_for(ref, 1.0)
    asked = [asyncio.ensure_future(ref.ask(Job(n))) for n in range(5)]
    asked += [asyncio.ensure_future(system.run_free(free_ask(ref, Job("free"))))]
    asked += [asyncio.ensure_future(_later(ref.ask_nowait(Job("nowait"))))]
    answers = await results(first, *asked)
    assert sorted(map(len, answers)) == list(range(1, 9))


async def _later(promise: Any) -> Any:
    return await promise


async def test_a_rejecting_mailbox_says_so_to_whoever_sends(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, "w", mailbox=MemoryMailbox(1, "reject"))
    first = await busy_for(ref, 1.0)
    await ref.tell(Job(1))
    says = r"the mailbox of /sim/w is full \(1 message\); Job\(n=2\) was rejected"
    with pytest.raises(MailboxFull, match=says):
        await ref.tell(Job(2))
    with pytest.raises(MailboxFull):
        ref.tell_nowait(Job(2))
    with pytest.raises(MailboxFull):
        await ref.ask(Job(2))
    with pytest.raises(MailboxFull):
        await ref.ask_nowait(Job(2))
    with pytest.raises(MailboxFull):
        await system.run_free(free_tell(ref, Job(2)))
    failed = await system.run_free(free_ask(ref, Job(2)).attempt())
    assert isinstance(failed.failure(), MailboxFull)
    await first
    assert await finished(ref) == [1.0, 1]
    assert not system.dead_letters


async def test_what_is_dropped_is_a_dead_letter_or_fails_its_ask(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1, "drop_newest"))
    first = await busy_for(ref, 1.0)
    kept = asyncio.ensure_future(ref.ask(Job("kept")))
    await asyncio.sleep(0.1)
    await ref.tell(Job("told"))
    with pytest.raises(MessageDropped, match="the mailbox was full"):
        await ref.ask(Job("asked"))
    assert await kept == [1.0, "kept"]
    await first

    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1, "drop_oldest"))
    first = await busy_for(ref, 1.0)
    asked = asyncio.ensure_future(ref.ask(Job("asked")))
    await asyncio.sleep(0.1)
    await ref.tell(Job("told"))
    with pytest.raises(MessageDropped, match="the mailbox was full"):
        await asked
    await first
    assert await finished(ref) == [1.0, "told"]
    assert [dead_letter.message for dead_letter in system.dead_letters] == [Job("told")]


async def test_tell_nowait_raises_where_it_would_have_to_wait(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1))
    first = await busy_for(ref, 1.0)
    ref.tell_nowait(Job(1))
    with pytest.raises(MailboxFull):
        ref.tell_nowait(Job(2))
    await first
    assert await finished(ref) == [1.0, 1]


async def test_a_timer_whose_message_finds_no_room_leaves_a_dead_letter(
    system: ActorSystem,
) -> None:
    for mailbox in (MemoryMailbox(1), MemoryMailbox(1, "reject")):
        ref = await system.spawn(Worker, mailbox=mailbox)
        first = await busy_for(ref, 2.0)
        await ref.tell(Job(1))
        await system.run_free(schedule_once(1, Job("late"), ref))
        await first
        assert await finished(ref) == [2.0, 1]
        assert "is full" in system.dead_letters.pop().reason


async def test_a_fast_mailbox_never_evicts(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, mailbox=FastMailbox())
    for n in range(1000):
        await ref.tell(Job(n))
    assert await ref.ask(Job("end")) == [*range(1000), "end"]


# ---------------------------------------------------------------- stops, with senders that wait


@pytest.mark.parametrize("mode", ["after_current", "now"])
async def test_senders_that_wait_for_room_learn_that_the_actor_stopped(
    system: ActorSystem, mode: Any
) -> None:

    class Producer(Actor[Any]):
        def __init__(self, ref: ActorRef[Any]) -> None:
            self.ref = ref

        @handler
        async def job(self, message: Job) -> Any:
            try:
                await self.ref.tell(message)
            except ActorStopped as error:
                return error.reason
            return "told"

    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1))
    producer = await system.spawn(lambda: Producer(ref))
    first = await busy_for(ref, 5.0)
    await ref.tell(Job("queued"))
    waiting = [
        asyncio.ensure_future(ref.tell(Job("task"))),
        asyncio.ensure_future(producer.ask(Job("actor"))),
        asyncio.ensure_future(system.run_free(free_tell(ref, Job("run")).exit())),
        asyncio.ensure_future(ref.ask(Job("ask"))),
    ]
    await asyncio.sleep(1)
    assert not any(sender.done() for sender in waiting)
    await ref.stop(mode)
    task, actor, run, ask = await results(*waiting)
    assert type(task) is ActorStopped
    assert "asked to stop" in task.reason
    assert "asked to stop" in actor
    assert isinstance(run.defect, ActorStopped)
    assert type(ask) is ActorStopped
    await ref.join()
    assert kinds(await results(first)) == ([ActorStopped] if mode == "now" else [[5.0]])
    assert [dead_letter.message for dead_letter in system.dead_letters] == [Job("queued")]
    await ref.tell(Job("after"))
    assert system.dead_letters[-1].message == Job("after")


async def test_a_graceful_stop_handles_all_that_was_sent_however_full_the_mailbox_is(
    system: ActorSystem,
) -> None:
    for capacity in (3, 10, None):
        ref = await system.spawn(Worker, mailbox=MemoryMailbox(capacity))
        first = await busy_for(ref, 1.0)
        for n in range(3):
            await ref.tell(Job(n))
        await ref.stop()
        await ref.join()
        assert DONE == [1.0, 0, 1, 2]
        await first

    # One waits in the mailbox, one for room, one is not sent yet.
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1))
    first = await busy_for(ref, 1.0)

    async def produce() -> None:
        for n in range(3):
            await ref.tell(Job(n))

    producer = asyncio.ensure_future(produce())
    await asyncio.sleep(0.1)
    await ref.stop()
    await ref.join()
    assert DONE == [1.0, 0, 1]
    await producer
    assert [dead_letter.message for dead_letter in system.dead_letters] == [Job(2)]
    await first


async def test_a_sender_that_gave_up_leaves_neither_a_message_nor_a_slot(
    system: ActorSystem,
) -> None:
    class Producer(Actor[Any]):
        def __init__(self, ref: ActorRef[Any]) -> None:
            self.ref = ref

        @handler
        async def job(self, message: Job) -> Any:
            try:
                async with asyncio.timeout(1):
                    await self.ref.tell(message)
            except TimeoutError:
                return "gave up"
            return "told"

    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1))
    producer = await system.spawn(lambda: Producer(ref))
    other = await system.spawn(lambda: Producer(ref))
    first = await busy_for(ref, 10.0)
    await ref.tell(Job("kept"))
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(ref.tell(Job("task")), 1)
    gave_up: Any = await producer.ask(Job("actor"))
    assert gave_up == "gave up"
    await system.run_free(free_tell(ref, Job("run")).timeout(1).attempt())
    with pytest.raises(AskTimeout):
        await ref.ask(Job("ask"), timeout=1)
    stopped = asyncio.ensure_future(other.ask(Job("stopped")))
    await asyncio.sleep(0.5)
    await other.stop("now")
    assert kinds(await results(stopped)) == [ActorStopped]
    last = asyncio.ensure_future(ref.tell(Job("last")))
    await first
    await last
    assert await ref.ask(Job("end")) == [10.0, "kept", "last", "end"]
    assert not system.dead_letters


@pytest.mark.search
async def test_senders_that_give_up_again_and_again_do_not_pile_up(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1))
    first = await busy_for(ref, 1000.0)
    await ref.tell(Job("kept"))
    patient = asyncio.ensure_future(ref.tell(Job("patient")))
    await asyncio.sleep(0.1)
    for _ in range(300):
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(ref.tell(Job("never")), 0.01)
    cell: Any = ref._binding
    assert len(cell.mailbox.blocked) <= 128
    await ref.stop("now")
    assert kinds(await results(first, patient)) == [ActorStopped, ActorStopped]


async def test_senders_get_room_in_the_order_they_asked_for_it(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1))
    first = await busy_for(ref, 1.0)

    async def produce() -> None:
        await ref.tell(Job("a"))
        last = ref.ask_nowait(Job("b"))  # waits for room, and its sender continues
        with pytest.raises(MailboxFull):
            ref.tell_nowait(Job("c"))  # must not overtake
        await last
        await ref.tell(Job("d"))

    await produce()
    await first
    assert await ref.ask(Job("end")) == [1.0, "a", "b", "d", "end"]


@pytest.mark.parametrize("order", ["fifo", "priority"])
async def test_an_ask_that_timed_out_makes_room(system: ActorSystem, order: Any) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1, "reject", order=order))
    first = await busy_for(ref, 5.0)
    with pytest.raises(AskTimeout):
        await ref.ask(Job("late"), timeout=1)
    assert await ref.ask(Job("end")) == [5.0, "end"]
    await first


@pytest.mark.parametrize("is_program", [False, True])
async def test_a_tell_that_is_cancelled_while_it_waits_for_room_is_not_handled(
    system: ActorSystem, *, is_program: bool
) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1))
    first = await busy_for(ref, 5.0)
    await ref.tell(Job("queued"))
    job = Job("cancelled")
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(1):
            await (system.run_free(free_tell(ref, job)) if is_program else ref.tell(job))
    await first
    assert await ref.ask(Job("end")) == [5.0, "queued", "end"]


async def test_room_made_by_an_abandoned_ask_goes_to_who_has_waited_longest(
    system: ActorSystem,
) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1))
    first = await busy_for(ref, 5.0)
    abandoned = asyncio.ensure_future(ref.ask(Job("abandoned"), timeout=1))
    await asyncio.sleep(0.1)

    async def produce() -> None:
        waits = ref.ask_nowait(Job("first"))
        await asyncio.sleep(2)
        # The abandoned ask is swept out; the room is not ours.
        with pytest.raises(MailboxFull):
            ref.tell_nowait(Job("second"))
        await waits

    await asyncio.gather(produce(), first)
    assert kinds(await results(abandoned)) == [AskTimeout]
    assert await ref.ask(Job("end")) == [5.0, "first", "end"]


async def test_actors_that_wait_for_room_of_each_other_are_a_deadlock(system: ActorSystem) -> None:

    @dataclass(frozen=True)
    class Fill(Message[str]):
        other: ActorRef[Any]
        bare: bool

    class Stubborn(Actor[Any]):
        @handler
        async def fill(self, message: Fill) -> str:
            if message.bare:
                await self.context.run_free(free_tell(message.other, "a"))
                await self.context.run_free(free_tell(message.other, "b"))
            else:
                await message.other.tell("a")
                await message.other.tell("b")
            return "told"

        @handler
        def text(self, message: str) -> None:
            pass

    for bare in (True, False):
        ref = await system.spawn(Stubborn, "me", mailbox=MemoryMailbox(1))
        with pytest.raises(Deadlock) as caught:
            await ref.ask(Fill(ref, bare))
        assert caught.value.waiting == ("/sim/me waits for /sim/me (room in its mailbox)",)
        assert "increase the capacity of the full mailboxes" in str(caught.value)
        await ref.stop()
        await ref.join()


async def test_a_wait_for_room_that_may_end_by_itself_is_no_deadlock(
    world: World, system: ActorSystem
) -> None:
    class Patient(Actor[Any]):
        def __init__(self) -> None:
            self.texts = 0

        @handler
        async def job(self, message: Job) -> Any:
            me = self.context.self_ref
            await me.tell("fits")
            if message.n == "coroutine":
                try:
                    async with asyncio.timeout(1):
                        await me.tell("does not fit")
                except TimeoutError:
                    return "gave up"
            if message.n == "race":
                raced: Any = race(free_tell(me, "not"), free_sleep(1).map(lambda _: "gave up"))
                return await self.context.run_free(raced)
            timed = free_tell(me, "not").timeout(1).lash(lambda _: free_sleep(0))
            await self.context.run_free(timed)
            return "gave up"

        @handler
        def text(self, message: str) -> None:
            self.texts += 1

        @handler
        def count(self, message: int) -> int:
            return self.texts

    # In a real task nobody sees that the handler may end by itself.
    for how in ("coroutine", "race", "timeout")[world.name == "tasks" :]:
        ref = await system.spawn(Patient, mailbox=MemoryMailbox(1))
        answer: Any = await ref.ask(Job(how))
        assert answer == "gave up", how
        assert await ref.ask(1) == 1


# ---------------------------------------------------------------- order


async def _tell_all(ref: ActorRef[Any], urgencies: list[tuple[Any, int]]) -> None:
    for n, priority in urgencies:
        await ref.tell(Job(n), options=SendOptions(priority=priority))


async def test_the_most_urgent_come_first_and_equals_in_their_order(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(order="priority"))
    first = await busy_for(ref, 1.0)
    await _tell_all(ref, [("a", 0), ("b", 5), ("c", -1), ("d", 5), ("e", 0), ("f", 7)])
    await first
    answer = await ref.ask(Job("end"), options=SendOptions(priority=-2))
    assert answer == [1.0, "f", "b", "d", "a", "e", "c", "end"]


async def test_equal_messages_of_senders_that_waited_keep_their_order(system: ActorSystem) -> None:
    """In the original, waiting senders of equal priority made it compare their messages."""
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1, order="priority"))
    first = await busy_for(ref, 1.0)

    async def produce(name: str) -> None:
        # Values that cannot be compared with each other.
        await _tell_all(ref, [((name, n), 1) for n in range(5)])

    producers = [asyncio.ensure_future(produce(name)) for name in ("x", "y", "z")]
    await asyncio.gather(first, *producers)
    done = (await ref.ask(Job("end")))[1:-1]
    assert len(done) == 15
    for name in ("x", "y", "z"):
        assert [n for who, n in done if who == name] == list(range(5))


async def test_a_full_mailbox_by_priority_drops_the_oldest_of_the_least_urgent(
    system: ActorSystem,
) -> None:
    mailbox = MemoryMailbox(3, "drop_oldest", order="priority")
    ref = await system.spawn(Worker, mailbox=mailbox)
    first = await busy_for(ref, 1.0)
    dropped: list[Any] = []
    system.events.subscribe(lambda event: dropped.append(event.message.n), DeadLettered)
    await _tell_all(ref, [("a", 1), ("b", 0), ("c", 0), ("d", 1), ("e", -1), ("f", 0)])
    await first
    assert await finished(ref) == [1.0, "a", "d", "f"]
    assert dropped == ["b", "e", "c"]


async def test_an_urgent_ask_that_timed_out_is_never_handled(system: ActorSystem) -> None:
    for capacity in (None, 2):
        for mailbox in (MemoryMailbox(capacity), MemoryMailbox(capacity, order="priority")):
            ref = await system.spawn(Worker, mailbox=mailbox)
            first = await busy_for(ref, 5.0)
            urgent = SendOptions(priority=9)
            with pytest.raises(AskTimeout):
                await ref.ask(Job("late"), timeout=1, options=urgent)
            with pytest.raises(AskTimeout):
                await system.run_free(free_ask(ref, Job("late"), timeout=1, options=urgent))
            cancelled = asyncio.ensure_future(ref.ask(Job("cancelled"), options=urgent))
            await asyncio.sleep(0.1)
            cancelled.cancel()
            await first
            assert await ref.ask(Job("end")) == [5.0, "end"]


# ---------------------------------------------------------------- restart, stash


async def test_messages_survive_a_restart(system: ActorSystem) -> None:
    for mailbox in (MemoryMailbox(3), MemoryMailbox(order="priority"), ThreadedMailbox()):
        DONE.clear()
        ref = await system.spawn(Worker, mailbox=mailbox)
        first = await busy_for(ref, 1.0)

        async def produce(ref: ActorRef[Any]) -> None:
            for n in ("a", "break", "b", "break", "c", "d"):
                await ref.tell(Job(n))

        await produce(ref)
        await first
        assert await finished(ref) == [1.0, "a", "break", "b", "break", "c", "d"]


class Shop(Actor[Any]):
    def __init__(self) -> None:
        self.open = False
        self.served: list[Any] = []

    @handler(Job)
    def job(self, message: Job) -> Any:
        if not self.open:
            return stash()
        self.served.append(message.n)
        return list(self.served)

    @handler(Open)
    def opens(self, message: Open) -> Program[Any]:
        self.open = True
        return unstash_all()


async def test_what_is_set_aside_comes_before_the_mail_and_takes_no_room(
    system: ActorSystem,
) -> None:
    for mailbox in (MemoryMailbox(2), MemoryMailbox(2, order="priority")):
        ref = await system.spawn(Shop, mailbox=mailbox)

        async def produce(ref: ActorRef[Any]) -> Any:
            for n in range(5):
                await ref.tell(Job(n))
            await ref.tell(Open())
            return await ref.ask(Job("end"))

        assert await produce(ref) == [0, 1, 2, 3, 4, "end"]


@pytest.mark.parametrize("mode", ["graceful", "after_current", "now"])
async def test_what_is_set_aside_is_refused_when_the_actor_stops(
    system: ActorSystem, mode: Any
) -> None:
    ref = await system.spawn(Shop, mailbox=MemoryMailbox(2))
    asked = [asyncio.ensure_future(ref.ask(Job(n))) for n in range(3)]
    await asyncio.sleep(1)
    await ref.stop(mode)
    assert kinds(await results(*asked)) == [ActorStopped] * 3


async def test_controls_come_before_the_mail(system: ActorSystem) -> None:
    """Supervision after a failed ask or an escalation does not wait behind other messages."""

    class Parent(Actor[Any]):
        async def on_started(self) -> None:
            self.child = await self.context.run_free(
                free_spawn(Worker, "child", mailbox=MemoryMailbox(5))
            )

        @handler
        def child_of(self, message: str) -> ActorRef[Any]:
            return self.child

    DONE.clear()
    parent = await system.spawn(Parent, mailbox=MemoryMailbox(5))
    child = await parent.ask("child")
    broken = child.ask_nowait(Job("break"))
    later = child.ask_nowait(Job("later"))
    assert kinds(await results(broken)) == [ValueError]
    assert await later == ["later"]  # of the instance that took its place


# ---------------------------------------------------------------- time to live


async def test_a_message_that_waited_too_long_is_dropped(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, mailbox=MemoryMailbox(time_to_live=2))
    first = await busy_for(ref, 5.0)
    asked = asyncio.ensure_future(ref.ask(Job("ask")))
    await ref.tell(Job("tell"))
    await ref.tell(Job("patient"), options=SendOptions(time_to_live=60))
    await first
    with pytest.raises(MessageDropped, match="longer than its time to live, 2 s"):
        await asked
    assert await ref.ask(Job("end")) == [5.0, "patient", "end"]
    assert [dead_letter.message for dead_letter in system.dead_letters] == [Job("tell")]

    plain = await system.spawn(Worker)
    first = await busy_for(plain, 5.0)
    await plain.tell(Job("short"), options=SendOptions(time_to_live=1))
    await first
    assert await plain.ask(Job("end")) == [5.0, "end"]


class Pauses(Actor[int]):
    """Sets each message aside after a pause."""

    @handler
    async def pause(self, seconds: int) -> Any:
        await asyncio.sleep(seconds)
        return stash()


async def streamed(ref: ActorRef[Any], message: Any, options: SendOptions) -> Any:
    return [item async for item in ref.ask_stream(message, options=options)]


WAYS: dict[str, Callable[[ActorSystem, ActorRef[Any], int, SendOptions], Awaitable[Any]]] = {
    "ask": lambda _system, ref, message, how: ref.ask(message, options=how),
    "ask_nowait": lambda _system, ref, message, how: ref.ask_nowait(message, options=how),
    "ask_stream": lambda _system, ref, message, how: streamed(ref, message, how),
    "free_ask": lambda system, ref, m, how: system.run_free(free_ask(ref, m, options=how)),
}


@pytest.mark.parametrize(
    ("message", "busy", "ends_after"),
    [(0, False, 2), (0, True, 2), (3, False, 3)],
    ids=["set aside", "in the mailbox", "set aside too late"],
)
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("actor", [Pauses, pool(Pauses, 1)], ids=["actor", "pool"])
async def test_an_ask_ends_when_its_time_to_live_is_over(
    system: ActorSystem, actor: Any, way: str, message: int, busy: bool, ends_after: int
) -> None:
    ref: ActorRef[Any] = await system.spawn(actor)
    if busy:
        await ref.tell(9)
        await asyncio.sleep(0.1)
    began = asyncio.get_running_loop().time()
    with pytest.raises(MessageDropped, match="longer than its time to live, 2 s"):
        await WAYS[way](system, ref, message, SendOptions(time_to_live=2))
    assert asyncio.get_running_loop().time() - began == pytest.approx(ends_after, abs=0.1)


async def test_what_has_outlived_itself_makes_room(system: ActorSystem) -> None:
    mailbox = MemoryMailbox(2, "reject", time_to_live=1)
    ref = await system.spawn(Worker, mailbox=mailbox)
    first = await busy_for(ref, 5.0)
    asked = asyncio.ensure_future(ref.ask(Job("old")))
    await ref.tell(Job("old, too"))
    await asyncio.sleep(2)
    await ref.tell(Job("new"), options=SendOptions(time_to_live=60))
    assert kinds(await results(asked)) == [MessageDropped]
    await first
    assert await ref.ask(Job("end")) == [5.0, "new", "end"]
    assert [dead_letter.message for dead_letter in system.dead_letters] == [Job("old, too")]


# ---------------------------------------------------------------- inboxes of one's own


class Shelf(Inbox):
    """A third-party inbox, which fails when told to."""

    def __init__(self) -> None:
        self.items: deque[Queued] = deque()
        self.fails = 0
        self.refuses = False
        self.wake: Callable[[], None] = lambda: None

    def put(self, item: Queued) -> None:
        if self.refuses:
            raise ConnectionError("out of reach")
        self.items.append(item)

    def take(self) -> Queued | None:
        if self.fails:
            self.fails -= 1
            raise ConnectionError("out of reach")
        return self.items.popleft() if self.items else None

    def __len__(self) -> int:
        return len(self.items)

    def attach(self, wake: Callable[[], None]) -> None:
        self.wake = wake


@dataclass(frozen=True)
class Parcel:
    """A message that came by another way."""

    message: Any
    priority: int = 0


class Shelves(Mailbox):
    """Opens one shelf for one actor."""

    def __init__(self, shelf: Shelf) -> None:
        self.shelf = shelf

    def open(self) -> Inbox:
        return self.shelf


def test_an_inbox_that_fails_for_a_moment_ends_nobody(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:

    async def body(system: ActorSystem) -> None:
        shelf = Shelf()
        ref = await system.spawn(Worker, "worker", mailbox=Shelves(shelf))
        shelf.fails = 3
        await ref.tell(Job(1))
        assert await ref.ask(Job(2)) == [1, 2]
        assert not shelf.fails
        assert await ref.ask(Job(3)) == [1, 2, 3]

    world.run(body)
    assert "the mailbox of /sim/worker failed; the next attempt follows soon" in caplog.text


async def test_a_failing_inbox_loses_nothing_when_its_actor_stops(system: ActorSystem) -> None:
    shelf = Shelf()
    ref = await system.spawn(Worker, mailbox=Shelves(shelf))
    first = await busy_for(ref, 1.0)
    asked = asyncio.ensure_future(ref.ask(Job("ask")))
    await ref.tell(Job("tell"))
    await asyncio.sleep(0.1)
    shelf.fails = 2
    await ref.stop("now")
    assert kinds(await results(first, asked)) == [ActorStopped, ActorStopped]
    await ref.join()
    assert [dead_letter.message for dead_letter in system.dead_letters] == [Job("tell")]


async def test_an_inbox_that_takes_nothing_in_says_so_to_the_sender(system: ActorSystem) -> None:
    shelf = Shelf()
    ref = await system.spawn(Worker, mailbox=Shelves(shelf))
    first = await busy_for(ref, 1.0)
    shelf.refuses = True
    with pytest.raises(ConnectionError):
        await ref.tell(Job("tell"))
    with pytest.raises(MessageDropped, match="its mailbox failed: ConnectionError"):
        await ref.ask(Job("ask"))
    failed = await system.run_free(free_ask(ref, Job("free")).attempt())
    assert isinstance(failed.failure(), MessageDropped)
    await first
    shelf.refuses = False
    assert await ref.ask(Job("end")) == [1.0, "end"]


async def test_room_that_appears_by_itself_goes_to_who_has_waited_longest(
    system: ActorSystem,
) -> None:
    class Elastic(Shelf):
        closed = True

        def put(self, item: Queued) -> Any:
            return Full.WAIT if self.closed else super().put(item)

    shelf = Elastic()
    ref = await system.spawn(Worker, mailbox=Shelves(shelf))

    async def produce() -> list[Any]:
        first = ref.ask_nowait(Job("first"))
        await asyncio.sleep(1)
        shelf.closed = False
        last = ref.ask_nowait(Job("last"))
        await first
        return await last

    assert await produce() == ["first", "last"]


async def test_items_that_arrive_by_another_way_wake_the_actor(system: ActorSystem) -> None:
    shelf = Shelf()
    ref = await system.spawn(Worker, mailbox=Shelves(shelf))
    for n in range(3):
        shelf.items.append(Parcel(Job(n)))
        shelf.wake()
    await asyncio.sleep(1)
    assert await ref.ask(Job("end")) == [0, 1, 2, "end"]
    shelf.items.append(Parcel(Job("left")))
    await ref.stop("now")
    await ref.join()
    assert [dead_letter.message for dead_letter in system.dead_letters] == [Job("left")]


@pytest.mark.parametrize(
    ("answer", "ends", "dead"),
    [
        (OSError("full"), [None, MessageDropped, OSError, MessageDropped], 0),
        ("itself", [None, MessageDropped, None, MessageDropped], 1),
    ],
    ids=["raises", "drops"],
)
async def test_what_an_inbox_does_to_those_who_wait_for_room_they_learn(
    system: ActorSystem, answer: Any, ends: list[Any], dead: int
) -> None:
    class Sudden(Shelf):
        """Makes senders wait, and then does not take what they send."""

        busy = True

        def put(self, item: Queued) -> Any:
            if self.busy:
                return Full.WAIT if self.items else self.items.append(item)
            if isinstance(answer, Exception):
                raise answer
            return item

    shelf = Sudden()
    ref = await system.spawn(Worker, mailbox=Shelves(shelf))
    first = await busy_for(ref, 1.0)
    waits = [asyncio.ensure_future(ref.tell(Job("in")))]
    await asyncio.sleep(0.1)
    for way in (ref.ask, ref.tell, ref.ask):
        waits.append(asyncio.ensure_future(cast("Any", way)(Job("waits"))))
        await asyncio.sleep(0.1)
    shelf.busy = False
    assert kinds(await results(*waits)) == ends
    await first
    shelf.busy = True
    assert await ref.ask(Job("end")) == [1.0, "in", "end"]
    assert len(system.dead_letters) == dead


def test_an_inbox_that_cannot_be_closed_does_not_keep_its_actor_from_stopping(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    class Silent(Shelf):
        def close(self) -> Any:
            raise OSError("closed")

    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Worker, "worker", mailbox=Shelves(Silent()))
        first = await busy_for(ref, 1.0)
        await ref.stop("now")
        assert kinds(await results(first)) == [ActorStopped]
        await ref.join()

    world.run(body)
    assert "the mailbox of /sim/worker failed to close" in caplog.text


async def test_messages_that_were_there_before_the_actor_wait_for_its_start(
    system: ActorSystem,
) -> None:
    class Late(Worker):
        async def on_started(self) -> None:
            await asyncio.sleep(1)
            DONE.append("started")

    DONE.clear()
    shelf = Shelf()
    shelf.items.append(Parcel(Job("early")))
    shelf.attach = lambda wake: wake()  # type: ignore[method-assign]
    ref = await system.spawn(Late, mailbox=Shelves(shelf))
    await ref.ask(Job("end"))
    assert DONE == ["started", "early", "end"]


@in_one_world
async def test_a_mailbox_that_opens_no_inbox_is_refused(system: ActorSystem) -> None:
    class Wrong(Mailbox):
        def open(self) -> Any:
            return []

    with pytest.raises(TypeError, match=r"Wrong.open must return an Inbox or None, got \[\]"):
        await system.spawn(Worker, "w", mailbox=Wrong())
    await system.spawn(Worker, "w")


# ---------------------------------------------------------------- threads, live


def live(body: Callable[[ActorSystem], Any]) -> None:
    async def main() -> None:
        async with ActorSystem("live") as system:
            await body(system)

    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        runner.run(main())


async def joined(threads: list[threading.Thread]) -> None:
    """Wait for threads while the loop keeps running."""
    for thread in threads:
        await asyncio.get_running_loop().run_in_executor(None, thread.join, 60)
        assert not thread.is_alive()


class FarShelf(Shelf):
    """Sends its items to a server, which confirms or refuses each."""

    def __init__(self) -> None:
        super().__init__()
        self.confirmation: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def put(self, item: Queued) -> Any:
        return self.confirmation


class ThreadedShelves(Shelves):
    threaded = True


async def test_a_tell_from_a_thread_that_its_server_refuses_is_a_dead_letter() -> None:
    async with ActorSystem() as system:
        shelf = FarShelf()
        ref = await system.spawn(Worker, mailbox=ThreadedShelves(shelf))
        await asyncio.to_thread(ref.tell_nowait, Job(1))
        assert not system.dead_letters
        shelf.confirmation.set_exception(ConnectionError("out of reach"))
        await asyncio.wait([shelf.confirmation])
        [dead_letter] = system.dead_letters
    assert dead_letter.message == Job(1)
    assert dead_letter.reason == "out of reach"


class TightShelf(Shelf):
    """Has room for one item, and fails once its actor has taken one."""

    def put(self, item: Queued) -> Any:
        return Full.WAIT if self.items else super().put(item)

    def take(self) -> Queued | None:
        self.refuses = self.refuses or bool(self.items)
        return super().take()


@in_one_world
async def test_a_tell_that_a_later_incarnation_has_no_room_for_is_not_lost_unseen(
    system: ActorSystem,
) -> None:
    registry = VirtualActorRegistry(system)
    await registry.tell(Worker, "w", Job(1.0), mailbox=MemoryMailbox(5))
    await asyncio.sleep(0.01)
    for name in ("second", "third"):  # the mailbox is that of the next incarnation
        await registry.tell(Worker, "w", Job(name), mailbox=Shelves(TightShelf()))
    await (await system.get_actor(virtual(Worker, "w").path)).stop("after_current")
    await asyncio.sleep(10)
    [dead_letter] = system.dead_letters
    assert dead_letter.message == Job("third")
    assert dead_letter.reason == "out of reach"


def test_any_thread_may_tell_into_a_threaded_mailbox() -> None:
    class Counts(Actor[Any]):
        def __init__(self) -> None:
            self.got: dict[int, list[int]] = {}
            self.threads: set[int] = set()

        @handler(Job)
        def job(self, message: Job) -> Any:
            self.threads.add(threading.get_ident())
            who, n = message.n
            self.got.setdefault(who, []).append(n)

        @handler
        def every(self, message: str) -> Any:
            return self.got, self.threads

    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Counts, mailbox=ThreadedMailbox())

        def produce(who: int) -> None:
            for n in range(500):
                ref.tell_nowait(Job((who, n)))

        threads = [threading.Thread(target=produce, args=(who,)) for who in range(4)]
        for thread in threads:
            thread.start()
        await joined(threads)
        received, handled_in = await ref.ask("all")
        assert received == {who: list(range(500)) for who in range(4)}
        assert handled_in == {threading.get_ident()}

    live(body)


@pytest.mark.parametrize("overflow", ["reject", "drop_newest", "drop_oldest"])
def test_of_what_threads_tell_nothing_is_lost_unseen(overflow: Any) -> None:
    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Worker, mailbox=ThreadedMailbox(10, overflow))
        rejected: list[Any] = []
        dropped: list[Any] = []
        system.events.subscribe(lambda event: dropped.append(event.message.n), DeadLettered)

        def produce(who: int) -> None:
            for n in range(200):
                try:
                    ref.tell_nowait(Job((who, n)))
                except MailboxFull as error:
                    rejected.append(error.message)

        threads = [threading.Thread(target=produce, args=(who,)) for who in range(4)]
        for thread in threads:
            thread.start()
        await joined(threads)
        done = (await ref.ask(Job("end")))[:-1]
        everything = [*done, *dropped, *(message.n for message in rejected)]
        assert sorted(everything) == sorted((who, n) for who in range(4) for n in range(200))
        for who in range(4):
            mine = [n for by, n in done if by == who]
            assert mine == sorted(mine)

    live(body)


def test_an_ask_that_timed_out_makes_room_for_a_thread() -> None:
    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Worker, mailbox=ThreadedMailbox(1))
        first = await busy_for(ref, 5.0)
        with pytest.raises(AskTimeout):
            await ref.ask(Job("late"), timeout=1)
        thread = threading.Thread(target=ref.tell_nowait, args=(Job("told"),))
        thread.start()
        thread.join(60)  # and the actor is still busy
        await first
        assert await ref.ask(Job("end")) == [5.0, "told", "end"]

    live(body)


def test_threads_that_tell_while_the_actor_stops_leave_dead_letters() -> None:
    async def body(system: ActorSystem) -> None:
        DONE.clear()
        ref = await system.spawn(Worker, mailbox=ThreadedMailbox())

        def produce(who: int) -> None:
            for n in range(200):
                ref.tell_nowait(Job((who, n)))

        threads = [threading.Thread(target=produce, args=(who,)) for who in range(4)]
        for thread in threads:
            thread.start()
        await ref.stop("after_current")
        await ref.join()
        await joined(threads)
        await asyncio.sleep(0)
        dropped = [dead_letter.message.n for dead_letter in system.dead_letters]
        assert sorted([*DONE, *dropped]) == sorted((who, n) for who in range(4) for n in range(200))

    live(body)


def test_a_thread_that_outlives_the_loop_gets_no_error() -> None:
    kept: list[ActorRef[Any]] = []

    async def body(system: ActorSystem) -> None:
        kept.append(await system.spawn(Worker, mailbox=ThreadedMailbox()))

    live(body)
    thread = threading.Thread(target=lambda: kept[0].tell_nowait(Job(1)))
    thread.start()
    thread.join(60)
    kept[0].tell_nowait(Job(2))
    cell: Any = kept[0]._binding
    assert [dead_letter.message for dead_letter in cell.system.dead_letters] == [Job(1), Job(2)]


def test_what_a_thread_tells_has_no_sender() -> None:
    class Looks(Actor[Any]):
        def __init__(self) -> None:
            self.senders: list[Any] = []

        @handler
        async def text(self, message: str) -> None:
            self.senders.append(self.context.message.sender)
            # While this runs on the loop's thread, another tells.
            if message == "first":
                me = self.context.self_ref
                thread = threading.Thread(target=me.tell_nowait, args=("second",))
                thread.start()
                thread.join(60)

        @handler
        def every(self, message: int) -> list[Any]:
            return self.senders

    async def body(system: ActorSystem) -> None:
        ref = await system.spawn(Looks, mailbox=ThreadedMailbox())
        await ref.tell("first")
        await asyncio.sleep(0)
        assert await ref.ask(1) == [None, None]

    live(body)


def test_items_may_arrive_on_another_thread() -> None:
    async def body(system: ActorSystem) -> None:
        shelf = Shelf()
        ref = await system.spawn(Worker, mailbox=Shelves(shelf))

        def produce() -> None:
            for n in range(100):
                shelf.items.append(Parcel(Job(n)))
                shelf.wake()

        threads = [threading.Thread(target=produce)]
        threads[0].start()
        await joined(threads)
        assert await ref.ask(Job("end")) == [*range(100), "end"]

    live(body)


@pytest.mark.search
def test_idle_actors_with_threaded_mailboxes_own_no_threads() -> None:

    async def body(system: ActorSystem) -> None:
        before = threading.active_count()
        refs = [await system.spawn(Worker, mailbox=ThreadedMailbox()) for _ in range(1000)]
        assert await refs[-1].ask(Job(1)) == [1]
        assert threading.active_count() == before

    live(body)


async def test_a_threaded_mailbox_is_like_others_to_its_own_thread(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, mailbox=ThreadedMailbox(1))
    first = await busy_for(ref, 1.0)
    await ref.tell(Job(1))
    with pytest.raises(MailboxFull):
        await ref.tell(Job(2))
    await first
    assert await finished(ref) == [1.0, 1]


# ---------------------------------------------------------------- values


def test_mailboxes_are_values() -> None:
    assert MemoryMailbox(5, "reject") == MemoryMailbox(5, "reject")
    assert len({MemoryMailbox(), MemoryMailbox(), FastMailbox(), ThreadedMailbox()}) == 3
    assert free_spawn(Worker, mailbox=MemoryMailbox(5)) == free_spawn(
        Worker, mailbox=MemoryMailbox(5)
    )


@pytest.mark.parametrize(
    ("make", "says"),
    [
        (
            lambda: MemoryMailbox(0),
            "capacity must be a whole number >= 1, got 0; use None for no limit",
        ),
        (lambda: MemoryMailbox(-1), "whole number >= 1, got -1"),
        (lambda: MemoryMailbox(True), "capacity must be a whole number >= 1, got True"),
        (lambda: MemoryMailbox(1.5), "capacity must be a whole number"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: MemoryMailbox(1, "drop"), 'overflow must be "block", "reject", '),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: MemoryMailbox(order="lifo"), 'order must be "fifo" or "priority"'),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: MemoryMailbox(time_to_live=-1), "time_to_live must be"),
        (lambda: ThreadedMailbox(5, "block"), "must not be 'block'"),
        (lambda: ThreadedMailbox(0), "capacity must be a whole number >= 1"),
        (lambda: free_spawn(Worker, mailbox=MemoryMailbox), r"write MemoryMailbox\(\)"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: free_spawn(Worker, mailbox=5), "mailbox must be a Mailbox such as"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    ],
)
def test_what_makes_no_sense_is_refused_when_it_is_written(
    make: Callable[[], Any], says: str
) -> None:
    with pytest.raises((TypeError, ValueError), match=says):
        make()


async def test_many_producers_of_all_kinds_lose_nothing(system: ActorSystem) -> None:
    """Tasks, actors and programs through one slot."""

    class Producer(Actor[Any]):
        def __init__(self, ref: ActorRef[Any]) -> None:
            self.ref = ref

        @handler
        async def name(self, message: str) -> None:
            for n in range(5):
                await self.ref.tell(Job((message, n)))

    ref = await system.spawn(Worker, mailbox=MemoryMailbox(1))
    producers = [await system.spawn(lambda: Producer(ref)) for _ in range(3)]

    async def task(name: str) -> None:
        for n in range(5):
            await ref.tell(Job((name, n)))

    def run(name: str) -> Program[Any]:
        program: Program[Any] = free_sleep(0)
        for n in range(5):
            program = program.then(free_tell(ref, Job((name, n))))
        return program

    await asyncio.gather(
        *(task(f"task {n}") for n in range(3)),
        *(producer.ask(f"actor {n}") for n, producer in enumerate(producers)),
        system.run_free(gather([run(f"run {n}") for n in range(3)])),
    )
    done = (await ref.ask(Job("end")))[:-1]
    assert len(done) == 45
    for name in {name for name, _ in done}:
        assert [n for who, n in done if who == name] == list(range(5))


class Depot(Shelf):
    """An inbox at a server: it has room for one message, and its deliveries can fail."""

    def put(self, item: Queued) -> Any:
        if self.items:
            return Full.WAIT
        delivery: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        if item.message == "lost":
            delivery.set_exception(ConnectionError("out of reach"))
        else:
            self.items.append(item)
            delivery.set_result(None)
            self.wake()
        return delivery


@pytest.mark.parametrize("last", ["kept", "lost"])
async def test_a_tell_that_has_waited_for_room_at_a_server_learns_of_its_delivery(
    last: str,
) -> None:
    may_continue = asyncio.Event()
    has_begun = asyncio.Event()

    class Slow(Actor[str]):
        async def on_receive(self, message: str) -> None:
            has_begun.set()
            await may_continue.wait()

    async with asyncio.timeout(10), ActorSystem() as system:
        ref = await system.spawn(Slow, "slow", mailbox=Shelves(Depot()))
        await ref.tell("handled")
        await has_begun.wait()
        await ref.tell("waiting")
        asyncio.get_running_loop().call_soon(may_continue.set)
        if last == "kept":
            await ref.tell(last)
        else:
            with pytest.raises(ConnectionError, match="out of reach"):
                await ref.tell(last)
        assert not system.dead_letters


@pytest.mark.parametrize("mailbox", [MemoryMailbox(), FastMailbox(), ThreadedMailbox()], ids=repr)
async def test_each_kind_of_mailbox_keeps_the_order_of_a_sender(
    system: ActorSystem, mailbox: Mailbox
) -> None:
    class Collects(Actor[int]):
        def __init__(self) -> None:
            self.numbers: list[int] = []

        async def on_receive(self, message: int) -> list[int]:
            self.numbers.append(message)
            return self.numbers

    assert isinstance(mailbox, Mailbox)
    ref = await system.spawn(Collects, mailbox=mailbox)
    for number in range(3):
        await ref.tell(number)
    assert await ref.ask(3) == [0, 1, 2, 3]


@pytest.mark.parametrize("kind", [MemoryMailbox, ThreadedMailbox])
def test_the_options_after_overflow_need_their_names(kind: Any) -> None:
    assert kind(3, "reject", order="fifo", time_to_live=5).time_to_live == 5
    with pytest.raises(TypeError, match="positional arguments"):
        kind(3, "reject", "fifo")
