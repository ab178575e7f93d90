"""A blocking actor's thread handles many messages in one run, and nobody can tell but by speed.

Here a run never ends by itself, so a stop that waited for that would hang.
"""

import asyncio
import concurrent.futures
import gc
import io
import threading
import weakref
from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextvars import ContextVar, copy_context
from dataclasses import dataclass
from functools import partial
from typing import Any, override

import pytest
from thread_runs import force_runs
from waiting import TIMEOUT, block_until

from effactor import Actor, ActorSystem, Deadlock, MemoryMailbox, Message, SendOptions, handler
from effactor.actors import Middleware, stash
from effactor.errors import ActorStopped, AskTimeout, Unhandled
from effactor.events import Delivered
from effactor_interpreters.runtime.state import thread_run

TENANT: ContextVar[str] = ContextVar("tenant", default="nobody")


@dataclass(frozen=True)
class Do(Message[Any, Deadlock]):
    what: Callable[[Any], Any]


class Keeper(Actor[Any], dispatcher="thread"):
    """Does what it is sent, and keeps all numbers. A restart keeps them too."""

    def __init__(self, seen: list[Any]) -> None:
        self.seen = seen

    @handler
    def do(self, message: Do) -> Any:
        return message.what(self)

    @handler
    def keep(self, number: int) -> int:
        self.seen.append(number)
        return number

    @handler(when=lambda _self, text: bool(text))
    def guarded(self, text: str) -> str:
        return text

    @override
    def on_restart(self, error: BaseException) -> None:
        self.seen.append("restart")

    def stashing(self, message: Any) -> Any:
        return message.what(self) if isinstance(message, Do) else stash()


class Gate:
    """Holds whoever calls it, until it is opened."""

    def __init__(self) -> None:
        self.is_reached = threading.Event()
        self.is_open = threading.Event()

    def __call__(self, _actor: object = None) -> None:
        self.is_reached.set()
        assert self.is_open.wait(TIMEOUT)


class Busy:
    """An actor whose thread is in a run."""

    def __init__(self, system: ActorSystem, **options: Any) -> None:
        self.seen: list[Any] = []
        self.ref = system.block_on(system.spawn(partial(Keeper, self.seen), **options))
        self.do(lambda _: None)

    def do(self, what: Callable[[Any], Any]) -> Any:
        return self.ref.ask_threadsafe(Do(what)).result(TIMEOUT)

    def hold(self) -> Gate:
        gate = Gate()
        self.ref.tell_threadsafe(Do(gate))
        assert gate.is_reached.wait(TIMEOUT)
        return gate

    def handled(self) -> list[Any]:
        return self.do(lambda actor: list(actor.seen))

    @property
    def run(self) -> Any:
        binding: Any = self.ref._binding
        return binding.queue.run


def hold_loop(system: ActorSystem) -> Gate:
    async def running_loop() -> asyncio.AbstractEventLoop:
        return asyncio.get_running_loop()

    gate = Gate()
    system.block_on(running_loop()).call_soon_threadsafe(gate)
    assert gate.is_reached.wait(TIMEOUT)
    return gate


def fail(_actor: object) -> None:
    raise KeyError("boom")


def dump_of(system: ActorSystem) -> str:
    text = io.StringIO()
    system.dump(text)
    return text.getvalue()


def lost(system: ActorSystem) -> list[object]:
    return [letter.message for letter in system.dead_letters]


@pytest.fixture(autouse=True)
def paths(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    return force_runs(monkeypatch)


@pytest.fixture
def home(paths: Counter[str]) -> Iterator[ActorSystem]:
    system = ActorSystem("runs")
    yield system
    system.block_on(system.shutdown(timeout=TIMEOUT))


@pytest.fixture
def busy(home: ActorSystem) -> Busy:
    return Busy(home)


# ---------------------------------------------------------------- the order of messages


def test_a_busy_actor_needs_no_event_loop(home: ActorSystem, busy: Busy) -> None:
    loop = hold_loop(home)
    busy.ref.tell_threadsafe(1)
    assert busy.ref.ask_threadsafe(2).result(TIMEOUT) == 2
    assert home.block_on(busy.ref.ask(3)) == 3
    loop.is_open.set()
    assert busy.seen == [1, 2, 3]


def test_no_message_overtakes_one_that_needs_the_event_loop(home: ActorSystem, busy: Busy) -> None:
    loop = hold_loop(home)
    busy.ref.tell_threadsafe(1, options=SendOptions(headers={"a": 1}))
    busy.ref.tell_threadsafe(2)
    busy.ref.ask_threadsafe(3, timeout=TIMEOUT)
    busy.ref.ask_threadsafe(4)
    loop.is_open.set()
    assert busy.handled() == [1, 2, 3, 4]


def release_loop_after_thread(busy: Busy, gate: Gate, loop: Gate) -> None:
    """Open *gate*, and then *loop* once the actor's thread has done all that it may do."""
    run = busy.run
    gate.is_open.set()
    block_until(lambda: run._is_asleep or run.future.done())
    loop.is_open.set()


def test_a_handler_that_replies_to_a_task_waits_for_its_callback(
    home: ActorSystem, busy: Busy
) -> None:
    call_soon = busy.run.cell.system.loop.call_soon_threadsafe
    gate = Gate()

    async def ask() -> None:
        busy.ref.ask_nowait(Do(lambda me: (gate(), call_soon(me.seen.append, "callback"))))

    home.block_on(ask())
    assert gate.is_reached.wait(TIMEOUT)
    busy.ref.tell_threadsafe(1)
    release_loop_after_thread(busy, gate, hold_loop(home))
    assert busy.handled() == ["callback", 1]


@pytest.mark.parametrize("way", ["tell_threadsafe", "ask_threadsafe"])
def test_a_handler_that_sends_through_the_loop_waits_for_its_callback(
    home: ActorSystem, busy: Busy, way: str
) -> None:
    other = Busy(home)
    call_soon = busy.run.cell.system.loop.call_soon_threadsafe

    def work(actor: Keeper) -> None:
        call_soon(actor.seen.append, "callback")
        other.ref.tell_threadsafe(0, options=SendOptions())

    gate = busy.hold()
    reply = getattr(busy.ref, way)(Do(work))
    busy.ref.tell_threadsafe(1)
    loop = hold_loop(home)
    was_answered: list[bool] = []
    call_soon(lambda: was_answered.append(reply is not None and reply.done()))
    release_loop_after_thread(busy, gate, loop)
    assert busy.handled() == ["callback", 1]
    assert was_answered == [False]


def test_a_message_of_the_loop_stays_behind_appended_ones(home: ActorSystem, busy: Busy) -> None:
    gate = busy.hold()
    busy.ref.tell_threadsafe(1)
    home.block_on(busy.ref.tell(2))
    busy.ref.tell_threadsafe(3)
    dump = dump_of(home)
    gate.is_open.set()
    assert "waiting messages: 3" in dump
    assert busy.handled() == [1, 2, 3]


@pytest.mark.parametrize("ends_first", [True, False])
def test_a_message_that_meets_the_end_of_a_run_arrives_once(busy: Busy, ends_first: bool) -> None:
    run = busy.run

    class Closing(deque[Any]):
        @override
        def append(self, item: Any, /) -> None:
            if ends_first:
                run.close()
            super().append(item)
            if not ends_first:
                run.close()

    gate = busy.hold()
    run.appended = Closing()
    busy.ref.tell_threadsafe(1)
    gate.is_open.set()
    assert busy.handled() == [1]


def test_a_late_message_is_not_collected_into_a_closed_mailbox(
    home: ActorSystem, busy: Busy
) -> None:
    run = busy.run
    gate = busy.hold()

    class Late(deque[Any]):
        @override
        def append(self, item: Any, /) -> None:
            home.block_on(home.shutdown(timeout=0))
            super().append(item)
            run.close()  # as the actor's thread may do at any time

    run.appended = Late()
    ask = busy.ref.ask_threadsafe(1)
    gate.is_open.set()
    assert isinstance(ask.exception(TIMEOUT), ActorStopped)


def test_a_sender_does_not_wait_for_the_lock_of_the_run(busy: Busy) -> None:
    with busy.run._lock:
        sender = threading.Thread(target=busy.ref.tell_threadsafe, args=(1,))
        sender.start()
        sender.join(TIMEOUT)
        assert not sender.is_alive()
    assert busy.handled() == [1]


@pytest.mark.thorough
def test_many_senders_lose_nothing_while_runs_begin_and_end(
    home: ActorSystem, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(thread_run, "LINGER", 0.00001)
    busy = Busy(home)
    ref = busy.ref
    ways = (
        ref.tell_threadsafe,
        ref.ask_threadsafe,
        lambda number: home.block_on(ref.ask(number)),
        lambda number: ref.ask_threadsafe(number).result(),
        partial(ref.ask_threadsafe, timeout=TIMEOUT),
        ref.tell_threadsafe,
        lambda number: home.block_on(ref.tell(number)),
    )
    ranges = [range(start, start + 500) for start in range(0, 2000, 500)]

    def send(numbers: range) -> None:
        for number in numbers:
            ways[number % len(ways)](number)

    with concurrent.futures.ThreadPoolExecutor(len(ranges)) as senders:
        list(senders.map(send, ranges))
    handled = busy.handled()
    for numbers in ranges:
        assert [number for number in handled if number in numbers] == list(numbers)


# ---------------------------------------------------------------- what is handed back


def test_a_failure_restarts_the_actor_before_the_next_message(busy: Busy) -> None:
    gate = busy.hold()
    busy.ref.tell_threadsafe(1)
    failing = busy.ref.ask_threadsafe(Do(fail))
    busy.ref.tell_threadsafe(2)
    gate.is_open.set()
    assert isinstance(failing.exception(TIMEOUT), KeyError)
    assert busy.handled() == [1, "restart", 2]


def test_a_failure_counts_although_its_asker_has_left(
    busy: Busy, caplog: pytest.LogCaptureFixture
) -> None:
    gate = Gate()
    failing = busy.ref.ask_threadsafe(Do(lambda _: fail(gate())))
    assert gate.is_reached.wait(TIMEOUT)
    assert failing.cancel()
    gate.is_open.set()
    assert busy.handled() == ["restart"]
    assert "failed while handling" in caplog.text


def test_a_message_that_no_guard_admits_is_unhandled(home: ActorSystem, busy: Busy) -> None:
    with pytest.raises(Unhandled):
        home.block_on(busy.ref.ask(""))
    assert busy.handled() == []


def test_a_stashed_ask_is_answered_before_later_messages(busy: Busy) -> None:
    busy.do(lambda actor: actor.context.become(actor.stashing))
    stashed = busy.ref.ask_threadsafe(1)
    gate = busy.hold()
    busy.ref.tell_threadsafe(Do(lambda me: (me.context.unbecome(), me.context.unstash_all())))
    busy.ref.tell_threadsafe(2)
    gate.is_open.set()
    assert stashed.result(TIMEOUT) == 1
    assert busy.handled() == [1, 2]


def test_no_thread_reads_the_mailbox_while_its_front_changes(busy: Busy) -> None:
    busy.do(lambda actor: actor.context.become(actor.stashing))
    busy.ref.tell_threadsafe(1)

    def unstash(actor: Keeper) -> list[bool]:
        actor.context.unbecome()
        was_open = busy.run._is_open
        actor.context.unstash_all()
        return [was_open, busy.run._is_open]

    assert busy.do(unstash) == [True, False]


# ---------------------------------------------------------------- stops


@pytest.mark.parametrize(("mode", "handled"), [("graceful", [1, 2]), ("after_current", [])])
def test_a_stop_handles_or_refuses_each_appended_message(
    home: ActorSystem, busy: Busy, mode: Any, handled: list[int]
) -> None:
    gate = busy.hold()
    busy.ref.tell_threadsafe(1)
    busy.ref.tell_threadsafe(2)
    home.block_on(busy.ref.stop(mode))
    busy.ref.tell_threadsafe(3)
    gate.is_open.set()
    home.block_on(busy.ref.join())
    assert busy.seen == handled
    assert busy.seen + lost(home) == [1, 2, 3]


def test_an_urgent_stop_fails_the_running_ask_and_the_next(home: ActorSystem, busy: Busy) -> None:
    gate = Gate()
    asks = [busy.ref.ask_threadsafe(message) for message in (Do(gate), 1)]
    assert gate.is_reached.wait(TIMEOUT)
    home.block_on(busy.ref.stop("now"))
    gate.is_open.set()
    errors: list[Any] = [ask.exception(TIMEOUT) for ask in asks]
    assert [type(error) for error in errors] == [ActorStopped, ActorStopped]
    assert [error.delivered for error in errors] == [True, False]


def test_the_step_that_sends_a_message_can_still_stop_the_actor(
    home: ActorSystem, busy: Busy
) -> None:
    async def tell_and_stop() -> None:
        busy.ref.tell_nowait(1)
        assert not busy.run._has_item()
        busy.ref.stop_nowait("after_current")
        await busy.ref.join()

    home.block_on(tell_and_stop())
    assert lost(home) == [1]


@pytest.mark.parametrize(("mode", "timeout"), [("graceful", None), ("now", None), ("now", 0)])
def test_a_shutdown_does_not_take_a_waiting_thread_for_a_handler(
    home: ActorSystem, busy: Busy, mode: Any, timeout: Any, caplog: pytest.LogCaptureFixture
) -> None:
    assert "in a thread" not in dump_of(home)
    home.block_on(home.shutdown(mode, timeout=timeout))
    assert not busy.ref.is_alive
    assert caplog.text == ""


def test_a_run_takes_no_message_during_a_shutdown(home: ActorSystem, busy: Busy) -> None:
    gate = busy.hold()
    is_in_run = busy.ref.ask_threadsafe(Do(lambda _: busy.run is not None))
    system = busy.run.cell.system
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        thread.submit(home.block_on, home.shutdown(timeout=TIMEOUT))
        block_until(lambda: system.closing)
        gate.is_open.set()
    assert is_in_run.result(TIMEOUT) is False


def test_the_deadline_of_a_shutdown_leaves_a_stuck_handler_behind(
    home: ActorSystem, busy: Busy, caplog: pytest.LogCaptureFixture
) -> None:
    gate = Gate()
    stuck = busy.ref.ask_threadsafe(Do(gate))
    assert gate.is_reached.wait(TIMEOUT)
    busy.ref.tell_threadsafe(1)
    assert "runs in a thread" in dump_of(home)
    home.block_on(home.shutdown(timeout=0))
    gate.is_open.set()
    assert isinstance(stuck.exception(TIMEOUT), ActorStopped)
    assert lost(home) == [1]
    assert "still runs in a thread" in caplog.text


# ---------------------------------------------------------------- asks that end early


@pytest.mark.parametrize("timeout", [None, TIMEOUT])
def test_a_cancelled_ask_is_not_handled(home: ActorSystem, busy: Busy, timeout: Any) -> None:
    gate = busy.hold()
    ask = busy.ref.ask_threadsafe(1, timeout=timeout)
    run = busy.run
    loop = hold_loop(home)
    assert ask.cancel()
    gate.is_open.set()
    block_until(run.future.done)
    loop.is_open.set()
    assert concurrent.futures.wait([ask], TIMEOUT).done == {ask}
    assert busy.handled() == []


def test_an_ask_that_has_timed_out_is_not_handled(home: ActorSystem, busy: Busy) -> None:
    gate = busy.hold()
    with pytest.raises(AskTimeout):
        home.block_on(busy.ref.ask(1, timeout=0))
    gate.is_open.set()
    assert busy.handled() == []


def test_block_on_keeps_the_default_timeout_of_the_system() -> None:
    system = ActorSystem("runs", ask_timeout=TIMEOUT)
    deadline = Do(lambda actor: actor.context.message.deadline)
    try:
        assert system.block_on(Busy(system).ref.ask(deadline)) is not None
    finally:
        system.block_on(system.shutdown(timeout=TIMEOUT))


def test_a_cycle_of_appended_asks_is_a_deadlock(home: ActorSystem, busy: Busy) -> None:
    other = Busy(home)
    back = Do(lambda _: busy.ref.ask_threadsafe(1).result())
    with pytest.raises(Deadlock):
        busy.do(lambda _: other.ref.ask_threadsafe(back).result())


def test_a_callback_of_the_future_does_not_run_in_the_actors_thread(busy: Busy) -> None:
    gate = busy.hold()
    thread = concurrent.futures.Future[int]()
    ask = busy.ref.ask_threadsafe(Do(lambda _: threading.get_ident()))
    ask.add_done_callback(lambda _: thread.set_result(threading.get_ident()))
    gate.is_open.set()
    assert thread.result(TIMEOUT) != ask.result(TIMEOUT)


# ---------------------------------------------------------------- what a handler sees


@pytest.mark.parametrize("way", ["appended", "through the loop", "block_on"])
def test_a_handlers_message_has_its_sender_and_its_conversation(
    home: ActorSystem, busy: Busy, way: str
) -> None:
    other = Busy(home)
    note = Do(lambda me: me.seen.append(me.context.message))

    def send(actor: Keeper) -> str:
        if way == "block_on":
            home.block_on(other.ref.tell(note))
        else:
            other.ref.tell_threadsafe(note, options=None if way == "appended" else SendOptions())
        return actor.context.message.correlation_id

    conversation = busy.do(send)
    [envelope] = other.handled()
    assert envelope.sender == busy.ref
    assert envelope.correlation_id == conversation


def test_a_copied_context_keeps_the_message_of_its_handler(busy: Busy) -> None:
    envelope, variables = busy.do(lambda actor: (actor.context.message, copy_context()))
    assert busy.do(lambda actor: variables.run(lambda: actor.context.message)) is envelope


def test_variables_pass_between_the_thread_and_the_loop(home: ActorSystem, busy: Busy) -> None:
    async def set_tenant() -> None:
        TENANT.set("ann")

    async def get_tenant() -> str:
        return TENANT.get()

    busy.do(lambda _: home.block_on(set_tenant()))
    assert busy.do(lambda _: TENANT.get()) == "ann"
    busy.do(lambda _: TENANT.set("bob"))
    assert busy.do(lambda _: get_tenant()) == "bob"


def test_a_waiting_thread_keeps_no_message_alive(busy: Busy) -> None:
    message = Do(lambda _: None)
    reference = weakref.ref(message)
    busy.ref.tell_threadsafe(message)
    del message
    block_until(lambda: gc.collect(0) >= 0 and reference() is None)


# ---------------------------------------------------------------- what has no runs


def test_a_new_listener_hears_of_each_waiting_message(home: ActorSystem, busy: Busy) -> None:
    heard: list[Any] = []

    async def listen() -> None:
        home.events.subscribe(heard.append, Delivered)

    gate = busy.hold()
    busy.ref.tell_threadsafe(1)
    home.block_on(listen())
    gate.is_open.set()
    busy.ref.ask_threadsafe(2).result(TIMEOUT)
    assert [event.message for event in heard] == [1, 2]


@pytest.mark.parametrize("mailbox", [MemoryMailbox(10), MemoryMailbox(time_to_live=TIMEOUT)])
def test_a_mailbox_with_limits_has_no_runs(
    home: ActorSystem, paths: Counter[str], mailbox: MemoryMailbox
) -> None:
    assert Busy(home, mailbox=mailbox).handled() == []
    assert not paths


def test_a_middleware_sees_each_message(home: ActorSystem) -> None:
    heard: list[Any] = []

    class Listening(Middleware):
        @override
        async def on_receive(self, ctx: Any, message: Any, next_fn: Any) -> Any:
            heard.append(message)
            return await next_fn(ctx, message)

    busy = Busy(home, middlewares=[Listening()])
    busy.ref.tell_threadsafe(1)
    busy.ref.ask_threadsafe(2).result(TIMEOUT)
    assert heard[1:] == [1, 2]
