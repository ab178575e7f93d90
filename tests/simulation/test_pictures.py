"""Reports of real applications: the width, the headings, the clock, and events that look alike."""

import asyncio
import re
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest

from effactor import Actor, free_ask, free_sleep, traverse
from effactor.interpreters import Simulation, SimulationFailure, explore


class Seats(Actor[str]):
    left = 5

    def on_receive(self, message: str) -> None:
        self.left -= 1


def booking(names: list[str], pause: float = 0) -> SimulationFailure:
    def scenario(sim: Simulation) -> None:
        seats = sim.spawn(Seats, "seats")
        book = free_ask(seats, "take")
        book = free_sleep(pause).then(book) if pause else book
        sim.run_all([book.named(name) for name in names])
        assert sim.actor(seats).left > 0, "sold out"

    failure = explore(scenario, 1).failure
    assert failure is not None
    return failure


def headings(report: str) -> list[str]:
    return re.split(r"  +", report.split("\n\n")[2].splitlines()[0].strip())


@pytest.mark.search
@pytest.mark.parametrize("name", ["check_out_a_basket", "check_out_{}_baskets_at_once"])
def test_headings_differ_and_lines_fit_at_any_width(name: str) -> None:
    failure = booking([name.format(number) for number in range(5)], pause=1.5)
    for width in range(40, 260, 7):
        report = failure.explain(width)
        assert len(set(headings(report))) == len(headings(report)) > 1
        assert max(map(len, report.splitlines()[:-1])) <= width
    assert (f"(5: {name.format(4)}#1)" in failure.explain(80)) == ("{}" in name)


@pytest.mark.search
def test_columns_gives_the_width_without_a_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    failure = booking(["check_out_a_basket"] * 8)
    assert "check~et#8" in headings(str(failure))
    monkeypatch.setenv("COLUMNS", "260")
    assert {f"check_out_a_basket#{n + 1}" for n in range(8)} < set(headings(str(failure)))


@pytest.mark.search
@pytest.mark.parametrize("pause", [0, 1.5])
def test_the_clock_is_shown_where_it_moves(pause: float, tmp_path: Path) -> None:
    failure = booking(["book"] * 5, pause)
    failure.html(tmp_path / "page.html")
    times = ["1.5"] if pause else []
    assert re.findall(r"^    (\S+) s ", str(failure), re.MULTILINE) == times
    assert re.findall(r": at (\S+) s$", failure.diagram(), re.MULTILINE) == times
    assert re.findall(r'"time">([1-9]\S*) s<', (tmp_path / "page.html").read_text("utf-8")) == times


async def two_tasks_of_a_library() -> None:
    queue = asyncio.Queue[int]()
    await asyncio.gather(queue.put(1), queue.put(2))
    assert queue.get_nowait() == 1


async def two_timers() -> None:
    order: list[int] = []
    for number in (1, 2):
        asyncio.get_running_loop().call_later(1, partial(order.append, number))
    await asyncio.sleep(2)
    assert order == [1, 2]


@pytest.mark.search
def test_tasks_with_one_name_for_people_are_told_apart() -> None:
    async def scenario() -> None:
        queue = asyncio.Queue[int]()
        await asyncio.gather(*map(asyncio.shield, (queue.put(1), queue.put(2))))
        assert queue.get_nowait() == 1

    assert "the test (put#2) began before the test (put#1) began" in str(explore(scenario))


@pytest.mark.search
def test_tasks_that_the_user_made_of_a_library_have_their_own_names_and_begin() -> None:
    report = str(explore(two_tasks_of_a_library))
    assert headings(report) == ["put#2"]
    assert "* begins" in report
    assert "passes:  if put#1 begins before put#2 begins" in report


@pytest.mark.search
@pytest.mark.parametrize("width", [64, 100])
def test_the_star_of_a_long_text_stands_in_its_column(width: int) -> None:
    async def work() -> None:
        await asyncio.sleep(0.05)

    async def scenario() -> None:
        await asyncio.gather(*(work() for _ in range(4)))
        raise ValueError

    failure = explore(scenario, 1, order="asyncio").failure
    assert failure is not None
    heading, *rows = failure.explain(width).split("\n\n")[2].splitlines()
    stars = [row.index("*") for row in rows if "*" in row]
    assert stars == [heading.index(f"work#{number}") + 3 for number in (1, 2, 3, 4)]


@pytest.mark.search
def test_events_with_the_same_words_are_told_apart() -> None:
    said = r"(a timer .* fired) \(the second of two\) before \1 \(the first\)"
    assert re.search(said, str(explore(two_timers)))


@pytest.mark.search
def test_tasks_of_a_library_are_named_after_the_function_of_the_user_that_they_run() -> None:
    ended: list[int] = []

    async def checkout(number: int) -> None:
        await asyncio.sleep(0.05)
        ended.append(number)

    async def scenario() -> None:
        ended.clear()
        first, second = (asyncio.wait_for(checkout(number), None) for number in (1, 2))
        name = "asyncio.tasks.wait_for"  # as anyio names its own
        await asyncio.gather(asyncio.create_task(first, name=name), second)
        assert ended == [1, 2]

    report = str(explore(scenario, order="asyncio"))
    assert "in checkout#2 ended before the sleep of 0.05 s in checkout#1 ended" in report


@pytest.mark.search
def test_of_much_traffic_the_packets_are_drawn_where_they_were_sent() -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(99):
            writer.write(data)
        writer.close()

    async def client() -> None:
        reader, writer = await asyncio.open_connection("127.0.0.1", 80)
        for size in range(2, 12):
            writer.write(b"x" * size)
            await reader.read(99)
        raise ValueError

    async def scenario() -> None:
        async with await asyncio.start_server(serve, "127.0.0.1", 80):
            await asyncio.gather(client())

    failure = explore(scenario, 1).failure
    assert failure is not None
    report = failure.explain(200)
    there, back = (line.index("*") for line in report.splitlines() if "* 11 bytes" in line)
    assert there < back


@dataclass(frozen=True)
class Invoice:
    customer: str
    address: str
    cents: int


def drawn_replies(*replies: object) -> str:
    """Draw a failure in which an actor gives these replies."""

    class Replier(Actor[int]):
        def on_receive(self, message: int) -> object:
            return replies[message]

    def scenario(sim: Simulation) -> None:
        replier = sim.spawn(Replier, "replier")
        sim.run(traverse(range(len(replies)), lambda n: free_ask(replier, n), concurrency=1))
        raise ValueError

    return str(explore(scenario, schedules=1))


@pytest.mark.parametrize(
    ("reply", "drawn"),
    [
        (-7, "- -7 -"),
        (-0.5, "- -0.5 -"),
        ("a  b", "-'a  b'-"),
        (len, "-len-"),
        ("->", "-'->'-"),
        ("-<-─-", "-'-<-─-'-"),
    ],
)
def test_an_arrow_does_not_change_its_value(reply: object, drawn: str) -> None:
    assert drawn in drawn_replies(reply)


def test_a_value_is_not_cut_before_the_field_that_differs() -> None:
    report = drawn_replies(*(Invoice("Ada" * 9, "London" * 9, cents) for cents in (900, 2900)))
    assert "cents=900" in report
    assert "cents=2900" in report


@pytest.mark.search
def test_a_text_is_not_cut_before_the_letters_that_differ() -> None:
    report = drawn_replies("x" * 200 + "paid", "x" * 200 + "open")
    assert "paid'" in report
    assert "open'" in report
