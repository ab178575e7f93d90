"""Handlers of the built-in operations, in every world and interpreter."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
from common import Refused
from worlds import World

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    Do,
    Effect,
    FailedWith,
    Message,
    Program,
    Succeeded,
    fail,
    free_ask,
    free_call,
    free_sleep,
    free_stop,
    free_tell,
    gather,
    handle,
    handler,
    on,
    perform,
    program,
    pure,
    race,
    run_free,
    scoped,
    traverse,
)
from effactor.actors import Ask, AskEphemeral, Stop, Tell
from effactor.coordination import Queue, Semaphore
from effactor.errors import NoInterpreter, Timeout
from effactor.interpreters import dry_run, step
from effactor.programs import Call, Operation, Sleep, acquire_release
from effactor.streams import stream_of


@dataclass(frozen=True)
class Double(Message[int, Refused]):
    number: int


@dataclass(frozen=True)
class Slow(Message[None]):
    pass


@dataclass(frozen=True)
class Lucky(Effect[int]):
    pass


class Doubler(Actor[Double | Slow]):
    @handler
    def double(self, message: Double) -> int:
        if message.number < 0:
            raise Refused
        return 2 * message.number

    @handler
    @program
    def slow(self, message: Slow) -> Do[None]:
        yield from free_sleep(5)


Ref = ActorRef[Any]
SOMEONE: Ref = ActorRef.at("/doubler")


def run(world: World, make: Callable[[Ref], Any]) -> Any:
    async def body(system: ActorSystem) -> Any:
        return await system.run_free(make(await system.spawn(Doubler, "doubler")))

    return world.run(body)


def logging(seen: list[str], kind: type[Operation] = Operation) -> Any:
    @program
    def log(operation: Operation) -> Do[Any]:
        seen.append(operation.describe())
        return (yield from operation)

    return handle(kind)(log)


def one_more(ask: Ask) -> Program[Any, Any]:
    return free_ask(ask.ref, Double(ask.message.number + 1))


@program
def in_block(ask: Program[Any, Any]) -> Do[Any, Any]:
    return (yield from ask)


@program
def in_fork(ask: Program[Any, Any]) -> Do[Any, Any]:
    forked = yield from ask.fork()
    return (yield from forked.join())


def first(results: Any) -> Any:
    return results[0]


SURROUNDINGS: dict[str, Callable[[Any], Any]] = {
    "alone": lambda ask: ask,
    "bind": lambda ask: ask.bind(pure),
    "block": in_block,
    "gather": lambda ask: gather([ask, pure(0)]).map(first),
    "traverse": lambda ask: traverse([0], lambda _: ask).map(first),
    "race": lambda ask: race(ask, free_sleep(9)),
    "fork": in_fork,
    "timeout": lambda ask: ask.timeout(9),
    "retry": lambda ask: ask.retry(2),
    "recovery": lambda ask: fail(Refused()).recover_with(lambda _: ask),
    "stream": lambda ask: stream_of([0]).traverse(lambda _: ask).to_list().map(first),
    "parallel stream": lambda ask: (
        stream_of([0]).traverse(lambda _: ask, concurrency=2).to_list().map(first)
    ),
    "effect handler": lambda ask: handle(Lucky)(lambda _: ask)(perform(Lucky())),
}
everywhere = pytest.mark.parametrize("surround", SURROUNDINGS.values(), ids=list(SURROUNDINGS))


@everywhere
def test_a_handler_replaces_an_ask_once(world: World, surround: Any) -> None:
    assert run(world, lambda ref: handle(Ask)(one_more)(surround(free_ask(ref, Double(1))))) == 4


@everywhere
def test_a_dry_run_has_the_replaced_ask(surround: Any) -> None:
    rewritten = handle(Ask)(one_more)(surround(free_ask(SOMEONE, Double(1))))
    assert dry_run(rewritten, answers={Double(2): 4}).outcome == Succeeded(4)


@everywhere
def test_a_handler_of_all_operations_gets_no_internal_steps(world: World, surround: Any) -> None:
    seen: list[str] = []
    assert run(world, lambda ref: logging(seen)(surround(free_ask(ref, Double(1))))) == 2
    assert [text for text in seen if text != "sleep 9 s"] == ["ask /doubler Double(number=1)"]


@everywhere
def test_a_handler_gets_the_asks_of_ephemeral_actors(world: World, surround: Any) -> None:
    rewritten = handle(AskEphemeral)(lambda ask: ask.map(str))(
        surround(free_ask(Doubler, Double(1)))
    )
    assert run(world, lambda _: rewritten) == "2"


@pytest.mark.parametrize("passing", [SURROUNDINGS["alone"], in_block, perform])
def test_only_outer_handlers_get_what_a_handler_performs(
    world: World, passing: Callable[[Ask], Program[Any, Any]]
) -> None:
    inner: list[str] = []
    outer: list[str] = []

    def make(ref: Ref) -> Any:
        asking: Program[Any, Any] = logging(inner)(free_ask(ref, Double(1)))
        return logging(outer)(handle(Ask)(passing)(handle(Ask)(one_more)(asking)))

    assert run(world, make) == 4
    assert inner == ["ask /doubler Double(number=1)"]
    assert outer == ["ask /doubler Double(number=2)"]


def test_a_handler_ends_with_its_program(world: World) -> None:
    def make(ref: Ref) -> Any:
        ask = free_ask(ref, Double(1))
        failed = handle(Ask)(one_more)(free_ask(ref, Double(-5))).attempt()
        return failed.then(gather([ask, handle(Ask)(one_more)(ask), ask]))

    assert list(run(world, make)) == [2, 4, 2]


def test_operations_and_effects_share_a_level(world: World) -> None:
    seen: list[Any] = []
    level = handle(
        on(Tell)(lambda tell: seen.append(tell.message)),
        on(Stop)(lambda stop: seen.append(stop.mode)),
        on(Sleep)(lambda sleep: seen.append(sleep.seconds)),
        on(Call)(lambda call: seen.append(call.args)),
        on(Lucky)(lambda _: free_call(int, "7")),
    )

    def make(ref: Ref) -> Any:
        steps = free_tell(ref, "hi").then(free_stop(ref)).then(free_sleep(3))
        return level(steps.then(free_call(int, "x")).then(perform(Lucky())))

    assert run(world, make) == 7
    assert seen == ["hi", "graceful", 3, ("x",)]


def test_each_attempt_of_a_retry_fails_through_the_handler(world: World) -> None:
    seen: list[str] = []
    with pytest.raises(Refused):
        run(world, lambda ref: logging(seen, Ask)(free_ask(ref, Double(-1)).retry(2)))
    assert len(seen) == 3


def test_a_handler_adds_a_timeout(world: World) -> None:
    with pytest.raises(Timeout):
        run(world, lambda ref: handle(Ask)(lambda ask: ask.timeout(1))(free_ask(ref, Slow())))


def test_an_interrupt_passes_through_the_handler(world: World) -> None:
    seen: list[str] = []
    cleaning = handle(Sleep)(lambda sleep: sleep.ensure(free_call(seen.append, "handler")))
    waiting = free_sleep(9).ensure(free_call(seen.append, "program"))
    with pytest.raises(Timeout):
        run(world, lambda _: cleaning(waiting).timeout(1))
    assert seen == ["handler", "program"]


def test_a_finalizer_keeps_the_handlers_of_the_branch_that_added_it(world: World) -> None:
    seen: list[str] = []
    branch = logging(seen)(acquire_release(pure(0), lambda _: free_sleep(2)))
    run(world, lambda _: scoped(branch.timeout(9).then(free_sleep(1))))
    assert seen == ["sleep 2 s"]


def test_a_handler_does_not_get_the_operations_of_the_asked_actor(world: World) -> None:
    seen: list[str] = []
    run(world, lambda ref: logging(seen, Sleep)(free_ask(ref, Slow(), timeout=9)))
    assert seen == []


def test_an_exception_of_the_handler_is_a_defect(world: World) -> None:
    broken = handle(Call)(lambda _: 1 // 0)(free_call(int))
    with pytest.raises(ZeroDivisionError):
        run(world, lambda _: broken.attempt())


def test_the_synchronous_interpreter() -> None:
    ask = free_ask(SOMEONE, Double(1))
    assert run_free(handle(Ask)(lambda _: 7)(ask)) == 7
    asked: object = run_free(handle(Ask)(one_more)(ask), {Ask: lambda got: got.message})
    assert asked == Double(2)
    with pytest.raises(NoInterpreter, match=r"Double\(number=2\)"):
        run_free(handle(Ask)(one_more)(ask))


def test_step_requests_the_replaced_operation() -> None:
    stepping = step(handle(Ask)(one_more)(free_ask(SOMEONE, Double(1))))
    (request,) = stepping.requests
    assert request.operation == free_ask(SOMEONE, Double(2))
    request.fail("no")
    assert stepping.outcome == FailedWith("no")


def undecorated(ask: Ask) -> Any:
    yield from ask


def untyped(function: Any, *arguments: Any) -> Any:
    return function(*arguments)


@pytest.mark.parametrize(
    ("wrong", "text"),
    [
        (lambda: untyped(handle, free_ask), "(use a class, such as Ask for free_ask)"),
        (lambda: untyped(on, free_sleep(1)), "(use its class)"),
        (lambda: untyped(handle, Program), "must be a subclass of Effect or Operation"),
        (lambda: untyped(perform, Ask), "(create an instance of it)"),
        (lambda: untyped(perform, pure(1)), "must be an instance of an Effect or Operation"),
        (lambda: handle(Ask)(undecorated), "undecorated: decorate it with @program"),
        (lambda: handle(on(Operation)(in_block), on(Ask)(in_block)), "put on(Ask) first"),
    ],
)
def test_bad_input(wrong: Callable[[], object], text: str) -> None:
    with pytest.raises(TypeError, match=re.escape(text)):
        wrong()


async def test_a_handler_that_waits_loses_no_permit_and_no_job(system: ActorSystem) -> None:
    def and_wait(operation: Operation[object]) -> Program[object]:
        return operation.tap(lambda _: free_sleep(1))

    def with_short_timeout(work: Program[object]) -> Program[object]:
        return handle(Operation)(and_wait)(work).timeout(0.5).attempt()

    permits = Semaphore(1)
    jobs = Queue[int]()
    held = with_short_timeout(permits.with_permit(pure(None)))
    assert await system.run_free(held.then(permits.available())) == 1
    await system.run_free(
        jobs.put(1).then(with_short_timeout(jobs.process(pure))).then(jobs.join().timeout(60))
    )
