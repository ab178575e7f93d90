"""`pytest --races`, in sessions of its own."""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

import asyncpg  # noqa: F401 - pytester would unload it after a session, which it does not survive
import pytest
from plugin_sessions import AUTO
from sessions import ENVIRONMENT, plugin_options
from waiting import block_until

if TYPE_CHECKING:
    from plugin_sessions import Session
    from postgres_node import PostgresNode

SHOP: Final = Path(__file__).with_name("shop_with_races.py")
WALLET: Final = Path(__file__).parents[2] / "docs/examples/wallet"
LOST: Final = "balance is 70 at once, and 40 one after the other"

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

def test_pay(client):
    assert client.post("/accounts/ann/payments", json={"amount": 30}).status_code == 200
"""


def command(*arguments: str) -> list[str]:
    options = "-c", os.devnull, "--rootdir=.", "--confcutdir=.", *plugin_options(), *AUTO
    return [sys.executable, "-m", "pytest", *options, *arguments]


def output_of(folder: Path, *arguments: str, **variables: str) -> str:
    result = subprocess.run(
        command(*arguments),
        cwd=folder,
        env=os.environ | ENVIRONMENT | variables,
        capture_output=True,
        text=True,
        check=False,
    )
    print(result.stdout, result.stderr)  # noqa: T201 - for the report of a failure
    return f"{result.stdout}{result.stderr}exit status {result.returncode}"


def kinds_in(output: str) -> dict[str, str]:
    rows = re.findall(
        r"^(data|error|accepted|response|ok) +(.+?)  +\d+ order", output, re.MULTILINE
    )
    return {routes: kind for kind, routes in rows}


# ---------------------------------------------------------------- Postgres


@pytest.fixture(scope="module")
def shop(postgres_server: PostgresNode, tmp_path_factory: pytest.TempPathFactory) -> str:
    """The output of one session on the shop."""
    url = postgres_server.new_database()
    folder = tmp_path_factory.mktemp("shop")
    shutil.copy(SHOP, folder / "test_shop.py")
    return output_of(folder, f"--races={url}", SHOP_DATABASE=url)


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
        "differs: account.balance is 97 at once, and 96 one after the other"
    ]
    assert re.search(r"cause: .*`SELECT balance .* before \w+ committed `UPDATE account", shop)
    assert re.search(r"test_shop.py:\d+: balance = db.scalar", shop)
    assert re.search(r"page: +\S+\.html", shop)
    assert "failed:  duplicate key value violates unique constraint" in shop


def test_no_secret_is_printed(shop: str) -> None:
    assert "POST /wrong/lost/1 (pin=..., note=...)" in shop
    assert not re.search("hunter2|open-sesame|old secret", shop)


@pytest.mark.parametrize(
    ("route", "reason"),
    [
        ("limited", "429 when it was sent again; the cause may be a rate limiter"),
        ("shared", "a Session that the test shares"),
        ("blocking", "never interleaved"),
    ],
)
def test_what_is_not_raced_has_a_reason(shop: str, route: str, reason: str) -> None:
    assert re.search(f"not raced: .*{reason}.*\n +POST /unraced/{route} twice", shop)


@pytest.mark.parametrize("is_fixed", [False, True])
def test_the_tests_of_django_are_raced_after_their_rollback(
    postgres_server: PostgresNode, tmp_path: Path, is_fixed: bool
) -> None:
    shutil.copytree(WALLET / "django_wallet", tmp_path / "django_wallet")
    output = output_of(
        tmp_path,
        *("-p", "django", "--ds=django_wallet.settings", "django_wallet/tests.py"),
        f"--races={postgres_server.url_of('')}",
        WALLET_DATABASE=postgres_server.url,
        WALLET_LOCKS_ROWS="yes" * is_fixed,
    )
    assert kinds_in(output) == {
        "POST /wallets/{wallet_id}/payments twice": "ok" if is_fixed else "data"
    }
    assert output.endswith(f"exit status {int(not is_fixed)}")
    assert postgres_server.sql("SELECT FROM pg_database WHERE datname = 'test_wallet'") == []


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
        db.execute("UPDATE counter SET n = n + 1")

def both(request):
    for url in os.environ["URLS"].split():
        add(url)
    if os.getpid() != PYTEST and os.getenv("HANGS"):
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
    server.sql("CREATE TABLE counter AS SELECT 0 AS n", url)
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
    source = TWO_DATABASES.replace(
        "    if os.getpid()", "    os.getpid() == PYTEST or add(url)\n    if os.getpid()"
    )
    (tmp_path / "test_both.py").write_text(source, encoding="utf-8")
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


@pytest.mark.process
def test_xdist_is_refused_with_the_reason(session: Session) -> None:
    assert "other workers may be using" in refusal_of(session, "sqlite://", "-n2")


# ---------------------------------------------------------------- SQLite


@pytest.mark.parametrize("locks_rows", ["", "yes"])
def test_the_wallet_loses_an_update_on_sqlite_which_has_no_row_locks(
    tmp_path: Path, locks_rows: str
) -> None:
    for name in ("wallet.py", "test_wallet.py"):
        shutil.copy(WALLET / name, tmp_path)
    output = output_of(tmp_path, "--races=sqlite://", WALLET_LOCKS_ROWS=locks_rows)
    assert LOST in output
    assert re.search(r"wallet.py:\d+: wallet = await session.get", output)
    assert "1 failed, 1 passed" in output


def test_a_session_that_has_raced_nothing_fails_and_says_why(session: Session) -> None:
    result = session("def test_nothing(): pass", "--races=sqlite://")
    assert result.ret == pytest.ExitCode.TESTS_FAILED
    result.stdout.fnmatch_lines(["nothing was raced: no test that passed has sent a request*"])


@pytest.mark.process
def test_without_the_option_nothing_of_it_is_loaded(tmp_path: Path) -> None:
    test = "import sys\ndef test_it(): assert not [m for m in sys.modules if '.races' in m]"
    (tmp_path / "test_it.py").write_text(test, encoding="utf-8")
    assert output_of(tmp_path).endswith("exit status 0")


@pytest.mark.process
def test_a_finding_in_flask_can_be_accepted_and_the_printed_test_repeats_it(tmp_path: Path) -> None:
    file = tmp_path / "test_bank.py"
    file.write_text(FLASK, encoding="utf-8")
    output = output_of(tmp_path, "--races=sqlite:///bank.db")
    assert LOST in output
    printed = re.search(r"repeats it:\n\n((?:    .*\n)+)", output)
    assert printed is not None
    file.write_text(FLASK + re.sub("(?m)^    ", "", printed[1]), encoding="utf-8")
    accepted = "-oeffactor_accepted_races=POST /accounts/{name}/payments account.balance"
    output = output_of(tmp_path, "--races=sqlite:///bank.db", accepted, "-v")
    assert "test_pay PASSED" in output
    assert "test_no_race_of_post_accounts_payments FAILED" in output


@pytest.mark.process
def test_no_service_outside_of_the_test_is_called_again(tmp_path: Path) -> None:
    calling = """
server = socket.create_server(("127.0.0.1", 0))

@app.before_request
def call_out():
    socket.create_connection(server.getsockname()).close()

def test_one_call():
    server.setblocking(False)
    server.accept()[0].close()
    with server, pytest.raises(BlockingIOError):
        server.accept()
"""
    (tmp_path / "test_bank.py").write_text(FLASK + calling, encoding="utf-8")
    output = output_of(tmp_path, "--races=sqlite:///bank.db")
    assert re.search(r"not raced: it connects to 127.0.0.1:\d+, which is outside", output)
    assert "2 passed" in output


@pytest.mark.process
def test_a_path_without_its_first_slash_has_the_same_route(tmp_path: Path) -> None:
    source = FLASK.replace('client.post("/accounts', 'client.post("accounts')
    (tmp_path / "test_bank.py").write_text(source, encoding="utf-8")
    output = output_of(tmp_path, "--races=sqlite:///bank.db")
    assert kinds_in(output) == {"POST /accounts/{name}/payments twice": "data"}


# ---------------------------------------------------------------- the settings of Django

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


def test_a_request_is_sent_again_with_the_settings_that_it_had(
    postgres_server: PostgresNode, tmp_path: Path
) -> None:
    shutil.copytree(WALLET / "django_wallet", tmp_path / "django_wallet")
    (tmp_path / "test_settings.py").write_text(OTHER_SETTINGS, encoding="utf-8")
    output = output_of(
        tmp_path,
        *("-p", "django", "--ds=django_wallet.settings", "test_settings.py"),
        f"--races={postgres_server.url_of('')}",
        WALLET_DATABASE=postgres_server.url,
    )
    assert kinds_in(output) == {
        "POST /block/{wallet_id} twice": "ok",
        "POST /early/{wallet_id} twice": "data",
        "POST /late/{wallet_id} twice": "ok",
    }
    assert re.search("not raced: .* LOCKS_ROWS .*\n +POST /early/.* with POST /late/", output)
