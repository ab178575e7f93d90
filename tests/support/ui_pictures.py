"""Serve the page of runs with the real command, and take pictures of it in Chromium."""

import subprocess
import sys
from collections.abc import Generator
from contextlib import contextmanager
from os import PathLike
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from playwright.sync_api import Page


@contextmanager
def serving(database: str | PathLike[str], *options: str) -> Generator[str]:
    """Run `effactor ui` on a free port, and give the address that it prints, with the token."""
    command = [sys.executable, "-m", "effactor", "ui", str(database), "--port", "0", *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            line = process.stdout.readline()
            assert line.startswith("Open "), "effactor ui has not started"
            yield line.split()[1]
        finally:
            process.terminate()


def save_view(page: Page, png: str | PathLike[str], *, width: int = 1100) -> None:
    """Save all of what a page shows, without empty space below it."""
    page.set_viewport_size({"width": width, "height": 200})
    page.screenshot(path=str(png), full_page=True)
