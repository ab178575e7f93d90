"""The pictures of a dry run show what has gone wrong, and what was done about it."""

import re
from html import unescape
from uuid import UUID

import pytest
from dry_run.pictures import drawn_in_html, drawn_in_json, drawn_in_mermaid, drawn_in_tree

from effactor import ActorRef, fail, free_ask, free_call, free_sleep, gather, pure, race, traverse
from effactor.interpreters import dry_run
from effactor.programs import never
from effactor.traces import Trace, TraceRecord

ORDER = UUID(int=1)
SHOP = ActorRef.at("/shop")

in_each_diagram = pytest.mark.parametrize("drawn", [drawn_in_html, drawn_in_mermaid])


async def ship(parcel: int) -> None: ...
async def refund(order: UUID, amount: int) -> None: ...
async def wait() -> None: ...


def text_of(trace):
    return unescape(re.sub("<[^>]*>", "", trace.to_html().partition("</style>")[2]))


def classes_of(trace):
    return re.findall(r'<div class="((?:note|arrow) [^"]*)"', trace.to_html())


def test_a_label_that_is_cut_can_be_read_in_full():
    trace = dry_run(free_call(refund, ORDER, 450))
    assert f"refund({ORDER}, ...) is refund({ORDER}, 450)" in text_of(trace)
    assert "450)" in trace.to_mermaid()


def test_a_long_reply_can_be_read_in_full():
    reply = "word " * 50 + "end"
    assert repr(reply) in text_of(dry_run(free_call(wait), answers={wait: reply}))


def test_a_failed_call_and_a_failed_outcome_do_not_look_like_a_reply():
    steps = free_call(ship, 1).then(free_call(wait))
    assert classes_of(dry_run(steps, answers={wait: OSError("down")})) == [
        "arrow right call",
        "note note",
        "arrow right call",
        "note note failed",
        "note note failed",
    ]


def test_only_the_reply_of_a_failed_ask_looks_failed():
    trace = dry_run(free_ask(SHOP, "tea").or_else(pure(0)), answers={"tea": OSError("down")})
    assert classes_of(trace) == ["arrow right ask", "arrow left reply failed", "note note"]


@pytest.mark.parametrize("drawn", [drawn_in_html, drawn_in_mermaid, drawn_in_tree, drawn_in_json])
@pytest.mark.parametrize(
    ("value", "interrupted"),
    [
        (race(free_call(wait), free_call(ship, 1)), ["1 of 2"]),
        (race(free_call(wait), pure(1)), ["1 of 2"]),
        (gather([free_call(ship, 1), free_call(wait), free_sleep(1).then(fail("no"))]), ["2 of 3"]),
        (free_call(wait).named("job").fork().then(free_sleep(1)), ["fork job"]),
        (gather([free_call(wait).timeout(1).attempt(), free_call(ship, 1)]), []),
    ],
)
def test_an_interrupted_branch_is_marked(drawn, value, interrupted):
    rows = drawn(dry_run(value, answers={wait: never()}))
    headings = {heading for headings, _ in rows for heading in headings}
    found = re.findall(r"(\d of \d|fork job) \(interrupted\)", " ".join(headings))
    assert found == interrupted


@pytest.mark.thorough
@in_each_diagram
@pytest.mark.parametrize("concurrency", [1, 4, None])
@pytest.mark.parametrize("is_raised", [True, False])
def test_a_long_traverse_is_folded_around_its_failure(drawn, concurrency, is_raised):
    def send(parcel):
        step = free_call(ship, parcel)
        return step.then(fail("lost")) if parcel == 150 and not is_raised else step

    def shipping(parcel):
        if parcel == 150 and is_raised:
            raise OSError("lost")

    def send_later(parcel):
        return free_sleep(2 if parcel == 150 else 1).then(send(parcel))

    refunds = traverse(range(150), lambda amount: free_call(refund, 7, amount), concurrency=1)
    saga = traverse(range(300), send_later, concurrency=concurrency).on_error(refunds)
    rows = drawn(dry_run(saga, answers={ship: shipping}))
    texts = [text.removeprefix("call ") for _, text in rows]
    assert len(rows) < 100
    assert {"ship(150)", "refund(7, 0)", "refund(7, 149)"} <= {*texts}
    assert "lost" in texts[-1]


def test_a_reply_after_a_fold_is_not_drawn_as_that_of_an_earlier_ask():
    kinds = ["now"] * 19 + ["ask"] + ["now"] * 100 + ["reply", "ask"] + ["now"] * 100 + ["reply"]
    ends = {"now": ("/a", "/a"), "ask": ("/a", "/b"), "reply": ("/b", "/a")}
    records = [TraceRecord(step, kind, *ends[kind], step) for step, kind in enumerate(kinds, 1)]
    rows = drawn_in_html(Trace(tuple(records)))
    assert (rows[19][1], rows[-1][1]) == ("20", "223")
