"""The picture of a dry run in Chromium: saved as a page, in another page, and in a notebook."""

import runpy
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
from browsers import chromium

pytestmark = pytest.mark.process

LOOK = Path(__file__).with_name("look.js").read_text("utf-8")
SAGA = """
from uuid import UUID

from effactor import free_call, free_sleep, traverse
from effactor.interpreters import dry_run


async def ship(parcel: int) -> None: ...
async def refund(order: UUID, amount: int) -> None: ...


def shipping(parcel):
    if parcel == 150:
        raise OSError("no road to Zürich")


parcels = traverse(range(300), lambda n: free_call(ship, n).then(free_sleep(1)), concurrency=4)
trace = dry_run(parcels.on_error(free_call(refund, UUID(int=1), 450)), answers={ship: shipping})
"""


@pytest.fixture(scope="module")
def browser():
    with chromium() as started:
        yield started


@pytest.fixture(scope="module")
def picture(tmp_path_factory):
    script = tmp_path_factory.mktemp("saga") / "saga.py"
    script.write_text(SAGA, "utf-8")
    return runpy.run_path(str(script))["trace"].to_html()


@pytest.fixture
def show(browser, tmp_path):
    """Save a page, and open it from a server that names no charset."""
    handler = partial(SimpleHTTPRequestHandler, directory=tmp_path)
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server, browser.new_page() as page:
        Thread(target=server.serve_forever, args=(0.01,)).start()
        address = f"http://127.0.0.1:{server.server_port}/"
        page.route(lambda url: not url.startswith(address), lambda route: route.abort())

        def show(html, scheme):
            (tmp_path / "index.html").write_text(html, "utf-8")
            page.emulate_media(color_scheme=scheme)
            page.goto(address)
            return page

        yield show
        server.shutdown()


def check_saga(page):
    assert (
        page.locator(".note.failed").first.inner_text() == "fails with OSError: no road to Zürich"
    )
    assert page.locator(".key").inner_text().endswith(", 450)")
    assert page.locator(".interrupted").first.is_visible()
    folded_step = page.get_by_text("call ship(20)")
    assert not folded_step.is_visible()
    page.locator(".ef summary").first.click()
    assert folded_step.is_visible()


@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_a_saved_picture_has_its_charset_and_the_colours_of_the_browser(show, picture, scheme):
    page = show(picture, scheme)
    assert page.evaluate("document.characterSet") == "UTF-8"
    check_saga(page)
    assert page.evaluate(LOOK) == {"dark": scheme == "dark", "cut": [], "faint": []}


def test_a_picture_does_not_darken_the_page_that_it_is_in(show, picture):
    page = show(f"<h1>Checkout</h1>{picture}", "dark")
    assert page.evaluate("getComputedStyle(document.documentElement).colorScheme") == "normal"


def test_a_notebook_draws_a_trace(show):
    import nbclient
    import nbformat

    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(f"{SAGA}\ntrace")])
    nbclient.execute(notebook)
    [output] = notebook.cells[0].outputs
    assert "raises OSError: no road to Zürich" in output.data["text/plain"]
    check_saga(show(f"<h1>A notebook</h1>{output.data['text/html']}", "light"))
