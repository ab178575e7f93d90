"""A diagram's legend explains its signs, and spells out each text that it cuts."""

import html
import re
from dataclasses import dataclass
from functools import partial

import pytest

from effactor import Actor, free_ask
from effactor.interpreters import Simulation, SimulationFailure, explore
from effactor.programs._names import brief
from effactor.traces import Trace, TraceRecord
from effactor.traces._record import Kind
from effactor_interpreters.simulation.events.packets import PacketLabel
from effactor_interpreters.simulation.reports.diagram import sequence
from effactor_interpreters.simulation.reports.legend import Legend, Sign
from effactor_interpreters.simulation.world.signal_log import Words

LONG = "a-job-whose-name-is-much-longer-than-any-label-of-an-arrow-may-be"


@dataclass(frozen=True)
class Wake:
    job: str


class Waker(Actor[Wake]):
    def on_receive(self, message: Wake) -> None: ...


def failure_with(*jobs: str) -> SimulationFailure:
    def scenario(sim: Simulation) -> None:
        waker = sim.spawn(Waker, "waker")
        for job in jobs:
            sim.run(free_ask(waker, Wake(job)).named("check_the_health_of_a_device"))
        raise AssertionError("planted")

    failure = explore(scenario, 1).failure
    assert failure is not None
    return failure


def drawn(*subjects: object, source: str = "/a", room: int = 100, height: int = 60) -> list[str]:
    records = [TraceRecord(n, "tell", source, "/b", each) for n, each in enumerate(subjects, 1)]
    return sequence(Trace(tuple(records)), {}, "fails", room, height)


def legend_of(lines: list[str]) -> dict[str, str]:
    text = "\n".join(lines[lines.index("x fails") + 1 :]).replace("\n ", "")
    return dict(re.findall(r"^\((.+?) is ?(.+)\)$", text, re.MULTILINE))


def labels_of(lines: list[str]) -> list[str]:
    return re.findall(r"\|-+(.+?)-*>\|", "\n".join(lines))


def signs_in(lines: list[str]) -> list[Sign]:
    text = " ".join(" ".join(lines).split())
    return [sign for sign in Sign if f"{sign.text} {sign.meaning}" in text]


@pytest.mark.parametrize(
    ("kind", "target", "subject", "signs"),
    [
        ("ask", "/b", 1, [Sign.ASK]),
        ("tell", "/b", "late", [Sign.TELL]),
        ("reply", "/b", 1, [Sign.TELL]),
        ("failure", "/b", ValueError(), [Sign.FAILURE]),
        ("ask", "/b", Words("late 1"), [Sign.ASK, Sign.LATE_MESSAGE]),
        ("tell", "/b", Words("waits (1)"), []),
        ("tell", "/b", PacketLabel("vote"), [Sign.PACKET]),
        ("tell", "/b", PacketLabel("(part of) vote"), [Sign.PACKET, Sign.SPLIT_PACKET]),
        ("tell", "/b", PacketLabel("(lost) vote"), [Sign.PACKET, Sign.LOST_PACKET]),
        ("wake", "/a", None, [Sign.WAKE_UP]),
        ("wake", "/a", "returns", []),
        ("failure", "/a", ValueError(), []),
    ],
)
def test_the_legend_explains_just_the_signs_of_its_diagram(
    kind: Kind, target: str, subject: object, signs: list[Sign]
) -> None:
    lines = sequence(Trace((TraceRecord(1, kind, "/a", target, subject),)), {}, "fails", 40)
    assert signs_in(lines) == signs
    assert max(map(len, lines)) <= 40


def test_the_legend_omits_the_sign_of_an_event_that_is_not_drawn() -> None:
    tells = [TraceRecord(n, "tell", "/a", "/b", n) for n in range(2, 40)]
    trace = Trace((TraceRecord(1, "ask", "/a", "/b", 1), *tells))
    assert signs_in(sequence(trace, {}, "fails")) == [Sign.TELL]


def test_a_diagram_with_many_differences_keeps_room_for_its_signs() -> None:
    kinds: list[Kind] = ["ask", "tell", "failure"]
    records = [TraceRecord(n, kinds[n % 3], "/a", "/b", Wake(f"{n}-{LONG}")) for n in range(1, 60)]
    lines = sequence(Trace(tuple(records)), {}, "fails", height=50, differing=range(59, 0, -1))
    assert signs_in(lines) == [Sign.ASK, Sign.TELL, Sign.FAILURE]
    assert len(lines) <= 50


def test_a_report_has_the_legend_of_its_signs() -> None:
    assert Sign.ASK in signs_in(failure_with("a").explain().splitlines())


def test_a_diagram_that_cuts_nothing_spells_out_nothing() -> None:
    assert drawn(Wake("a"), -1, "x")[-2:] == ["x fails", "legend: -->  a tell or a reply"]


def test_a_cut_heading_is_spelled_out() -> None:
    lines = drawn(1, source="/check_the_health_of_a_device#1")
    assert legend_of(lines) == {lines[0].split()[0]: "check_the_health_of_a_device#1"}


def test_headings_that_are_cut_to_one_text_are_numbered_and_spelled_out() -> None:
    names = [f"check_the_health_of_{kind}_in_the_rack#1" for kind in ("disks", "fans")]
    trace = Trace((TraceRecord(1, "tell", f"/{names[0]}", f"/{names[1]}", 1),))
    assert sequence(trace, {}, "fails")[-2:] == [f"(1: {names[0]})", f"(2: {names[1]})"]


@pytest.mark.parametrize("room", [40, 100, 200])
@pytest.mark.parametrize(
    "subjects",
    [
        [Wake(LONG)],
        [Wake(f"{LONG}-1"), Wake(f"{LONG}-2"), Wake(f"{LONG}-3"), Wake(f"{LONG}-1")],
        [-(10**70), -(10**70) - 1],
    ],
)
def test_the_legend_gives_each_cut_arrow_its_own_text(subjects: list[object], room: int) -> None:
    lines = drawn(*subjects, room=room)
    legend = legend_of(lines)
    ends = [label.strip() for label in labels_of(lines)]
    found = [next(v for k, v in legend.items() if end.endswith(k.lstrip("~"))) for end in ends]
    assert [text.replace("job=", "") for text in found] == list(
        map(partial(brief, width=999), subjects)
    )
    assert max(map(len, lines)) <= room


def test_values_that_differ_only_beyond_the_legend_s_limit_show_their_difference() -> None:
    legend = legend_of(drawn(Wake("x" * 500 + "-left"), Wake("x" * 500 + "-right")))
    assert sorted(text.rpartition("-")[2] for text in legend.values()) == ["left')", "right')"]


def test_texts_that_are_cut_alike_get_numbers() -> None:
    legend = Legend()
    texts = ["abcdefgh-1", "abcdefgh-2", "abcdefgh-3", "abcdefgh-2"]
    shown = [legend.shorten(text, text, 6) for text in texts]
    assert shown == ["abcde~", "abcd~2", "abcd~3", "abcd~2"]


def test_a_cut_note_is_spelled_out() -> None:
    text = "SELECT " + ", ".join(f"column_{number}" for number in range(12))
    lines = sequence(Trace((TraceRecord(1, "io", "/a", "/a", text),)), {}, "fails")
    assert text.replace(" ", "") in "".join(lines[3:]).replace(" ", "")


def test_a_participant_without_a_column_keeps_its_whole_name() -> None:
    records = [TraceRecord(n, "tell", f"/{LONG}-{n}", "/b", n) for n in range(1, 8)]
    below = "".join(sequence(Trace(tuple(records)), {}, "fails")).partition("(not shown:")[2]
    assert f"{LONG}-1" in below
    assert f"{LONG}-2" in below


def test_a_full_legend_keeps_the_marked_arrow_and_counts_the_others() -> None:
    records = [TraceRecord(n, "tell", "/a", "/b", Wake(f"{n}-{LONG}")) for n in range(1, 21)]
    lines = sequence(Trace(tuple(records)), {3: "cause"}, "fails", height=32)
    assert len(lines) <= 32
    assert f"Wake('3-{LONG}')" in "".join(lines)
    assert f"Wake('20-{LONG}')" in "".join(lines)
    assert re.fullmatch(r"\(and \d+ more shortened texts\)", lines[-1])


def test_a_full_legend_keeps_the_marked_arrow_whose_text_comes_again_without_a_mark() -> None:
    jobs = [*range(1, 20), 3]
    records = [
        TraceRecord(n, "tell", "/a", "/b", Wake(f"{job}-{LONG}")) for n, job in enumerate(jobs, 1)
    ]
    below = "".join(sequence(Trace(tuple(records)), {3: "cause"}, "fails", height=32))
    assert f"Wake('3-{LONG}')" in below
    assert f"Wake('4-{LONG}')" not in below


@pytest.mark.search
def test_a_report_with_many_long_texts_fits_on_its_screen() -> None:
    report = failure_with(*(f"{number}-{LONG * 3}" for number in range(9))).explain()
    assert "check_the_health_of_a_device#9" in report
    assert len(report.splitlines()) <= 80


@pytest.mark.search
def test_mermaid_spells_out_its_cut_labels() -> None:
    legend = failure_with(f"{LONG}-1", f"{LONG}-2").diagram().partition("Note over p1: (")[2]
    legend = legend.replace("\n    Note over p1: ", "")
    assert f"Wake(job='{LONG}-1')" in legend
    assert f"Wake(job='{LONG}-2')" in legend


@pytest.mark.search
def test_the_page_spells_out_its_cut_labels() -> None:
    page = failure_with(f"{LONG}-1<b>", f"{LONG}-2<b>").html()
    [legend] = re.findall(r'<ul class="key">(.*?)</ul>', page)
    text = html.unescape(re.sub("<[^>]*>", "", legend))
    assert f"Wake('{LONG}-1<b>')" in text
    assert f"Wake('{LONG}-2<b>')" in text
