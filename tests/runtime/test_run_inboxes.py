"""`free_inbox` in memory: who can receive, when an inbox closes, and what its ref refuses."""

import asyncio
import gc
import pickle
import tracemalloc
from dataclasses import dataclass
from typing import Annotated, Any, Literal, NewType

import pytest
from common import refused
from every_interpreter import dry, live, simulation
from worlds import in_one_world

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    SendOptions,
    Timeout,
    free_ask,
    free_call,
    free_inbox,
    free_join,
    free_run_child,
    free_sleep,
    free_start,
    free_stop,
    free_tell,
    free_unwatch,
    free_wait_for_signal,
    free_watch,
    program,
    pure,
    race,
    run_free,
    scoped,
    zip_,
)
from effactor.actors import OpenInbox, Tell, free_ask_stream
from effactor.errors import Deadlock, MissingAnswer, Unencodable
from effactor.interpreters import dry_run, explore, simulate, step
from effactor.programs import Again, Signal, acquire_release
from effactor.streams import replies
from effactor.topics import free_subscribe, topic
from effactor_interpreters.runtime.actors import inboxes
from effactor_interpreters.runtime.system.actor_system import system_of

NOT_OWN = "an inbox belongs to the run that has opened it.*pass inbox.ref"
SOME_INBOX: ActorRef[Any] = ActorRef.at("inbox:job/job-7/3fa85f649c1e20d7")
in_memory_and_dry = pytest.mark.parametrize("interpreter", [live, simulation, dry])


@dataclass(frozen=True)
class Device:
    name: str


class Later(Actor[Any]):
    """Sends a message to a ref after a second."""

    def on_receive(self, message: tuple[ActorRef[Any], object]) -> None:
        self.context.schedule_once(1, message[1], message[0])


class Now(Actor[Any]):
    async def on_receive(self, message: tuple[ActorRef[Any], object]) -> None:
        await message[0].tell(message[1])


def dead(system: ActorSystem) -> list[object]:
    return [letter.message for letter in system.dead_letters]


def assert_nothing_is_kept(system: ActorSystem) -> None:
    assert not inboxes.inboxes_of(system_of(system))._runs
    assert len(system_of(system).coordination) == 0


@program
def echo(message: object, kind: Any = str):
    inbox = yield from free_inbox(kind)
    yield from free_tell(inbox.ref, message)
    return (yield from inbox.receive().timeout(5))


@program
def receive_from(inbox):
    return (yield from inbox.receive().timeout(5))


@program
def leave_unread(*messages):
    inbox = yield from free_inbox(str)
    for message in messages:
        yield from free_tell(inbox.ref, message)
    return inbox.ref


# ------------------------------------------------------------ receiving


@pytest.mark.parametrize("sender", [Now, Later])
async def test_an_actor_wakes_a_run(system, sender) -> None:
    actor = await system.spawn(sender)

    @program
    def job():
        inbox = yield from free_inbox(Device)
        yield from free_tell(actor, (inbox.ref, Device("d1")))
        return (yield from inbox.receive())

    assert await system.run_free(job()) == Device("d1")
    assert_nothing_is_kept(system)


@pytest.mark.parametrize("dispatcher", ["process", "thread"])
def test_an_actor_on_a_host_or_in_a_thread_wakes_a_run(dispatcher) -> None:
    async def scenario(sim):
        class Blocking(Actor[Any]):
            def on_receive(self, message):
                sim.system.block_on(message[0].tell(message[1]))

        sender = Now if dispatcher == "process" else Blocking
        actor = await sim.system.spawn(sender, dispatcher=dispatcher)

        @program
        def job():
            inbox = yield from free_inbox(str)
            yield from free_ask(actor, (inbox.ref, "d1"))
            return (yield from inbox.receive())

        return await sim.system.run_free(job())

    assert simulation(scenario) == "d1"


async def test_each_inbox_gets_its_own_messages_in_their_order(system) -> None:
    @program
    def job():
        first, second = yield from zip_(free_inbox(int), free_inbox(int))
        for number in range(6):
            yield from free_tell((first, second)[number % 2].ref, number)
        got = []
        for inbox in (second, second, first, second, first, first):
            got += [(yield from inbox.receive())]
        return got

    assert await system.run_free(job()) == [1, 3, 0, 5, 2, 4]


async def test_a_timeout_leaves_a_later_message_for_the_next_receive(system) -> None:
    later = await system.spawn(Later)

    @program
    def job():
        inbox = yield from free_inbox(str)
        yield from free_tell(later, (inbox.ref, "late"))
        with pytest.raises(Timeout, match="message in the inbox of str"):
            yield from inbox.receive().timeout(0.5)
        yield from free_sleep(1)
        return (yield from inbox.receive())

    assert await system.run_free(job()) == "late"


async def test_the_oldest_of_a_signal_and_a_message_wins_a_race(system) -> None:
    @program
    def job():
        inbox = yield from free_inbox(str)
        yield from free_tell(inbox.ref, "message")
        yield from free_call(system.signal, "stop", "signal")
        either = race(free_wait_for_signal("stop"), inbox.receive())
        return [(yield from either), (yield from either)]

    assert await system.run_free(job()) == ["message", "signal"]


async def test_a_message_of_another_class_is_logged_without_its_text(system, caplog) -> None:
    @program
    def job():
        inbox = yield from free_inbox(Device)
        yield from free_tell(inbox.ref, {"name": "secret"})
        yield from free_tell(inbox.ref, Device("d1"))
        return (yield from inbox.receive())

    assert await system.run_free(job()) == Device("d1")
    assert "set aside the message in the inbox of Device: its class is dict" in caplog.text
    assert "secret" not in caplog.text


@pytest.mark.parametrize(
    ("kind", "message"),
    [
        (Device | None, None),
        (list[Device], [Device("d1")]),
        (Literal["yes"], "yes"),
        (Annotated[int, []], 1),
        (NewType("Name", str), "ada"),
        (Any, 1),
        (None, None),
        (object, pure),
    ],
)
def test_any_annotation_can_be_the_type(kind, message) -> None:
    assert live(echo(message, kind)) == message


@pytest.mark.parametrize("kind", ["Device", Device("d1"), 5, pure, pure(1)])
def test_what_is_no_type_is_refused(kind) -> None:
    with refused("free_inbox: type must be the type of the messages"):
        free_inbox(kind)


@pytest.mark.parametrize("name", ["ref", "receive"])
def test_a_forgotten_yield_from_is_named(name) -> None:
    with pytest.raises(AttributeError, match="inbox = yield from free_inbox"):
        getattr(free_inbox(str), name)


@pytest.mark.thorough
def test_the_simulator_tries_both_orders_of_two_senders() -> None:
    def scenario(sim):
        senders = [sim.spawn(Now, name) for name in "ab"]

        @program
        def job():
            inbox = yield from free_inbox(str)
            yield from zip_(*(free_tell(each, (inbox.ref, each.name)) for each in senders))
            return [(yield from inbox.receive()), (yield from inbox.receive())]

        assert sim.run(job()) == ["a", "b"]

    assert not explore(scenario, strategy="exhaustive").ok


def test_the_simulator_names_an_inbox_to_which_nobody_sends() -> None:
    with pytest.raises(Deadlock, match="waits for a message in the inbox of Device") as raised:
        simulation(free_inbox(Device).bind(lambda inbox: inbox.receive()))
    assert "sim.signal" not in str(raised.value)


# ------------------------------------------------------------ ids


async def test_a_message_with_an_id_enters_an_inbox_once(system) -> None:
    once = SendOptions(id="grant-1")

    @program
    def job():
        first, second = yield from zip_(free_inbox(str), free_inbox(str))
        for inbox in (first, first, second):
            yield from free_tell(inbox.ref, "d1", options=once)
        with pytest.raises(ValueError, match="a different message with the id 'grant-1'"):
            yield from free_tell(first.ref, "d2", options=once)
        return (yield from zip_(first.receive(), second.receive()))

    assert await system.run_free(job()) == ("d1", "d1")
    assert not dead(system)


async def test_a_message_that_is_too_large_to_compare_cannot_have_an_id(system) -> None:
    once = SendOptions(id="grant-1")
    repeated = ["x" * (1 << 20)] * 20

    @program
    def job():
        inbox = yield from free_inbox(list)
        with pytest.raises(Unencodable, match="must be compared with its repetitions"):
            yield from free_tell(inbox.ref, repeated, options=once)
        yield from free_tell(inbox.ref, ["small"], options=once)
        yield from free_tell(inbox.ref, repeated)
        return len((yield from inbox.receive())), len((yield from inbox.receive()))

    assert await system.run_free(job()) == (1, 20)


def test_a_retry_does_not_send_a_new_inbox_under_its_old_key() -> None:
    class SlowDesk(Actor[Any], persistent="slow-desk"):
        requests = 0

        def save_state(self) -> int:
            return self.requests

        def load_state(self, state: int) -> None:
            self.requests = state

        async def on_receive(self, message: ActorRef[int]) -> None:
            self.requests += 1
            await asyncio.sleep(3 if self.requests == 1 else 0)
            await message.tell(self.requests)

    @program
    def attempt(desk):
        inbox = yield from free_inbox(int)
        yield from free_ask(desk, inbox.ref, timeout=2)
        return (yield from inbox.receive())

    async def main() -> None:
        async with ActorSystem(store="desk.db") as system:
            desk = await system.spawn(SlowDesk, "desk")
            assert await system.run_free(attempt(desk).retry(1).timeout(60)) == 2

    assert simulate(main).error is None


@pytest.mark.thorough
def test_a_run_that_opens_inboxes_for_ever_needs_no_more_memory(monkeypatch) -> None:
    monkeypatch.setattr(inboxes, "REMEMBERED_IDS", 20)

    def used() -> int:
        gc.collect()
        return tracemalloc.get_traced_memory()[0]

    @program
    def rounds(count):
        for _ in range(count):
            inbox = yield from free_inbox(str)
            yield from free_tell(inbox.ref, "d1", options=SendOptions(id="grant"))
            yield from inbox.receive()
            yield from (yield from free_inbox(str)).receive().timeout(1).attempt()
        return used()

    tracemalloc.start()
    try:
        before, after = live(rounds(100).bind(lambda n: rounds(3000).map(lambda m: (n, m))))
    finally:
        tracemalloc.stop()
    assert after - before < 3000 * 20  # less than any object for each inbox


# ------------------------------------------------------------ closing


async def test_unread_and_late_messages_are_dead_letters(system, caplog) -> None:
    ref = await system.run_free(leave_unread("first", "second"))
    assert dead(system) == ["first", "second"]
    await ref.tell("secret")
    ref.tell_nowait("fourth")
    assert dead(system) == ["first", "second", "secret", "fourth"]
    await system.run_free(leave_unread("fifth"))
    assert caplog.text.count("the run of the inbox has ended") == 1
    assert "secret" not in caplog.text
    assert_nothing_is_kept(system)


@pytest.mark.parametrize("ending", [pure(1).map(lambda n: n / 0), free_sleep(99)])
@pytest.mark.parametrize("is_child", [False, True])
async def test_an_error_or_a_cancellation_closes_the_inboxes(system, ending, is_child) -> None:
    @program
    def job():
        yield from leave_unread("unread")
        yield from ending

    with pytest.raises((ZeroDivisionError, TimeoutError)):
        async with asyncio.timeout(1):
            await system.run_free(free_run_child(job()) if is_child else job())
    assert dead(system) == ["unread"]
    assert_nothing_is_kept(system)


async def test_a_message_that_an_interrupted_receive_gives_back_is_a_dead_letter(system) -> None:
    @program
    def job():
        inbox = yield from free_inbox(str)
        reader = yield from inbox.receive().fork()
        yield from free_sleep(1)
        yield from free_tell(inbox.ref, "d1")
        yield from reader.interrupt()

    await system.run_free(job())
    assert dead(system) == ["d1"]
    assert_nothing_is_kept(system)


def test_the_unread_messages_of_a_run_that_a_shutdown_abandons_are_dead_letters() -> None:
    async def main() -> None:
        async with ActorSystem() as system:
            endless = leave_unread("unread").then(free_sleep(3600).uninterruptible())
            running = asyncio.create_task(system.run_free(endless))
            await asyncio.sleep(1)
            await system.shutdown(timeout=1)
            await asyncio.gather(running, return_exceptions=True)
        assert dead(system) == ["unread"]

    assert simulate(main).error is None


async def test_again_closes_the_inboxes_and_no_address_returns(system) -> None:
    @program
    def job(refs):
        inbox = yield from free_inbox(int)
        for ref in refs:
            yield from free_tell(ref, len(refs))
        assert (yield from inbox.receive().timeout(1).exit()).error
        return Again(job([*refs, inbox.ref])) if len(refs) < 3 else refs

    assert len(set(await system.run_free(job([])))) == 3
    assert dead(system) == [1, 2, 2, 3, 3, 3]
    assert_nothing_is_kept(system)


async def test_a_child_closes_its_own_inboxes_and_not_those_of_its_parent(system) -> None:
    @program
    def child(to_parent):
        yield from free_tell(to_parent, "from the child")
        yield from free_run_child(leave_unread("of the grandchild"))
        assert dead(system) == ["of the grandchild"]
        return (yield from echo("own"))

    @program
    def parent():
        inbox = yield from scoped(free_inbox(str).timeout(1))
        reader = yield from free_sleep(0).then(inbox.receive()).fork()
        return [(yield from free_run_child(child(inbox.ref))), (yield from reader.join())]

    assert await system.run_free(parent()) == ["own", "from the child"]


@in_memory_and_dry
@pytest.mark.parametrize("is_child", [False, True])
def test_the_last_finalizer_of_a_run_can_still_receive(interpreter, is_child) -> None:
    got = []

    @program
    def job():
        opened = []
        yield from acquire_release(pure(None), lambda _: opened[0].receive().map(got.append))
        opened.append((yield from free_inbox(str)))
        yield from free_tell(opened[0].ref, "")

    interpreter(free_run_child(job()) if is_child else job(), {str: ""})
    assert got == [""]


async def test_an_inbox_that_a_finalizer_of_a_child_opens_closes_with_that_child(system) -> None:
    @program
    def child():
        yield from acquire_release(pure(None), lambda _: leave_unread("unread"))

    assert await system.run_free(free_run_child(child()).map(lambda _: dead(system))) == ["unread"]


def test_the_ref_of_a_run_in_memory_reaches_no_run_of_another_system() -> None:
    @program
    def job(stale):
        inbox = yield from free_inbox(str)
        yield from free_tell(stale or inbox.ref, "d1")
        return inbox.ref, (yield from inbox.receive().timeout(1).attempt())

    stale, got = live(job(None))
    assert got.unwrap() == "d1"
    _, got = live(job(pickle.loads(pickle.dumps(stale))))
    assert isinstance(got.failure(), Timeout)


# ------------------------------------------------------------ refusals


@in_memory_and_dry
@pytest.mark.parametrize("hand_over", [free_run_child, lambda call: pure(Again(call))])
def test_only_the_run_that_has_opened_an_inbox_receives(interpreter, hand_over) -> None:
    @program
    def other_run(inboxes):
        yield from free_inbox(str)
        yield from receive_from(*inboxes)

    for receiver in (receive_from, lambda inbox: other_run([inbox])):
        with pytest.raises(RuntimeError, match=NOT_OWN):
            interpreter(free_inbox(str).bind(lambda inbox, to=receiver: hand_over(to(inbox))))


@pytest.mark.parametrize("begin", [free_run_child, free_start])
def test_a_dry_run_refuses_to_pass_an_inbox_to_a_run_that_would_only_send(begin) -> None:
    @program
    def sender(inbox):
        yield from free_tell(inbox.ref, "d1")

    for call in (sender, lambda inbox: sender(inbox=inbox)):
        with pytest.raises(RuntimeError, match=NOT_OWN):
            dry(free_inbox(str).bind(lambda inbox, call=call: begin(call(inbox))))


async def test_a_handler_cannot_open_an_inbox(system) -> None:
    class Waiter(Actor[Any]):
        def on_receive(self, message):
            return free_run_child(echo(message))

    with pytest.raises(RuntimeError, match=r"is an actor.*free_self\(\)"):
        await (await system.spawn(Waiter)).ask("d1")


@pytest.mark.parametrize(
    "build",
    [
        lambda ref: free_ask(ref, 1),
        lambda ref: free_ask_stream(ref, 1),
        lambda ref: replies(ref, 1),
        lambda ref: free_subscribe(topic("news", str), ref),
        free_stop,
        free_join,
        free_watch,
        free_unwatch,
    ],
)
def test_a_program_that_takes_an_inbox_for_an_actor_is_refused_when_it_is_built(build) -> None:
    with refused("is the inbox of a run", "only tell"):
        build(SOME_INBOX)


@in_one_world
async def test_the_ref_of_an_inbox_takes_only_tell(system) -> None:
    for use in [
        lambda: SOME_INBOX.ask(1),
        lambda: SOME_INBOX.ask_nowait(1),
        lambda: SOME_INBOX.ask_stream(1),
        lambda: SOME_INBOX.ask_threadsafe(1),
        SOME_INBOX.stop,
        SOME_INBOX.stop_nowait,
        SOME_INBOX.join,
        lambda: SOME_INBOX.is_alive,
        lambda: system.ask(SOME_INBOX, 1),
        lambda: system.stop(SOME_INBOX),
    ]:
        with refused("is the inbox of a run", "only tell"):
            await use()
    with pytest.raises(RuntimeError, match=r"system\.block_on\(ref\.tell\(message\)\)"):
        SOME_INBOX.tell_threadsafe(1)


async def test_a_handler_cannot_watch_an_inbox(system) -> None:
    class Watcher(Actor[Any]):
        def on_receive(self, message):
            self.context.watch(message)

    with refused("context.watch", "is the inbox of a run"):
        await (await system.spawn(Watcher)).ask(SOME_INBOX)


async def test_a_direct_tell_to_a_durable_run_needs_its_durable(system) -> None:
    text = "no open Durable with the workflow job; enter one, or let a persistent actor"
    with pytest.raises(RuntimeError, match=text):
        await system.tell(SOME_INBOX, 1)
    with pytest.raises(RuntimeError, match=text):
        SOME_INBOX.tell_nowait(1)


@pytest.mark.parametrize(
    "text", ["inbox:", "inbox:job", "inbox:job/x", "inbox:/run/x", "inbox:a/b/"]
)
def test_a_broken_address_is_refused(text) -> None:
    with pytest.raises(ValueError, match="path must look like"):
        ActorRef.at(text)


# ------------------------------------------------------------ dry runs and own interpreters


def test_a_dry_run_takes_the_message_from_the_answer_for_its_type() -> None:
    assert dry(echo(None, Device), {Device: Device("d9")}) == Device("d9")
    assert dry(echo(None, list[str]), {list: ["d9"]}) == ["d9"]
    assert dry(echo(None, Device | None), {Device: Device("d9")}) == Device("d9")
    assert dry(echo(None, Literal["a", "b"]), {str: "b"}) == "b"
    assert dry(echo(None, ActorRef[str]), {ActorRef: SOME_INBOX}) == SOME_INBOX


@pytest.mark.parametrize(("kind", "key"), [(ActorRef[str], "ActorRef"), (Any, "Any")])
def test_a_dry_run_names_the_key_of_an_inbox_if_nothing_ends_its_wait(kind, key) -> None:
    with pytest.raises(MissingAnswer, match=rf"answers=\{{{key}: \.\.\.\}}"):
        dry_run(free_inbox(kind).bind(lambda inbox: inbox.receive()))


def test_an_interpreter_of_ones_own_matches_a_tell_with_its_wait() -> None:
    stepping = step(echo("d1"))
    (opening,) = stepping.requests
    inbox = opening.operation.new_inbox("1")
    opening.answer(inbox)
    (tell,) = stepping.requests
    assert tell.operation == Tell(inbox.ref, "d1")
    tell.answer()
    _timer, wait = stepping.requests
    assert wait.operation == inbox.receive()
    assert wait.operation != opening.operation.new_inbox("2").receive()
    wait.answer("d1")
    assert stepping.outcome.value == "d1"


def test_run_free_takes_functions_for_an_inbox() -> None:
    handlers = {OpenInbox: lambda o: o.new_inbox("1"), Tell: lambda _: None, Signal: lambda _: "d1"}
    assert run_free(echo(None), handlers) == "d1"


@pytest.mark.parametrize("name", ["", "a/b", 1])
def test_an_interpreter_of_ones_own_must_give_a_usable_name(name) -> None:
    with pytest.raises((TypeError, ValueError), match="new_inbox: name must"):
        OpenInbox(str).new_inbox(name)
