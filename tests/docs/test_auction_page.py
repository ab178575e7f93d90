"""The auction example in a real browser, on three uvicorn workers and Postgres."""

import os
import signal
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest
from browsers import axe_violations, chromium
from postgres_node import PostgresNode, new_postgres
from waiting import TIMEOUT

from demo_auction import Service, running_service
from lots import Bid

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Page

pytestmark = pytest.mark.process


@pytest.fixture(scope="module")
def database() -> Iterator[PostgresNode]:
    with new_postgres() as node:
        yield node


@pytest.fixture(scope="module")
def service(database: PostgresNode) -> Iterator[Service]:
    with running_service(database.url) as running:
        running.workers()
        yield running


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as launched:
        yield launched


@pytest.fixture
def page(browser: Browser, service: Service) -> Iterator[Page]:
    # Not `watched_page`, because the browser logs a refused bid or a lost connection as an error.
    errors: list[object] = []
    with browser.new_page(base_url=str(service.client.base_url)) as opened:
        opened.set_default_timeout(TIMEOUT * 1000)
        opened.on("pageerror", lambda error: errors.append(error.message))
        yield opened
    assert errors == []


def watch_new_lot(page: Page, service: Service, lot: str, seconds: float = 3600) -> None:
    page.goto(f"/?lot={lot}")
    page.get_by_text("Not open yet").wait_for()
    service.open_lot(lot, seconds)
    page.get_by_text("No bids yet").wait_for()


def bid(page: Page, bidder: str, euros: int) -> None:
    page.get_by_label("Your name").fill(bidder)
    page.get_by_label("Euros").fill(str(euros))
    page.get_by_role("button", name="Bid").click()


def shown_bids(page: Page) -> list[str]:
    return page.get_by_role("listitem").all_text_contents()


def worker_of(page: Page) -> int:
    return int(page.get_by_text("Live from worker").inner_text().split()[-1])


def test_the_page_shows_each_bid_and_why_a_bid_is_refused(page: Page, service: Service) -> None:
    watch_new_lot(page, service, "vase")
    bid(page, "Ada", 100)
    page.get_by_text("Ada leads").wait_for()
    service.bid("vase", Bid("<b>Bob</b>", 120))
    page.get_by_text("<b>Bob</b> leads").wait_for()
    bid(page, "Ada", 110)
    page.get_by_text("Bid more than €120.").wait_for()
    assert shown_bids(page) == ["<b>Bob</b>€120", "Ada€100"]
    assert axe_violations(page) == []
    page.emulate_media(color_scheme="dark")
    assert axe_violations(page) == []


def test_the_timer_closes_the_lot_and_the_winner_pays_once(page: Page, service: Service) -> None:
    watch_new_lot(page, service, "lamp", seconds=20)
    assert service.bid("lamp", Bid("Eve", 70)) == "accepted"
    page.get_by_text("Sold to Eve, and paid").wait_for()
    assert page.get_by_role("button", name="Bid").is_disabled()
    assert list(service.provider.charges.values()) == [Bid("Eve", 70)]


def test_the_page_reconnects_when_its_worker_has_lost_the_database(
    page: Page, service: Service, database: PostgresNode
) -> None:
    watch_new_lot(page, service, "chair")
    with page.expect_response("**/events"):
        database.sql(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
            "WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()"
        )
    service.bid("chair", Bid("Ada", 100))
    page.get_by_text("Ada leads").wait_for()
    assert shown_bids(page) == ["Ada€100"]


# This test comes last. uvicorn replaces the worker in its own time, and a worker that is still
# starting would fail if another test cut its connections.
def test_after_its_worker_is_killed_the_page_catches_up(page: Page, service: Service) -> None:
    watch_new_lot(page, service, "clock")
    killed = worker_of(page)
    page.route("**/events", lambda route: route.fulfill(status=502))  # so that it misses a bid
    with page.expect_response("**/events"):
        os.kill(killed, signal.SIGKILL)
    page.get_by_text("Reconnecting").wait_for()
    service.bid("clock", Bid("Ada", 100))
    assert shown_bids(page) == []

    page.unroute("**/events")
    page.get_by_text("Ada leads").wait_for()
    assert worker_of(page) != killed
    service.bid("clock", Bid("Bob", 120))
    page.get_by_text("Bob leads").wait_for()
    assert shown_bids(page) == ["Bob€120", "Ada€100"]
