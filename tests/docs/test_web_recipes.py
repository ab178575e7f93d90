"""What the pages on web frameworks and progress advise works for the services that they show."""

import os
import subprocess
from pathlib import Path
from typing import Final

import pytest
from fragments import file_of
from sessions import ENVIRONMENT, PYTEST, plugin_options

pytestmark = pytest.mark.process


def output_of_pytest(folder: Path, files: dict[str, str], *options: str, url: str = "") -> str:
    for name, source in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(source, encoding="utf-8")
    command = [*PYTEST, "-q", *plugin_options(), *options]
    variables = {**os.environ, **ENVIRONMENT, "DATABASE_URL": url}
    ran = subprocess.run(
        command, cwd=folder, env=variables, capture_output=True, check=False, timeout=120
    )
    return ran.stdout.decode() + ran.stderr.decode()


FLASK_TESTS: Final = """
import asyncio
from unittest.mock import ANY, patch

import pytest
from effactor import ActorSystem
from effactor.durable import Durable
from sqlalchemy import text

from shop import URL, app, db, durable, fulfil

with app.app_context():
    db.create_all()


@pytest.fixture
def rolled_back():
    with app.app_context(), db.engine.connect() as connection:
        connection.begin()
        with patch.dict(db.engines, {None: connection}):
            yield
        connection.rollback()


def empty_tables() -> None:
    durable.close()  # its next call connects again, and creates effactor's tables
    with app.app_context(), db.engine.begin() as connection:
        connection.execute(text("DROP SCHEMA IF EXISTS effactor CASCADE"))
        for table in reversed(db.metadata.sorted_tables):
            connection.execute(table.delete())


@pytest.fixture
def committing():
    empty_tables()
    yield
    empty_tables()


async def work_until_ended(run: str) -> str:
    async with ActorSystem() as system, Durable(system, URL, [fulfil]) as worker:
        return await asyncio.wait_for(worker.result(run), 30)


def test_an_order_is_shipped(committing):
    browser = app.test_client()
    order = browser.post("/orders").json["order"]
    browser.post(f"/orders/{order}/shipped", data={"parcel": "DHL-7", "event": "e1"})
    assert asyncio.run(work_until_ended(f"order-{order}")) == "shipped as DHL-7"


def test_an_order_starts_its_workflow(rolled_back):
    with patch.object(durable, "start", wraps=durable.start) as start:
        order = app.test_client().post("/orders").json["order"]
    start.assert_called_once_with(fulfil(order), id=f"order-{order}", connection=ANY)
    assert durable.runs() == []
"""


def test_a_run_of_a_flask_view_exists_only_in_a_test_that_commits(
    tmp_path: Path, postgres_url: str
) -> None:
    files = {"shop.py": file_of("durable/flask.md", "shop.py"), "test_shop.py": FLASK_TESTS}
    assert "2 passed" in output_of_pytest(tmp_path, files, url=postgres_url)


FASTAPI_TESTS: Final = """
import asyncio

from effactor import ActorSystem
from effactor.durable import Durable
from shop import Order, close_order, create_tables, engine, fulfil, sessions


async def ship_an_order(runs: str) -> str:
    async with sessions.begin() as session:
        session.add(Order(id="order-1", customer="ada", cents=900))
        await close_order(session, "order-1", "shipped")
    async with ActorSystem() as system, Durable(system, runs, [fulfil]) as durable:
        await durable.start(fulfil("order-1", 900), id="order-1")
        await durable.signal("order-1", "shipped")
        return await durable.result("order-1")


async def rolled_back(test):
    await create_tables()
    async with engine.connect() as connection:
        await connection.begin()
        sessions.configure(bind=connection, join_transaction_mode="create_savepoint")
        try:
            return await test
        finally:
            sessions.configure(bind=engine)
            await connection.rollback()
            await engine.dispose()


def test_the_workflow_sees_the_rows_of_the_test(tmp_path):
    assert asyncio.run(rolled_back(ship_an_order(str(tmp_path / "runs.db")))) == "shipped"
"""


def test_a_step_sees_the_rows_of_a_test_that_is_rolled_back(
    tmp_path: Path, postgres_url: str
) -> None:
    files = {"shop.py": file_of("durable/fastapi.md", "shop.py"), "test_shop.py": FASTAPI_TESTS}
    url = postgres_url.replace("postgresql", "postgresql+asyncpg", 1)
    assert "1 passed" in output_of_pytest(tmp_path, files, url=url)


SETTINGS: Final = """
INSTALLED_APPS = ["effactor.django"]
EFFACTOR_WORKFLOWS = ["scanning"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.db"}}
ROOT_URLCONF = "views"
"""

PROGRESS_TESTS: Final = r"""
import pytest
from effactor.django import durable, worker
from scanning import archive


@pytest.mark.django_db(transaction=True)
def test_a_browser_gets_only_what_it_has_missed(client):
    with worker():
        durable.run(archive(4), id="scan-7", timeout=60)
    response = client.get("/scans/7/progress", headers={"Last-Event-ID": "6"})
    assert list(response) == [b'id: 7\ndata: "archived"\n\n', b"event: end\ndata: succeeded\n\n"]
"""


def test_the_view_of_progress_continues_after_the_last_event(tmp_path: Path) -> None:
    files = {
        "settings.py": SETTINGS,
        "scanning.py": file_of("durable/progress.md", "scanning.py"),
        "views.py": file_of("durable/progress.md", "scans/views.py"),
        "test_scans.py": PROGRESS_TESTS,
    }
    assert "1 passed" in output_of_pytest(tmp_path, files, "-p", "django", "--ds=settings")


DJANGO_SWEEP: Final = """
import pytest
from effactor.testing import crash_sweep
from orders import provider
from orders.models import Order, Product
from orders.workflows import fulfil


def reset():
    provider.charges.clear()
    provider.refunds.clear()
    Product(id=1, stock=10).save()
    Order(id=1, product_id=1).save()


def check():
    paid = len(provider.charges) - len(provider.refunds)
    taken = 10 - Product.objects.get().stock
    assert paid == taken == (Order.objects.get().state == "shipped")


@pytest.mark.django_db(transaction=True)
def test_the_customer_pays_exactly_for_what_is_shipped():
    verdict = crash_sweep(fulfil(1), check, reset=reset, signals={"shipped": None}, max_downtime=0)
    assert verdict.ok, str(verdict)
"""


def test_the_shop_in_django_survives_a_crash_at_each_step(tmp_path: Path) -> None:
    modules = [f"orders/{each}.py" for each in ("models", "provider", "workflows", "views")]
    files = {name: file_of("durable/django.md", name) for name in ("settings.py", *modules)}
    files |= {"orders/__init__.py": "", "test_crashes.py": DJANGO_SWEEP}
    assert "1 passed" in output_of_pytest(tmp_path, files, "-p", "django", "--ds=settings")
