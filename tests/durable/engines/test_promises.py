"""The nine promises of durable workflows, and their hard parts, in virtual time."""

import asyncio
import re
import time
from dataclasses import dataclass
from operator import attrgetter
from typing import Any

import pytest
from lives import (
    DAY,
    SUSPENDED,
    Book,
    BusyError,
    Knock,
    Note,
    Read,
    as_main,
    events_of,
    let_fail,
    life,
    outsider,
    process,
    simulated,
    slow,
)

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Effect,
    Failed,
    Program,
    SendOptions,
    Timeout,
    fail,
    free_ask,
    free_call,
    free_join,
    free_log,
    free_lookup,
    free_now,
    free_random,
    free_sleep,
    free_spawn,
    free_stop,
    free_tell,
    free_uuid,
    free_wait_for_signal,
    free_watch,
    gather,
    perform,
    program,
    pure,
    race,
    virtual,
    zip_,
)
from effactor.actors import free_ask_stream
from effactor.coordination import Queue, Semaphore
from effactor.durable import Durable
from effactor.errors import (
    HandlerFailed,
    NoInterpreter,
    RunCancelled,
    RunStuck,
    RunSuspended,
    UnhandledEffect,
)
from effactor.programs import Again, step_key
from effactor.streams import every, stream_of
from effactor.topics import free_publish, topic

BOOK = virtual(Book, "b")


async def notes() -> list[str]:
    async with ActorSystem(store="shop.db") as system:
        return await system.run_free(free_ask(BOOK, Read()))


def recorder() -> tuple[list[str], Any]:
    """Return a list, and a function for `free_call` that notes its key there, and waits."""
    keys: list[str] = []

    async def call(seconds: float = 0, _label: str = "") -> int:
        keys.append(step_key())
        await asyncio.sleep(seconds)
        return len(keys)

    return keys, call


# ------------------------------------------------------------ 1 to 3: steps and their keys


@pytest.mark.search
@simulated
async def test_a_stored_step_is_not_performed_again_and_one_in_flight_keeps_its_key() -> None:
    keys, call = recorder()
    body = zip_(free_call(call).then(free_call(call)), free_call(call, 10))
    assert await life(body, 5) == SUSPENDED
    assert len(set(keys)) == 3  # equal steps have different keys
    in_flight = [key for key in keys if key.endswith("/0.1.0")]
    assert await life(body) == (3, 4)
    assert keys[3:] == in_flight
    assert await life(body) == (3, 4)  # an ended run returns its stored result
    assert len(keys) == 4


@simulated
async def test_a_pruned_id_gets_new_keys() -> None:
    keys, call = recorder()
    await life(free_call(call))
    async with outsider() as durable:
        assert await durable.prune(0) == 1
    await life(free_call(call))
    assert len(set(keys)) == 2


@pytest.mark.search
@pytest.mark.parametrize("send", [free_ask, free_tell])
@simulated
async def test_a_persistent_actor_changes_once_for_a_step_that_is_repeated(send: Any) -> None:
    body = send(BOOK, Note("a", 2)).then(free_ask(BOOK, Read()))
    assert await life(body, 1) == SUSPENDED  # a tell, too, is not done before it is handled
    assert await life(body) == ["a"]


class Keys(Actor[str]):
    def on_receive(self, message: str) -> str:
        return step_key()


@pytest.mark.parametrize("options", [None, SendOptions(priority=1)])
@simulated
async def test_a_message_without_an_id_has_the_key_of_its_step(options: Any) -> None:
    key = await life(free_ask(Keys, "key", options=options))
    assert re.fullmatch(r"r/\w{8}/0", key)


@pytest.mark.search
@pytest.mark.parametrize(("id_", "times"), [(None, 3), ("charge 7", 1)])
@simulated
async def test_a_rejected_reply_is_asked_anew_unless_the_message_has_an_id(
    id_: Any, times: int
) -> None:
    ask = free_ask(BOOK, Note("charge"), options=SendOptions(id=id_))
    with pytest.raises(BusyError):
        await life(ask.then(fail(BusyError())).retry(2))
    assert await notes() == ["charge"] * times


@dataclass(frozen=True)
class Quote(Effect[str]):
    item: str


async def _quote(effect: Quote) -> str:
    return effect.item


def _quote_later(effect: Quote) -> Program[str]:
    return free_call(slow, effect.item, 1)


@pytest.mark.parametrize("function", [attrgetter("item"), _quote, _quote_later])
@simulated
async def test_an_effect_of_handlers_is_a_step(function: Any) -> None:
    body = perform(Quote("tea")).tap(lambda _: free_sleep(10))
    await life(body, 5, handlers={Quote: function})
    assert await life(body) == "tea"


class Echo(Actor[str]):
    def on_receive(self, message: str) -> str:
        if message == "bad":
            raise ValueError(message)
        return message


@simulated
async def test_each_kind_of_step_is_stored() -> None:
    news = topic("news", str)

    @program
    def main() -> Do[Any, Any]:
        ref = yield from free_lookup("/echo")
        said = [(yield from free_ask(ref, "a")), (yield from free_ask(Echo, "b"))]
        yield from free_publish(news, "c")
        yield from free_stop(ref).then(free_join(ref)).then(free_sleep(10))
        return ref, said

    async with ActorSystem() as system, Durable(system, "shop.db", [main]) as durable:
        echo = await system.spawn(Echo, "echo")
        heard = system.messages(news)
        await durable.start(main(), id="r")
        async for message in heard:
            assert message == "c"
            break
        await asyncio.sleep(1)
        assert not echo.is_alive
    async with process(main) as durable:  # it has no such actor
        assert await durable.run(main(), id="r") == (ActorRef.at("/echo"), ["a", "b"])


@pytest.mark.search
def test_a_tell_that_is_not_handled_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        assert await life(free_tell(BOOK, Knock())) is None

    run()
    assert "tell /virtual/book/b Knock" in caplog.text
    assert "was not handled: BusyError" in caplog.text


# ------------------------------------------------------------ 4: a replay decides as the run did


@simulated
async def test_a_replay_has_the_same_winners_order_time_and_random_numbers() -> None:
    seen: list[object] = []

    @program
    def decide() -> Do[None, Any]:
        jobs = Queue[str]()
        gate = Semaphore(1)

        def work(label: str, seconds: float) -> Program[None]:
            return free_call(slow, label, seconds).bind(lambda x: gate.with_permit(jobs.put(x)))

        yield from gather([work("a", 2), work("b", 1)])
        order = yield from gather([jobs.get(), jobs.get()])
        winner = yield from race(free_call(slow, "x", 2), free_call(slow, "y", 1))
        late = yield from free_call(slow, "z", 2).timeout(1).map(str).lash(lambda _: pure("late"))
        drawn = yield from zip_(free_now(), free_random(), free_random(), free_uuid(), free_uuid())
        seen.append((order, winner, late, drawn))
        assert len(set(drawn)) == 5
        yield from free_sleep(DAY)

    await life(decide(), 60)
    await life(decide())
    first: Any = seen[0]
    assert len(seen) == 3  # the start, the new process, and the end of the sleep
    assert seen == [first] * 3
    assert first[:3] == (["b", "a"], "y", "late")


def test_a_log_line_is_silent_in_a_replay(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        caplog.clear()
        body = free_log("warning", "one").then(free_sleep(9)).then(free_log("warning", "two"))
        await life(body, 1)
        await life(body)
        assert caplog.messages == ["one", "two"]

    run()


# ------------------------------------------------------------ 5: time


@simulated
async def test_time_passes_while_the_process_is_down() -> None:
    began = time.time()
    await life(free_sleep(3 * DAY), DAY)
    await asyncio.sleep(DAY)
    await life(free_sleep(3 * DAY))
    assert time.time() - began == pytest.approx(3 * DAY, abs=0.1)


@simulated
async def test_overdue_timers_fire_in_the_order_in_which_they_were_due() -> None:
    timers = race(*(free_sleep(n).then(pure(n)) for n in (20, 10, 30)))
    body = timers.tap(lambda _: free_call(slow, "next", 5).timeout(6))  # it begins at the resume
    await life(body, 1)
    await asyncio.sleep(DAY)
    assert await life(body) == 10


@simulated
async def test_a_restart_that_lasts_longer_than_a_timeout_fires_it() -> None:
    keys, call = recorder()
    await life(free_call(call, 2).timeout(30), 1)
    await asyncio.sleep(60)
    with pytest.raises(Timeout):
        await life(free_call(call, 2).timeout(30))
    assert len(keys) == 1


# ------------------------------------------------------------ 6: shutdown and cancel


@pytest.mark.search
@simulated
async def test_a_shutdown_runs_no_finalizer_and_cancel_runs_them_as_steps() -> None:
    undo = free_ask(BOOK, Note("first")).then(free_sleep(10)).then(free_ask(BOOK, Note("second")))
    body = free_sleep(DAY).ensure(undo.attempt())
    await life(body, 1)
    assert await notes() == []
    async with outsider() as durable:
        assert await durable.cancel("r")
    assert await life(body, 1) == SUSPENDED
    assert await notes() == ["first"]
    with pytest.raises(RunCancelled, match="'r' was cancelled"):
        await life(body)
    assert await notes() == ["first", "second"]
    async with outsider() as durable:
        assert (await durable.status("r")).state == "cancelled"
        assert not await durable.cancel("r")


@pytest.mark.search
@pytest.mark.parametrize("mode", ["graceful", "now"])
@simulated
async def test_no_outcome_is_stored_while_the_system_shuts_down(mode: Any) -> None:
    main = as_main(free_ask(BOOK, Note("a", 60)))
    system = ActorSystem()
    async with Durable(system, "shop.db", [main], actors=[Book]) as durable:
        running = asyncio.ensure_future(durable.run(main(), id="r"))
        await asyncio.sleep(1)
        await system.shutdown(mode)
        with pytest.raises(RunSuspended, match="continues at the next start"):
            await running
    async with process(main) as durable:
        assert await durable.run(main(), id="r") == 1


@simulated
async def test_a_caller_that_leaves_cancels_nothing() -> None:
    main = as_main(free_call(slow, "a", 5))
    async with process(main) as durable:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(durable.run(main(), id="r"), 1)
        await asyncio.sleep(10)
        assert (await durable.status("r")).state == "succeeded"


# ------------------------------------------------------------ 7: signals


@pytest.mark.search
@simulated
async def test_signals_wait_and_are_received_once_in_order() -> None:
    def get(name: str) -> Program[Any, Timeout]:
        return free_wait_for_signal(name).timeout(0)  # it is there already

    body = free_sleep(10).then(gather([*map(get, "aba"), free_wait_for_signal("a")], concurrency=1))
    main = as_main(body)
    async with process(main) as durable:
        await durable.start(main(), id="r")
        for name, value in ("a", 1), ("b", (2,)), ("a", 3):
            await durable.signal("r", name, value)
    assert await life(body, 60) == SUSPENDED
    async with process(main) as durable, outsider() as other:
        await other.signal("r", "a")
        assert await durable.run(main(), id="r") == [1, (2,), 3, None]


@pytest.mark.parametrize("names", ["abab", "baba", "bbaa"])
@simulated
async def test_signals_of_several_names_keep_their_order_in_races(names: str) -> None:
    either = race(free_wait_for_signal("a"), free_wait_for_signal("b"))
    main = as_main(free_sleep(10).then(gather([either] * 4, concurrency=1)))
    sent = [(name, number) for number, name in enumerate(names)]
    async with process(main) as durable:
        await durable.start(main(), id="r")
        for name, number in sent:
            await durable.signal("r", name, (name, number))
        assert await durable.result("r") == sent


@pytest.mark.parametrize(("after", "result"), [(58, "Ada"), (60, "late")])
@simulated
async def test_a_signal_wins_if_it_was_stored_before_the_timeout(after: int, result: str) -> None:
    body = free_wait_for_signal("ok").timeout(60).lash(lambda _: pure("late"))
    await life(body, 1)
    await asyncio.sleep(after)
    async with outsider() as durable:
        await durable.signal("r", "ok", "Ada")
    await asyncio.sleep(DAY)
    assert await life(body) == result


@simulated
async def test_the_loser_of_a_race_takes_no_signal() -> None:
    body = (
        race(free_wait_for_signal("a"), free_sleep(1))
        .then(free_sleep(5))
        .then(free_wait_for_signal("a"))
    )
    main = as_main(body)
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await asyncio.sleep(2)
        await durable.signal("r", "a", 7)
        assert await durable.run(main(), id="r") == 7


@program
def total(so_far: int) -> Do[int | Again]:
    number = yield from free_wait_for_signal("add")
    return so_far if number is None else Again(total(so_far + number))


@simulated
async def test_again_empties_the_history_and_carries_signals_over() -> None:
    async with process(total) as durable:
        await durable.start(total(0), id="r")
    async with outsider() as durable:
        for number in 1, 2, 3:
            await durable.signal("r", "add", number)
    async with process(total) as durable:
        await asyncio.sleep(1)
        assert [event.what for event in await events_of(durable)] == ["total(6)"]
        await durable.signal("r", "add")
        assert await durable.run(total(0), id="r") == 6


# ------------------------------------------------------------ 9: values, and ends


@simulated
async def test_the_program_gets_the_decoded_value_in_the_first_run_too() -> None:
    original = [1]

    def get() -> list[int]:
        return original

    assert await life(free_call(get).map(lambda got: got is not original))


@pytest.mark.search
@pytest.mark.parametrize(
    ("body", "error", "words"),
    [
        (free_ask(BOOK, Knock()), BusyError, "0"),
        (fail("no"), Failed, "failed with <str>"),
        (free_call(int, "x"), ValueError, "invalid literal"),
        (perform(Quote("tea")), UnhandledEffect, "Quote"),
        (pure(None).map(lambda _: step_key()), RuntimeError, "free_call"),
        (free_spawn(Echo), NoInterpreter, r"virtual\(Class, id\)"),
        (stream_of({1}).to_list(), NoInterpreter, "make a stream from a list"),
        (stream_of(iter([1])).to_list(), NoInterpreter, "make a stream from a list"),
        (free_watch(BOOK), NoInterpreter, "durable run does not support watch"),
        (free_ask_stream(BOOK, Read()), NoInterpreter, r"free_ask\(Class, message\)"),
    ],
)
@simulated
async def test_a_failed_run_raises_as_run_free_does(body: Any, error: Any, words: str) -> None:
    main = as_main(body)
    for _ in "first", "joined":
        async with process(main) as durable:
            with pytest.raises(error, match=words):
                await let_fail(durable, main())
    async with outsider() as durable:
        assert (await durable.status("r")).state == "failed"


def test_what_nobody_hears_of_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    @simulated
    async def run() -> None:
        main = as_main(free_sleep(1).then(fail("no")))
        async with process(main) as durable:
            await durable.start(main(), id="r")
            await durable.signal("r", "typo")
            await asyncio.sleep(2)

    run()
    assert "the run 'r' has failed: <str>" in caplog.text
    assert "has ended without receiving [\"signal 'typo'\"]" in caplog.text


@pytest.mark.search
@pytest.mark.parametrize(
    ("work", "level", "reason"),
    [
        (fail(BusyError()), "WARNING", "BusyError"),
        (
            free_wait_for_signal("ok").timeout(1),
            "WARNING",
            "Timeout: signal 'ok' did not end within 1 s",
        ),
        (fail(HandlerFailed("/book", Read(), KeyError())), "ERROR", "KeyError"),
        (pure("x").map(int), "ERROR", "ValueError"),
    ],
)
def test_an_ordinary_failure_is_no_error_in_the_log(
    work: Program[Any, Any], level: str, reason: str, caplog: pytest.LogCaptureFixture
) -> None:
    @simulated
    async def run() -> None:
        main = as_main(free_sleep(1).then(work))
        async with process(main) as durable:
            await durable.start(main(), id="r")
            await asyncio.sleep(5)

    run()
    assert {record.levelname for record in caplog.records} == {level}
    end = "has failed:" if level == "WARNING" else "is stuck: its code has raised"
    assert f"the run 'r' {end} {reason}" in caplog.text


@pytest.mark.search
@simulated
async def test_a_stream_of_a_list_or_of_times_is_resumed() -> None:
    def note(text: str) -> Program[int, Any]:
        return free_ask(BOOK, Note(text))

    texts = every(10).take(2).flat_map(lambda n: stream_of([f"a{n}", f"b{n}"]))
    body = texts.traverse(note).to_list()
    assert await life(body, 5) is SUSPENDED
    assert await life(body) == [1, 2, 3, 4]
    assert await notes() == ["a0", "b0", "a1", "b1"]


@simulated
async def test_two_runs_cannot_share_a_semaphore() -> None:
    main = as_main(Semaphore(1, name="bank").with_permit(free_sleep(1)))
    async with process(main) as durable:
        await durable.start(main(), id="a")
        with pytest.raises(RunStuck, match=r"bank.* as the run 'a' does.*inside the program"):
            await durable.run(main(), id="b")
        await durable.run(main(), id="a")


# ------------------------------------------------------------ status and prune


@pytest.mark.search
@simulated
async def test_status_says_what_a_run_waits_for() -> None:
    body = zip_(free_wait_for_signal("ok").timeout(DAY), free_call(slow, "a", 60))
    main = as_main(body)
    async with process(main) as durable, outsider() as other:
        await durable.start(main(), id="r")
        await asyncio.sleep(1)
        status = await durable.status("r")
        assert status == await other.status("r")
    assert status.id == "r"
    assert status.program == "main()"
    assert status.state == "running"
    assert sorted(status.waits) == [
        "call slow('a', 60)",
        "signal 'ok'",
        "timer 86400.0 s, due 2000-01-02 00:00:00 UTC",
    ]


@pytest.mark.search
@simulated
async def test_prune_keeps_young_runs_and_the_replies_that_a_run_may_need() -> None:
    @program
    def note(text: str, seconds: float) -> Do[None, Any]:
        yield from free_ask(BOOK, Note(text), options=SendOptions(id=text))
        yield from free_call(slow, text, seconds)

    async with process(note) as durable:
        await durable.run(note("old", 0), id="old")
        await asyncio.sleep(1)
        await durable.start(note("needed", 9 * DAY), id="long")
        await asyncio.sleep(2 * DAY)
        await durable.run(note("young", 0), id="young")
        assert await durable.prune(DAY) == 1
        with pytest.raises(LookupError):
            await durable.status("old")
        for text in "old", "needed", "young":
            await durable.run(note(text, 0), id=f"{text} again")
    assert await notes() == ["old", "needed", "young", "old"]


@simulated
async def test_a_shared_object_is_stored_by_its_name() -> None:
    class Client:
        pass

    @program
    def main(client: Client) -> Do[Client]:
        yield from free_call(bool, client).then(free_sleep(10))
        return client

    client = Client()
    async with process(main, shared={"bank": client}) as durable:
        await durable.start(main(client), id="r")
        await asyncio.sleep(1)
    async with outsider(main) as durable:
        assert "add 'bank' to Durable(shared=...)" in str((await durable.check())["r"])
    client = Client()
    async with process(main, shared={"bank": client}) as durable:
        assert await durable.run(main(client), id="r") is client
