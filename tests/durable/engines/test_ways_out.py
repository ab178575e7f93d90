"""Each cause of a stuck run against `resume`, `fail`, `cancel` and a deployed fix.

The expected cells of the common causes are read from the table in the manual. For the rare causes,
the run's reason must name the ways out. On a real engine, all cells run side by side, in the same
three processes.
"""

import asyncio
import sys
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from functools import partial
from operator import attrgetter
from pathlib import Path
from types import ModuleType
from typing import Any, Final, NamedTuple
from unittest.mock import AsyncMock, Mock

import pytest
from durable.engines import stuck_orders
from durable.engines.stuck_orders import (
    CAUSES,
    RARE_ROWS,
    SHOP,
    TOO_LARGE,
    Account,
    Depot,
    Dispatcher,
    Place,
    Release,
    Weigh,
    book,
    call_of,
    hold_queue,
    is_broken,
    order,
    parent,
    print_book,
    retired_order,
    unlisted,
    wait_for_ever,
    weigh,
)
from durable.every_engine import on_every_engine
from fragments import DOCS
from lives import Engine, as_main, engine_of, let_fail, simulated, ticking
from temporal_node import TemporalNode
from waiting import until

from effactor import (
    Do,
    free_call,
    free_run_child,
    free_sleep,
    free_wait_for_signal,
    gather,
    program,
    pure,
)
from effactor.durable import Durable
from effactor.errors import RunStuck, Unencodable
from effactor.programs import Again
from effactor_interpreters.durable.machine.held_exceptions import CodeMismatch
from effactor_interpreters.durable.pages.actions import read_previews
from effactor_interpreters.durable.pages.one_run import read_record
from effactor_interpreters.durable.performing.run_steps import PermitStep
from effactor_interpreters.durable.records.damage import StoredDifference
from effactor_interpreters.durable.records.programs import Programs
from effactor_interpreters.durable.records.steps import DurableStep, origin_of
from effactor_interpreters.durable.sql.crash_isolation import MAX_ATTRIBUTED_CRASHES
from effactor_interpreters.durable.sql.engine import SqlEngine
from effactor_interpreters.durable.sql.run_ownership import _with_mismatch
from effactor_interpreters.fibers.outcomes import WorkflowRefused
from effactor_interpreters.storage.transactions import execute
from effactor_interpreters.storage.values import Values

VERBS: Final = ("resume", "fail", "cancel")
SHIPPED: Final = ["charge", "ship"]
REFUNDED: Final = ["charge", "refund"]
SUSPENDED_IN_STEP: Final = ("crashes", "cleanup-crashes", "no-handler")
AFTER_CHECKPOINT: Final = ("checkpoint", "new-checkpoint")


def all_rows() -> dict[str, dict[str, str]]:
    """Map each cause in the manual, and each rare cause, to its cells, by verb."""
    page = (DOCS / "durable/stuck-runs.md").read_text(encoding="utf-8")
    table = page.partition("### The way out of each stuck run\n\n")[2].partition("\n\n")[0]
    rows = [line.strip("| ").split(" | ") for line in table.splitlines()[2:]]
    rows += [[cause, *cells] for cause, cells in RARE_ROWS.items()]
    return {cause: dict(zip((*VERBS, "fix"), cells, strict=True)) for cause, *cells in rows}


ROWS: Final = all_rows()


def row_of(name: str) -> str:
    [row] = [row for row in ROWS if row.startswith(CAUSES[name].row)]
    return row


class Cell(NamedTuple):
    """The order that gets stuck for the cause *name*, and then gets *verb*."""

    name: str
    verb: str

    @property
    def run(self) -> str:
        return f"{self.name}.{self.verb}"

    def expected(self, verb: str = "") -> str:
        return ROWS[row_of(self.name)][verb or self.verb]


def cells_of(name: str) -> list[Cell]:
    """A refused verb needs no order of its own: it is tried on the one that waits for the fix."""
    cells = [Cell(name, verb) for verb in (*VERBS, "fix")]
    return [cell for cell in cells if cell.expected() != "refused"]


@asynccontextmanager
async def deployed(engine: Engine, release: Release) -> AsyncGenerator[Durable]:
    SHOP.release = release
    programs: list[Any] = [order, parent, print_book, hold_queue, wait_for_ever]
    actors: list[Any] = [Account, Dispatcher]
    handlers: dict[type[Any], Any] = {}
    with pytest.MonkeyPatch.context() as patch:
        if release == "broken":
            patch.delattr(stuck_orders, "Voucher")
            patch.delattr(stuck_orders, "SoldOutError")
        else:
            programs += [unlisted, retired_order]
            actors.append(partial(Depot, "Oslo"))
            handlers[Weigh] = weigh
        async with engine.process(*programs, actors=actors, handlers=handlers) as durable:
            yield durable


async def state_at_rest(durable: Durable, run: str) -> str:
    with suppress(Exception):
        await durable.result(run)
    return (await durable.status(run)).state


async def start(durable: Durable, cell: Cell) -> None:
    call = call_of(cell.name, cell.run)
    if SHOP.place == "child":
        await durable.start(parent(cell.name, cell.run), id=f"parent of {cell.run}")
    elif SHOP.place == "round":
        await durable.signal(cell.run, "job", start=call)
    else:
        await durable.start(call, id=cell.run)
    await until(lambda: bool(SHOP.books[cell.run]))


async def cancel(durable: Durable, run: str) -> bool:
    """A child is cancelled through its parent, which has to answer for it."""
    return await durable.cancel(f"parent of {run}" if SHOP.place == "child" else run)


async def check_preview(durable: Durable, cell: Cell) -> None:
    """The command and the page must announce what each verb does."""
    if not isinstance(durable._engine, SqlEngine):
        return
    database = engine_of(durable).database
    record = await read_record(database, cell.run)
    for verb in VERBS:
        [preview] = await read_previews(database, verb, [record])
        assert bool(preview.refusal) == (cell.expected(verb) == "refused"), preview
        assert preview.has_to_wait == (cell.expected(verb) == "waits"), preview


async def start_earlier(durable: Durable, cell: Cell) -> None:
    async def is_ready() -> bool:
        if cell.name in AFTER_CHECKPOINT:
            return bool(SHOP.attempts[f"{cell.run} has a checkpoint"])
        if cell.name in SUSPENDED_IN_STEP:
            return bool(SHOP.attempts[cell.run])
        return "signal 'deployed'" in (await durable.status(cell.run)).waits

    if CAUSES[cell.name].is_from_earlier:
        await start(durable, cell)
        await until(is_ready, interval=0.2)


async def get_stuck(durable: Durable, cell: Cell) -> None:
    if not CAUSES[cell.name].is_from_earlier:
        await start(durable, cell)
    elif cell.name not in {*SUSPENDED_IN_STEP, *AFTER_CHECKPOINT, "unusable-signal"}:
        await durable.signal(cell.run, "deployed")

    async def is_stuck() -> bool:
        return (await durable.status(cell.run)).state != "running"

    await until(is_stuck, interval=0.5)
    status = await durable.status(cell.run)
    assert CAUSES[cell.name].reason in status.reason
    assert status.state == "stuck"
    if row_of(cell.name) in RARE_ROWS:
        check_named_ways_out(cell, status.reason)


def check_named_ways_out(cell: Cell, reason: str) -> None:
    """The manual leaves it to the reason of a rare cause to say which verbs take effect."""
    assert ("resume" in reason) == (cell.expected("resume") != "refused"), reason
    offers_cancel = "cancel or terminate" in reason
    assert offers_cancel == (cell.expected("cancel") != "waits"), reason
    if offers_cancel and cell.expected("resume") == "refused":
        assert "fixed code continues the run" in reason, reason


async def use_verb(durable: Durable, cell: Cell) -> None:
    run = cell.run
    attempts = SHOP.attempts[run]
    if cell.verb == "fix":
        await check_preview(durable, cell)
        for verb in VERBS:
            if cell.expected(verb) == "refused":
                with pytest.raises(ValueError, match=f"{verb}: the run '{run}' .*stuck"):
                    await getattr(durable, verb)(run)
        return
    if cell.expected() == "waits":
        for _ in range(2):
            with pytest.raises(RunStuck, match="cancellation is stored, but has to wait") as raised:
                await cancel(durable, run)
            assert CAUSES[cell.name].reason in raised.value.reason
            await state_at_rest(durable, f"parent of {run}" if SHOP.place == "child" else run)
        return
    if cell.verb == "cancel":
        assert await cancel(durable, run)
    else:
        await getattr(durable, cell.verb)(run)
    if cell.expected() == "repeats the step":
        await until(lambda: SHOP.attempts[run] > attempts)
        assert await state_at_rest(durable, run) == "stuck"
        return

    async def has_ended() -> bool:
        return (await durable.status(run)).state not in {"running", "stuck"}

    await until(has_ended, interval=0.5)
    state = (await durable.status(run)).state
    ends = {
        "cleans up": ("failed" if cell.verb == "fail" else "cancelled", REFUNDED),
        "skips that cleanup": ("failed", ["charge"]),
        "drops the message": ("succeeded", SHIPPED),
        "makes the new calls": ("succeeded", SHIPPED),
    }
    assert (state, SHOP.books[run]) == ends[cell.expected()]
    assert not await durable.cancel(run)


def is_left_stuck(cell: Cell) -> bool:
    return cell.verb == "fix" or cell.expected() in {"waits", "repeats the step"}


async def check_still_stuck(durable: Durable, cell: Cell) -> None:
    if is_left_stuck(cell):
        assert await state_at_rest(durable, cell.run) == "stuck"
        assert SHOP.books[cell.run] == (SHIPPED if CAUSES[cell.name].result else ["charge"])


async def finish(durable: Durable, cell: Cell) -> None:
    if not is_left_stuck(cell):
        return
    cause = CAUSES[cell.name]
    if cell.expected("fix") == "needs `resume`":
        assert await state_at_rest(durable, cell.run) == "stuck"
        await durable.resume(cell.run)

    async def has_ended() -> bool:
        return (await durable.status(cell.run)).state not in {"running", "stuck"}

    await until(has_ended, interval=0.5)
    state = (await durable.status(cell.run)).state
    is_cancelled = cell.verb == "cancel"
    if cause.result is not None:
        assert SHOP.books[cell.run] == SHIPPED
        assert state == "succeeded" or (is_cancelled and state == "cancelled")
    elif cause.refunding is not None:
        assert SHOP.books[cell.run] == REFUNDED
        assert state == "failed" or (is_cancelled and state == "cancelled")
    else:
        assert SHOP.books[cell.run] == (REFUNDED if is_cancelled else SHIPPED)
        assert state == ("cancelled" if is_cancelled else "succeeded")


async def side_by_side(
    phase: Callable[[Durable, Cell], Awaitable[None]], durable: Durable, cells: list[Cell]
) -> None:
    tasks = {cell.run: asyncio.ensure_future(phase(durable, cell)) for cell in cells}
    with suppress(TimeoutError):
        await until(lambda: all(task.done() for task in tasks.values()))
    wrong: list[str] = []
    for run, task in tasks.items():
        if task.cancel():
            wrong.append(f"{run} hangs: {await durable.status(run)}")
        elif task.exception():
            wrong.append(f"{run}: {task.exception()!r}")
    assert not wrong, "\n".join([phase.__name__, *wrong])


async def check_cells(engine: Engine, names: list[str], place: Place = "alone") -> None:
    SHOP.reset(place)
    cells = [cell for name in names for cell in cells_of(name)]
    async with deployed(engine, "earlier") as durable:
        await side_by_side(start_earlier, durable, cells)
    async with engine.outsider() as web:
        for cell in cells:
            if cell.name == "unusable-signal":
                await web.signal(cell.run, "deployed", stuck_orders.Voucher())
            if "crashes" in cell.name:
                sql = "UPDATE effactor_runs SET strikes = $1 WHERE id = $2"
                strike = partial(execute, sql, MAX_ATTRIBUTED_CRASHES, cell.run)
                await engine_of(web).database.write(strike)
    async with deployed(engine, "broken") as durable:
        await ticking(durable.run(hold_queue(), id="holder"))
        for phase in (get_stuck, use_verb, check_still_stuck):
            await side_by_side(phase, durable, cells)
    async with deployed(engine, "fixed") as durable:
        await side_by_side(finish, durable, cells)


ON_SQL: Final = [name for name, cause in CAUSES.items() if cause.engine != "temporal"]
ON_TEMPORAL: Final = [name for name, cause in CAUSES.items() if cause.engine != "sql"]


def in_batches(names: list[str]) -> pytest.MarkDecorator:
    """The gate has one cause for each row, and the campaign has the others."""
    one_of_each_row = {row_of(name): name for name in reversed(names)}
    in_gate = sorted({*one_of_each_row.values(), "large-child", "unlisted-child"})
    others = [name for name in names if name not in in_gate]
    batches = [
        pytest.param(in_gate, id="each-row", marks=pytest.mark.process),
        pytest.param(others[::2], id="more", marks=pytest.mark.campaign),
        pytest.param(others[1::2], id="the-rest", marks=pytest.mark.campaign),
    ]
    return pytest.mark.parametrize("names", batches)


def test_each_row_of_the_reference_has_a_cause() -> None:
    assert {row_of(name) for name in CAUSES} == ROWS.keys()


@pytest.mark.search
@pytest.mark.parametrize("name", ON_SQL)
@simulated
async def test_each_verb_does_what_the_reference_says(name: str) -> None:
    await check_cells(Engine("shop.db", {}), [name])


@pytest.mark.campaign
@pytest.mark.parametrize("place", ["child", "fork", "round"])
@pytest.mark.parametrize("name", ON_SQL)
@simulated
async def test_each_verb_does_so_in_other_places(name: str, place: Place) -> None:
    await check_cells(Engine("shop.db", {}), [name], place)


@in_batches(ON_SQL)
async def test_each_verb_does_so_on_postgres(names: list[str], postgres_url: str) -> None:
    await check_cells(Engine(postgres_url, {}), names)


@in_batches(ON_TEMPORAL)
def test_each_verb_does_so_on_temporal(
    names: list[str], temporal_server: TemporalNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    from effactor_interpreters.durable.temporal import decider, limits, step_activity, worker

    outcome_of = step_activity.StepActivity._outcome_of

    async def with_faults(self: Any, step: DurableStep, checkpoints: Any) -> Any:
        # An activity that ends without a result counts as the loss of its worker.
        if is_broken() and "call_scanner" in step.text:
            SHOP.attempts[origin_of(step.key).run] += 1
            raise MemoryError
        # The other causes need the store, so only this step does without it.
        if is_broken() and isinstance(step.operation, PermitStep):
            raise limits.no_store_error(step.operation)
        return await outcome_of(self, step, checkpoints)

    monkeypatch.setattr(step_activity.StepActivity, "_outcome_of", with_faults)
    monkeypatch.setattr(decider, "_MAX_CHILDREN", 2)
    monkeypatch.setattr(worker, "LARGEST_PAYLOAD", 8_000)
    engine = Engine(temporal_server.url_in_new_namespace(), {"store": tmp_path / "shop.db"})
    asyncio.run(check_cells(engine, names))


@pytest.mark.parametrize(("living", "verbs"), [({"old", "new"}, "cancel"), ({"new"}, "")])
def test_a_verb_acts_as_long_as_one_worker_would_obey_it(living: set[str], verbs: str) -> None:
    at_step = StoredDifference(misfit="no outcome", misfit_by="old", verbs="cancel")
    stored = _with_mismatch(at_step.dumps(), CodeMismatch("r", "does not fit"), "new", living)
    assert stored.verbs == verbs


def import_late_error() -> Any:
    if "late_library" not in sys.modules:
        module = sys.modules["late_library"] = ModuleType("late_library")
        vars(module)["Late"] = type("Late", (OSError,), {"__module__": "late_library"})
    return sys.modules["late_library"].Late


async def raise_late_error() -> None:
    raise import_late_error()


@program
def sell_with_late_import() -> Do[None, Any, Any]:
    yield from free_call(book, "r", "charge")
    try:
        yield from free_call(raise_late_error).refine(OSError)
    except OSError as error:
        yield from free_wait_for_signal("go")
        yield from free_call(book, "r", "ship" if isinstance(error, import_late_error()) else "?")
    yield from free_wait_for_signal("delivered")


@pytest.mark.parametrize("verb", ["resume", "cancel"])
@simulated
async def test_a_run_that_is_stuck_at_a_late_import_can_be_resumed_or_cancelled(verb: str) -> None:
    SHOP.reset()
    main = as_main(sell_with_late_import().on_error(free_call(book, "r", "refund")))
    engine = Engine("shop.db", {}, id="r")
    await engine.suspend(main)
    del sys.modules["late_library"]
    async with engine.process(main) as durable:
        await durable.signal("r", "go")
        with pytest.raises(RunStuck, match="late_library was imported"):
            await durable.result("r")
        with pytest.raises(ValueError, match="not at an exception"):
            await durable.fail("r")
        await getattr(durable, verb)("r")
        await durable.signal("r", "delivered")
        state = await state_at_rest(durable, "r")
    expected = ("succeeded", "ship") if verb == "resume" else ("cancelled", "refund")
    assert (state, SHOP.books["r"][-1]) == expected


# ---------------------------------------------------------------- refused steps and calls


@simulated
async def test_the_program_of_children_that_have_ended_may_be_retired() -> None:
    children = free_run_child(print_book(1)).then(free_run_child(print_book(2)))
    main = as_main(children.then(free_wait_for_signal("go")))
    engine = Engine("shop.db", {}, id="r")
    async with engine.process(main, print_book) as durable:
        await durable.start(main(), id="r")
        await engine.waits(durable, "signal 'go'")
    assert await engine.finish(main, signals="go") is None


@program
def suppressing(body: Any) -> Do[None, Any]:
    with suppress(Exception):
        yield from body


CATCHES: Final[dict[str, Callable[[Any], Any]]] = {
    "except": suppressing,
    "exit": lambda body: body.exit(),
    "refine": lambda body: body.timeout(5).refine(Exception).attempt(),
    "collect": lambda body: gather([body, body], mode="collect"),
}


@pytest.mark.parametrize("catch", CATCHES)
@pytest.mark.parametrize(
    ("step", "words"),
    [
        (free_run_child(unlisted()), "free_run_child: unlisted is not among the programs"),
        (free_run_child(print_book(TOO_LARGE)), "child run print_book.*cannot be stored.*1 MiB"),
        (free_call(lambda: 1), "needs a named function.*lambda"),
        (free_call(attrgetter("real"), 1), "needs a named function"),
        (free_call(bool, object()), "values as its arguments.*shared="),
        (free_call(partial(Mock(), 1)), "autospec=True"),
        (free_call(AsyncMock(), object()), "values as its arguments"),
    ],
)
@simulated
async def test_a_workflow_cannot_catch_the_refusal_of_a_step(
    step: Any, words: str, catch: str
) -> None:
    main = as_main(CATCHES[catch](step))
    async with Engine("shop.db", {}).process(main, print_book) as durable:
        with pytest.raises(RunStuck, match=words):
            await durable.run(main(), id="r")


@pytest.mark.parametrize("verb", ["fail", "cancel"])
@pytest.mark.parametrize(
    "name",
    ["large-child", "large-start", "unlisted-child", "unlisted-start", "unstorable-argument"],
)
@pytest.mark.parametrize("release", ["broken", "fixed"])
@simulated
async def test_a_refund_that_has_begun_finishes_with_or_without_the_fix(
    release: Release, name: str, verb: str
) -> None:
    @program
    def main() -> Do[Any, Any, Any]:
        undo = free_wait_for_signal("go").then(free_call(stuck_orders.book, "r", "refund"))
        yield from stuck_orders.sell(name, "r").on_error(undo)

    engine = Engine("shop.db", {}, id="r")
    SHOP.reset()
    SHOP.release = "broken"
    async with engine.process(main, print_book) as durable:
        with pytest.raises(RunStuck):
            await durable.run(main(), id="r")
        await getattr(durable, verb)("r")
        await engine.waits(durable, "signal 'go'")
    SHOP.release = release
    added = [unlisted] if release == "fixed" else []
    async with engine.process(main, print_book, *added) as durable:
        await durable.signal("r", "go")
        assert await state_at_rest(durable, "r") == ("failed" if verb == "fail" else "cancelled")
    assert SHOP.books["r"] == REFUNDED


@pytest.mark.parametrize(("name", "acts"), [("unstorable", True), ("cleanup-unstorable", False)])
@simulated
async def test_cancelling_a_parent_answers_for_its_child_that_is_stuck_at_a_step(
    name: str, *, acts: bool
) -> None:
    SHOP.reset()
    SHOP.release = "broken"
    main = as_main(free_run_child(order(name, "child"), id="child"))
    async with Engine("shop.db", {}).process(main, order) as durable:
        with pytest.raises(RunStuck, match="it waits for the run 'child'"):
            await durable.run(main(), id="r")
        if acts:
            assert await durable.cancel("r")
            await until(lambda: SHOP.books["child"] == REFUNDED)
        else:
            with pytest.raises(RunStuck, match="has to wait: it waits for the run 'child'"):
                await durable.cancel("r")


@pytest.mark.parametrize("catch", CATCHES)
@pytest.mark.parametrize("place", ["cleanup", "uninterruptible"])
@simulated
async def test_after_fail_nothing_continues_behind_a_refused_step(place: str, catch: str) -> None:
    SHOP.reset()
    branches = [CATCHES[catch](free_call(lambda: 1)), free_wait_for_signal("never")]
    part: Any = gather(branches, mode="collect").then(free_call(stuck_orders.book, "r", "ship"))
    body = pure(None).ensure(part) if place == "cleanup" else part.uninterruptible()
    main = as_main(body.ensure(free_call(stuck_orders.book, "r", "refund")))
    async with Engine("shop.db", {}).process(main) as durable:
        with pytest.raises(WorkflowRefused):
            await let_fail(durable, main())
    assert SHOP.books["r"] == ["refund"]


@simulated
async def test_fail_in_a_refused_cleanup_lets_an_uninterruptible_group_around_it_finish() -> None:
    SHOP.reset()
    sibling = free_sleep(9).then(free_call(stuck_orders.book, "r", "ship"))
    branches: list[Any] = [pure(None).ensure(free_call(lambda: 1)), sibling]
    main = as_main(gather(branches).uninterruptible())
    async with Engine("shop.db", {}).process(main) as durable:
        with pytest.raises(WorkflowRefused):
            await let_fail(durable, main())
    assert SHOP.books["r"] == ["ship"]


@program
def pass_on(text: str, hops: int) -> Do[Any, Any]:
    if hops == 2:
        return (yield from free_run_child(pass_on(text, 1)))
    return Again(pass_on(text, 0)) if hops else len(text)


@pytest.mark.thorough
@on_every_engine
async def test_a_call_of_almost_the_largest_size_starts_a_child_and_an_again(
    engine: Engine,
) -> None:
    text = 'é"' * (2**18 - 99)  # almost 1 MiB, and 2.5 MiB if it were escaped again
    async with engine.process(pass_on) as durable:
        assert await ticking(durable.run(pass_on(text, 2), id=engine.id)) == len(text)


@program
def print_pages(*pages: str) -> Do[None]:
    yield from pure(pages)


def test_the_text_of_a_call_stays_short_because_temporal_counts_it_too() -> None:
    programs = Programs("Durable", [print_pages], Values())
    call = programs.call_of("free_run_child", print_pages(*["page"] * 1000), "seed")
    assert call.text == "print_pages(" + "'page', " * 50 + "...)"


def test_tracing_headers_do_not_count_towards_the_size_of_a_call() -> None:
    programs = Programs("Durable", [print_book], Values())
    overhead = len(programs.call_of("free_run_child", print_book(""), "seed").body)
    largest = print_book("x" * (2**20 - overhead))
    assert programs.call_of("free_run_child", largest, "seed", {"baggage": "b" * 5000})
    with pytest.raises(Unencodable):
        programs.call_of("free_run_child", print_book("x" * 2**20), "seed", {"baggage": "b" * 5000})
