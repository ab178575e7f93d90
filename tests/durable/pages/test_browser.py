"""The page of runs in Chromium: wide and narrow, light and dark, with hostile texts.

`EFFACTOR_PICTURES=1 pytest tests/durable/pages/test_browser.py` also writes the picture of the
page.
"""

import asyncio
import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import TYPE_CHECKING, Any, override
from urllib.parse import urlencode, urljoin, urlsplit

import pytest
import sample_runs
from browsers import axe_violations, chromium, watched_page
from ui_clients import FAMILY, HOSTILE, PERSIAN, approval, until_it_waits
from ui_pictures import save_view, serving
from ui_troubles import Customers, Spread, get_stuck, set_aside, spread, welcome

from effactor import ActorSystem
from effactor.durable import Durable

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page

pytestmark = pytest.mark.process

ROOT = Path(__file__).parents[3]
LOOK = (ROOT / "tests/docs/look.js").read_text("utf-8")
HOSTILE_RUN = urlencode({"id": HOSTILE + "x" * 100})
FURTHER_VIEWS = (
    *("stuck", "run?id=export/09", "terminate?id=t-105", "resume-all"),
    *("actors?id=B7", "limits", "replicas", "set-aside", "discard", "children?id=nightly"),
)
LONG_ID = "tenant-" + "7" * 123
# A field scrolls. A row of a timeline is one line, and opens to its whole values.
ONE_LINE = ("INPUT.", "SPAN.what", "SPAN.outcome", "CODE.outcome")


class Site:
    """The command on the sample and a run with hostile texts, and that run for a notebook."""

    def __init__(self, file: Path) -> None:
        self.file = file
        self.address = ""
        self.notebook = asyncio.run(self._start_hostile_run())
        asyncio.run(self._leave_troubles())
        sample_runs.fill(str(file))
        [[stuck]] = self.select("SELECT min(id) FROM runs WHERE state = 'stuck' AND id LIKE '%gus'")
        self.stuck_run = f"run?id={stuck}"

    async def _start_hostile_run(self) -> str | None:
        run = HOSTILE + "x" * 100
        async with ActorSystem() as system, Durable(system, self.file, [approval]) as durable:
            await durable.start(approval({HOSTILE: ["y" * 300]}, name=HOSTILE), id=run)
            await until_it_waits(durable, run)
            await durable.start(approval(), id="back")
            await until_it_waits(durable, "back")
            return (await durable.history(run))._repr_html_()

    async def _leave_troubles(self) -> None:
        customers = Customers()
        async with (
            ActorSystem(store=self.file) as system,
            Durable(system, self.file, [approval, welcome], shared={"it": customers}) as durable,
        ):
            await get_stuck(durable, [(LONG_ID, welcome(customers, "7"))])
            await set_aside(system, str(self.file), 5, 6)
            await spread(system, str(self.file), Spread(["a"], id="long", error="x" * 2_000))

    def select(self, sql: str) -> list[Any]:
        with closing(sqlite3.connect(self.file)) as connection:
            return connection.execute(sql).fetchall()


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    site = Site(tmp_path_factory.mktemp("site") / "shop.db")
    with sample_runs.idle_owner(str(site.file)), serving(site.file) as site.address:
        yield site


@pytest.fixture(scope="module")
def browser(site: Site) -> Iterator[Browser]:
    """It comes after the site, because Playwright keeps an event loop running."""
    with chromium() as launched:
        yield launched


@pytest.fixture(scope="module")
def page(browser: Browser, site: Site) -> Iterator[Page]:
    """It fails at its end if there was an error, a dialog or a request to another host."""
    with watched_page(browser) as page:
        page.goto(site.address)
        yield page


def visit(page: Page, site: Site, view: str) -> None:
    response = page.goto(urljoin(site.address, view))
    assert response is not None
    assert response.ok


def test_the_picture_of_the_guide(page: Page, site: Site, tmp_path: Path) -> None:
    folder = ROOT / "docs/_static" if os.environ.get("EFFACTOR_PICTURES") else tmp_path
    visit(page, site, site.stuck_run)
    page.locator(".step summary").nth(4).click()
    assert page.locator(".step[open] dl").is_visible()
    page.mouse.move(0, 0)
    save_view(page, folder / "run-page.png")


@pytest.mark.parametrize(
    "view",
    [
        "./",
        f"run?{HOSTILE_RUN}",
        f"signal?{HOSTILE_RUN}",
        "actor?name=device&id=pump",
        "message?message=long",
        *(pytest.param(view, marks=pytest.mark.campaign) for view in FURTHER_VIEWS),
    ],
    ids=lambda view: view[:20],
)
def test_a_view_can_be_read(page: Page, site: Site, view: str) -> None:
    if view == "resume-all":
        visit(page, site, "./")
        page.get_by_text("HTTPStatusError").first.click()
        page.get_by_text("Resume all").click()
    else:
        visit(page, site, site.stuck_run if view == "stuck" else view)
    page.evaluate("document.querySelector('.step')?.setAttribute('open', '')")
    for width in (1280, 375):
        page.set_viewport_size({"width": width, "height": 900})
        for is_dark in (False, True):
            page.emulate_media(color_scheme="dark" if is_dark else "light")
            report = page.evaluate(LOOK)
            assert report["dark"] is is_dark
            assert report["faint"] == []
            assert [cut for cut in report["cut"] if not cut.startswith(ONE_LINE)] == []
    assert axe_violations(page) == []
    assert page.locator("script, img").count() == 0


@pytest.mark.parametrize("width", [1280, 1000, 760, 375])
def test_a_long_id_leaves_room_for_the_other_columns(page: Page, site: Site, width: int) -> None:
    page.set_viewport_size({"width": width, "height": 900})
    visit(page, site, "./?state=stuck")
    assert page.locator(".causes", has_text=LONG_ID).count() == 1
    widths = "(all) => all.map((element) => element.getBoundingClientRect().width)"
    assert min(page.locator(".list .why").evaluate_all(widths)) > width / 5
    assert min(page.locator(".list li > code").evaluate_all(widths)) > 40
    assert page.evaluate("document.documentElement.scrollWidth") == width


def test_the_list_names_the_workflow_on_a_phone(page: Page, site: Site) -> None:
    page.set_viewport_size({"width": 375, "height": 900})
    visit(page, site, "./?id=t-105")
    assert page.locator(".runs").get_by_text("buy", exact=True).is_visible()


@pytest.mark.parametrize("state", ["stuck", "failed"], ids=["chosen", "other"])
def test_a_tile_shows_that_it_has_the_keyboard_focus(page: Page, site: Site, state: str) -> None:
    visit(page, site, "./?state=stuck")
    tile = page.locator(".counts a", has_text=state)
    outline = "(element) => getComputedStyle(element).outlineStyle"
    assert tile.evaluate(outline) == "none"
    tile.focus()
    page.keyboard.press("Tab")
    page.keyboard.press("Shift+Tab")
    assert tile.evaluate(outline) == "solid"


def test_a_server_on_another_port_does_not_get_the_token(page: Page, site: Site) -> None:
    requests: list[str] = []

    class Recorder(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            requests.append(str(self.headers))
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(b'<link rel="icon" href="data:,">')  # so that no request follows

        @override
        def log_message(self, format: str, *args: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Recorder) as other:
        Thread(target=other.serve_forever, daemon=True).start()
        address = f"http://127.0.0.1:{other.server_port}/"
        try:
            visit(page, site, "./")
            # Leave from the page, and not from the address bar, which never sends a referrer.
            page.evaluate("(address) => { location.href = address }", address)
            page.wait_for_url(address)
        finally:
            other.shutdown()
    token = urlsplit(site.address).path.strip("/")
    assert requests
    assert [headers for headers in requests if token in headers or "Cookie" in headers] == []


def test_a_double_click_sends_one_signal(page: Page, site: Site) -> None:
    visit(page, site, "run?id=export/10")
    page.get_by_text("Signal…").click()
    page.get_by_label("Value, as JSON").fill('{"by": "ada"}')
    page.get_by_text("Send the signal").dblclick()
    page.get_by_text("is not taken yet").wait_for()
    signals = "SELECT body FROM inbox WHERE run = 'export/10' AND kind = 'signal'"
    assert site.select(signals) == [('{"by":"ada"}',)]


def test_a_signal_that_is_sent_again_after_back_is_a_repetition(page: Page, site: Site) -> None:
    def send() -> None:
        page.get_by_label("Value, as JSON").fill("450")
        page.get_by_text("Send the signal").click()
        page.get_by_text("Your signal was stored").wait_for()

    signals = "SELECT key FROM inbox WHERE run = 'back' AND kind = 'signal'"
    visit(page, site, "run?id=back")
    page.get_by_text("Signal…").click()
    send()
    page.go_back()
    page.reload()
    send()
    assert page.get_by_text("This was a repetition").is_visible()
    assert site.select(signals) == [("approved",)]
    page.get_by_text("Signal…").click()
    send()
    assert site.select(signals) == [("approved",), ("approved",)]


def test_a_refused_form_keeps_its_text_exactly(browser: Browser, site: Site) -> None:
    name = f" {PERSIAN} "
    value = f'\n\n {{"by": "{FAMILY} &amp; </textarea>",\t\n oops}} \n'
    with browser.new_page() as page:  # a watched page would complain of the status 409
        visit(page, site, "signal?id=back")
        page.get_by_label("Name").fill(name)
        page.get_by_label("Value, as JSON").fill(value)
        for _ in range(2):
            with page.expect_navigation():
                page.get_by_text("Send the signal").click()
            assert "line 4" in page.get_by_role("alert").inner_text()
            assert page.locator("[name=name]").input_value() == name
            assert page.locator("textarea").input_value() == value


def test_the_styles_of_a_run_in_a_notebook_reach_nothing_else(browser: Browser, site: Site) -> None:
    neighbor = '<main><h1 class="box stuck">Notes</h1><p class="pill"><a href="#">a</a></p></main>'
    styles = """[document.body, ...document.querySelectorAll("main, main *")].map((element) => {
        const style = getComputedStyle(element);
        return [style.font, style.color, style.background, style.margin, style.padding].join();
    })"""
    with watched_page(browser) as page:
        page.set_content(neighbor)
        alone = page.evaluate(styles)
        page.set_content(f"{neighbor}{site.notebook}")
        assert page.evaluate(styles) == alone
        assert page.evaluate("getComputedStyle(document.querySelector('.axis')).display") == "grid"
        assert page.locator(".effactor-run :is([href], [src], script)").count() == 0
        assert HOSTILE in page.inner_text(".effactor-run h1")
