"""`pytest --races` races an `async def` with a blocking driver as two workers would run it."""

import shutil
from pathlib import Path
from typing import Final

import pytest
from postgres_node import PostgresNode
from race_sessions import failed_tests, kinds_in, output_of, reason_for, report_on
from redis_servers import RedisServer

NEEDS: Final = "needs:   two processes"


@pytest.fixture(scope="module")
def output(
    postgres_server: PostgresNode,
    redis_server: RedisServer,
    tmp_path_factory: pytest.TempPathFactory,
) -> str:
    folder = tmp_path_factory.mktemp("blocking")
    shutil.copy(Path(__file__).with_name("blocking_with_races.py"), folder / "test_stock.py")
    urls = {"SHOP_DATABASE": postgres_server.new_database(), "SHOP_REDIS": f"{redis_server.url}/8"}
    return output_of(folder, *(f"--races={url}" for url in urls.values()), **urls)


@pytest.mark.parametrize(
    "path",
    [
        "/two/awaits",
        "/two/class",
        "/two/session-in-thread",
        "/two/session-in-loop",
        "/two/dependency",
        "/two/background",
        "/two/redis",
        "/two/partly-async",
        "/two/pool-of-one",
        "/two/counted",
        "/layered/two/middleware",
    ],
)
def test_the_report_of_a_blocking_endpoint_says_that_it_needs_two_processes(
    output: str, path: str
) -> None:
    assert NEEDS in report_on(f"POST {path} twice", output)


@pytest.mark.parametrize(
    "path",
    [
        "/one/await-between",
        "/one/commit-in-thread",
        "/one/await-then-read",
        "/one/variable",
        "/one/own-loop",
    ],
)
def test_a_race_that_one_process_can_have_is_not_said_to_need_two(output: str, path: str) -> None:
    assert NEEDS not in report_on(f"POST {path} twice", output)


def test_the_report_shows_the_lines_and_the_fix(output: str) -> None:
    report = report_on("POST /two/session-in-thread twice", output)
    assert "number = db.execute(text(READ + lock))" in report
    assert "take_in(db)" in report
    assert "fix:     let the database calculate" in report


def test_a_blocking_endpoint_is_raced_with_a_plain_def(output: str) -> None:
    assert kinds_in(output)["POST /pair/async with POST /pair/def"] == "data"


def test_correct_endpoints_are_ok(output: str) -> None:
    assert list(kinds_in(output, "/right/").values()) == ["ok"] * 5


@pytest.mark.parametrize("path", ["/lock/threading", "/lock/asyncio", "/lock/crossed"])
def test_a_lock_in_memory_is_not_called_ok(output: str, path: str) -> None:
    assert "waits for a lock in memory" in reason_for(f"POST {path} twice", output)


@pytest.mark.parametrize(
    "path",
    [
        "/memory/list",
        "/memory/global",
        "/memory/state",
        "/memory/closure",
        "/memory/pipeline",
        "/memory/cached-object",
    ],
)
def test_variables_that_two_workers_would_not_share_give_no_finding(output: str, path: str) -> None:
    assert "variables in memory" in reason_for(f"POST {path} twice", output)


def test_an_async_driver_is_raced_in_one_event_loop(output: str) -> None:
    assert kinds_in(output)["POST /loop/lock twice"] == "ok"


def test_only_the_tests_of_faulty_endpoints_fail(output: str) -> None:
    others = [name for name in failed_tests(output) if "/two/" not in name and "/one/" not in name]
    assert others == ["test_pair"]


@pytest.mark.thorough
def test_an_async_view_of_django_is_raced_behind_the_synchronous_client(tmp_path: Path) -> None:
    service = Path(__file__).with_name("blocking_django_with_races.py")
    shutil.copy(service, tmp_path / "test_views.py")
    kinds = kinds_in(output_of(tmp_path, "--races"))
    assert kinds == {"POST /django/faulty twice": "data", "POST /django/correct twice": "ok"}
