"""The pictures of the README and of the manual are made from the examples that they show.

`EFFACTOR_PICTURES=1 pytest --campaign tests/docs/test_pictures.py` writes them to docs/_static.
"""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from browsers import chromium, watched_page
from sessions import plugin_options
from ui_pictures import save_view

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page

pytestmark = pytest.mark.campaign

ROOT = Path(__file__).parents[2]
WIDTH = 1000


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as browser:
        yield browser


@pytest.fixture
def page(browser: Browser) -> Iterator[Page]:
    with watched_page(browser) as page:
        yield page


@pytest.fixture
def save(page: Page, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[str], None]:
    """Enter an empty folder, and return the function that saves what the page shows."""
    monkeypatch.chdir(tmp_path)
    folder = ROOT / "docs/_static" if os.environ.get("EFFACTOR_PICTURES") else tmp_path
    return lambda name: save_view(page, folder / name, width=WIDTH)


def blocks_of(guide: str) -> list[str]:
    return re.findall(r"(?ms)^```python\n(.*?)^```$", (ROOT / guide).read_text("utf-8"))


def write_files(blocks: list[str]) -> None:
    """Write each block whose first line names a file."""
    for block in blocks:
        header = re.match(r"# (\w+\.py)\n", block)
        if header is not None:
            Path(header[1]).write_text(block, "utf-8")


def python(*arguments: str, status: int = 0) -> str:
    command = [sys.executable, *arguments]
    ended = subprocess.run(command, capture_output=True, encoding="utf-8", check=False, timeout=200)
    assert ended.returncode == status, ended.stdout + ended.stderr
    return ended.stdout


def test_the_race_of_the_readme(page: Page, save: Callable[[str], None]) -> None:
    write_files(blocks_of("README.md"))
    python("try_shop.py")
    page.set_content(Path("race.html").read_text("utf-8"))
    assert "came between" in page.inner_text("main")
    save("readme-race.png")


def test_the_race_of_the_tutorial(page: Page, save: Callable[[str], None]) -> None:
    write_files(blocks_of("docs/start/tutorial.md")[:2])
    python("-m", "pytest", *plugin_options(), status=1)
    [written] = Path.cwd().rglob("*.html")
    page.set_content(written.read_text("utf-8"))
    assert "came between" in page.inner_text("main")
    save("tutorial-race.png")


def test_the_late_message_of_the_ticket_service(page: Page, save: Callable[[str], None]) -> None:
    shutil.copy(ROOT / "docs/examples/tickets/payments.py", ".")
    write_files(blocks_of("docs/start/ticket-service.md")[:3])
    python("-m", "pytest", *plugin_options(), "test_race.py", status=1)
    [written] = Path.cwd().rglob("*.html")
    page.set_content(written.read_text("utf-8"))
    assert "sell(" in page.inner_text("main")
    assert "AfterIdle" not in page.inner_text("main")  # the line of the seat, not the asker
    save("late-message.png")


def test_the_race_of_the_guide_on_failures(page: Page, save: Callable[[str], None]) -> None:
    write_files(blocks_of("docs/simulation/reports.md"))
    python("-m", "effactor", "simulate", "bank:two_purchases", "--html", "page.html", status=1)
    page.set_content(Path("page.html").read_text("utf-8"))
    assert "came between" in page.inner_text("main")
    save("failure-page.png")


def test_the_statements_of_the_guide_on_databases(
    page: Page, save: Callable[[str], None], postgres_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("DATABASE_URL", postgres_url.replace("postgresql", "postgresql+asyncpg"))
    wallet, search = blocks_of("docs/simulation/databases.md")
    write_files([wallet])
    Path("search.py").write_text(f"{search}verdict.failure.html('page.html')", "utf-8")
    python("search.py")
    page.set_content(Path("page.html").read_text("utf-8"))
    assert "SELECT balance" in page.inner_text("main")
    save("sql-race.png")
