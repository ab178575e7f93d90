"""What the log and the status tell about a run that has failed, and about one that has not."""

import asyncio
import logging
from collections.abc import Generator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from logging.handlers import BufferingHandler
from typing import Any

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import Engine, as_main, let_fail, process, simulated, waits

from effactor import (
    Do,
    Program,
    fail,
    free_call,
    free_run_child,
    free_sleep,
    free_wait_for_signal,
    program,
)
from effactor.errors import Failed
from effactor.programs import Again, acquire_release, bracket, first_success, free_log, scoped

FRAME = "in look_up"


@dataclass
class Denied(Exception):
    token: str = field(repr=False)


@contextmanager
def warnings_and_errors() -> Generator[list[logging.LogRecord]]:
    handler = BufferingHandler(capacity=1000)
    handler.setLevel(logging.WARNING)
    logger = logging.getLogger("effactor")
    logger.addHandler(handler)
    try:
        yield handler.buffer
    finally:
        logger.removeHandler(handler)


def failures_in(log: list[logging.LogRecord]) -> list[logging.LogRecord]:
    return [record for record in log if " has failed: " in record.getMessage()]


def printed(record: logging.LogRecord) -> str:
    return logging.Formatter().format(record)


async def look_up(key: str = "") -> None:
    if key:
        raise Denied(key[::-1])
    raise KeyError("price")


STEP = free_call(look_up)


@program
def job() -> Do[None, Any]:
    yield from STEP.refine(Exception)


@pytest.mark.parametrize(
    ("body", "level"),
    [
        (STEP.refine(Exception), "ERROR"),
        (STEP.refine(ValueError, Exception), "ERROR"),
        (STEP.refine(Exception).refine(Exception), "ERROR"),
        (STEP.refine(Exception).retry(2).on_error(free_sleep(1)), "ERROR"),
        (STEP.retry(2, on=KeyError).refine(Exception), "ERROR"),
        (STEP.refine(KeyError), "WARNING"),
        (STEP.refine(LookupError, Exception), "WARNING"),
        (STEP.refine(KeyError).refine(Exception), "WARNING"),
        (STEP.refine(Exception).refine(KeyError), "WARNING"),
    ],
)
@simulated
async def test_a_failure_is_an_error_unless_the_workflow_has_named_it(
    body: Program[Any, Any, Any], level: str
) -> None:
    main = as_main(body)
    with warnings_and_errors() as log:
        async with process(main) as durable:
            await durable.start(main(), id="r")
            await asyncio.sleep(60)
            assert FRAME in (await durable.status("r")).traceback
    [record] = log
    assert record.levelname == level
    assert FRAME in printed(record)


@pytest.mark.parametrize(
    ("body", "levels"),
    [
        (STEP.refine(Exception), ["ERROR"]),
        (first_success(STEP.refine(KeyError), STEP.refine(Exception)), ["ERROR"]),
        (STEP.refine(KeyError), []),
        (STEP.refine(Exception).attempt(), []),
        (STEP.refine(Exception).attempt().then(fail("refused")), []),
    ],
)
@simulated
async def test_a_caller_that_waits_hides_only_a_named_failure(
    body: Program[Any, Any, Any], levels: list[str]
) -> None:
    main = as_main(body)
    with warnings_and_errors() as log:
        async with process(main) as durable:
            with suppress(KeyError, Failed, ExceptionGroup):
                await durable.run(main(), id="r")
    assert [record.levelname for record in log] == levels


@simulated
async def test_a_failure_that_is_no_exception_has_no_traceback() -> None:
    main = as_main(fail("refused"))
    async with process(main) as durable:
        with pytest.raises(Failed):
            await durable.run(main(), id="r")
        assert (await durable.status("r")).traceback == ""


@simulated
async def test_a_run_that_an_operator_has_failed_keeps_its_traceback() -> None:
    main = as_main(STEP)
    async with process(main) as durable:
        with pytest.raises(KeyError):
            await let_fail(durable, main())
        assert FRAME in (await durable.status("r")).traceback


@on_every_engine
async def test_the_bug_of_a_child_is_one_error(engine: Engine) -> None:
    main = as_main(free_run_child(job(), id="child"))
    with warnings_and_errors() as log:
        async with engine.process(main, job) as durable:
            with pytest.raises(KeyError):
                await durable.run(main(), id="r")
            for run in "r", "child":
                assert FRAME in (await durable.status(run)).traceback
    [record] = [each for each in failures_in(log) if each.levelno == logging.ERROR]
    assert record.getMessage() == "the run 'child' has failed: KeyError: 'price'"
    assert FRAME in printed(record)


@on_every_engine
async def test_a_failure_after_a_restart_has_its_frames_and_no_secret(engine: Engine) -> None:
    @program
    def log_in() -> Do[None, Any]:
        yield from (
            free_call(look_up, "2retnuh").on_error(free_wait_for_signal("go")).refine(Exception)
        )

    with warnings_and_errors() as log:
        async with engine.process(log_in) as durable:
            await durable.start(log_in(), id="r")
            await waits(durable, "r", "signal 'go'")
        async with engine.process(log_in) as durable:
            await durable.signal("r", "go")
            with pytest.raises(Denied):
                await durable.result("r")
            status = await durable.status("r")
    [record] = failures_in(log)
    assert record.levelname == "ERROR"
    for text in printed(record), status.traceback:
        assert FRAME in text
        assert "hunter2" not in text


async def connect(password: str) -> None:
    raise OSError(f"postgres://ada:{password[::-1]}@db/shop is down")


async def wrap_often(key: str) -> None:
    error: Exception = Denied(key[::-1])
    for layer in range(20):
        outer = ValueError(layer)
        outer.__cause__ = error
        error = outer
    raise error


@pytest.mark.parametrize("step", [look_up, connect, wrap_often])
@pytest.mark.parametrize("ending", ["failed", "stuck", "lost"])
@simulated
async def test_no_record_and_no_traceback_shows_a_secret(step: Any, ending: str) -> None:
    call = free_call(step, "2retnuh")
    bodies: dict[str, Program[Any, Any, Any]] = {
        "failed": call.refine(Exception),
        "stuck": call,
        "lost": scoped(call.refine(Exception).fork().then(free_sleep(1))),
    }
    main = as_main(bodies[ending])
    with warnings_and_errors() as log:
        async with process(main) as durable:
            await durable.start(main(), id="r")
            await asyncio.sleep(60)
            status = await durable.status("r")
    [record] = log
    assert f"in {step.__name__}" in printed(record)
    assert "hunter2" not in printed(record) + status.traceback


@pytest.mark.thorough
@on_engines("simulated", "postgres")
async def test_the_traceback_of_a_round_outlasts_the_next_round(engine: Engine) -> None:
    @program
    def tenant() -> Do[Any, Any]:
        has_bug = yield from free_wait_for_signal("job", bool)
        return Again(job()) if has_bug else None

    with warnings_and_errors() as log:
        async with engine.process(tenant, job) as durable:
            for has_bug in True, True, False:
                await durable.signal("r", "job", has_bug, start=tenant())
            await durable.result("r")
            status = await durable.status("r")
    assert status.state == "succeeded"
    assert FRAME in status.traceback
    assert [record.levelname for record in failures_in(log)] == ["ERROR", "ERROR"]


# ------------------------------------------------------------ copies and replays


async def refund() -> None:
    pass


def with_cleanup(kind: str, work: Any, cleanup: Any) -> Any:
    acquire = free_log("info", "acquire")
    if kind == "bracket":
        return bracket(acquire, lambda _: work, lambda _: cleanup)
    if kind == "acquire_release":
        return scoped(acquire_release(acquire, lambda _: cleanup).then(work))
    if kind == "on_error":
        return work.then(fail("refused")).on_error(cleanup)
    return work.ensure(cleanup)


@pytest.mark.parametrize("kind", ["ensure", "on_error", "bracket", "acquire_release"])
@pytest.mark.parametrize("guarded", [free_call(refund), free_log("info", "next"), fail("refused")])
@simulated
async def test_a_prediction_runs_no_cleanup(guarded: Program[Any, Any, Any], kind: str) -> None:
    cleanups: list[object] = []

    @program
    def main() -> Do[None, Any]:
        with suppress(KeyError):
            yield from STEP.on_error(free_call(refund))
        cleanup = free_log("info", "clean").map(cleanups.append).then(free_call(refund))
        yield from with_cleanup(kind, guarded, cleanup).attempt()

    with warnings_and_errors() as log:
        async with process(main) as durable:
            await durable.run(main(), id="r")
    assert log == []
    assert len(cleanups) == 1


@pytest.mark.thorough
@simulated
async def test_neither_a_copy_nor_a_replay_logs_a_lost_error_again() -> None:
    @program
    def forgets() -> Do[None, Any]:
        yield from fail("lost").fork()
        yield from free_sleep(1)

    @program
    def main() -> Do[None, Any]:
        yield from scoped(forgets())
        with suppress(KeyError):
            yield from STEP.on_error(free_call(refund))
        yield from free_wait_for_signal("go")

    with warnings_and_errors() as log:
        async with process(main) as durable:
            await durable.start(main(), id="r")
            await waits(durable, "r", "signal 'go'")
        async with process(main) as durable:
            await durable.signal("r", "go")
            await durable.result("r")
    [record] = log
    assert "no program joined it" in record.getMessage()
