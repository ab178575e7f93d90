"""The page about a failure: two runs side by side, safe to open, readable for everybody."""

import asyncio
import re
from dataclasses import dataclass, field
from functools import cache, partial
from html.parser import HTMLParser
from pathlib import Path

import pytest
from failure_kinds import KINDS, failure_of, two_orders

from effactor import Actor, ActorRef, Do, Message, free_ask, free_sleep, free_tell, handler, program
from effactor.errors import AskFailed
from effactor.interpreters import Simulation, SimulationFailure, simulate
from effactor.testing import cancel_anywhere
from effactor_interpreters.simulation.choices.servers import NO_SERVERS
from effactor_interpreters.simulation.exploration.watching import observe

HOSTILE = (
    '</title></style></svg><script>alert("1")</script><img src=x onerror=alert(2)>&lt;\x00\u202e'
)
CARD = "4111 1111 1111 1111"


@dataclass(frozen=True)
class Look(Message[int]):
    pass


@dataclass(frozen=True)
class Take(Message[None]):
    customer: str
    card: str


class Shop(Actor[Look | Take]):
    def __init__(self) -> None:
        self.stock = 1
        self.closes = 18
        self.cards: list[str] = []

    @handler
    def look(self, message: Look) -> int:
        return self.stock

    @handler
    def take(self, message: Take) -> None:
        self.stock -= 1
        self.cards.append(f"{message.customer} {message.card}")  # longer than what is shown


@program
def buy(shop: ActorRef[Look | Take]) -> Do[None, AskFailed]:
    if (yield from free_ask(shop, Look())):
        yield from free_ask(shop, Take("x" * 40, CARD))


def oversold(sim: Simulation) -> None:
    shop = sim.spawn(Shop, "shop")
    sim.run_all([buy(shop), buy(shop)])
    assert sim.actor(shop).stock == 0, f"{HOSTILE}: sold to {sim.actor(shop).cards}"


@pytest.fixture(scope="module")
def sold_twice() -> SimulationFailure:
    """Search once for all tests that only read the failure."""
    return failure_of(oversold)


@pytest.mark.search
def test_the_page_says_how_to_replay_a_scenario_that_the_command_line_finds(
    sold_twice: SimulationFailure,
) -> None:
    assert f">effactor replay {__name__}:oversold {sold_twice.token}</pre>" in sold_twice.html()
    failure = failure_of(partial(oversold))
    assert f">replay(oversold, &quot;{failure.token}&quot;)</pre>" in failure.html()


class Page(HTMLParser):
    """What a browser would make of a page."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.tags: list[str] = []
        self.attributes: list[tuple[str, str | None]] = []
        self.text = ""
        self.feed(re.sub("<style>.*?</style>", "", page, flags=re.DOTALL))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append(tag)
        self.attributes += attrs

    def handle_data(self, data: str) -> None:
        self.text += data


@cache
def failure_of_orders() -> SimulationFailure:
    """Search once for two tests, because durable runs are slow to explore."""
    return failure_of(two_orders)


def text_between(page: str, start: str, end: str) -> str:
    return Page(page.partition(start)[2].partition(end)[0]).text


def story_of(page: str) -> list[str]:
    """List the texts of the numbered steps."""
    rows = re.findall("<li>(.*?)</li>", page)
    return [Page(row.replace("<div", " <div")).text for row in rows]


@pytest.mark.search
@pytest.mark.parametrize(
    ("kind", "sentence", "steps"),
    [
        (
            "actors",
            "'count' from buy#2 came between 'count' and 'take' from buy#1",
            ['"count".*gets 1$', "gets 1 where .* gets 0", '"take".*left 1 → 0', "left 0 → -1"],
        ),
        (
            "durable runs",
            "'count' from run eu/bob came between 'count' and 'take' from run ada",
            ['run ada .*"count"', 'run eu/bob .*"count"', 'run ada .*"take"', "left 0 → -1"],
        ),
        (
            "asyncio",
            (
                "read pages['/'] from get#2 came between read pages['/'] and write pages['/'] "
                "from get#1"
            ),
            ["if url not in pages", "gets absent where", "= 'the page'", "like the old value"],
        ),
        (
            "statements",
            (
                "pay#2 ran `SELECT balance FROM wallet` before pay#1 committed "
                "`UPDATE wallet SET balance = 0`; in the other order, nothing goes wrong"
            ),
            ["execute_fetchall", "SELECT", "balance = 0", "balance = 0", "db.commit.*COMMIT"],
        ),
        (
            "locks",
            (
                "ship#1 waits for the lock stock, which restock#1 holds, and restock#1 waits for "
                "the lock orders, which ship#1 holds"
            ),
            ["acquire orders", "acquire stock", "with stock:.*held by restock#1", "with orders:"],
        ),
        (
            "circle of asks",
            (
                "ann waits for the reply to Visit from bob, and bob waits for the reply to Visit "
                "from ann"
            ),
            [r"Visit\(/ann\)", r"Visit\(/bob\)", "ann await message", "bob await message"],
        ),
        (
            "late reply",
            (
                "card received Debit(450), but the timeout of checkout#1 expired before the reply "
                "'ok' from card arrived; then checkout#1 sent Debit(450) again"
            ),
            ["balance 1000 → 550", "timeout of Debit", "is late", "balance 550 → 100"],
        ),
        (
            "crash",
            "charge(450) ran, and the process died before its result was stored; so it ran again",
            [r"free_call.*\[\] → \[450\]", "The process dies", r"→ \[450, 450\]"],
        ),
    ],
    ids=lambda value: value if value in [*KINDS] else "",
)
def test_the_report_and_the_page_name_the_race_and_the_page_lists_its_steps(
    kind: str, sentence: str, steps: list[str], tmp_path: Path
) -> None:
    failure = failure_of_orders() if kind == "durable runs" else KINDS[kind](tmp_path)
    report = failure.explain(400)
    assert report.partition("\n\n")[2].startswith(f"  cause:   {sentence}\n")
    page = failure.html()
    unnumbered = re.sub(r'<span class="n">\d+</span>', "", page)
    assert text_between(unnumbered, '"cause">', "</p>") == sentence.replace("`", "") + "."
    rows = story_of(page)
    assert len(rows) == len(steps)
    for pattern, row in zip(steps, rows, strict=True):
        assert re.search(pattern, row)
    assert "✓ passes" in page
    assert page.count("First difference") == 2


@pytest.mark.thorough
def test_the_page_of_a_crash_sweep_hides_the_id_that_the_sweep_gave_its_run(tmp_path: Path) -> None:
    page = KINDS["crash"](tmp_path).html()
    assert "<b>the run</b>" in page
    assert "run sweep" not in page


@pytest.mark.search
def test_the_report_names_a_durable_step_after_its_run() -> None:
    report = failure_of_orders().explain(200)
    assert "run ada" in report.partition("|")[0].partition("found by")[2]
    assert "ask#" not in report
    assert report.count("'count'-") == 2


@pytest.mark.search
def test_the_name_of_a_program_does_not_make_its_timeout_that_of_a_durable_run() -> None:
    def scenario(sim: Simulation) -> None:
        ask = free_ask(sim.spawn(Shop, "shop"), Look())
        sim.run(ask.then(free_sleep(2)).named("end of the run 7").timeout(1))

    assert "timeout of end of the run 7 expires" in Page(failure_of(scenario).html()).text


@pytest.mark.search
def test_only_what_a_step_has_changed_is_shown(sold_twice: SimulationFailure) -> None:
    page = sold_twice.html()
    runs = text_between(page, "<form", "</form>")
    assert "stock 0 → -1" in runs
    assert "closes" not in runs


@pytest.mark.search
def test_successive_messages_to_one_actor_each_have_their_own_changes() -> None:
    def scenario(sim: Simulation) -> None:
        shop = sim.spawn(Shop, "shop")
        sim.run(free_tell(shop, Take("a", "")).then(free_tell(shop, Take("b", ""))))
        sim.settle()
        raise ValueError

    runs = text_between(failure_of(scenario).html(), "<form", "</form>")
    assert re.findall("stock (.) → (-?.)", runs) == [("1", "0"), ("0", "-1")]


@pytest.mark.search
def test_the_page_shows_what_a_task_has_written_before_it_was_cancelled() -> None:
    async def scenario() -> None:
        cents = {"ada": 100, "bob": 0}

        async def transfer() -> None:
            cents["ada"] -= 30
            await asyncio.sleep(0.01)
            cents["bob"] += 30

        task = asyncio.create_task(transfer())
        cancel_anywhere(task)
        await asyncio.wait([task])
        assert sum(cents.values()) == 100

    written, cancelled = story_of(failure_of(scenario).html())
    assert "cents['ada'] 100 → 70" in written
    assert "was cancelled" in cancelled


@pytest.mark.search
def test_of_two_races_that_on_the_variable_of_the_assertion_is_named() -> None:
    async def scenario() -> None:
        statistics = {"hits": 0}
        order: list[str] = []

        async def visit(name: str, after: float) -> None:
            await asyncio.sleep(after)
            statistics["hits"] += 1
            order.append(name)

        await asyncio.gather(visit("ann", 0.001), visit("ben", 0.002))
        assert order == ["ann", "ben"]

    race = failure_of(scenario)._details.race
    assert race == "write order from visit#2 came before write order from visit#1"


@pytest.mark.search
def test_the_test_itself_can_be_a_part_of_the_race() -> None:
    async def scenario() -> None:
        status = {"order": "new"}

        async def cancel() -> None:
            await asyncio.sleep(0.001)
            status["order"] = "cancelled"

        task = asyncio.create_task(cancel())
        await asyncio.sleep(0.002)
        status["order"] = "archived"
        await task
        assert status["order"] == "archived"

    assert failure_of(scenario)._details.race.startswith(
        "write status['order'] from the test came before"
    )


def test_a_value_is_shown_as_it_was_at_its_time() -> None:
    class Log(Actor[str]):
        def __init__(self) -> None:
            self.lines: list[str] = []

        def on_receive(self, message: str) -> list[str]:
            self.lines.append(message)
            return self.lines

    def scenario(sim: Simulation) -> None:
        log = sim.spawn(Log, "log")
        sim.run(free_ask(log, "a").then(free_ask(log, "b")))
        raise ValueError

    replies = re.findall('reply".*?</div>', failure_of(scenario).html())
    assert [Page(f"<{reply}").text for reply in replies] == ["['a']", "['a', 'b']"]


@pytest.mark.search
def test_a_hidden_field_of_a_shared_object_is_not_shown() -> None:
    @dataclass
    class Session:
        uses: int = 0
        token: str = field(default="", repr=False)
        keys: dict[str, str] = field(default_factory=dict[str, str], repr=False)

    async def scenario() -> None:
        session = Session()

        async def use(number: int) -> None:
            uses = session.uses
            await asyncio.sleep(0)
            session.uses = uses + 1
            session.token = str(number * 1111)
            keys = session.keys
            keys["key"] = str(number * 1111)

        await asyncio.gather(use(7), use(8))
        assert session.uses == 2

    runs = text_between(failure_of(scenario).html(), "<h1>", "Replay")
    assert "session.uses 0 → 1" in runs
    assert "7777" not in runs


@pytest.mark.search
def test_a_run_with_much_work_is_repeated_without_the_tracer_from_some_point_on() -> None:
    def scenario(_: Simulation) -> None:
        rows = [[number] for number in range(100)]
        for __ in range(600):
            len(rows)
        raise ValueError

    assert not observe(scenario, NO_SERVERS, 100, simulate(scenario).token).observer.is_complete


@pytest.mark.search
def test_fields_that_are_no_part_of_the_repr_are_no_part_of_the_state() -> None:
    @dataclass
    class Vault(Actor[Look]):
        opened: int = 0
        code: int = field(default=0, repr=False)

        @handler
        def look(self, message: Look) -> int:
            self.opened += 1
            self.code += 1
            return 0

    def scenario(sim: Simulation) -> None:
        vault = sim.spawn(Vault, "vault")
        sim.run_all([free_ask(vault, Look()), free_ask(vault, Look())])
        raise ValueError

    page = failure_of(scenario).html()
    assert "opened 1 → 2" in Page(page).text
    assert "code" not in Page(page).text.partition("Replay")[0]


@pytest.mark.search
def test_what_is_redacted_stands_nowhere_on_the_page(sold_twice: SimulationFailure) -> None:
    assert "4111" in sold_twice.html()

    def without_cards(text: str) -> str:
        return text.replace(CARD, "...")

    for redact in (r"(\d{4} ?){4}", re.compile(CARD), without_cards):
        page = sold_twice.html(redact=redact)
        assert "4111" not in page
        assert "stock 0 → -1" in Page(page).text
    assert "4111" in sold_twice.html()  # for this page alone


def test_a_text_is_redacted_before_it_is_shortened() -> None:
    class Sink(Actor[str]):
        def on_receive(self, message: str) -> None: ...

    def scenario(sim: Simulation) -> None:
        sim.run(free_ask(sim.spawn(Sink, "sink"), "x" * 30 + CARD))
        raise ValueError

    assert "4111" not in failure_of(scenario).html(redact=CARD)


@pytest.mark.search
def test_what_cannot_redact_is_refused(sold_twice: SimulationFailure) -> None:
    with pytest.raises(ValueError, match=r"redact must be a regular expression, got '\('"):
        sold_twice.html(redact="(")
    with pytest.raises(
        TypeError, match="redact must be a pattern or a function of a string, got int"
    ):
        sold_twice.html(redact=4)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


@pytest.mark.search
def test_hostile_text_is_text(sold_twice: SimulationFailure) -> None:
    failure = sold_twice._with_details(scenario="<script>alert(4)</script>")
    source = failure.html()
    page = Page(source)
    assert not {"script", "img", "svg", "link", "a"} & set(page.tags)
    assert not [name for name, _ in page.attributes if name.startswith("on")]
    assert not [name for name, _ in page.attributes if name in {"src", "href", "srcdoc"}]
    assert 'alert("1")' in page.text
    assert "<script>alert(4)" in page.text
    assert "default-src 'none'" in source
    assert "://" not in source


@pytest.mark.campaign
def test_a_long_beginning_that_both_runs_share_is_folded(tmp_path: Path) -> None:
    def scenario(sim: Simulation) -> None:
        shop = sim.spawn(Shop, "shop")
        for n in range(40):
            sim.run(free_ask(shop, Take(str(n), "")))
        sim.actor(shop).stock = 1
        sim.run_all([buy(shop), buy(shop)])
        assert sim.actor(shop).stock == 0

    text = failure_of(scenario).html(tmp_path / "page.html")
    assert (tmp_path / "page.html").read_text(encoding="utf-8") == text
    assert re.search(r"\d\d other steps", text)
    assert text.count('class="arrow') < 60


@pytest.mark.search
def test_each_sweep_of_a_process_shows_the_changed_variables(tmp_path: Path) -> None:
    for _ in range(2):
        first_step, *_ = story_of(KINDS["crash"](tmp_path).html())
        assert "[] → [450]" in first_step
