"""A dry run draws its timeouts, retries, permits, forks and cleanups, even if they did not run."""

import json
import pickle
import re
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

import pytest
from dry_run.pictures import drawn_in_html, drawn_in_json, drawn_in_mermaid

from effactor import (
    ActorRef,
    Program,
    bracket,
    catch,
    fail,
    free_call,
    free_sleep,
    free_stop,
    free_tell,
    gather,
    program,
    pure,
    race,
    spaced,
    traverse,
    zip_,
)
from effactor.agents import AgentActor
from effactor.coordination import Limit, Semaphore
from effactor.errors import Livelock
from effactor.flow import agent
from effactor.interpreters import dry_run
from effactor.programs import Effect, acquire_release, never, perform, scoped
from effactor.schedules import recurs
from effactor.streams import stream_of
from effactor.traces import Trace, digest
from effactor_interpreters.dry_run import interpreter, sections, shape_fiber

SHOP: ActorRef[Any] = ActorRef.at("/shop")


async def charge(card: str) -> None: ...
async def ship() -> None: ...
async def refund(card: str) -> None: ...


def tell(message: object) -> Program[None]:
    return free_tell(SHOP, message)


def undo(_given: object) -> Program[None]:
    return tell("undo")


def work(_given: object) -> Program[None]:
    return tell("work")


def recover(_error: object) -> Program[None]:
    return pure(None)


@program
def compensate(card: str, *, reason: str):
    raise AssertionError("it must not run")
    yield from tell(card)


def lines(value: Program[Any, Any, Any], **options: Any) -> list[str]:
    """Return the tree without its first and last line, with spaces in place of the connectors."""
    text = re.sub(r" \(test_shape.py:\d+\)|/shop |   at .*", "", str(dry_run(value, **options)))
    return [
        re.sub("[│├└]─? {1,2}", " ", line.replace("   ", " "))[1:]
        for line in text.split("\n")[1:-1]
    ]


PAY = free_call(charge, "ada")
SAGA = PAY.timeout(7).retry(3).then(free_call(ship)).on_error(free_call(refund, "ada"))


# ------------------------------------------------------------ the four pictures


def test_the_tree_of_a_saga() -> None:
    assert str(dry_run(SAGA)).splitlines()[1:] == [
        "├─ try",
        "│  ├─ retry recurs(3), timeout 7 s",
        "│  │  └─ call charge('ada')",
        "│  │     └─ replies None",
        "│  └─ call ship()",
        "│     └─ replies None",
        "├─ on_error, not run: call refund('ada')",
        "└─ returns None",
    ]


def test_the_mermaid_diagram_of_a_saga() -> None:
    assert dry_run(SAGA).to_mermaid().splitlines()[2:] == [
        "    critical try",
        "        loop retry recurs(3), timeout 7 s",
        "            Note over p1: call charge('ada')",
        "            Note over p1: replies None",
        "        end",
        "        Note over p1: call ship()",
        "        Note over p1: replies None",
        "    option on_error, not run",
        "        Note over p1: call refund('ada')",
        "    end",
        "    Note over p1: returns None",
    ]


def test_the_html_of_a_saga() -> None:
    paying = ("try", "retry recurs(3), timeout 7 s")
    assert drawn_in_html(dry_run(SAGA)) == [
        (paying, "charge('ada')"),
        (paying, "replies None"),
        (("try",), "ship()"),
        (("try",), "replies None"),
        (("on_error, not run",), "call refund('ada')"),
        ((), "returns None"),
    ]


def test_the_json_of_a_saga() -> None:
    timeout = {"kind": "timeout", "label": "timeout 7 s", "parts": [1, 2]}
    retry = {"kind": "retry", "label": "retry recurs(3)", "parts": [timeout]}
    skipped = {"kind": "on_error", "label": "on_error", "parts": []}
    skipped |= {"status": "not run", "program": "call refund('ada')"}
    members = [{"kind": "try", "label": "try", "parts": [retry, 3, 4]}, skipped]
    assert json.loads(dry_run(SAGA).to_json())["shape"] == [
        {"kind": "guarded", "parts": members},
        5,
    ]


@pytest.mark.parametrize("value", [PAY, PAY.named("pay"), gather([PAY, PAY], concurrency=1)])
def test_json_has_no_shape_without_a_section(value: Program[Any, Any]) -> None:
    assert json.loads(dry_run(value).to_json()).keys() == {"records", "outcome"}


def test_sections_change_neither_equality_nor_digests() -> None:
    plain = dry_run(PAY.then(free_call(ship)))
    assert dry_run(SAGA) == plain
    assert digest(dry_run(SAGA)) == digest(plain)


def test_a_pickled_trace_keeps_its_sections() -> None:
    assert str(pickle.loads(pickle.dumps(dry_run(SAGA)))) == str(dry_run(SAGA))


def test_a_trace_with_other_records_has_no_sections() -> None:
    trace = dry_run(SAGA)
    assert str(replace(trace, records=trace.records[2:])) == str(Trace(trace.records[2:]))


# ------------------------------------------------------------ each kind of section

LOCK = Semaphore(3, name="db")
SECTIONS: dict[str, tuple[Program[Any, Any, Any], list[str]]] = {
    "timeout": (tell(1).timeout(5), ["timeout 5 s", " tell 1"]),
    "expired": (free_sleep(9).timeout(5), ["timeout 5 s (expired)", " sleep 9 s"]),
    "expired without a step": (
        never().timeout(5).retry(0),
        ["retry recurs(0), timeout 5 s (expired), no step: wait without an end"],
    ),
    "two timeouts": (
        tell(1).timeout(5).then(tell(2).timeout(5)),
        ["timeout 5 s", " tell 1", "timeout 5 s", " tell 2"],
    ),
    "stacked": (
        tell(1).retry(2, on=(OSError, KeyError)).timeout(5).repeat(0),
        ["repeat recurs(0), timeout 5 s, retry recurs(2) on OSError or KeyError", " tell 1"],
    ),
    "a name between modifiers": (
        tell(1).timeout(5).named("pay").retry(2),
        ["retry recurs(2)", " pay", "  timeout 5 s", "   tell 1"],
    ),
    "attempts": (
        tell(1).then(fail("no")).retry(spaced(2) & recurs(1)),
        [
            "retry spaced(2) & recurs(1)",
            " attempt 1",
            "  tell 1",
            " sleep 2 s",
            " attempt 2",
            "  tell 1",
        ],
    ),
    "attempts that expire": (
        free_sleep(9).timeout(5).retry(1),
        [
            "retry recurs(1)",
            " attempt 1, timeout 5 s (expired)",
            "  sleep 9 s",
            " attempt 2, timeout 5 s (expired)",
            "  sleep 9 s",
        ],
    ),
    "repeat": (tell(1).repeat(1), ["repeat recurs(1)", " tell 1", " tell 1"]),
    "semaphore": (
        LOCK.with_permit(tell(1)),
        [
            "permit of semaphore 'db' (size 3)",
            " acquire 1 permit of semaphore 'db'",
            " tell 1",
            " release 1 permit of semaphore 'db'",
        ],
    ),
    "rate limit": (
        Limit("mail", 5, per=60).with_permit(tell(1)),
        [
            "permit of Limit('mail', 5, per=60)",
            " acquire 1 permit of limit 'mail'",
            " release 1 permit of limit 'mail'",
            " tell 1",
        ],
    ),
    "ensure": (tell(1).ensure(tell(2)), ["try", " tell 1", "ensure", " tell 2"]),
    "on_error": (
        tell(1).then(fail("no")).on_error(tell(2)),
        ["try", " tell 1", "on_error", " tell 2"],
    ),
    "on_interrupt": (
        free_sleep(9).on_interrupt(tell(2)).timeout(5),
        ["timeout 5 s (expired)", " try", "  sleep 9 s", " on_interrupt", "  tell 2"],
    ),
    "on_interrupt after a failure": (
        fail("no").on_interrupt(tell(2)),
        ["on_interrupt, not run: tell 2"],
    ),
    "several cleanups": (
        tell(1).on_error(tell(2)).on_interrupt(tell(3)).ensure(tell(4)),
        [
            "try",
            " tell 1",
            "on_error, not run: tell 2",
            "on_interrupt, not run: tell 3",
            "ensure",
            " tell 4",
        ],
    ),
    "catch": (catch(str, int)(undo)(fail("no")), ["catch str or int", " tell 'undo'"]),
    "catch of another class": (catch(int)(undo)(fail("no")), ["catch int, not run: undo"]),
    "a handler without a step": (fail("no").lash(recover), ["recover_with, no step: recover"]),
    "lash after a defect": (
        pure(0).map(lambda n: 1 / n).lash(undo),
        ["recover_with, not run: undo"],
    ),
    "or_else": (tell(1).or_else(pure(None)), ["try", " tell 1", "or_else, not run: pure(None)"]),
    "map_error": (tell(1).map_error(str), ["tell 1"]),
    "bracket": (
        bracket(tell(1), work, undo),
        ["acquire", " tell 1", "use", " tell 'work'", "release", " tell 'undo'"],
    ),
    "bracket that fails to acquire": (
        bracket(fail("no"), work, free_stop),
        ["use, not run: work", "release, not run: free_stop"],
    ),
    "bracket that is interrupted while it acquires": (
        bracket(free_sleep(9), work, undo).timeout(5),
        [
            "timeout 5 s (expired)",
            " acquire",
            "  sleep 9 s",
            " use, not run: work",
            " release",
            "  tell 'undo'",
        ],
    ),
    "acquire_release": (
        scoped(acquire_release(tell(1), undo).then(tell(2))).then(tell(3)),
        [
            "acquire_release",
            " tell 1",
            "tell 2",
            "release at the end of the scope",
            " tell 'undo'",
            "tell 3",
        ],
    ),
    "acquire_release that fails": (acquire_release(fail("no"), undo), ["release, not run: undo"]),
    "fork": (
        tell(1).timeout(5).fork().bind(lambda fiber: fiber.join()),
        ["fork tell", " timeout 5 s", "  tell 1"],
    ),
    "fork that never starts": (PAY.fork(), ["fork call, not run: call charge('ada')"]),
    "branches": (
        zip_(tell(1).on_error(tell(2)), tell(3)),
        [
            "zip",
            " 1 of 2",
            "  try",
            "   tell 1",
            "  on_error, not run: tell 2",
            " 2 of 2",
            "  tell 3",
        ],
    ),
    "the loser of a race": (
        race(free_sleep(9).on_interrupt(tell(1)), free_sleep(1)),
        [
            "race",
            " 1 of 2 (interrupted)",
            "  try",
            "   sleep 9 s",
            " 2 of 2",
            "  sleep 1 s",
            " 1 of 2 (interrupted)",
            "  on_interrupt",
            "   tell 1",
        ],
    ),
}


@pytest.mark.parametrize("name", SECTIONS)
def test_each_kind_of_section_has_its_heading(name: str) -> None:
    value, expected = SECTIONS[name]
    assert lines(value) == expected


def test_a_fork_is_a_box_at_the_place_where_it_starts() -> None:
    value = free_sleep(1).then(tell(1)).named("audit").fork().then(tell(2)).then(free_sleep(2))
    rows = drawn_in_mermaid(dry_run(value))
    assert rows[:3] == [(("fork audit",), "sleep 1 s"), (("fork audit",), "1"), ((), "2")]


def test_a_python_finally_is_not_drawn() -> None:
    @program
    def careful():
        try:
            yield from tell(1)
        finally:
            yield from tell(2)

    assert lines(careful()) == ["tell 1", "tell 2"]


# ------------------------------------------------------------ what did not run


@dataclass(frozen=True)
class Login(Effect[None]):
    user: str
    password: str = field(repr=False)


class BadRepr:
    def __repr__(self) -> str:
        raise ValueError("no repr")


OUTLINES: list[tuple[Program[Any, Any, Any], str]] = [
    (compensate("ada", reason="late"), "compensate('ada', reason='late')"),
    (tell(1).then(tell(2)).bind(undo), "tell 1, then tell 2, then undo"),
    (tell(1).timeout(5).retry(2), "tell 1 [timeout 5 s] [retry recurs(2)]"),
    (tell(1).then(tell(2)).ensure(tell(3)), "(tell 1, then tell 2) [ensure tell 3]"),
    (zip_(tell(1), tell(2)), "zip(tell 1; tell 2)"),
    (traverse([1, 2], partial(undo)), "traverse of 2(undo)"),
    (bracket(tell(1), work, undo), "bracket(tell 1; work; undo)"),
    (tell(1).named("give back"), "give back"),
    (tell(1).map(str).attempt().uninterruptible(), "tell 1"),
    (fail("no"), "fail('no')"),
    (pure(1), "pure(1)"),
    (perform(Login("ada", "hunter2")), "perform Login(user='ada')"),
    (
        tell(1).then(tell(2)).then(tell(3)).then(tell(4)).then(tell(5)),
        "tell 1, then tell 2, then tell 3, then tell 4, then ...",
    ),
]


@pytest.mark.parametrize(("cleanup", "text"), OUTLINES, ids=[text for _, text in OUTLINES])
def test_a_cleanup_that_did_not_run_is_described(cleanup: Program[Any, Any], text: str) -> None:
    assert lines(pure(0).on_error(cleanup)) == [f"on_error, not run: {text}"]


def test_a_function_is_shown_with_its_line() -> None:
    line = undo.__code__.co_firstlineno
    picture = str(dry_run(pure(0).lash(undo)))
    assert f"recover_with, not run: undo (test_shape.py:{line})\n" in picture


def test_a_repr_that_raises_does_not_change_the_outcome() -> None:
    assert dry_run(pure(0).on_error(tell(BadRepr())))


def test_a_password_in_a_cleanup_that_did_not_run_is_hidden() -> None:
    trace = dry_run(pure(0).on_error(free_call(refund, "postgresql://ada:hunter2@db/shop")))
    assert "hunter2" not in str(trace) + trace.to_mermaid() + trace.to_html() + trace.to_json()


def test_markup_in_headings_and_outlines_stays_text() -> None:
    markup = "<b>;%%{#</div>"
    value = Semaphore(1, name=markup).with_permit(tell(1).on_error(tell(2).named(markup)))
    trace = dry_run(value)
    row = ((f"permit of semaphore {markup!r} (size 1)", "on_error, not run"), markup)
    assert row in drawn_in_html(trace)
    assert drawn_in_mermaid(trace)[2][1] == markup
    assert "<" not in trace.to_mermaid()


def test_mermaid_cannot_hyphenate_a_code_in_a_heading() -> None:
    trace = dry_run(Semaphore(1, name="a:<b").with_permit(tell(1)))
    assert "critical permit of semaphore 'a #58; #60; b' (size 1)\n" in trace.to_mermaid()


# ------------------------------------------------------------ effactor's own cleanups


class Double(AgentActor[int, int]):
    async def execute(self, input: int) -> int:
        return 2 * input


def test_the_cleanups_of_a_stream_are_hidden() -> None:
    stream = stream_of([1, 2]).merge(stream_of([3])).zip(stream_of([4, 5])).take(2)
    assert "shape" not in json.loads(dry_run(stream.to_list()).to_json())


def test_a_cleanup_of_a_stream_is_drawn_if_it_takes_a_step() -> None:
    stream = stream_of([1, 2]).ensure(tell(1))
    assert lines(stream.to_list()) == ["ensure", " tell 1"]


def test_a_flow_shows_its_users_handlers_and_none_of_its_own() -> None:
    flow = agent(Double).fallback_to(agent(Double)).recover(undo)
    rows = drawn_in_json(dry_run(flow.to_program(1)))
    outlines = [text.partition(" (")[0] for _, text in rows if isinstance(text, str)]
    assert outlines == ["the flow from Double", "undo"]


# ------------------------------------------------------------ large programs


def pictures(trace: Trace) -> list[str]:
    return [str(trace), trace.to_mermaid(), trace.to_html(), trace.to_json()]


@pytest.mark.search
def test_a_saga_of_thousands_of_nested_steps_shows_each_compensation() -> None:
    saga: Program[Any, Any] = pure(None)
    for number in range(10_000):
        saga = saga.then(tell(number).timeout(5)).on_error(tell(f"undo {number}"))
    tree, mermaid, html, data = pictures(dry_run(saga))
    assert tree.count("on_error, not run") == 10_000
    assert data.count("not run") == 10_000
    assert len(mermaid) < 50_000
    assert "other rows" in html


@pytest.mark.search
def test_a_long_repeat_shows_each_round() -> None:
    trace = dry_run(tell(1).timeout(5).on_error(tell(2)).repeat(999))
    assert str(trace).count("try, timeout 5 s") == 1_000
    assert drawn_in_mermaid(trace)[-1] == drawn_in_html(trace)[-1] == ((), "returns None")


def test_a_huge_cleanup_has_a_short_outline() -> None:
    wide = deep = long = tell(1)
    for _ in range(2_500):
        wide = zip_(wide, wide)
        deep = deep.timeout(1)
        long = long.then(tell(1))
    for cleanup in (wide, deep, long):
        [line] = lines(pure(0).on_error(cleanup))
        assert line.startswith("on_error, not run: ")


def test_a_loop_without_steps_keeps_a_limited_number_of_outlines(monkeypatch) -> None:
    monkeypatch.setattr(sections, "MAX_KEPT", 3)
    assert lines(pure(0).on_error(tell(1)).repeat(9)) == [
        "repeat recurs(9)",
        " on_error, not run: tell 1",
        " on_error, not run: tell 1",
        " on_error, not run: tell 1 (later sections without steps are not drawn)",
    ]


def test_a_handler_that_loops_forever_opens_a_limited_number_of_sections(monkeypatch) -> None:
    monkeypatch.setattr(shape_fiber, "MAX_KEPT", 10)
    monkeypatch.setattr(interpreter, "MAX_IDLE_NODES", 10_000)
    depths: list[int] = []
    open_section = sections.Sections.open

    def noting(*arguments: Any) -> sections.OpenSection:
        section = open_section(*arguments)
        depths.append(section.depth)
        return section

    def again(_error: object) -> Program[Any, Any]:
        return fail("no").lash(again)

    monkeypatch.setattr(sections.Sections, "open", noting)
    with pytest.raises(Livelock):
        dry_run(again(None))
    assert max(depths) == 10
