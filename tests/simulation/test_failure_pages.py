"""The page about a failure: two runs side by side, safe to open, readable for everybody."""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace
from functools import partial
from html.parser import HTMLParser
from typing import TYPE_CHECKING, Any

import pytest

from effactor import Actor, ActorRef, Do, Message, free_ask, handler, program
from effactor.errors import AskFailed
from effactor.interpreters import Failure, Simulation, explore

if TYPE_CHECKING:
    from pathlib import Path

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


def failure_of(scenario: Any) -> Failure:
    failure = explore(scenario).failure
    assert failure is not None
    return failure


def test_the_page_says_how_to_replay_a_scenario_that_the_command_line_finds() -> None:
    failure = failure_of(oversold)
    assert f"<pre>effactor replay {__name__}:oversold {failure.token}</pre>" in failure.html()
    failure = failure_of(partial(oversold))
    assert f"<pre>replay(oversold, &quot;{failure.token}&quot;)</pre>" in failure.html()


class Page(HTMLParser):
    """What a browser would make of a page."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.tags: list[str] = []
        self.attributes: list[tuple[str, str | None]] = []
        self.text = ""
        self.rows: list[list[str]] = []
        self.feed(page)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.append(tag)
        self.attributes += attrs
        if tag == "tr":
            self.rows.append([])
        if tag in {"td", "th"}:
            self.rows[-1].append("")

    def handle_data(self, data: str) -> None:
        self.text += data
        if self.rows and self.rows[-1]:
            self.rows[-1][-1] += data.strip()


def test_both_runs_are_shown_with_the_state_after_each_step() -> None:
    page = Page(failure_of(oversold).html())
    assert page.tags.count("table") == 2
    stocks = [row[2].partition("shop.cards")[0] for row in page.rows[1:]]
    assert stocks[0] == "shop.stock = 1"
    assert stocks.count("shop.stock = -1") == 2  # after the second sale, and its reply
    differences = [row[1] for row in page.rows if "first difference" in row[1]]
    assert len(differences) == 2
    assert differences[0] != differences[1]
    failing, passing = (i for i, row in enumerate(page.rows) if row[0] == "Step")
    same = page.rows.index(next(row for row in page.rows if "first difference" in row[1]))
    assert page.rows[failing:same] == page.rows[passing : passing + same - failing]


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
    assert "vault.opened = 2" in page
    assert "code" not in page.partition("<body>")[2].partition("Replay")[0]


def test_what_is_redacted_stands_nowhere_on_the_page() -> None:
    failure = failure_of(oversold)
    assert "4111" in failure.html()

    def without_cards(text: str) -> str:
        return text.replace(CARD, "...")

    for redact in (r"(\d{4} ?){4}", re.compile(CARD), without_cards):
        page = failure.html(redact=redact)
        assert "4111" not in page
        assert "stock = -1" in page
    assert "4111" in failure.html()  # for this page alone


def test_what_cannot_redact_is_refused() -> None:
    failure = failure_of(oversold)
    with pytest.raises(ValueError, match=r"redact must be a regular expression, got '\('"):
        failure.html(redact="(")
    with pytest.raises(
        TypeError, match="redact must be a pattern or a function of a string, got int"
    ):
        failure.html(redact=4)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


def test_hostile_text_is_text() -> None:
    failure = replace(failure_of(oversold), conflict="<script>alert(4)</script>")
    source = failure.html()
    page = Page(source)
    assert not {"script", "img", "svg", "link", "a"} & set(page.tags)
    assert not [name for name, _ in page.attributes if name.startswith("on")]
    assert not [name for name, _ in page.attributes if name in {"src", "href", "srcdoc"}]
    assert 'alert("1")' in page.text
    assert "<script>alert(4)" in page.text
    assert "default-src 'none'" in source
    assert "://" not in source


def test_a_screen_reader_finds_its_way() -> None:
    page = Page(failure_of(oversold).html())
    assert {"header", "main", "h1", "h2", "thead"} <= set(page.tags)
    assert page.tags.count("h1") == 1
    assert ("lang", "en") in page.attributes
    assert page.attributes.count(("scope", "col")) == page.tags.count("th") == 6
    ids = {value for name, value in page.attributes if name == "id"}
    assert {value for name, value in page.attributes if name == "aria-labelledby"} == ids


def _luminance(colour: str) -> float:
    digits = colour * 2 if len(colour) == 3 else colour
    parts = [int(digits[i : i + 2], 16) / 255 for i in (0, 2, 4)]
    linear = [p / 12.92 if p <= 0.04045 else ((p + 0.055) / 1.055) ** 2.4 for p in parts]
    return 0.2126 * linear[0] + 0.7152 * linear[1] + 0.0722 * linear[2]


def test_texts_have_contrast_in_light_and_in_the_dark() -> None:
    page = failure_of(oversold).html()
    themes = [
        dict(re.findall(r"--(\w+): #(\w+)", theme))
        for theme in re.findall(":root {.*?}", page, re.DOTALL)
    ]
    assert len(themes) == 2
    for theme in themes:
        for text, ground in (
            ("text", "page"),
            ("quiet", "page"),
            ("bad", "page"),
            ("text", "first"),
            ("text", "code"),
        ):
            dark, light = sorted((_luminance(theme[text]), _luminance(theme[ground])))
            assert (light + 0.05) / (dark + 0.05) >= 4.5  # WCAG 2.2, level AA


def test_a_long_beginning_that_both_runs_share_is_cut(tmp_path: Path) -> None:
    def scenario(sim: Simulation) -> None:
        shop = sim.spawn(Shop, "shop")
        for n in range(40):
            sim.run(free_ask(shop, Take(str(n), "")))
        sim.actor(shop).stock = 1
        sim.run_all([buy(shop), buy(shop)])
        assert sim.actor(shop).stock == 0

    text = failure_of(scenario).html(tmp_path / "page.html")
    assert (tmp_path / "page.html").read_text(encoding="utf-8") == text
    page = Page(text)
    cut = [row[1] for row in page.rows if "equal in both" in row[1]]
    assert len(cut) == 2
    assert len(page.rows) < 50
