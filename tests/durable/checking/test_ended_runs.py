"""`check(ids=...)` replays runs that have ended, and reports those that would go otherwise."""

import asyncio
import math
import pickle
import sqlite3
from contextlib import closing, suppress
from dataclasses import dataclass, field, make_dataclass
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from durable.every_engine import on_engines, on_every_engine
from lives import Engine, as_main, let_fail, outsider, process, simulated, ticking, waits

from effactor import (
    ActorSystem,
    Do,
    Effect,
    Program,
    fail,
    free_call,
    free_run_child,
    free_wait_for_signal,
    gather,
    handle,
    perform,
    program,
    pure,
)
from effactor.durable import CheckedRuns, Durable
from effactor.errors import Failed, RunCancelled, RunStuck
from effactor.programs import Again, free_patched
from effactor.topics import Codec

type Body = Program[Any, Any, Any]

FIRST = free_call(str, 1)
OTHER = free_call(str, 2)
GO: Body = free_wait_for_signal("go")


class DeclinedError(Exception):
    pass


def explode(*_: object) -> None:
    raise KeyError("a bug")


async def checked(engine: Engine, body: Body) -> CheckedRuns:
    async with engine.outsider(as_main(body), counting) as durable:
        return await durable.check(ids=[engine.id])


async def end_run(engine: Engine, body: Body, verb: str = "") -> None:
    """Run *body* to its end. With *verb*, an operator does that once it waits for "go"."""
    main = as_main(body)
    async with engine.process(main) as durable:
        await durable.start(main(), id=engine.id)
        if verb:
            await engine.waits(durable, "'go'")
            await getattr(durable, verb)(engine.id)
        with suppress(DeclinedError, Failed, RunCancelled):
            await ticking(durable.result(engine.id))


@on_every_engine
async def test_a_succeeded_run_is_reported_for_other_steps_or_another_result(
    engine: Engine,
) -> None:
    await end_run(engine, FIRST.then(pure(9)))
    assert await checked(engine, FIRST.then(pure(9))) == {}
    edits: dict[str, Body] = {
        "has the result 9, but this code returns 8": FIRST.then(pure(8)),
        "has the result 9, but this code fails with KeyError": FIRST.map(explode),
        "has the result 9, but this code returns Again": FIRST.map(lambda _: Again(counting(0))),
        "but this code begins `call str(2)`": OTHER.then(pure(9)),
        "has nothing, but this code begins `call str(2)`": FIRST.then(OTHER).then(pure(9)),
        "but this code returns 9": pure(9),
    }
    for reason, body in edits.items():
        problems = await checked(engine, body)
        assert list(problems) == [engine.id]
        assert "has ended, and its replay differs" in str(problems[engine.id])
        assert reason in problems[engine.id].reason


@on_every_engine
async def test_a_failed_run_is_reported_only_for_another_class_of_error(engine: Engine) -> None:
    await end_run(engine, FIRST.then(fail(DeclinedError("no funds"))))
    assert await checked(engine, FIRST.then(fail(DeclinedError("another text")))) == {}
    for end in fail(ValueError("no funds")), fail("no funds"), pure(None):
        assert list(await checked(engine, FIRST.then(end))) == [engine.id]


@on_every_engine
async def test_the_cleanup_of_a_cancelled_run_is_compared(engine: Engine) -> None:
    await end_run(engine, GO.ensure(FIRST), "cancel")
    assert await checked(engine, GO.ensure(FIRST)) == {}
    assert list(await checked(engine, GO.ensure(OTHER))) == [engine.id]


@on_every_engine
async def test_a_terminated_run_is_compared_as_far_as_its_journal_goes(engine: Engine) -> None:
    await end_run(engine, FIRST.then(GO), "terminate")
    assert await checked(engine, FIRST.then(GO)) == {}
    assert await checked(engine, FIRST.then(GO).then(OTHER)) == {}
    assert list(await checked(engine, OTHER.then(GO))) == [engine.id]


@on_every_engine
async def test_a_run_that_was_terminated_at_a_bug_is_replayed_up_to_that_bug(
    engine: Engine,
) -> None:
    main = as_main(FIRST.map(explode))
    async with engine.process(main) as durable:
        with pytest.raises(RunStuck):
            await ticking(durable.run(main(), id=engine.id))
        await durable.terminate(engine.id)
    unchanged = await checked(engine, FIRST.map(explode))
    assert unchanged == {}
    assert unchanged.raised == {}
    seen: list[str] = []
    assert await checked(engine, FIRST.map(seen.append)) == {}
    assert seen == ["1"]
    assert list(await checked(engine, OTHER.map(explode))) == [engine.id]


@on_every_engine
async def test_a_run_that_no_worker_has_begun_has_nothing_to_compare(engine: Engine) -> None:
    main = as_main(FIRST)
    async with engine.outsider(main) as durable:
        await durable.start(main(), id=engine.id)
        await durable.signal(engine.id, "go")
        await durable.terminate(engine.id)
    assert await checked(engine, pure(None).map(explode)) == {}


@program
def counting(left: int) -> Do[Any, Any]:
    text = yield from free_call(str, left)
    return Again(counting(left - 1)) if left else text


@on_every_engine
async def test_after_an_again_the_last_call_is_replayed(engine: Engine) -> None:
    async with engine.process(counting) as durable:
        await ticking(durable.run(counting(2), id=engine.id))
        assert await durable.check(ids=[engine.id]) == {}


@on_every_engine
async def test_an_unknown_id_raises(engine: Engine) -> None:
    await end_run(engine, FIRST)
    async with engine.outsider(as_main(FIRST)) as durable:
        with pytest.raises(LookupError, match="'unknown'"):
            await durable.check(ids=[engine.id, "unknown"])


@on_engines("simulated", "postgres")
async def test_only_the_given_runs_are_replayed_whether_they_have_ended_or_not(
    engine: Engine,
) -> None:
    main = as_main(FIRST.then(GO))
    async with engine.process(main) as durable:
        for run in "abcd":
            await durable.start(main(), id=run)
            await waits(durable, run, "signal 'go'")
        for run in "ab":
            await durable.signal(run, "go")
            await durable.result(run)
    async with engine.outsider(as_main(OTHER.then(GO))) as durable:
        assert list(await durable.check(ids=iter("cbc"))) == ["c", "b"]
        assert await durable.check(ids=[]) == {}
        assert list(await durable.check()) == ["c", "d"]


@simulated
async def test_a_late_signal_is_not_replayed() -> None:
    main = as_main(GO)
    async with process(main) as durable:
        await durable.start(main(), id="r")
        await waits(durable, "r", "signal 'go'")
    async with outsider(as_main(GO.then(FIRST))) as durable:
        await durable.signal("r", "go")
        await durable.terminate("r")
    seen: list[object] = []
    async with outsider(as_main(GO.map(seen.append))) as durable:
        assert await durable.check(ids=["r"]) == {}
    assert seen == []


@on_engines("postgres")
async def test_a_child_that_was_cancelled_before_it_began_gets_no_report(engine: Engine) -> None:
    @program
    def child() -> Do[Any, Any]:
        return (yield from GO)

    main = as_main(free_run_child(child(), id="child").timeout(0.1).attempt())
    async with engine.process(main, child, only=[main]) as durable:
        await ticking(durable.run(main(), id="r"))
        assert (await durable.status("child")).state == "cancelled"
        assert await durable.check(ids=["r", "child"]) == {}


@simulated
async def test_each_run_keeps_its_answer_of_free_patched() -> None:
    patched = free_patched("other").bind(lambda is_new: OTHER if is_new else FIRST)
    for run, body in {"old": FIRST, "new": patched}.items():
        main = as_main(body)
        async with process(main) as durable:
            await durable.run(main(), id=run)
    for body, reported in (patched, []), (FIRST, ["new"]), (OTHER, ["old"]):
        async with outsider(as_main(body)) as durable:
            assert list(await durable.check(ids=["old", "new"])) == reported


@simulated
async def test_the_latest_round_is_replayed() -> None:
    main = as_main(GO.bind(lambda job: free_call(str, job)))
    async with process(main) as durable:
        for job in range(3):
            await durable.signal("r", "go", job, start=main())
            assert await durable.result("r") == str(job)
            assert await durable.check(ids=["r"]) == {}
    async with outsider(as_main(GO.then(FIRST))) as durable:
        assert list(await durable.check(ids=["r"])) == ["r"]


@simulated
async def test_the_members_of_a_group_of_errors_are_compared() -> None:
    def failing(*errors: Exception) -> Body:
        return FIRST.then(fail(ExceptionGroup("several", errors)))

    main = as_main(failing(KeyError(), DeclinedError()))
    async with process(main) as durable:
        with pytest.raises(ExceptionGroup):
            await durable.run(main(), id="r")
    for body, reported in (
        (failing(DeclinedError("text"), KeyError()), []),
        (failing(KeyError(), ValueError()), ["r"]),
    ):
        async with outsider(as_main(body)) as durable:
            assert list(await durable.check(ids=["r"])) == reported


@simulated
async def test_the_members_of_nested_groups_of_errors_are_compared() -> None:
    def failing(error: Exception) -> Body:
        return FIRST.then(fail(ExceptionGroup("outer", [ExceptionGroup("inner", [error])])))

    main = as_main(failing(KeyError()))
    async with process(main) as durable:
        with pytest.raises(ExceptionGroup):
            await durable.run(main(), id="r")
    for error, reported in (KeyError("text"), []), (ValueError(), ["r"]):
        async with outsider(as_main(failing(error))) as durable:
            assert list(await durable.check(ids=["r"])) == reported


@simulated
async def test_a_run_that_an_operator_has_failed_gets_no_report() -> None:
    main = as_main(gather([FIRST.map(explode), free_call(explode)]).ensure(free_call(explode)))
    async with process(main) as durable:
        with pytest.raises((KeyError, ExceptionGroup)):
            await let_fail(durable, main())
        assert await durable.check(ids=["r"]) == {}


@dataclass
class Receipt:
    total: int
    note: str = field(default="", compare=False)


@dataclass(eq=False)
class Slip:
    total: int


def caught(error: Exception) -> Body:
    def raise_it(_: object) -> None:
        raise error

    return pure(None).map(raise_it).exit()


RESULTS: dict[str, tuple[Body, Body, bool]] = {
    "order of a dict": (pure({"a": 1, "b": 2}), pure({"b": 2, "a": 1}), True),
    "order of a set": (pure({0, 8, 16}), pure({16, 8, 0}), True),
    "NaN": (pure({"a": math.nan, "b": 0}), pure({"b": 0, "a": math.nan}), True),
    "field without equality": (pure(Receipt(1, "a")), pure(Receipt(1, "b")), True),
    "exception": (caught(KeyError(1)), caught(KeyError(1)).map(lambda same: same), True),
    "other exception": (caught(KeyError(1)), caught(KeyError(2)), False),
    "other field": (pure(Receipt(1)), pure(Receipt(2)), False),
    "class without equality": (pure(Slip(1)), pure(Slip(2)), False),
    "other class": (pure(Receipt(1)), pure(Slip(1)), False),
    "order of a list": (pure([1, 2]), pure([2, 1]), False),
    "bool for int": (pure(1), pure(True), False),
}


@pytest.mark.parametrize("name", RESULTS)
@simulated
async def test_results_are_compared_by_their_content(name: str) -> None:
    old, new, is_same = RESULTS[name]
    engine = Engine("shop.db", {}, id="r")
    await end_run(engine, old)
    assert list(await checked(engine, new)) == ([] if is_same else ["r"])


@simulated
async def test_a_result_may_gain_a_field_but_must_stay_readable() -> None:
    engine = Engine("shop.db", {}, id="r")
    with pytest.MonkeyPatch.context() as patch:

        def quote(*fields: Any) -> Any:
            cls = make_dataclass("Quote", fields, module=__name__)
            patch.setitem(globals(), "Quote", cls)
            return cls

        await end_run(engine, pure(quote(("euros", int))(5)))
        assert await checked(engine, pure(quote(("euros", int), ("note", str, ""))(5))) == {}
        problems = await checked(engine, pure(quote(("cents", int))(500)))
    assert "its outcome cannot be read" in problems["r"].reason


@dataclass
class Secret:
    text: str


@simulated
async def test_results_are_compared_although_a_codec_encrypts_them() -> None:
    nonces = count()
    codec = Codec().with_(
        Secret, encode=lambda it: [next(nonces), it.text], decode=lambda data: Secret(str(data[1]))
    )
    for text, reported in ("a", []), ("a", []), ("b", ["r"]):
        main = as_main(pure([Secret(text)]))
        async with ActorSystem(codec=codec) as system, Durable(system, "a.db", [main]) as durable:
            await durable.run(main(), id="r")
            assert list(await durable.check(ids=["r"])) == reported


@simulated
async def test_only_the_attributes_of_a_report_have_the_text_of_a_result() -> None:
    engine = Engine("shop.db", {}, id="r")
    await end_run(engine, pure("old secret"))
    problem = (await checked(engine, pure("new secret")))["r"]
    assert "secret" not in str(problem)
    assert problem.reason.endswith("but this code returns another value")
    assert problem.stored == "the result 'old secret'"
    assert problem.found == "returns 'new secret'"
    assert str(pickle.loads(pickle.dumps(problem))) == str(problem)


@simulated
async def test_a_report_says_where_the_code_raises_and_keeps_no_frames() -> None:
    engine = Engine("shop.db", {}, id="r")
    await end_run(engine, FIRST)
    other_step = (await checked(engine, OTHER))["r"]
    assert other_step.__traceback__ is None
    assert other_step.__context__ is None
    bug = (await checked(engine, FIRST.map(explode)))["r"]
    assert bug.__traceback__ is None
    assert isinstance(bug.__cause__, KeyError)
    assert bug.__cause__.__traceback__ is None
    assert "explode" in "".join(bug.__cause__.__notes__)


@dataclass(frozen=True)
class Price(Effect[int]):
    pass


@simulated
async def test_handlers_run_and_a_plain_answer_ends_the_check() -> None:
    calls: list[Price] = []

    def handlers(answer: object) -> Any:
        def price(effect: Price) -> Any:
            calls.append(effect)
            return answer

        return handle(Price)(price)

    main = as_main(perform(Price()))
    async with process(main, handlers=handlers(pure(5))) as durable:
        for run in "ab":
            await durable.run(main(), id=run)
    for answer, reported, count_of_calls in (pure(5), "", 2), (pure(6), "ab", 2), (5, "a", 1):
        calls.clear()
        async with process(main, handlers=handlers(answer)) as durable:
            assert list(await durable.check(ids=["a", "b"])) == list(reported)
        assert len(calls) == count_of_calls


@pytest.mark.thorough
def test_the_check_executes_no_step_and_writes_nothing(tmp_path: Path) -> None:
    calls: list[None] = []

    def act() -> None:
        calls.append(None)

    def contents() -> list[str]:
        with closing(sqlite3.connect(engine.where)) as db:
            return list(db.iterdump())

    engine = Engine(tmp_path / "shop.db", {})
    step = free_call(act)
    asyncio.run(end_run(engine, step))
    before = contents()
    assert asyncio.run(checked(engine, step)) == {}
    assert list(asyncio.run(checked(engine, step.then(step)))) == [engine.id]
    assert calls == [None]
    assert contents() == before


@pytest.mark.parametrize(
    ("ids", "error", "advice"),
    [
        ("order-7", TypeError, r"write \['order-7'\]"),
        (7, TypeError, "a list of ids"),
        ([7], TypeError, r"write str\("),
        ([""], ValueError, "not empty"),
    ],
)
@simulated
async def test_bad_ids_are_refused(ids: Any, error: type[Exception], advice: str) -> None:
    async with outsider() as durable:
        with pytest.raises(error, match=advice):
            await durable.check(ids=ids)
