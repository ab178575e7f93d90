"""`NoInterpreter` ends the whole run: nothing in the program turns it into a result."""

import traceback
from collections.abc import Callable
from typing import Any

import pytest
from every_interpreter import Interpreter, dry, durable, live, simulation
from lives import as_main, let_fail, process

from effactor import (
    Died,
    Do,
    Program,
    at_least,
    bracket,
    catch,
    fail,
    free_sleep,
    gather,
    handle,
    program,
    pure,
    race,
    recurs,
    run_free,
    scoped,
    traverse,
)
from effactor.errors import NoInterpreter
from effactor.interpreters import step
from effactor.programs import Now, Operation, first_success, never
from effactor.streams import stream_of


class Unsupported(Operation[None]):
    """No interpreter has this operation."""


def synchronous(program: Program[Any, Any], answers: object = None) -> Any:
    return run_free(program)


def failed_by_an_operator(program: Program[Any, Any], answers: object = None) -> Any:
    main = as_main(program)

    async def scenario() -> Any:
        async with process(main) as runs:
            return await let_fail(runs, main())

    return simulation(scenario)


@program
def catches(refused: Program[Any, Any]) -> Do[str, Any]:
    try:
        yield from refused
    except Exception:
        return "caught"
    return "done"


@program
def catches_everything(refused: Program[Any, Any]) -> Do[str, Any]:
    try:
        yield from refused
    except BaseException:
        return "caught"
    return "done"


def waits_for_fork(refused: Program[Any, Any]) -> Program[Any, Any]:
    return refused.fork().bind(lambda fork: fork.wait())


HIDERS: dict[str, Callable[[Any], Any]] = {
    "gather": lambda p: gather([pure(1), p], mode="collect"),
    "except": catches,
    "traverse": lambda p: traverse([1, 2], lambda _: p, mode="collect"),
    "nested": lambda p: gather([gather([p, never()], mode="collect")], mode="collect"),
    "except BaseException": catches_everything,
    "exit": lambda p: p.exit(),
    "attempt": lambda p: p.refine(Exception).attempt(),
    "catch": lambda p: catch(NoInterpreter)(pure)(p.refine(NoInterpreter)),
    "retry": lambda p: p.retry(recurs(2), on=Exception).exit(),
    "race": lambda p: race(p, never()).exit(),
    "first_success": lambda p: first_success(p.refine(Exception), never()),
    "at_least": lambda p: at_least(1, p.refine(Exception), never()),
    "timeout": lambda p: p.timeout(1).exit(),
    "waited fork": waits_for_fork,
    "unjoined fork": lambda p: scoped(p.fork().then(never())).exit(),
    "uninterruptible": lambda p: gather([p, never()], mode="collect").uninterruptible(),
    "masked fork": lambda p: waits_for_fork(p).uninterruptible(),
    "finalizer": lambda p: pure(1).ensure(p.exit()).exit(),
    "handle": lambda p: handle(Now)(lambda _: 0)(p).exit(),
    "stream": lambda p: stream_of([1]).traverse(lambda _: p, 2).to_list().exit().uninterruptible(),
}

everywhere = pytest.mark.parametrize(
    "interpreter", [synchronous, live, simulation, dry, failed_by_an_operator]
)


@everywhere
@pytest.mark.parametrize("hider", HIDERS)
def test_nothing_turns_a_refusal_into_a_result_and_finalizers_still_run(
    interpreter: Interpreter, hider: str
) -> None:
    events: list[str] = []

    def say(word: str) -> Program[None]:
        return pure(word).map(events.append)

    work = HIDERS[hider](Unsupported()).then(say("continued"))
    with pytest.raises(NoInterpreter, match="does not support"):
        interpreter(bracket(pure(1), lambda _: work, lambda _: say("released")))
    assert events == ["released"]


def test_a_durable_run_is_stuck_at_a_refusal_that_its_program_would_catch() -> None:
    with pytest.raises(NoInterpreter):
        durable(catches(Unsupported()))


def test_a_refusal_shows_the_line_and_the_name_of_its_program() -> None:
    with pytest.raises(NoInterpreter) as raised:
        run_free(catches(gather([Unsupported()])).named("checkout"))
    text = "".join(traceback.format_exception(raised.value))
    assert "yield from refused" in text
    assert "in 'checkout'" in text


def test_a_refused_finalizer_keeps_the_error_of_its_program() -> None:
    error = KeyError("first")
    with pytest.raises(NoInterpreter) as raised:
        run_free(fail(error).ensure(Unsupported()))
    assert raised.value.__context__ is error


def test_a_second_refusal_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    with pytest.raises(NoInterpreter, match="support unsupported"):
        run_free(Unsupported().ensure(free_sleep(1)))
    assert "does not support sleep" in caplog.text


def test_an_interpreter_of_the_user_can_refuse_a_request() -> None:
    stepping = step(Unsupported().exit())
    refusal = NoInterpreter("this", "mine")
    stepping.requests[0].die(refusal)
    assert stepping.outcome == Died(refusal)
