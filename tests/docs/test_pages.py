"""The documentation and the page of a failure in Chromium: wide and narrow, light and dark.

The gate looks at each kind of page once, and the campaign in the other widths and colors.
"""

import os
import re
import shutil
import subprocess
import tomllib
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import TYPE_CHECKING, Any

import pytest
from browsers import axe_violations, chromium
from failure_kinds import KINDS, failure_of
from releases.public_api import MODULES, page_of

from effactor import Actor, free_ask
from effactor.interpreters import Simulation, simulate

if TYPE_CHECKING:
    from playwright.sync_api import Browser, ConsoleMessage, Page, Request

pytestmark = [pytest.mark.process, pytest.mark.timeout(1200)]

ROOT = Path(__file__).parents[2]
LOOK = Path(__file__).with_name("look.js").read_text("utf-8")
# The pages of the first three results for each question.
SEARCH = "(all) => all.map((question) => search(question).slice(0, 3).map(({ id }) => id))"

PAGES = (
    "index",
    "start/tutorial",
    "workflows/timeouts-and-retries",
    "actors/mailboxes",
    "simulation/reports",
    "help/troubleshooting",
    "workflows/dry-run",
    "durable/stuck-runs",
    "api/errors",
    "notebooks/quickstart",
)
QUESTIONS = {
    "how do I stop on SIGTERM": "live/shutdown",
    "what if the mailbox is full": "actors/mailboxes",
    "retry with backoff": "workflows/timeouts-and-retries",
    "how to set a timeout": "workflows/timeouts-and-retries",
    "run blocking code in a thread": "live/blocking-code",
    "restart an actor after an exception": "actors/supervision",
    "how do I test with pytest": "simulation/tests",
    "how to mock an HTTP call": "simulation/network",
    "find a deadlock": "simulation/checks",
    "keep the state after a restart": "actors/persistent",
    "use it with FastAPI": "live/web-service",
    "compare with Ray": "about/comparison",
    "limit the rate of messages": "actors/middleware",
    "send a message every minute": "actors/lifecycle",
    "run actors in several processes": "messaging/redis",
    "health check for Kubernetes": "live/web-service",
    "messages with a high priority": "actors/mailboxes",
    "cancel a running program": "workflows/cleanup",
    "where are the logs": "live/observability",
    "subscribe to a topic": "messaging/topics",
}

in_each_look = pytest.mark.parametrize(
    ("width", "dark"),
    [
        pytest.param(375, True, id="narrow-dark"),
        pytest.param(375, False, id="narrow-light", marks=pytest.mark.campaign),
        pytest.param(1280, True, id="wide-dark", marks=pytest.mark.campaign),
        pytest.param(1280, False, id="wide-light", marks=pytest.mark.campaign),
    ],
)


class QuietHandler(SimpleHTTPRequestHandler):
    """Serves files, and writes no log."""

    def log_message(self, format: str, *args: Any) -> None: ...


@pytest.fixture(scope="module")
def site() -> Iterator[str]:
    """The address of the documentation."""
    make = shutil.which("make")
    assert make is not None
    if "EFFACTOR_DOCS_ARE_BUILT" not in os.environ:  # the gate sets it, after `make check`
        subprocess.run([make, "docs"], cwd=ROOT, check=True)
    handler = partial(QuietHandler, directory=ROOT / "docs/_build/html")
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as started:
        yield started


@pytest.fixture
def complaints() -> list[str]:
    """Errors on the console, and requests to other hosts."""
    return []


@pytest.fixture
def page(browser: Browser, complaints: list[str]) -> Iterator[Page]:
    def check(request: Request) -> None:
        if not request.url.startswith(("http://127.0.0.1:", "data:")):
            complaints.append(f"request: {request.url}")

    def note_error(message: ConsoleMessage) -> None:
        if message.type == "error":
            complaints.append(message.text)

    with browser.new_page() as page:
        page.set_default_timeout(120_000)
        page.on("console", note_error)
        page.on("pageerror", lambda error: complaints.append(str(error)))
        page.on("request", check)
        yield page


def look(page: Page, *, width: int, dark: bool) -> dict[str, Any]:
    """Tell what is wrong with a page in one look. An empty dictionary is a good page."""
    page.set_viewport_size({"width": width, "height": 900})
    page.emulate_media(color_scheme="dark" if dark else "light")
    for diagram in page.locator("pre.mermaid").all():
        diagram.locator("svg").wait_for()
    report: dict[str, Any] = page.evaluate(LOOK)
    is_dark = report.pop("dark")
    assert is_dark is dark
    return {problem: where for problem, where in report.items() if where}


@in_each_look
def test_the_documentation_can_be_read(
    page: Page, site: str, complaints: list[str], width: int, dark: bool
) -> None:
    problems = {}
    for name in PAGES:
        page.goto(f"{site}/{name}.html")
        problems[name] = look(page, width=width, dark=dark)
    assert problems == {name: {} for name in PAGES}
    assert complaints == []


@pytest.mark.parametrize(
    ("guide", "name", "entry"),
    [
        ("workflows/timeouts-and-retries", "retry", "effactor.programs.Program.retry"),
        ("actors/ask-and-tell", "AskTimeout", "effactor.errors.AskTimeout"),
    ],
)
def test_the_first_mention_of_a_name_leads_to_its_entry(
    page: Page, site: str, guide: str, name: str, entry: str
) -> None:
    page.goto(f"{site}/{guide}.html")
    page.locator(f'article a[title="{entry}"]', has_text=name).click()
    assert page.locator("dt:target").get_attribute("id") == entry


@pytest.mark.parametrize("colors", ["light", "dark"])
def test_a_linked_name_looks_like_the_other_links(page: Page, site: str, colors: Any) -> None:
    page.emulate_media(color_scheme=colors)
    page.goto(f"{site}/workflows/timeouts-and-retries.html")
    color = "(e) => getComputedStyle(e).color"
    linked_name = page.locator('article p a[title^="effactor."] code').first.evaluate(color)
    assert linked_name == page.locator("article p a:not(:has(code))").first.evaluate(color)
    assert linked_name != page.locator("article p > code").first.evaluate(color)


HOSTILE = '</title></style><script>alert("1")</script><img src=//example.com/x>' + "x" * 300


class Echo(Actor[str]):
    def on_receive(self, message: str) -> str:
        self.latest = {message: message}
        return message


def hostile(sim: Simulation) -> None:
    sim.run(free_ask(sim.spawn(Echo, "<b>echo"), HOSTILE).named(HOSTILE))
    raise ValueError(HOSTILE)


@pytest.fixture(scope="module")
def failure_pages(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    folder = tmp_path_factory.mktemp("failures")
    pages = {kind: find(folder).html() for kind, find in KINDS.items()}
    return pages | {"hostile": failure_of(hostile).html()}


@in_each_look
def test_the_page_of_each_kind_of_failure_can_be_read(
    page: Page, failure_pages: dict[str, str], complaints: list[str], width: int, dark: bool
) -> None:
    problems = {}
    for kind, source in failure_pages.items():
        page.set_content(source)
        problems[kind] = look(page, width=width, dark=dark)
        assert page.locator("script, [src], [href]").count() == 0
        assert page.locator("h1").count() == 1
    assert problems == {kind: {} for kind in failure_pages}
    assert complaints == []


@pytest.mark.parametrize(
    ("kind", "width", "dark"),
    [
        ("asyncio", 1280, False),
        pytest.param("crash", 1280, True, marks=pytest.mark.campaign),
        pytest.param("locks", 375, False, marks=pytest.mark.campaign),
        pytest.param("hostile", 375, True, marks=pytest.mark.campaign),
    ],
)
def test_axe_accepts_the_page_of_a_failure(
    page: Page, failure_pages: dict[str, str], kind: str, width: int, dark: bool
) -> None:
    page.set_content(failure_pages[kind])
    look(page, width=width, dark=dark)
    assert axe_violations(page) == []


def test_a_narrow_page_shows_the_run_that_is_chosen(
    page: Page, failure_pages: dict[str, str]
) -> None:
    page.set_viewport_size({"width": 375, "height": 900})
    page.set_content(failure_pages["actors"])
    assert not page.locator(".end.good").is_visible()
    page.get_by_text("The nearest run that passes").click()
    assert page.locator(".end.good").is_visible()
    assert not page.locator(".end.bad").is_visible()


def test_a_picture_changes_no_style_of_the_page_that_it_is_in(page: Page) -> None:
    style = "() => [...document.querySelectorAll('#own *')].map((e) => e.offsetHeight)"
    own = '<div id="own"><h1>a</h1><pre>b</pre><p class="row note">c</p></div>'
    page.set_content(own)
    before = page.evaluate(style)
    page.set_content(own + simulate(hostile).trace.to_html())
    assert page.evaluate(style) == before


def test_the_search_shows_its_results(page: Page, site: str, complaints: list[str]) -> None:
    page.goto(f"{site}/index.html")
    page.get_by_placeholder("Search").fill("timeout")
    page.keyboard.press("Enter")
    page.locator("#search-results li").first.wait_for()
    assert look(page, width=375, dark=False) == {}
    assert look(page, width=375, dark=True) == {}
    assert complaints == []


def test_the_search_shows_the_right_guide_first(page: Page, site: str) -> None:
    words = tomllib.loads((ROOT / "docs/_search/terms.toml").read_text("utf-8"))
    terms = {guide: re.split(r",\s+", words[guide].get("first", "")) for guide in words}
    guides = {term: guide for guide in terms for term in terms[guide] if term} | QUESTIONS
    page.goto(f"{site}/search.html")
    results = page.evaluate(SEARCH, [*guides])
    first_pages = {query: pages[:1] for query, pages in zip(guides, results, strict=True)}
    assert first_pages == {query: [guide] for query, guide in guides.items()}


def test_the_search_understands_everyday_words(page: Page, site: str) -> None:
    answers = tomllib.loads(Path(__file__).with_name("questions.toml").read_text("utf-8"))
    page.goto(f"{site}/search.html")
    results = page.evaluate(SEARCH, [*answers])
    wrong: dict[str, list[str]] = {}
    for (question, right_pages), pages in zip(answers.items(), results, strict=True):
        if not pages or pages[0] not in right_pages.split():
            wrong[question] = pages
    assert len(wrong) < 0.15 * len(answers), wrong


API_PAGES = [page_of(module).stem for module in MODULES]
WORDS_OF_A_LONG_PAGE = 2000
# The signatures that are cut off, or have a long list of parameters that is not split into lines.
UNWRAPPED = """(all) => all
  .filter((e) => e.scrollWidth > e.clientWidth
    || [...e.querySelectorAll(":scope > .sig-param")].map((p) => p.innerText).join().length > 100)
  .map((e) => e.innerText)"""


def test_each_long_page_of_the_api_has_headings_and_all_signatures_wrap(
    page: Page, site: str
) -> None:
    without_headings: list[str] = []
    unwrapped: list[str] = []
    page.set_viewport_size({"width": 375, "height": 900})
    for name in API_PAGES:
        page.goto(f"{site}/api/{name}.html")
        is_long = len(page.locator("article").inner_text().split()) > WORDS_OF_A_LONG_PAGE
        if is_long and page.locator("h1 ~ dl.py").count():
            without_headings.append(name)
        unwrapped += page.locator("dt.sig").evaluate_all(UNWRAPPED)
    assert without_headings == []
    assert unwrapped == []
