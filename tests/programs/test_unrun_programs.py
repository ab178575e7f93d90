"""A program that is built is run, or else an error says what to write."""

# The programs below are wrong on purpose.
# mypy: disable-error-code="unused-awaitable"
# pyright: reportUnusedCallResult=false

import asyncio
import linecache
import re
import types
from collections.abc import AsyncIterator, Callable, Generator, Iterator
from functools import partial, wraps
from pathlib import Path
from typing import Any, override
from unittest.mock import AsyncMock, Mock

import pytest
from every_interpreter import Interpreter, dry, durable, in_every_interpreter, live, simulation
from provoked import without_source_check
from worlds import Live

from effactor import (
    Actor,
    ActorSystem,
    Do,
    Program,
    fail,
    free_ask,
    free_call,
    free_sleep,
    free_thread,
    free_uuid,
    handle,
    program,
    pure,
    run_free,
)
from effactor.durable import Durable
from effactor.errors import Failed, MissingAnswer, RunStuck
from effactor.interpreters import Simulation, dry_run, simulate
from effactor.programs import Again, Operation, free_start
from effactor.programs._structure import on_build
from effactor.streams import stream_of

AnyProgram = Program[Any, Any]

in_every_watched_interpreter = pytest.mark.parametrize("interpreter", [simulation, dry, durable])


@program
def ship(order: int) -> Do[int]:
    return (yield from pure(order))


@program
def returns_its_last_step() -> Do[Any]:
    yield from pure(None)
    return ship(1)


class Shop:
    @program
    def ship(self, order: int) -> Do[int]:
        return (yield from pure(order))

    def rows(self) -> Iterator[int]:
        yield 1

    def __call__(self) -> Iterator[int]:
        yield 1


# ------------------------------------------------------------ a result that is a program

RETURNS_A_PROGRAM = r'returns the program `ship`, and does not run it; write "return \(yield from'
NAMES_THE_WORKFLOW = rf"returns_its_last_step \(test_unrun_programs.py:\d+\) {RETURNS_A_PROGRAM}"


def without_a_system(program: AnyProgram) -> Any:
    return run_free(program)


def second_of_run_all(program: AnyProgram) -> Any:
    def scenario(sim: Simulation) -> None:
        sim.run_all([pure(1), program])

    return simulation(scenario)


def in_a_handler(program: AnyProgram) -> Any:
    class Runner(Actor[str]):
        async def on_receive(self, message: str) -> None:
            await self.context.run_free(program)

    async def scenario(sim: Simulation) -> None:
        await (await sim.system.spawn(Runner)).ask("run")

    return simulation(scenario)


RUNNERS = [live, simulation, dry, without_a_system, second_of_run_all, in_a_handler]


@pytest.mark.parametrize("run", RUNNERS)
def test_a_workflow_that_returns_a_program_is_refused(run: Callable[[AnyProgram], Any]) -> None:
    with pytest.raises(TypeError, match=NAMES_THE_WORKFLOW):
        run(returns_its_last_step().named("order"))


@pytest.mark.parametrize("run", RUNNERS)
@pytest.mark.parametrize("wrap", [Program.attempt, Program.exit, lambda p: p.attempt().exit()])
def test_attempt_and_exit_do_not_hide_that_result(
    run: Callable[[AnyProgram], Any], wrap: Callable[[AnyProgram], AnyProgram]
) -> None:
    with pytest.raises(TypeError, match=NAMES_THE_WORKFLOW):
        run(wrap(returns_its_last_step()))


@pytest.mark.parametrize("run", RUNNERS)
def test_the_result_after_again_is_checked_too(run: Callable[[AnyProgram], Any]) -> None:
    with pytest.raises(TypeError, match=RETURNS_A_PROGRAM):
        run(pure(Again(returns_its_last_step())))


def test_a_durable_run_that_returns_a_program_is_stuck_with_the_same_text() -> None:
    with pytest.raises(RunStuck, match=rf"py:\d+\) {RETURNS_A_PROGRAM}"):
        durable(returns_its_last_step())


@pytest.mark.parametrize("run", [live, simulation, dry, without_a_system])
def test_a_program_in_a_tuple_is_a_value(run: Callable[[AnyProgram], Any]) -> None:
    assert run(pure((ship(1),))) == (ship(1),)


def test_a_background_run_that_returns_a_program_is_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    live(free_start(returns_its_last_step()).then(free_sleep(0.001)))
    assert "returns the program `ship`" in caplog.text


class Clerk(Actor[str]):
    def on_receive(self, message: str) -> AnyProgram:
        return pure(ship(1)) if message == "plan" else returns_its_last_step()


def test_a_simulation_refuses_a_handler_whose_workflow_returns_a_program() -> None:
    def scenario(sim: Simulation) -> None:
        sim.run(free_ask(sim.spawn(Clerk), "ship").then(pure(None)))

    with pytest.raises(TypeError, match=NAMES_THE_WORKFLOW):
        simulation(scenario)


async def test_a_handler_may_reply_with_a_program_in_pure(system: ActorSystem) -> None:
    clerk = await system.spawn(Clerk)
    assert await clerk.ask("plan") == ship(1)


# ------------------------------------------------------------ programs that the watcher sees


with without_source_check():

    @program
    def forgets() -> Do[None]:
        ship(1)
        yield from pure(None)


with without_source_check():

    @program
    def forgets_at_the_end() -> Do[None]:
        yield from pure(None)
        ship(2)


@program
def ignores(source: AnyProgram) -> Do[None, Any]:
    yield from source


@program
def passes_on(source: AnyProgram) -> Do[Any, Any]:
    return (yield from source)


@program
def maps_to_an_operation() -> Do[None]:
    yield from pure(1).map(free_sleep)


def maps() -> AnyProgram:
    return pure(1).map(lambda order: ship(order))  # noqa: PLW0108 - `map(ship)` is refused earlier


FORGOTTEN = 'write "yield from" before it'
RETURNED = 'write "return (yield from ...)"'
MAPPED = "write bind in place of map"
IGNORED_RESULTS = [
    (ignores(returns_its_last_step()), "return ship(1)", RETURNED),
    (ignores(passes_on(returns_its_last_step())), "return ship(1)", RETURNED),
    (ignores(maps()), "return pure(1).map(lambda", MAPPED),
    (ignores(maps().named("a").or_else(pure(1))), "return pure(1).map(lambda", MAPPED),
    (maps().then(pure(1)), "return pure(1).map(lambda", MAPPED),
    (ignores(maps().ensure(pure(1))), "return pure(1).map(lambda", MAPPED),
    (pure(1).ensure(maps()), "return pure(1).map(lambda", MAPPED),
    (maps_to_an_operation(), "yield from pure(1).map(free_sleep)", MAPPED),
]


def assert_fails(interpreter: Interpreter, workflow: AnyProgram, line: str, advice: str) -> None:
    with pytest.raises(TypeError, match="that is never run") as caught:
        interpreter(workflow)
    [number] = re.findall(r"test_unrun_programs.py:(\d+)", str(caught.value))
    assert linecache.getline(__file__, int(number)).strip().startswith(line)
    assert str(caught.value).endswith(advice)


@pytest.mark.parametrize("interpreter", [simulation, dry])
def test_a_dropped_program_is_an_error_at_its_line(interpreter: Interpreter) -> None:
    assert_fails(interpreter, forgets(), "ship(1)", FORGOTTEN)
    assert_fails(interpreter, forgets_at_the_end(), "ship(2)", FORGOTTEN)


@in_every_watched_interpreter
@pytest.mark.parametrize(("workflow", "line", "advice"), IGNORED_RESULTS)
def test_an_ignored_result_is_an_error_at_its_line(
    interpreter: Interpreter, workflow: AnyProgram, line: str, advice: str
) -> None:
    way_out = 'to ignore that result on purpose, write "_ = yield from ..." in the caller'
    assert_fails(interpreter, workflow, line, f"{advice}; {way_out}")


@program
def needs_no_undo_step() -> Do[str]:
    yield from returns_its_last_step()
    return "done"


def test_an_ignored_result_does_not_make_a_live_durable_run_stuck(tmp_path: Path) -> None:
    async def run(system: ActorSystem) -> str:
        async with Durable(system, str(tmp_path / "runs.db"), [needs_no_undo_step]) as runs:
            return await runs.run(needs_no_undo_step(), id="r")

    assert Live().run(run) == "done"


@pytest.mark.parametrize("workflow", [forgets(), forgets_at_the_end()])
def test_a_dropped_program_makes_a_durable_run_stuck(workflow: AnyProgram) -> None:
    with pytest.raises(RunStuck, match=r"test_unrun_programs\.py builds the program") as stuck:
        durable(workflow)
    assert FORGOTTEN in str(stuck.value)


def test_a_dry_run_that_is_abandoned_names_it_and_stops_watching() -> None:
    with pytest.raises(MissingAnswer, match="never run"):
        dry_run(forgets().then(free_call(lambda: 1)))
    assert on_build.get() is None


def test_a_dry_run_notices_the_last_program_before_a_defect() -> None:
    with without_source_check():

        @program
        def crashes() -> Do[None]:
            yield from pure(None)
            ship(1)
            raise ValueError

    with pytest.raises(TypeError, match="never run"):
        dry_run(crashes())


@program
def binds_after_a_failure() -> Do[None, Any]:
    try:
        yield from fail("no")
    except Failed:
        yield from free_uuid().bind(lambda _: ship(1))


@program
def runs_the_results() -> Do[list[Any], Any]:
    chosen: AnyProgram = yield from returns_its_last_step()
    first = yield from chosen
    mapped: AnyProgram = yield from passes_on(maps())
    second = yield from mapped
    third = yield from maps().bind(lambda inner: inner)
    yield from pure(1).bind(ship)
    yield from pure(1).map(str).bind(lambda _: ship(1))
    _ = yield from returns_its_last_step()
    yield from binds_after_a_failure()
    yield from stream_of([1]).for_each(ship)  # effactor's own do-blocks
    return [first, second, third]


@in_every_interpreter
def test_a_result_that_is_run_later_is_not_reported(interpreter: Interpreter) -> None:
    assert interpreter(runs_the_results()) == [1, 1, 1]


# ------------------------------------------------------------ functions that would not run


@pytest.mark.parametrize(
    "function", [ship, Shop().ship, partial(ship), partial(Shop().ship), partial(Shop.ship, Shop())]
)
@pytest.mark.parametrize(
    ("taker", "advice"),
    [
        (pure(1).map, "write bind in place of map"),
        (pure(1).alt, "write lash in place of alt"),
        (pure(1).map_error, "write recover_with in place of map_error"),
        (stream_of([1]).map, "write traverse in place of map"),
        (free_call, "leave out free_call"),
        (free_thread, "leave out free_thread"),
    ],
)
def test_a_function_with_program_is_refused_where_its_program_would_not_run(
    taker: Callable[[Any], object], advice: str, function: object
) -> None:
    with pytest.raises(TypeError, match=f"ship has @program, .*; {advice}"):
        taker(function)


def test_a_wrapper_that_runs_the_program_is_accepted() -> None:
    @wraps(ship)
    def shipped(order: int) -> int:
        return run_free(ship(order))

    assert live(free_call(shipped, 1).map(shipped)) == 1


def rows() -> Iterator[int]:
    yield 1


async def async_rows() -> AsyncIterator[int]:
    yield 1


@pytest.mark.parametrize("function", [rows, async_rows, Shop().rows, partial(rows), Shop()])
@pytest.mark.parametrize("call", [free_call, free_thread])
def test_a_generator_function_is_refused_as_a_step(
    call: Callable[[Any], object], function: object
) -> None:
    with pytest.raises(TypeError, match=r"is a generator function, .*; return a list from it"):
        call(function)


@types.coroutine
def awaitable_generator() -> Generator[None, None, int]:
    yield
    return 1


@pytest.mark.parametrize(
    "function",
    [awaitable_generator, Mock(spec=rows, return_value=1), AsyncMock(return_value=1), (1).__abs__],
)
def test_other_callables_are_steps(function: Callable[[], Any]) -> None:
    assert live(free_call(function)) == 1


def test_a_step_may_return_a_generator() -> None:
    assert live(free_call(lambda: rows()).map(list)) == [1]  # noqa: PLW0108


# ------------------------------------------------------------ a program as a string


@program
def writes(spelling: Callable[[object], str]) -> Do[str]:
    return (yield from pure(spelling(free_uuid())))


SPELLINGS: list[Callable[[object], str]] = [
    str,
    format,
    "{}".format,
    "%s".__mod__,
    lambda voucher: f"{voucher}",
    lambda voucher: f"{voucher!s}",
    lambda voucher: f"{voucher:>10}",
]


@in_every_interpreter
@pytest.mark.parametrize("spelling", SPELLINGS)
def test_a_body_refuses_a_program_as_a_string(
    interpreter: Interpreter, spelling: Callable[[object], str]
) -> None:
    with pytest.raises(TypeError, match=r'is a program, not its result.*"yield from"'):
        interpreter(writes(spelling))


@in_every_interpreter
def test_a_function_in_map_is_part_of_the_body(interpreter: Interpreter) -> None:
    with pytest.raises(TypeError, match="is a program, not its result"):
        interpreter(pure(1).map(lambda _: f"{free_uuid()}"))


@in_every_interpreter
def test_a_body_may_use_repr(interpreter: Interpreter) -> None:
    assert interpreter(writes(repr)) == "free_uuid()"


def test_tests_and_scripts_may_print_a_program() -> None:
    def scenario(sim: Simulation) -> list[str]:
        return [f"{free_uuid()}", sim.run(free_call(lambda: str(free_uuid())))]

    assert simulate(scenario).value == ["free_uuid()", "free_uuid()"]
    assert f"{free_uuid()}" == "free_uuid()"


def mail(voucher: object) -> str:
    return f"your voucher is {voucher}"


async def mail_later(voucher: object) -> str:
    await asyncio.sleep(0)
    return mail(voucher)


@pytest.mark.parametrize(
    "step", [partial(free_call, mail), partial(free_call, mail_later), partial(free_thread, mail)]
)
async def test_a_step_refuses_to_format_a_program(system: ActorSystem, step: Any) -> None:
    with pytest.raises(TypeError, match="is a program, not its result"):
        await system.run_free(step(free_uuid()))


async def test_an_actor_refuses_to_format_a_program(system: ActorSystem) -> None:
    class Mailer(Actor[str]):
        def on_receive(self, message: str) -> str:
            try:
                return mail(free_uuid())
            except TypeError as error:
                return str(error)

    mailer = await system.spawn(Mailer)
    assert "is a program, not its result" in await mailer.ask("welcome")


def test_the_refusal_shows_no_argument_of_the_program() -> None:
    with pytest.raises(TypeError, match="is a program") as caught:
        live(pure(1).map(lambda _: f"{free_call(print, 'hunter2')}"))
    assert "hunter2" not in str(caught.value)


def describes(operation: Operation[Any, Any]) -> str:
    return f"got {operation}"


@program
def describes_later(operation: Operation[Any, Any]) -> Do[str]:
    return (yield from pure(f"got {operation}"))


@in_every_interpreter
@pytest.mark.parametrize("handler", [describes, describes_later])
def test_a_handler_may_print_its_operation(interpreter: Interpreter, handler: Any) -> None:
    assert interpreter(handle(Operation)(handler)(free_uuid())) == "got free_uuid()"


def test_a_function_of_run_free_may_print_its_operation() -> None:
    uuid: AnyProgram = free_uuid()
    assert simulation(lambda: run_free(uuid, {type(uuid): describes})) == "got free_uuid()"


def test_the_check_of_a_definition_runs_no_code_of_the_user() -> None:
    reads: list[str] = []

    class Lazy:
        @override
        def __getattribute__(self, name: str) -> Any:
            reads.append(name)
            return object.__getattribute__(self, name)

    settings: Any = Lazy()
    module: Any = types.ModuleType("lazy")
    module.__getattr__ = reads.append

    class Clerk(Actor[str]):
        def on_receive(self, message: str) -> None: ...

        @property
        def client(self) -> Any:
            reads.append("client")

        @program
        def serve(self) -> Do[bool]:
            settings()
            settings.reload()
            module.connect()
            self.client()
            shipment = ship(1)
            if shipment == settings:
                yield from shipment
            return True

    assert Clerk
    assert reads == []
