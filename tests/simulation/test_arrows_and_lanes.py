"""In each kind of diagram an ask differs from a tell, and the busiest actors get the lanes."""

import re
import tracemalloc

from effactor.traces import Trace, TraceRecord
from effactor.traces._record import Kind
from effactor.traces._sequence import DrawnRun, runs_html
from effactor.traces._steps import index_steps, steps_of
from effactor_interpreters.simulation.reports.diagram import sequence

ASK = TraceRecord(1, "ask", "/a", "/b", "put")
REPLY = TraceRecord(2, "reply", "/b", "/a", None)


def tells(*pairs: str) -> Trace:
    """Make a trace of tells, each from the first word of a pair to the second."""
    records: list[TraceRecord] = []
    for number, pair in enumerate(pairs, 1):
        source, target = pair.split()
        records.append(TraceRecord(number, "tell", f"/{source}", f"/{target}", number))
    return Trace(tuple(records))


def arrow(kind: Kind, source: str, target: str) -> str:
    """Draw a message as text, below one that puts `a` to the left of `b`."""
    trace = Trace((ASK, TraceRecord(2, kind, source, target, "put")))
    return sequence(trace, {}, "fails")[2].strip()


def lanes_in(html: str) -> set[str]:
    return set(re.findall('class="lane"><span>(.*?)<', html))


def test_an_ask_has_a_double_head_in_text_because_its_reply_may_be_left_out() -> None:
    assert re.fullmatch(r"\|-+'put'-+>>\|", arrow("ask", "/a", "/b"))
    assert re.fullmatch(r"\|<<-+'put'-+\|", arrow("ask", "/b", "/a"))
    assert re.fullmatch(r"\|-+'put'-+>\|", arrow("tell", "/a", "/b"))
    assert re.fullmatch(r"\|<-+'put'-+\|", arrow("tell", "/b", "/a"))


def test_concurrent_asks_of_one_actor_stay_unmerged_and_need_little_memory() -> None:
    tracemalloc.start()
    try:
        steps = steps_of([ASK] * 16 + [REPLY] * 16)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert [step.kind for step in steps] == ["ask"] * 16 + ["reply"] * 16
    assert peak < 1_000_000


def test_the_reply_none_is_drawn_in_html() -> None:
    html = Trace((ASK, REPLY)).to_html()
    assert re.search('class="arrow left reply"[^>]*><span><code>None<', html)


def test_the_reply_none_is_drawn_in_mermaid() -> None:
    assert Trace((ASK, REPLY)).to_mermaid().endswith("p1->>p2: 'put'\n    p2-->>p1: None")


def test_the_busiest_get_the_columns_in_text_after_the_mark_and_the_end() -> None:
    trace = tells("a b", "c d", *["shop bank"] * 2, "bank shop", "e f", "g h")
    heading = sequence(trace, {1: "cause"}, "fails")[0]
    assert heading.split() == ["a", "b", "shop", "bank", "g", "h"]


def test_the_busiest_get_the_lanes_of_a_trace() -> None:
    trace = tells("a b", "c d", "e f", "shop bank", "bank shop")
    assert lanes_in(trace.to_html()) == {"a", "b", "c", "d", "shop", "bank"}


def test_the_busiest_get_the_lanes_of_a_failure_after_its_end() -> None:
    trace = tells("shop bank", "bank shop", "a b", "c d")
    run = DrawnRun(index_steps(steps_of(trace.records)))
    assert lanes_in(runs_html([run])) == {"shop", "bank", "c", "d"}
