"""`pytest --races`, in sessions of its own."""

import os
import pty
import re
import shutil
import signal
import subprocess
from contextlib import suppress
from functools import partial
from pathlib import Path
from textwrap import dedent
from typing import TYPE_CHECKING, Final

import asyncpg  # noqa: F401 - pytester would unload it after a session, which it does not survive
import pytest
from postgres_node import PostgresNode
from race_sessions import (
    command,
    failed_tests,
    kinds_in,
    output_of,
    reason_for,
    report_on,
    table_in,
)
from redis_servers import RedisServer
from sessions import ENVIRONMENT
from waiting import block_until

if TYPE_CHECKING:
    from plugin_sessions import Session

SHOP: Final = Path(__file__).with_name("shop_with_races.py")
WALLET: Final = Path(__file__).parents[2] / "docs/examples/wallet"
LOST: Final = "balance is 70 when run concurrently, and 40 when run sequentially"

REPEATING: Final = """
import pytest
from _pytest.runner import runtestprotocol

def pytest_runtest_protocol(item, nextitem):
    reports = runtestprotocol(item, log=False, nextitem=nextitem)
    if any(report.failed for report in reports):
        reports = runtestprotocol(item, log=False, nextitem=nextitem)
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    return True
"""

FLASK: Final = """
import os, socket, sqlite3
from contextlib import closing
import flask, pytest

app = flask.Flask("bank")
FILE = os.path.abspath("bank.db")

def sql(statement, file=FILE):
    with closing(sqlite3.connect(file, isolation_level=None)) as db:
        return db.execute(statement).fetchall()

@app.post("/accounts/<name>/payments")
def pay(name):
    [(balance,)] = sql("SELECT balance FROM account")
    sql(f"UPDATE account SET balance = {balance - flask.request.json['amount']}")
    return {}

@pytest.fixture
def client():
    sql("DROP TABLE IF EXISTS account")
    sql("CREATE TABLE account AS SELECT 100 AS balance")
    return app.test_client()
"""
PAY: Final = """
def test_pay(client):
    assert client.post("/accounts/ann/payments", json={"amount": 30}).status_code == 200
"""


# ---------------------------------------------------------------- Postgres


@pytest.fixture(scope="module")
def shop(postgres_server: PostgresNode, tmp_path_factory: pytest.TempPathFactory) -> str:
    """The output of one session on the shop, and its pages."""
    url = postgres_server.new_database()
    folder = tmp_path_factory.mktemp("shop")
    shutil.copy(SHOP, folder / "test_shop.py")
    output = output_of(folder, f"--races={url}", SHOP_DATABASE=url)
    return output + "".join(page.read_text(encoding="utf-8") for page in folder.rglob("*.html"))


def test_locks_upserts_constraints_retries_and_generated_values_give_no_finding(shop: str) -> None:
    right = {routes: kind for routes, kind in kinds_in(shop).items() if "/right/" in routes}
    assert set(right.values()) == {"ok"}
    assert sum(routes.endswith(" twice") for routes in right) == 6


def test_only_requests_with_a_common_table_are_paired(shop: str) -> None:
    assert "POST /right/locked with POST /right/serializable" in kinds_in(shop)
    assert "POST /right/entries/{amount} with POST /right/entries/{amount}" in kinds_in(shop)
    assert "POST /right/entries/{amount} with POST /right/upsert" not in kinds_in(shop)


def test_each_kind_of_finding_is_named(shop: str) -> None:
    assert kinds_in(shop)["POST /wrong/lost/{account} twice"] == "data"
    assert kinds_in(shop)["POST /wrong/duplicate twice"] == "error"
    assert kinds_in(shop)["DELETE /wrong/deleted twice"] == "response"


def test_only_the_tests_with_findings_fail(shop: str) -> None:
    """Among the others is one that needs its rate limiter, and one that checks rows and ids."""
    assert re.findall(r"^FAILED test_shop.py::(\w+)", shop, re.MULTILINE) == [
        "test_lost",
        "test_duplicate",
    ]


def test_a_finding_shows_the_column_the_statements_and_their_lines(shop: str) -> None:
    assert re.findall("differs: .*", shop) == [
        "differs: account.balance is 97 when run concurrently, and 96 when run sequentially"
    ]
    assert re.search(r"cause: .*`SELECT balance .* before \w+ committed `UPDATE account", shop)
    assert re.search(r"test_shop.py:\d+: balance = db.scalar", shop)
    assert re.search(r"page: +\S+\.html\n  test: +\S+\.py::test_", shop)
    assert "failed:  duplicate key value violates unique constraint" in shop


def test_no_secret_is_printed(shop: str) -> None:
    assert "</html>" in shop
    assert "POST /wrong/lost/1 (pin=..., note=...)" in shop
    assert not re.search("hunter2|open-sesame|old secret", shop)


@pytest.mark.parametrize(
    ("route", "reason"),
    [
        ("limited", "it gave 200 in its test, and 429 when it was sent again"),
        ("elsewhere", r"it changed \+line in its test, and not when it was sent again"),
        ("locked", "never interleaved"),
    ],
)
def test_what_is_not_raced_has_a_reason(shop: str, route: str, reason: str) -> None:
    assert re.search(reason, reason_for(f"POST /unraced/{route} twice", shop))


OTHER_SETTINGS: Final = """
import pytest
from django.test import override_settings
from django.urls import path
from django_wallet.models import Wallet
from django_wallet.views import pay

pytestmark = [pytest.mark.django_db, pytest.mark.urls(__name__)]
urlpatterns = [path(f"{name}/<int:wallet_id>", pay) for name in ("block", "early", "late")]

def pay_at(client, name):
    wallet, _ = Wallet.objects.get_or_create(id=1, defaults={"balance": 100})
    assert client.post(f"/{name}/{wallet.id}?amount=30").status_code == 200

def test_block(client):
    with override_settings(LOCKS_ROWS=True):
        pay_at(client, "block")

def test_fixture(client, settings):
    pay_at(client, "early")
    settings.LOCKS_ROWS = True
    pay_at(client, "late")
"""
OF_SETTINGS: Final = "/(block|early|late)/"


@pytest.fixture(scope="module")
def django(postgres_server: PostgresNode, tmp_path_factory: pytest.TempPathFactory) -> str:
    """The output of one session on the wallet in Django, with tests in each style."""
    folder = tmp_path_factory.mktemp("django")
    shutil.copytree(WALLET / "django_wallet", folder / "django_wallet")
    shutil.copy(SHOP.with_name("django_with_races.py"), folder / "test_views.py")
    (folder / "test_settings.py").write_text(OTHER_SETTINGS, encoding="utf-8")
    return output_of(
        folder,
        *("-p", "django", "--ds=django_wallet.settings", "test_views.py", "test_settings.py"),
        f"--races={postgres_server.url_of('')}",
        WALLET_DATABASE=postgres_server.url,
    )


def test_django_is_raced_with_each_client_with_and_without_a_rollback(django: str) -> None:
    assert kinds_in(django, without=OF_SETTINGS) == {
        "POST /right/{shop}/{key}/locked twice": "ok",
        "POST /right/{key}/computed twice": "ok",
        "POST /wrong/{key}/case twice": "data",
        "POST /wrong/{key}/committed twice": "data",
        "POST /wrong/{key}/asgi twice": "data",
        "POST /wrong/{key}/wsgi twice": "data",
        "POST /wrong/{wallet_id}/payments twice": "data",
    }


def test_in_django_only_the_findings_fail(django: str) -> None:
    """Django would warn if a connection kept it from dropping its database."""
    assert "3 failed, 9 passed, 3 errors in" in django
    assert len(re.findall(r"_\nrace \(data\)", django)) == len(failed_tests(django))


def test_the_printed_method_of_a_test_case_repeats_the_finding(django: str) -> None:
    assert (
        "    async def test_no_race_of_post_wrong_case(self):\n        await self.test_lost()"
        in django
    )
    assert django.count("\nrace (data): POST /wrong/{key}/case twice") == 2


def test_a_request_is_sent_again_with_the_settings_that_it_had(django: str) -> None:
    assert kinds_in(django, OF_SETTINGS) == {
        "POST /block/{wallet_id} twice": "ok",
        "POST /early/{wallet_id} twice": "data",
        "POST /late/{wallet_id} twice": "ok",
        "POST /early/{wallet_id} with POST /late/{wallet_id}": "ok",
    }


def test_who_names_the_database_without_djangos_prefix_learns_of_the_right_one(
    postgres_server: PostgresNode, tmp_path: Path
) -> None:
    shutil.copytree(WALLET / "django_wallet", tmp_path / "django_wallet")
    url = postgres_server.new_database()
    options = "-p", "django", "--ds=django_wallet.settings", "django_wallet/tests.py"
    output = output_of(tmp_path, *options, f"--races={url}", WALLET_DATABASE=url)
    assert re.search(r"nothing was raced: .* the tests have created .*test_\w+", output)


@pytest.fixture(scope="module")
def flask(
    postgres_server: PostgresNode,
    redis_server: RedisServer,
    tmp_path_factory: pytest.TempPathFactory,
) -> str:
    """What one session on Flask shows on a terminal. A plugin repeats the tests that fail."""
    folder = tmp_path_factory.mktemp("flask")
    (folder / "files").mkdir()
    (folder / "conftest.py").write_text(REPEATING, encoding="utf-8")
    shutil.copy(SHOP.with_name("flask_with_races.py"), folder / "test_flask.py")
    urls = {"SHOP_DATABASE": postgres_server.new_database(), "SHOP_REDIS": f"{redis_server.url}/9"}
    options = [f"--races={url}" for url in urls.values()]
    ours, theirs = pty.openpty()
    environment = os.environ | ENVIRONMENT | urls | {"COLUMNS": "120"}
    arguments = command(*options, "--color=no")
    chunks: list[bytes] = []
    with subprocess.Popen(arguments, cwd=folder, env=environment, stdout=theirs, stderr=theirs):
        os.close(theirs)
        with suppress(OSError):  # how Linux says that the other side is closed
            chunks.extend(iter(partial(os.read, ours, 4096), b""))
    os.close(ours)
    output = b"".join(chunks).decode().replace("\r\n", "\n")
    print(output)  # noqa: T201 - for the report of a failure
    return output


def test_flask_is_raced_with_psycopg2_and_redis(flask: str) -> None:
    assert kinds_in(flask) == {
        "POST /right/locked twice": "ok",
        "POST /right/lock-in-redis twice": "ok",
        "POST /right/static twice": "ok",
        "POST /right/held twice": "ok",
        "POST /wrong/psycopg2 twice": "data",
        "POST /wrong/redis [adds redis:visits] twice": "data",
        "POST /wrong/redis [sets redis:visits.value] twice": "data",
    }


def test_a_forked_process_harms_no_later_test_and_no_repetition_hides_a_race(flask: str) -> None:
    """One request closes a connection of the parent, one dies, and one test keeps a lock."""
    assert re.findall(r"^FAILED test_flask.py::(\S+)", flask, re.MULTILINE) == [
        "test_route[wrong/psycopg2]",
        "test_route[wrong/redis]",
    ]
    assert "2 failed, 10 passed, 1 skipped, 1 xfailed" in flask


@pytest.mark.parametrize(
    ("route", "reason"),
    [
        ("closing", "made outside of this run"),
        ("creating", "was created, changed or dropped"),
        ("dying/{name}", "has died: it was killed by SIGKILL"),
        ("after-dying", "has died"),
        ("memory", "it changed no row"),
        ("uncommitted", "a transaction that is still open"),
    ],
)
def test_what_is_not_raced_in_flask_has_a_reason(flask: str, route: str, reason: str) -> None:
    assert reason in reason_for(f"POST /unraced/{route} twice", flask)


def test_a_terminal_shows_a_progress_bar_and_erases_it(flask: str) -> None:
    bars = re.findall("\x1b7(.*?)\x1b\\[K\x1b8", flask)
    assert bars[0] == f" races [{'-' * 20}] 0/1 POST /right/locked twice"
    assert bars[-1] == ""


TWO_DATABASES: Final = """
import os, time, psycopg, pytest
from pathlib import Path
from starlette.applications import Starlette
from starlette.responses import Response
from starlette.routing import Route
from starlette.testclient import TestClient

PYTEST = os.getpid()

def add(url):
    with psycopg.connect(url) as db:
        db.execute("UPDATE counter SET n = nextval('ids')")

def both(request):
    for url in os.environ["URLS"].split():
        add(url)
    if os.getpid() != PYTEST and os.getenv("HANGS"):
        add(url)
        Path("hangs").touch()
        while True:
            pass
    return Response()

def test_both():
    app = Starlette(routes=[Route("/both", both, methods=["POST"])])
    assert TestClient(app).post("/both").is_success
"""


def new_counter(server: PostgresNode) -> str:
    url = server.new_database()
    server.sql("CREATE SEQUENCE ids; CREATE TABLE counter AS SELECT 0 AS n", url)
    return url


def test_a_database_that_is_not_named_is_never_written(
    postgres_server: PostgresNode, tmp_path: Path
) -> None:
    named = new_counter(postgres_server)
    other = new_counter(postgres_server)
    (tmp_path / "test_both.py").write_text(TWO_DATABASES, encoding="utf-8")
    output = output_of(tmp_path, f"--races={named}", URLS=f"{named} {other}")
    assert re.search("nothing was raced: it uses the database .* does not name it", output)
    assert output.endswith("exit status 1")
    assert postgres_server.sql("TABLE counter", other) == ["1"]
    assert postgres_server.sql("TABLE counter", named) == ["1"]


def test_ctrl_c_leaves_the_database_as_the_test_left_it(
    postgres_server: PostgresNode, tmp_path: Path
) -> None:
    url = new_counter(postgres_server)
    (tmp_path / "test_both.py").write_text(TWO_DATABASES, encoding="utf-8")
    environment = os.environ | ENVIRONMENT | {"URLS": url, "HANGS": "yes"}
    with subprocess.Popen(
        command(f"--races={url}"), cwd=tmp_path, env=environment, start_new_session=True
    ) as process:
        try:
            block_until((tmp_path / "hangs").exists, seconds=240)
            assert postgres_server.sql("TABLE counter", url) == ["2"]
        finally:
            os.killpg(process.pid, signal.SIGINT)
    assert process.returncode == pytest.ExitCode.INTERRUPTED
    assert postgres_server.sql("TABLE counter", url) == ["1"]
    assert postgres_server.sql("SELECT nextval('ids')", url) == ["2"]


def refusal_of(session: Session, url: str, *arguments: str) -> str:
    result = session("def test_never(): assert False", f"--races={url}", *arguments)
    assert result.ret == pytest.ExitCode.USAGE_ERROR
    assert "test_never" not in result.stdout.str()
    return result.stderr.str()


def test_a_large_database_is_refused_before_the_first_test(
    session: Session, postgres_server: PostgresNode, postgres_url: str
) -> None:
    postgres_server.sql("CREATE TABLE big AS SELECT generate_series(0, 20000)", postgres_url)
    assert "too large for the database of a test" in refusal_of(session, postgres_url)


def test_a_role_without_rights_is_refused_before_the_first_test(
    session: Session, postgres_server: PostgresNode
) -> None:
    postgres_server.sql("CREATE ROLE weak_racer LOGIN PASSWORD 'weak'")
    url = postgres_server.url_of("postgres", "weak_racer", "weak")
    assert "the role may not restore the rows" in refusal_of(session, url)


@pytest.mark.parametrize(
    ("url", "error"),
    [
        ("postgresql://me:hunter2@127.0.0.1:1/shop", "Postgres at 127.0.0.1:1 cannot be used"),
        ("redis://:hunter2@127.0.0.1:1", "Redis at 127.0.0.1:1 cannot be used"),
        ("mysql://me:hunter2@127.0.0.1/shop", "must be a URL of Postgres or Redis"),
    ],
)
def test_a_server_that_cannot_be_used_is_refused_before_the_first_test(
    session: Session, url: str, error: str
) -> None:
    refusal = refusal_of(session, url)
    assert error in refusal
    assert "hunter2" not in refusal


def test_a_line_of_the_accepted_races_that_cannot_be_read_is_refused(session: Session) -> None:
    refusal = refusal_of(session, "", "-oeffactor_accepted_races=POST /votes")
    assert "as in POST /votes poll.count; got 'POST /votes'" in refusal


def test_without_fork_it_is_refused_with_the_way_out(
    session: Session, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(os, "fork")
    assert "run pytest in WSL" in refusal_of(session, "")


# ---------------------------------------------------------------- SQLite


def test_the_wallet_loses_an_update_on_sqlite_which_has_no_row_locks(tmp_path: Path) -> None:
    for name in ("wallet.py", "test_wallet.py"):
        shutil.copy(WALLET / name, tmp_path)
    output = output_of(tmp_path, "--races", WALLET_LOCKS_ROWS="yes")
    assert LOST in output
    assert re.search(r"wallet.py:\d+: wallet = await session.get", output)
    assert "1 failed, 1 passed" in output


@pytest.mark.thorough
def test_a_session_that_has_raced_nothing_fails_and_says_why(session: Session) -> None:
    result = session("def test_nothing(): pass", "--races")
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(["nothing was raced: no test that passed has sent a request*"])


@pytest.mark.process
def test_without_the_option_nothing_of_it_is_loaded(tmp_path: Path) -> None:
    test = "import sys\ndef test_it(): assert not [m for m in sys.modules if '.races' in m]"
    (tmp_path / "test_it.py").write_text(test, encoding="utf-8")
    subprocess.run(command(), cwd=tmp_path, env=os.environ | ENVIRONMENT, check=True)


# ---------------------------------------------------------------- small apps, in shared sessions

CALLING: Final = """
server = socket.create_server(("127.0.0.1", 0))
ADDRESS = server.getsockname()

@app.before_request
def call_out():
    socket.create_connection(ADDRESS).close()

def test_one_call():
    server.setblocking(False)
    server.accept()[0].close()
    with server, pytest.raises(BlockingIOError):
        server.accept()
"""

LOANS: Final = """
ATOMIC = False

@app.post("/loans/<tool>")
def borrow(tool):
    if tool == "unknown":
        return {}, 404
    if app.config["ATOMIC"]:
        sql(f"INSERT INTO loan SELECT '{tool}' WHERE (SELECT count(*) FROM loan) < 4 "
            "ON CONFLICT DO NOTHING")
    elif sql("SELECT count(*) FROM loan") < [(4,)]:
        sql(f"INSERT INTO loan VALUES ('{tool}') ON CONFLICT DO NOTHING")
    return {}, 201 if sql(f"SELECT 1 FROM loan WHERE tool = '{tool}'") else 409

@pytest.fixture(autouse=True)
def loans():
    app.config["ATOMIC"] = ATOMIC
    sql("DROP TABLE IF EXISTS loan")
    sql("CREATE TABLE loan (tool TEXT PRIMARY KEY)")
"""
UNKNOWN_TOOL: Final = """
def test_loan_of_an_unknown_tool(client):
    assert [client.post(f"/loans/{t}").status_code for t in ("a", "unknown")] == [201, 404]
"""
OVER_THE_LIMIT: Final = """
def test_loan_over_the_limit(client):
    assert [client.post(f"/loans/{t}").status_code for t in "abcde"] == [201] * 4 + [409]
"""

RATE_LIMITER: Final = """
PARENT = os.getpid()

@app.before_request
def limit_the_rate():
    is_sent_again = os.getpid() != PARENT and flask.request.path == "/loans/d"
    if is_sent_again and len(sql("SELECT 1 FROM loan")) < 4:
        return {}, 429
"""

MARKED: Final = """
@app.post("/spend")
def spend():
    [(balance,)] = sql("SELECT balance FROM account")
    sql(f"UPDATE account SET balance = {'balance' if app.config['ATOMIC'] else balance} - 30")
    return {}

def test_spend_lost(client):
    app.config["ATOMIC"] = False
    client.post("/spend")

@pytest.mark.effactor_races("POST /spend")
def test_spend_atomic(client):
    app.config["ATOMIC"] = True
    client.post("/spend")
"""

MOCKED: Final = """
from unittest import mock

class Rules:
    is_atomic = staticmethod(lambda: False)

@app.post("/a")
@app.post("/b")
@app.post("/c")
def spend():
    [(balance,)] = sql("SELECT balance FROM account")
    sql(f"UPDATE account SET balance = {'balance' if Rules().is_atomic() else balance} - 30")
    return {}

@mock.patch.object(Rules, "is_atomic", staticmethod(lambda: True))
def test_decorator(client):
    client.post("/a")

def test_block(client):
    with mock.patch.object(Rules, "is_atomic", return_value=True):
        client.post("/b")
    client.post("/c")
"""


def loans_at(name: str, *tests: str) -> str:
    return "".join([LOANS, *tests]).replace("/loans/", f"/{name}/")


def refusal_at(name: str) -> str:
    return f"POST /{name}/{{tool}} with refused POST /{name}/{{tool}}"


def output_of_apps(folder: Path, *arguments: str, **apps: str) -> str:
    """Run one session with a file for each app, because a session takes long to start.

    It races a pair of routes only once, so no two apps may send requests to the same route.
    """
    for name, source in apps.items():
        (folder / f"test_{name}.py").write_text(source, encoding="utf-8")
    return output_of(folder, "--races", "-v", *arguments)


@pytest.fixture(scope="module")
def findings(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The output of one session on the apps that may have a finding."""
    return output_of_apps(
        tmp_path_factory.mktemp("findings"),
        bank=FLASK + PAY,
        limit=FLASK + loans_at("loans", UNKNOWN_TOOL, OVER_THE_LIMIT),
        marked=(FLASK + MARKED).replace("balance", "credit"),
        mocked=FLASK + MOCKED,
        rate_limiter=FLASK + loans_at("limited", OVER_THE_LIMIT, RATE_LIMITER),
        slash=FLASK.replace("/accounts", "/cards") + PAY.replace("/accounts", "cards"),
    )


def printed_test(routes: str, output: str) -> str:
    printed = re.search(r"repeats it:\n\n((?:    .*\n?)+)", report_on(routes, output))
    assert printed is not None
    return dedent(printed[1])


PAYMENTS: Final = "POST /accounts/{name}/payments twice"


@pytest.fixture(scope="module")
def repeated(findings: str, tmp_path_factory: pytest.TempPathFactory) -> str:
    """The output of one session with two tests that were printed, and one accepted race."""
    limit = loans_at("loans", UNKNOWN_TOOL, OVER_THE_LIMIT)
    return output_of_apps(
        tmp_path_factory.mktemp("repeated"),
        "-oeffactor_accepted_races=POST /accounts/{name}/payments account.balance",
        *("-k", "test_bank or test_no_race"),
        bank=FLASK + PAY + printed_test(PAYMENTS, findings),
        limit=FLASK + limit + printed_test(refusal_at("loans"), findings),
    )


@pytest.fixture(scope="module")
def no_findings(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The output of one session on the apps whose tests must pass."""
    return output_of_apps(
        tmp_path_factory.mktemp("no_findings"),
        atomic=FLASK + loans_at("atomic", "ATOMIC = True\n", UNKNOWN_TOOL, OVER_THE_LIMIT),
        calling=FLASK + PAY + CALLING,
        unknown=FLASK + loans_at("tools", UNKNOWN_TOOL),
    )


@pytest.mark.process
def test_a_finding_in_flask_can_be_accepted_and_the_printed_test_repeats_it(
    findings: str, repeated: str
) -> None:
    assert LOST in report_on(PAYMENTS, findings)
    assert "test_pay PASSED" in repeated
    assert "test_no_race_of_post_accounts_payments FAILED" in repeated


@pytest.mark.process
def test_no_service_outside_of_the_test_is_called_again(no_findings: str) -> None:
    assert re.search(r"not raced: .*; it could not connect to 127.0.0.1:\d+", no_findings)
    assert "test_pay PASSED" in no_findings
    assert "test_one_call PASSED" in no_findings


@pytest.mark.process
def test_a_path_without_its_first_slash_has_the_same_route(findings: str) -> None:
    assert kinds_in(findings, "cards") == {"POST /cards/{name}/payments twice": "data"}


@pytest.mark.process
def test_the_test_of_a_limit_finds_that_two_requests_take_the_last_place(
    findings: str, repeated: str
) -> None:
    refusal = refusal_at("loans")
    assert kinds_in(findings)[refusal] == "data"
    assert "loan has 1 row more when run concurrently" in report_on(refusal, findings)
    assert kinds_in(repeated, without="/accounts/") == {refusal: "data"}


@pytest.mark.process
def test_a_limit_that_holds_is_ok(no_findings: str) -> None:
    assert kinds_in(no_findings)[refusal_at("atomic")] == "ok"
    assert "exit status 0" in no_findings


@pytest.mark.process
def test_a_request_that_is_refused_in_any_order_has_no_line(no_findings: str) -> None:
    assert kinds_in(no_findings, "/tools/") == {"POST /tools/{tool} twice": "ok"}
    assert refusal_at("tools") not in table_in(no_findings)
    assert "4 pairs raced: 4 ok, 1 not raced (2 of 3 operations)\n" in no_findings


@pytest.mark.process
def test_a_limit_that_cannot_be_raced_has_a_line_with_the_reason(findings: str) -> None:
    refusal = re.escape(refusal_at("limited"))
    assert re.search(f"not raced: it gave 201 .*, and 429.*\n +{refusal}", findings)


@pytest.mark.process
def test_a_marked_test_that_passes_does_not_hide_an_earlier_finding(findings: str) -> None:
    assert "test_spend_lost FAILED" in findings
    assert "test_spend_atomic PASSED" in findings
    assert re.findall(r"(?m)^(\w+) +POST /spend", findings) == ["data"]


@pytest.mark.process
def test_a_request_is_sent_again_with_the_mocks_that_it_had(findings: str) -> None:
    assert kinds_in(findings, r"/[abc]\b") == {
        "POST /a twice": "ok",
        "POST /b twice": "ok",
        "POST /c twice": "data",
        "POST /b with POST /c": "data",
    }
