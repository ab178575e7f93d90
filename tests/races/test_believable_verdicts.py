"""What the generated services lack: middleware, users of Django, fakes, and errors in bodies."""

import re
import zlib
from base64 import urlsafe_b64encode
from pathlib import Path
from typing import Final

import pytest
from race_sessions import baseline_in, failed_tests, kinds_in, output_of, reason_for, report_on

from effactor_interpreters.testing.races.capture.requests import Credentials

pytestmark = pytest.mark.process

COMMON: Final = """
import logging, sqlite3
from contextlib import closing
import pytest

def sql(statement):
    with closing(sqlite3.connect(f"{__name__}.db", isolation_level=None)) as db:
        cursor = db.execute(statement)
        return (cursor.fetchone() or [None])[0] if cursor.description else cursor.rowcount

def add_one(table):
    sql(f"UPDATE {table} SET n = {sql(f'SELECT n FROM {table}') + 1}")

@pytest.fixture(autouse=True)
def tables():
    for table in "early", "late", "wallet":
        sql(f"DROP TABLE IF EXISTS {table}")
        sql(f"CREATE TABLE {table} AS SELECT 0 AS n")
    for table, constraint in ("member", "UNIQUE"), ("log", ""):
        sql(f"DROP TABLE IF EXISTS {table}")
        sql(f"CREATE TABLE {table} (name TEXT {constraint})")
"""

# ---------------------------------------------------------------- owners

FLASK: Final = """
import flask
app = flask.Flask("shop")
post = app.test_client().post

@app.before_request
def early():
    add_one("early")

@app.after_request
def late(response):
    add_one("late")
    sql(f"UPDATE wallet SET n = {flask.g.balance}")
    return response

@app.post("/flask")
def pay():
    flask.g.balance = sql("SELECT n FROM wallet") - 1
    return ""
"""
FASTAPI: Final = """
import fastapi
from fastapi.concurrency import run_in_threadpool
from fastapi.testclient import TestClient
app = fastapi.FastAPI()
post = TestClient(app).post

class early:
    def __init__(self, app):
        self.app = app

    async def __call__(self, scope, receive, send):
        await run_in_threadpool(add_one, "early")
        await self.app(scope, receive, send)

@app.middleware("http")
async def late(request, call_next):
    response = await call_next(request)
    await run_in_threadpool(add_one, "late")
    await run_in_threadpool(sql, f"UPDATE wallet SET n = {request.state.balance}")
    return response

app.add_middleware(early)

@app.post("/fastapi")
def pay(request: fastapi.Request):
    request.state.balance = sql("SELECT n FROM wallet") - 1
"""
DJANGO: Final = """
import django
from django.conf import settings
from django.http import HttpResponse
from django.test import Client
from django.urls import path
from django.utils.deprecation import MiddlewareMixin

middleware = [f"{__name__}.early", f"{__name__}.late"]
settings.configure(ROOT_URLCONF=__name__, MIDDLEWARE=middleware)
django.setup()
post = Client().post

class early(MiddlewareMixin):
    def process_view(self, *arguments):
        add_one("early")

class late:
    def __init__(self, get_response):
        self.get_response = get_response

    def __call__(self, request):
        visits = sql("SELECT n FROM late")
        response = self.get_response(request)
        sql(f"UPDATE late SET n = {visits + 1}")
        sql(f"UPDATE wallet SET n = {request.balance}")
        return response

def pay(request):
    request.balance = sql("SELECT n FROM wallet") - 1
    return HttpResponse()

urlpatterns = [path("django", pay)]
"""
FRAMEWORKS: Final = {"flask": FLASK, "fastapi": FASTAPI, "django": DJANGO}


def session_of(folder: Path, *options: str, **sources: str) -> str:
    for name, source in sources.items():
        (folder / f"test_{name}.py").write_text(COMMON + source, encoding="utf-8")
    return output_of(folder, "--races", *options)


@pytest.mark.parametrize("name", FRAMEWORKS)
def test_a_middleware_owns_its_writes_but_not_what_it_saves_for_the_endpoint(
    name: str, tmp_path: Path
) -> None:
    test = f"def test_pay():\n    assert post('/{name}').status_code == 200"
    assert baseline_in(session_of(tmp_path, shop=FRAMEWORKS[name] + test)) == [
        f"POST /{name} wallet.n",
        "middleware test_shop.early early.n",
        "middleware test_shop.late late.n",
    ]


def test_a_pair_with_an_untried_switch_before_a_write_is_not_ok(tmp_path: Path) -> None:
    source = """
import flask
app = flask.Flask("shop")

@app.post("/many")
def many():
    for _ in range(4):
        sql("UPDATE wallet SET n = n + 1")
    return ""

def test_many():
    app.test_client().post("/many")
"""
    output = session_of(tmp_path, "--effactor-schedules=2", shop=source)
    assert kinds_in(output) == {}
    assert "raise --effactor-schedules" in reason_for("POST /many twice", output)


# ---------------------------------------------------------------- one session of small routes

ROUTES: Final = """
from unittest.mock import create_autospec, patch
import flask
app = flask.Flask("shop")
post = app.test_client().post
logging.disable()
answers = []
charge = create_autospec(lambda: None)

def sign_up(on_conflict):
    if sql("SELECT 1 FROM member WHERE name = 'ann'"):
        return {"result": "taken"}
    try:
        sql("INSERT INTO member VALUES ('ann')")
    except sqlite3.IntegrityError as error:
        logging.error("cannot sign up: %s", error)
        return {"result": on_conflict} if on_conflict else flask.redirect("/again")
    return {"result": "created"}

def retried():
    for attempt in "first", "second":
        n = sql("SELECT n FROM wallet")
        try:
            1 / sql(f"UPDATE wallet SET n = n + 1 WHERE n = {n}")
            return attempt
        except ZeroDivisionError:
            logging.exception("conflict")

def once(refusal):
    if sql("SELECT n FROM wallet"):
        return refusal
    sql("UPDATE wallet SET n = 1")
    return {"data": "welcome"}

def optimistic(refusal):
    n = sql("SELECT n FROM wallet")
    return "" if sql(f"UPDATE wallet SET n = n + 1 WHERE n = {n}") else refusal

def pay(provider):
    provider()
    add_one("wallet")
    return ""

def claim():
    return answers.pop() if sql("UPDATE wallet SET n = 1 WHERE n = 0") else ("", 400)

def returning():
    sql("INSERT INTO log VALUES ('') RETURNING 1")
    with closing(sqlite3.connect(f"{__name__}.db")) as db:
        for statement in "BEGIN", "SELECT * FROM log", "SELECT * FROM log", "COMMIT":
            db.execute(statement).fetchall()
    return ""

VIEWS = {
    "logged-crash": lambda: sign_up("internal error"),
    "logged-refusal": lambda: sign_up("taken"),
    "logged-redirect": lambda: sign_up(None),
    "logged-retry": retried,
    "error-in-json": lambda: once({"data": {"redeem": {"errors": ["used"]}}}),
    "error-in-text": lambda: once("sorry"),
    "late-redirect": lambda: optimistic(flask.redirect("/again")),
    "late-403-with-log": lambda: optimistic(("", 403)),
    "counted-error-in-json": lambda: add_one("wallet") or {"success": False},
    "mock": lambda: pay(charge),
    "fake-for-one": lambda: pay(answers.pop),
    "fake-for-two": lambda: pay(answers.pop),
    "fake-for-winner": claim,
    "returning": returning,
}
for name, view in VIEWS.items():
    app.add_url_rule(f"/{name}", name, view, methods=["POST"])

@app.after_request
def log_request(response):
    if flask.request.path.endswith("with-log"):
        sql(f"INSERT INTO log VALUES ({response.status_code})")
    return response

@pytest.mark.parametrize("name", VIEWS)
def test_a_route_whose_test_has_a_name_that_is_too_long_for_one_line_of_the_table(name):
    answers[:] = ["paid"] * (2 if name == "fake-for-two" else 1)
    charge.side_effect = ["paid"]
    assert post(f"/{name}").status_code == 200

def join(name):
    if sql("SELECT count(*) FROM member"):
        sql("INSERT INTO log VALUES ('refused')")
        return "", 403
    sql(f"INSERT OR IGNORE INTO member VALUES ('{name}')")
    return ""

app.post("/invite/<name>", endpoint="invite")(join)
app.post("/apply/<name>", endpoint="apply")(join)

@app.post("/rename")
def rename():
    sql("UPDATE member SET name = upper(name)")
    return ""

@pytest.mark.effactor_races("POST /invite/{name}", "refused POST /apply/{name}")
def test_a_limit_of_two_routes():
    statuses = [post(path).status_code for path in ("/invite/ann", "/rename", "/apply/bob")]
    assert statuses == [200, 200, 403]

@app.post("/counted-401")
def wrong_password():
    add_one("wallet")
    return "", 401

def test_wrong_password():
    post("/counted-401")

@app.post("/guess")
def guess():
    if sql("SELECT n FROM wallet") >= 2:
        return "", 429
    sql("UPDATE wallet SET n = n + 1")
    return "", 401

@app.post("/safe-guess")
def safe_guess():
    return "", 401 if sql("UPDATE wallet SET n = n + 1 WHERE n < 2") else 429

@pytest.mark.parametrize("path", ["/guess", "/safe-guess"])
def test_guesses(path):
    assert [post(path).status_code for _ in range(3)] == [401, 401, 429]

@app.post("/seat")
def take_seat():
    if not sql("SELECT count(*) FROM member"):
        sql(f"INSERT OR IGNORE INTO member VALUES ('{flask.request.headers['X-Forwarded-User']}')")
    return ""

@pytest.mark.parametrize("user", ["ann", "bob"])
def test_seat(user):
    post("/seat", headers={"X-Forwarded-User": user})

@app.post("/book/<name>")
def book(name):
    if sql("SELECT count(*) FROM member"):
        return "", 409
    sql(f"INSERT OR IGNORE INTO member VALUES ('{name}')")
    return charge()

@pytest.mark.effactor_races("POST /book/{name}", "refused POST /book/{name}")
def test_book():
    charge.side_effect = ["paid"]
    assert [post(f"/book/{name}").status_code for name in ("ann", "bob")] == [200, 409]

@app.before_request
def register_visitor():
    if flask.request.path == "/visit" and not sql("SELECT 1 FROM member"):
        sql("INSERT INTO member VALUES ('ann')")

app.post("/visit", endpoint="visit")(lambda: "")

def test_visit():
    post("/visit")

@app.post("/without-rowid")
def without_rowid():
    return str(sql("INSERT OR IGNORE INTO plain VALUES (1)"))

def test_without_rowid():
    sql("CREATE TABLE plain (id INTEGER PRIMARY KEY) WITHOUT ROWID")
    post("/without-rowid")
    sql("DROP TABLE plain")

def test_mocked_os():
    with patch("os.kill") as kill, patch("os.waitpid") as waitpid:
        post("/unknown")
    assert not kill.called and not waitpid.called

@app.post("/graphql")
def graphql():
    add_one("wallet")
    return ""

@pytest.mark.parametrize("field", ["bonus", "alias: pay"])
def test_mutation(field):
    post("/graphql", json={"query": "mutation Any($n: In = {a: 1}) { %s(n: $n) { id } }" % field})
"""


@pytest.fixture(scope="module")
def routes(tmp_path_factory: pytest.TempPathFactory) -> str:
    baseline = "-oeffactor_accepted_races=POST /graphql(bonus) wallet.n\nPOST /gone wallet.n"
    return session_of(tmp_path_factory.mktemp("routes"), baseline, routes=ROUTES)


@pytest.mark.parametrize(
    ("route", "kind", "fails"),
    [
        ("logged-crash", "error", True),
        ("logged-refusal", "ok", False),
        ("logged-redirect", "response", False),
        ("without-rowid", "ok", False),
        ("logged-retry", "ok", False),
        ("error-in-json", "response", True),
        ("late-redirect", "response", False),
        ("late-403-with-log", "response", False),
        ("counted-401", "data", True),
        ("counted-error-in-json", "data", True),
        ("mock", "data", True),
        ("fake-for-two", "data", True),
        ("fake-for-winner", "ok", False),
        ("returning", "ok", False),
        ("graphql(bonus)", "accepted", False),
        ("graphql(pay)", "data", True),
    ],
)
def test_the_verdict_of_a_route(routes: str, route: str, kind: str, fails: bool) -> None:
    assert kinds_in(routes)[f"POST /{route} twice"] == kind
    assert (f"): POST /{route} twice\n" in routes) is fails


@pytest.mark.parametrize(
    ("route", "reason"), [("error-in-text", "another body"), ("fake-for-one", "answer twice")]
)
def test_a_pair_that_needs_a_guess_is_not_ok(routes: str, route: str, reason: str) -> None:
    assert f"POST /{route} twice" not in kinds_in(routes)
    assert reason in reason_for(f"POST /{route} twice", routes)


def test_a_refusal_that_writes_a_log_meets_the_request_of_another_route(routes: str) -> None:
    report = report_on("POST /invite/{name} with refused POST /apply/{name}", routes)
    assert "#the-last-item-is-sold-twice" in report


def test_a_limit_of_wrong_guesses_is_raced(routes: str) -> None:
    assert kinds_in(routes, "refused .*guess") == {
        "POST /guess with refused POST /guess": "data",
        "POST /safe-guess with refused POST /safe-guess": "ok",
    }


def test_a_refused_request_gets_the_mock_answers_of_its_partner(routes: str) -> None:
    assert "1 row more" in report_on("POST /book/{name} with refused POST /book/{name}", routes)


def test_a_middleware_owns_its_crash(routes: str) -> None:
    assert "middleware test_routes.register_visitor error(IntegrityError)" in baseline_in(routes)


def test_each_token_of_one_user_names_that_user() -> None:
    for claims in b'{"sub": "ann", "exp": 1}', zlib.compress(b'{"_user_id": "ann"}'):
        token = urlsafe_b64encode(claims).decode().rstrip("=")
        assert Credentials.from_headers([("cookie", f"session=.{token}.signature")]).user == "ann"


def test_users_whom_a_proxy_names_compete(routes: str) -> None:
    assert kinds_in(routes)["POST /seat by two users"] == "data"


def test_a_child_ends_without_calling_the_mocks_of_a_test(routes: str) -> None:
    assert "test_mocked_os" not in failed_tests(routes)


def test_a_line_of_the_baseline_that_matches_nothing_is_listed(routes: str) -> None:
    assert re.search(r"matched nothing.*\n +POST /gone wallet.n\n\S", routes)


def test_each_line_of_the_table_fits_in_120_columns(routes: str) -> None:
    table = routes.rpartition("= races =")[2].partition("short test summary")[0]
    assert max(map(len, table.splitlines())) <= 120


# ---------------------------------------------------------------- users of Django

SESSIONS: Final = """
import django
from django.conf import settings
from django.core.management import call_command
from django.http import HttpResponse
from django.test import Client
from django.urls import path

settings.configure(
    ROOT_URLCONF=__name__,
    SECRET_KEY="key",
    INSTALLED_APPS=[f"django.contrib.{name}" for name in ("auth", "contenttypes", "sessions")],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
        f"{__name__}.save_account",
    ],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "users.db"}},
)
django.setup()
call_command("migrate", verbosity=0)
from django.contrib.auth.models import User

def join(request):
    if not sql("SELECT count(*) FROM member"):
        sql(f"INSERT OR IGNORE INTO member VALUES ('{request.user.username}')")
    return HttpResponse()

def save_account(get_response):
    def middleware(request):
        if request.path != "/append":
            return get_response(request)
        request.account = User.objects.get(username="cy")
        response = get_response(request)
        request.account.save()
        return response
    return middleware

def append(request):
    request.account.last_name += "x"
    return HttpResponse()

urlpatterns = [path("together", join), path("apart", join), path("append", append)]

def test_append():
    User.objects.create_user("cy")
    Client().post("/append")

@pytest.mark.parametrize("name", ["ann", "ann", "bob"])
@pytest.mark.parametrize("route", ["together", "apart"])
def test_join(route, name):
    User.objects.all().delete()
    for each in ["ann", "bob"] if route == "together" else [name]:
        User.objects.create_user(each)
    client = Client()
    client.force_login(User.objects.get(username=name))
    assert client.post(f"/{route}").status_code == 200
"""


@pytest.fixture(scope="module")
def teams(tmp_path_factory: pytest.TempPathFactory) -> str:
    return session_of(tmp_path_factory.mktemp("teams"), teams=SESSIONS)


def test_a_model_that_a_middleware_loads_and_saves_belongs_to_the_endpoint(teams: str) -> None:
    assert "POST /append auth_user.last_name" in baseline_in(teams)


def test_two_users_of_django_compete_if_both_exist_in_one_test(teams: str) -> None:
    assert failed_tests(teams) == ["test_append", "test_join[together-bob]"]
    assert "test_join[together-ann0]" in report_on("POST /together by two users", teams)
    assert "other test's user" in reason_for("POST /apart by two users", teams, "left out")


def test_two_users_of_an_async_view_compete(tmp_path: Path) -> None:
    source = SESSIONS.replace("def join(", "async def join(")
    source = source.replace("request.user", "(await request.auser())")
    output = session_of(tmp_path, teams=source)
    assert failed_tests(output) == ["test_append", "test_join[together-bob]"]
