"""Chromium, a page that is watched for errors and foreign requests, and axe-core."""

import selectors
import shutil
from collections.abc import Generator
from contextlib import contextmanager
from importlib import import_module
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from playwright.sync_api import Browser, ConsoleMessage, Dialog, Page, Request


@contextmanager
def chromium() -> Generator[Browser]:
    from playwright.sync_api import sync_playwright

    with pytest.MonkeyPatch.context() as patch:
        # Its event loop may wait for long: see hanging.py.
        patch.setattr(selectors, "DefaultSelector", selectors.SelectSelector)
        with sync_playwright() as playwright:
            yield playwright.chromium.launch(executable_path=shutil.which("chromium"))


@contextmanager
def watched_page(browser: Browser) -> Generator[Page]:
    """Give a page; fail afterwards if it had an error, a dialog or a request to another host."""
    complaints: list[str] = []

    def check_request(request: Request) -> None:
        if not request.url.startswith(("http://127.0.0.1:", "data:")):
            complaints.append(f"request: {request.url}")

    def check_message(message: ConsoleMessage) -> None:
        if message.type == "error":
            complaints.append(message.text)

    def refuse_dialog(dialog: Dialog) -> None:
        complaints.append(f"dialog: {dialog.message}")
        dialog.dismiss()

    with browser.new_page() as page:
        page.set_default_timeout(120_000)
        page.on("request", check_request)
        page.on("console", check_message)
        page.on("dialog", refuse_dialog)
        page.on("pageerror", lambda error: complaints.append(str(error)))
        yield page
    assert complaints == []


def axe_violations(page: Page) -> list[str]:
    """Check the accessibility of a page with axe-core."""
    axe = import_module("axe_playwright_python.sync_playwright").Axe()  # it has no type hints
    # To preload, it would fetch the style sheets, which a page may forbid.
    result = axe.run(page, options={"preload": False, "resultTypes": ["violations"]})
    return [f"{each['id']}: {each['nodes'][0]['html']}" for each in result.response["violations"]]
