"""`retry(on=...)` in each interpreter.

`tests/durable/engines/test_blocking_clients.py` has stuck runs.
"""

from typing import Any

import pytest
from every_interpreter import Interpreter, in_every_interpreter

from effactor import Do, Program, fail, free_call, program
from effactor.errors import Timeout
from effactor.programs import Died, FailedWith, never
from effactor.schedules import Schedule, recurs

errors: list[Exception] = []


def call() -> str:
    if errors:
        raise errors.pop(0)
    return "ok"


def run(interpreter: Interpreter, tested: Program[Any, Any], *raised: Exception) -> Any:
    errors[:] = raised
    return interpreter(tested, answers={call: call})


@in_every_interpreter
def test_the_named_exceptions_are_retried_without_refine(interpreter: Interpreter) -> None:
    retried = free_call(call).retry(2, on=(ConnectionError, KeyError))
    assert run(interpreter, retried, ConnectionResetError(), KeyError()) == "ok"


@in_every_interpreter
def test_the_last_defect_stays_a_defect(interpreter: Interpreter) -> None:
    retried = free_call(call).retry(1, on=ConnectionError).exit()
    ended = run(interpreter, retried, ConnectionError("first"), ConnectionError("last"))
    assert isinstance(ended, Died)
    assert ended.defect.args == ("last",)


@in_every_interpreter
def test_the_last_failure_stays_a_failure(interpreter: Interpreter) -> None:
    retried = free_call(call).refine(KeyError).retry(1, on=KeyError).exit()
    assert isinstance(run(interpreter, retried, KeyError(), KeyError()), FailedWith)
    assert errors == []


@in_every_interpreter
@pytest.mark.parametrize("source", [free_call(call), free_call(call).refine(KeyError)])
def test_other_errors_are_not_retried(interpreter: Interpreter, source: Program[str, Any]) -> None:
    with pytest.raises(KeyError):
        run(interpreter, source.retry(5, on=ConnectionError), KeyError())


@in_every_interpreter
def test_a_defect_that_does_not_match_gets_a_note_with_both_classes(
    interpreter: Interpreter,
) -> None:
    namesake = type("ConnectionError", (OSError,), {"__module__": "client"})
    words = r"on=ConnectionError does not match its class, client\.ConnectionError"
    with pytest.raises(OSError, match=words):
        run(interpreter, free_call(call).retry(5, on=ConnectionError), namesake())
    with pytest.raises(OSError, match=r"write .retry\(..., on=client\.ConnectionError\)"):
        run(interpreter, free_call(call).retry(5), namesake())


@in_every_interpreter
def test_a_failure_that_is_no_exception_is_not_retried(interpreter: Interpreter) -> None:
    retried = free_call(call).then(fail("no")).retry(5, on=Exception).exit()
    assert run(interpreter, retried) == FailedWith("no")


@in_every_interpreter
def test_a_timeout_is_retried_if_it_is_named(interpreter: Interpreter) -> None:
    attempt = free_call(call).refine(KeyError).lash(lambda _: never()).timeout(0.5)
    assert run(interpreter, attempt.retry(3, on=Timeout), KeyError()) == "ok"


@in_every_interpreter
def test_the_schedule_gets_the_exception(interpreter: Interpreter) -> None:
    schedule: Schedule[object] = recurs(5).while_(lambda error: str(error) == "busy")
    retried = free_call(call).retry(schedule, on=ConnectionError)
    with pytest.raises(ConnectionError, match="gone"):
        run(interpreter, retried, ConnectionError("busy"), ConnectionError("gone"))


@program
def with_fallback() -> Do[str]:
    try:
        return (yield from free_call(call).retry(1, on=ConnectionError).ensure(free_call(str)))
    except ConnectionError:
        return "fallback"


@in_every_interpreter
def test_a_block_catches_the_last_defect(interpreter: Interpreter) -> None:
    assert run(interpreter, with_fallback(), ConnectionError(), ConnectionError()) == "fallback"


@pytest.mark.parametrize("on", [(), [KeyError], KeyError(), (KeyError, int)])
def test_anything_but_exception_classes_is_refused(on: Any) -> None:
    with pytest.raises(TypeError, match=r"retry: on: .*exception class"):
        _ = free_call(call).retry(1, on=on)
