"""An exception that nothing catches stops a run where it is, and the four verbs; on each engine."""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from functools import wraps
from typing import Any, Final

import pytest
from durable.every_engine import on_every_engine
from lives import Engine, ticking
from waiting import eventually, until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Message,
    Program,
    free_ask,
    free_call,
    free_run_child,
    free_tell,
    free_wait_for_signal,
    gather,
    handler,
    program,
    pure,
    virtual,
)
from effactor.coordination import Limit
from effactor.durable import Durable, RunStatus
from effactor.errors import HandlerFailed, RunCancelled, RunStuck
from effactor.programs import checkpoint, step_attempt, step_key
from effactor.streams import stream_of

DOOR: Final = Limit("door", 1)


class Provider:
    """It acts once for each key, and then raises if it is down."""

    def __init__(self) -> None:
        self.down: set[str] = set()
        self.hanging: set[str] = set()
        self.calls: list[str] = []
        self.keys: dict[str, list[str]] = {}
        self.attempts: list[int] = []
        self.cancelled: list[str] = []

    def effects(self, what: str) -> int:
        return len(set(self.keys.get(what, ())))


provider = Provider()


async def act(what: str) -> str:
    provider.calls.append(what)
    provider.keys.setdefault(what, []).append(step_key())
    provider.attempts.append(step_attempt())
    if what in provider.hanging:
        try:
            await asyncio.Event().wait()
        finally:
            provider.cancelled.append(what)
    if what in provider.down:
        raise ConnectionError(what)
    return what


def step(what: str) -> Program[str]:
    return free_call(act, what)


def with_provider(test: Callable[[Engine], Coroutine[Any, Any, None]]) -> Any:
    """Run a test on each engine, with a new provider whose "book" is down."""

    @wraps(test)
    async def fresh(engine: Engine) -> None:
        Provider.__init__(provider)
        provider.down.add("book")
        await test(engine)

    return on_every_engine(fresh)


async def stuck(durable: Durable, run: str) -> RunStatus:
    async def state() -> str:
        with suppress(LookupError):  # a child may not have started
            return (await durable.status(run)).state
        return "unknown"

    await eventually(state, "stuck")
    return await durable.status(run)


@program
def order() -> Do[str]:
    yield from step("charge")
    yield from step("book").ensure(step("tidy"))
    return str((yield from free_wait_for_signal("paid")))


@program
def guarded() -> Do[str]:
    return (yield from DOOR.with_permit(step("book")))


@program
def next_in_line() -> Do[str]:
    return (yield from DOOR.with_permit(step("enter")))


# ------------------------------------------------------------ the rule, and the four verbs


@with_provider
async def test_a_bug_stops_a_run_which_takes_a_signal_and_is_resumed_with_its_key(
    engine: Engine,
) -> None:
    async with engine.process(order) as durable:
        with pytest.raises(RunStuck, match="`act` has raised ConnectionError: book") as raised:
            await durable.run(order(), id=engine.id)
        assert type(raised.value.__cause__) is ConnectionError
        await durable.signal(engine.id, "paid", 900)
    async with engine.process(order) as durable, engine.outsider() as other:
        with pytest.raises(RunStuck):
            await durable.result(engine.id)
        with pytest.raises(RunStuck) as raised:
            await other.result(engine.id)
        assert type(raised.value.__cause__) is ConnectionError
        status = await stuck(other, engine.id)
        assert status.step == "call act('book')"
        assert [status.step_key] == provider.keys["book"]
        assert "in act\n" in status.traceback
        assert "effactor_interpreters" not in status.traceback
        assert status.unread_signals == ("paid",)
        assert provider.calls == ["charge", "book"]

        provider.down.clear()
        await other.resume(engine.id)
        assert await durable.result(engine.id) == "900"
    assert provider.calls == ["charge", "book", "book", "tidy"]
    assert provider.effects("book") == 1
    assert provider.attempts == [1, 1, 2, 1]


@with_provider
async def test_fail_runs_the_finalizers_and_repeats_no_step(engine: Engine) -> None:
    async with engine.process(order) as durable:
        await durable.start(order(), id=engine.id)
        await stuck(durable, engine.id)
        await durable.fail(engine.id)
        with pytest.raises(ConnectionError):
            await durable.result(engine.id)
        with pytest.raises(ValueError, match="has ended as failed, which is final"):
            await durable.resume(engine.id)
    assert provider.calls == ["charge", "book", "tidy"]


@program
def with_bug() -> Do[int]:
    return (yield from step("charge").map(int).on_interrupt(step("refund")).ensure(step("tidy")))


@with_provider
async def test_cancel_interrupts_at_the_exception_of_a_step_or_of_the_body(engine: Engine) -> None:
    async with engine.process(order, with_bug) as durable:
        for run, call in {"step": order(), "body": with_bug()}.items():
            await durable.start(call, id=run)
            await stuck(durable, run)
            assert await durable.cancel(run)
            with pytest.raises(RunCancelled):
                await durable.result(run)
    assert provider.calls == ["charge", "book", "tidy", "charge", "refund", "tidy"]


@program
def two_steps() -> Do[None]:
    yield from step("charge")
    yield from step("book")


@program
def refunded_if_cancelled() -> Do[None]:
    yield from two_steps().on_interrupt(step("refund"))


@pytest.mark.thorough
@with_provider
async def test_only_the_cancellation_of_a_stuck_run_runs_on_interrupt(engine: Engine) -> None:
    async with engine.process(refunded_if_cancelled) as durable:
        for run in ("cancelled", "failed", "resumed"):
            await durable.start(refunded_if_cancelled(), id=run)
            await stuck(durable, run)
        provider.calls.clear()
        provider.down.clear()

        await durable.fail("failed")
        with pytest.raises(ConnectionError):
            await durable.result("failed")
        await durable.resume("resumed")
        await durable.result("resumed")
        assert provider.calls == ["book"]

        await durable.cancel("cancelled")
        with pytest.raises(RunCancelled):
            await durable.result("cancelled")
    assert provider.calls == ["book", "refund"]


@program
def waits_and_books() -> Do[None]:
    yield from free_wait_for_signal("never").on_interrupt(step("book"))


@with_provider
async def test_a_finalizer_that_raises_waits_for_resume_whatever_cancels_its_run(
    engine: Engine,
) -> None:
    async with engine.process(waits_and_books) as durable:
        await durable.start(waits_and_books(), id=engine.id)
        await engine.waits(durable, "never")
        await durable.cancel(engine.id)
        await stuck(durable, engine.id)
        with pytest.raises(RunStuck, match="its cancellation is stored"):
            await durable.cancel(engine.id)
        with pytest.raises(RunStuck):
            await durable.result(engine.id)
        assert provider.calls == ["book"]
        provider.down.clear()
        await durable.resume(engine.id)
        with pytest.raises(RunCancelled):
            await durable.result(engine.id)
    assert provider.calls == ["book", "book"]


@with_provider
async def test_a_stuck_run_keeps_its_permit_until_it_is_terminated(engine: Engine) -> None:
    async with engine.process(guarded, next_in_line) as durable:
        await durable.start(guarded(), id="first")
        assert (await stuck(durable, "first")).limits == ("door",)
        await durable.start(next_in_line(), id=engine.id)
        await engine.waits(durable, "permit of Limit 'door'")
        assert provider.calls == ["book"]
        assert await durable.terminate("first")
        assert await ticking(durable.result(engine.id)) == "enter"
        assert not await durable.terminate("first")
        assert "terminated" in (await durable.status("first")).reason


@program
def child() -> Do[None]:
    yield from free_wait_for_signal("never").on_interrupt(step("child cancelled"))


@program
def busy() -> Do[None]:
    yield from gather([free_run_child(child(), id="child"), step("work")]).ensure(step("tidy"))


@with_provider
async def test_terminate_from_another_process_cancels_the_steps_and_children_of_a_running_run(
    engine: Engine,
) -> None:
    provider.hanging.add("work")
    async with engine.process(busy, child) as durable, engine.outsider() as other:
        await durable.start(busy(), id=engine.id)
        await engine.waits(durable, "child run 'child'")
        await until(lambda: "work" in provider.calls)
        assert await other.terminate(engine.id)
        await eventually(lambda: provider.cancelled, ["work"])
        for run in (engine.id, "child"):
            with pytest.raises(RunCancelled):
                await durable.result(run)
    assert "tidy" not in provider.calls


@with_provider
async def test_a_verb_that_does_not_fit_changes_nothing_and_a_second_one_acts_once(
    engine: Engine,
) -> None:
    async with engine.process(order) as durable:
        await durable.start(order(), id=engine.id)
        await stuck(durable, engine.id)
        provider.down.clear()
        both = [durable.resume(engine.id), durable.resume(engine.id)]
        await asyncio.gather(*both, return_exceptions=True)
        await engine.waits(durable, "paid")
        for verb in (durable.resume, durable.fail):
            with pytest.raises(ValueError, match="is running, and not stuck"):
                await verb(engine.id)
    async with engine.process() as durable:  # it lacks the program
        await durable.signal(engine.id, "other")
        await stuck(durable, engine.id)
        with pytest.raises(ValueError, match="is stuck, but not at an exception"):
            await durable.fail(engine.id)
    assert provider.calls == ["charge", "book", "book", "tidy"]


@with_provider
async def test_fixed_code_continues_by_itself_and_check_lists_exceptions_apart(
    engine: Engine,
) -> None:
    @program
    def fixed_bug() -> Do[int]:
        return (yield from step("charge").map(len))

    @program
    def now_catching() -> Do[str]:
        yield from step("charge")
        with suppress(ConnectionError):
            yield from step("book")
        return "caught"

    for function, name in {fixed_bug: "with_bug", now_catching: "order"}.items():
        function.__effactor_program__.function.__name__ = name  # type: ignore[attr-defined]  # pyright: ignore[reportFunctionMemberAccess]
    async with engine.process(order, with_bug) as durable:
        for run, call in {"step": order(), "body": with_bug()}.items():
            await durable.start(call, id=run)
            await stuck(durable, run)

        async def raised() -> set[str]:
            checked = await durable.check()
            assert not checked
            return set(checked.raised)

        await eventually(raised, {"step", "body"})
    async with engine.process(fixed_bug, now_catching) as durable:
        assert await durable.result("step") == "caught"
        assert await durable.result("body") == 6
    assert provider.calls == ["charge", "book", "charge"]


async def book_after_work() -> str:
    await until(lambda: "work" in provider.calls)
    return await act("book")


@program
def both() -> Do[list[str]]:
    return (yield from gather([free_call(book_after_work), step("work").ensure(step("tidy"))]))


@with_provider
async def test_a_step_in_another_branch_is_cancelled_and_repeated_with_its_key(
    engine: Engine,
) -> None:
    provider.hanging.add("work")
    async with engine.process(both) as durable:
        await durable.start(both(), id=engine.id)
        await stuck(durable, engine.id)
        await eventually(lambda: provider.cancelled, ["work"])
        assert "tidy" not in provider.calls
        provider.down.clear()
        provider.hanging.clear()
        await durable.resume(engine.id)
        assert await durable.result(engine.id) == ["book", "work"]
    assert len(provider.keys["work"]) == 2
    assert provider.effects("work") == 1


async def charge_and_book() -> str:
    await checkpoint("charge", act, "charge")
    return await checkpoint("book", act, "book")


@program
def with_checkpoints(retries: int) -> Do[str]:
    attempt = free_call(charge_and_book).refine(ConnectionError)
    return (yield from attempt.retry(retries).or_defect())


@with_provider
async def test_a_retry_and_a_resume_continue_at_the_checkpoint_that_has_raised(
    engine: Engine,
) -> None:
    async with engine.process(with_checkpoints) as durable:
        await durable.start(with_checkpoints(1), id=engine.id)
        await stuck(durable, engine.id)
        provider.down.clear()
        await durable.resume(engine.id)
        assert await durable.result(engine.id) == "book"
    assert provider.calls == ["charge", "book", "book", "book"]
    assert provider.effects("book") == 1
    assert provider.attempts == [1, 1, 2, 3]


@program
def retries_within_a_limit() -> Do[str]:
    attempt = DOOR.with_permit(step("book").refine(ConnectionError))
    return (yield from attempt.retry(1).or_defect())


@with_provider
async def test_resume_repeats_the_last_attempt_also_after_its_finalizer(engine: Engine) -> None:
    async with engine.process(retries_within_a_limit) as durable:
        await durable.start(retries_within_a_limit(), id=engine.id)
        assert "its retry has ended with" in (await stuck(durable, engine.id)).reason
        provider.down.clear()
        await durable.resume(engine.id)
        assert await durable.result(engine.id) == "book"
    assert provider.attempts == [1, 2, 3]
    assert provider.effects("book") == 1


@program
def in_time() -> Do[str, Any]:
    return (yield from free_call(slowly_book).timeout(3))


async def slowly_book() -> str:
    await asyncio.sleep(0.05)
    return await act("book")


@with_provider
async def test_a_resumed_step_gets_its_timeout_anew(engine: Engine) -> None:
    async with engine.process(in_time) as durable:
        await durable.start(in_time(), id=engine.id)
        await stuck(durable, engine.id)
        await asyncio.sleep(3)  # the timeout of the first attempt passes
        provider.down.clear()
        await durable.resume(engine.id)
        assert await durable.result(engine.id) == "book"


# ------------------------------------------------------------ what catches, and boundaries


@program
def catching(style: str) -> Do[Any, Any]:
    book = step("book").ensure(step("tidy"))
    if style == "refine":
        return (yield from book.refine(OSError).or_else(pure("caught")))
    if style == "collect":
        return len((yield from gather([book], mode="collect")))
    if style == "stream":
        caught = yield from stream_of([1]).traverse(lambda _: book, 2).to_list().exit()
        return type(caught).__name__
    try:
        return (yield from gather([book.timeout(60), pure("other")]))
    except ConnectionError:
        if style == "except":
            return "caught"
        yield from step("refund")
        raise


@pytest.mark.thorough
@with_provider
async def test_what_would_catch_an_exception_under_run_free_catches_it(engine: Engine) -> None:
    expected = {"refine": "caught", "collect": 1, "stream": "Died", "except": "caught"}
    async with engine.process(catching) as durable:
        for style, result in expected.items():
            assert await durable.run(catching(style), id=style) == result
        with pytest.raises(RunStuck, match="has caught that and taken further steps"):
            await durable.run(catching("saga"), id="saga")
    assert provider.calls == [*["book", "tidy"] * 5, "refund"]


@program
def booking() -> Do[str]:
    return (yield from step("book"))


@program
def parent() -> Do[str]:
    try:
        return (yield from free_run_child(booking(), id="child"))
    except ConnectionError:
        return "caught"


@program
def forking() -> Do[str]:
    fiber = yield from step("book").fork()
    try:
        return (yield from fiber.join())
    except ConnectionError:
        return "caught"


@with_provider
async def test_a_child_run_and_a_fork_are_boundaries(engine: Engine) -> None:
    async with engine.process(parent, booking, forking) as durable:
        await durable.start(parent(), id=engine.id)
        await durable.start(forking(), id="forking")
        assert "with refine inside the child run" in (await stuck(durable, "child")).reason
        assert "with refine inside the fork" in (await stuck(durable, "forking")).reason
        await engine.waits(durable, "child run 'child', which is stuck")
        for run in ("child", "forking"):
            await durable.fail(run)
        assert await durable.result(engine.id) == "caught"
        assert await durable.result("forking") == "caught"


@program
def with_a_child() -> Do[None]:
    yield from gather(
        [free_run_child(child(), id="child"), free_wait_for_signal("go").then(step("book"))]
    )


@with_provider
async def test_a_stuck_run_keeps_its_child(engine: Engine) -> None:
    async with engine.process(with_a_child, child) as durable:
        await durable.start(with_a_child(), id=engine.id)

        async def waits_for_child() -> bool:
            return "child run 'child'" in (await durable.status(engine.id)).waits

        await until(waits_for_child)
        await durable.signal(engine.id, "go")
        assert (await stuck(durable, engine.id)).children == ("child",)
        assert (await durable.status("child")).state == "running"
    assert provider.calls == ["book"]


# ------------------------------------------------------------ actors


@dataclass(frozen=True)
class Credit(Message[int]):
    cents: int


class Account(Actor[Credit], persistent="account"):
    balance = 0

    @handler
    async def credit(self, message: Credit) -> int:
        if message.cents:
            await act("book")
        self.balance += message.cents
        return self.balance

    def save_state(self) -> int:
        return self.balance

    def load_state(self, state: int) -> None:
        if state and "load" in provider.down:
            raise KeyError("another shape")
        self.balance = state


@program
def crediting(how: str) -> Do[Any, Any]:
    account = virtual(Account, how)
    if how == "ask":
        yield from free_ask(account, Credit(5))
    else:
        with suppress(Exception):
            yield from free_tell(account, Credit(5))
    return (yield from free_ask(account, Credit(0)))


@program
def saga() -> Do[Any, Any]:
    try:
        return (yield from free_ask(virtual(Account, "ask"), Credit(0)))
    except Exception:
        return (yield from step("refund"))


def bank(system: ActorSystem, engine: Engine) -> Durable:
    return Durable(system, engine.where, [crediting, saga], actors=[Account], **engine.options)


@with_provider
async def test_the_exception_of_a_handler_is_held_back_after_an_ask_and_a_tell(
    engine: Engine,
) -> None:
    async with ActorSystem() as system, bank(system, engine) as durable:
        for how in ("ask", "tell"):
            with pytest.raises(RunStuck) as raised:
                await durable.run(crediting(how), id=how)
            assert type(raised.value.__cause__) is HandlerFailed
        provider.down.clear()
        for how in ("ask", "tell"):
            await durable.resume(how)
            assert await durable.result(how) == 5
    assert provider.attempts == [1, 1, 2, 2]


@with_provider
async def test_an_exception_of_load_state_reaches_no_program_and_needs_no_resume(
    engine: Engine,
) -> None:
    provider.down = set()
    async with ActorSystem() as system, bank(system, engine) as durable:
        await durable.run(crediting("ask"), id="first")
    provider.down.add("load")
    async with ActorSystem() as system, bank(system, engine) as durable:
        with pytest.raises(RunStuck, match=r"load_state .* has raised KeyError"):
            await ticking(durable.run(saga(), id=engine.id))
    provider.down.clear()
    async with ActorSystem() as system, bank(system, engine) as durable:
        assert await ticking(durable.result(engine.id)) == 5
    assert "refund" not in provider.calls


# ------------------------------------------------------------ a repair that comes late

SHORT: Final = 2  # seconds of a timeout that passes while its run is stuck


@program
def shipping() -> Do[str, Any]:
    yield from step("charge")
    if "body" in provider.down:
        raise KeyError("a bug")
    return (yield from step("ship").timeout(SHORT))


@program
def refunding(what: str) -> Do[str, Any]:
    return (yield from step("book").ensure(step(what).timeout(SHORT).attempt()))


@with_provider
async def test_a_timeout_that_begins_after_a_repair_does_not_count_from_the_exception(
    engine: Engine,
) -> None:
    provider.down.add("body")
    calls = {"fixed": shipping(), "fail": refunding("refund"), "cancel": refunding("release")}
    async with engine.process(shipping, refunding) as durable:
        for run, call in calls.items():
            await durable.start(call, id=run)
            await stuck(durable, run)
        await asyncio.sleep(SHORT)
        await durable.fail("fail")
        with pytest.raises(ConnectionError):
            await durable.result("fail")
        await durable.cancel("cancel")
        with pytest.raises(RunCancelled):
            await durable.result("cancel")
    assert provider.calls[-2:] == ["refund", "release"]
    provider.down.clear()
    async with engine.process(shipping) as durable:
        assert await durable.result("fixed") == "ship"


class OfOldLibraryError(Exception):
    pass


def call_library() -> str:
    if "library" in provider.down:
        raise OfOldLibraryError
    return "done"


@program
def with_library() -> Do[str]:
    return (yield from free_call(call_library).ensure(step("tidy")))


@pytest.mark.thorough
@with_provider
async def test_a_fix_may_remove_the_class_of_the_exception(engine: Engine) -> None:
    provider.down.add("library")
    async with engine.process(with_library) as durable:
        for run in ("resume", "cancel"):
            await durable.start(with_library(), id=run)
            await stuck(durable, run)
    provider.down.clear()
    with pytest.MonkeyPatch.context() as deployment:
        deployment.delitem(globals(), "OfOldLibraryError")
        async with engine.process(with_library) as durable:
            assert not await durable.check()
            with pytest.raises(RunStuck, match="`call_library` has raised"):
                await durable.result("resume")
            await durable.resume("resume")
            assert await durable.result("resume") == "done"
            await durable.cancel("cancel")
            with pytest.raises(RunCancelled):
                await durable.result("cancel")
    assert provider.calls == ["tidy", "tidy"]
