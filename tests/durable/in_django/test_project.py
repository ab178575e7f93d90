"""`effactor.django` in real processes: pytest-django, `manage.py` and gunicorn."""

import json
import os
import re
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import httpx
import pytest
from durable.marked_secrets import MARK, excerpt_with_mark
from effort import SEED, scaled
from fragments import file_of
from postgres_node import PostgresNode
from race_sessions import kinds_in, table_in
from sessions import ENVIRONMENT, WARM_PYTEST, plugin_options
from waiting import TIMEOUT, block_until
from warm_python import WarmPython

from effactor_interpreters.storage.django_databases import url_of
from effactor_interpreters.storage.postgres.url import PostgresUrl

FOLDER: Final = Path(__file__).parent
EAGER_TESTS: Final = str(FOLDER / "with_eager_worker.py")
SQLITE: Final = {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}
POOL: Final = {"OPTIONS": {"pool": {"min_size": 1, "max_size": 5}}}
PRELUDE: Final = "from effactor.django import durable; from shop.workflows import *; "
# Workers and servers are new processes, so the imports are also tested in their real order.
WARM_PYTHON: Final = WarmPython(
    *("django.core.management", "django.db.migrations", "django.urls", "asyncpg", "pytest"),
    *("click", "effactor_interpreters.durable.interpreter"),
    *("effactor_interpreters.durable.sql.engine", "effactor_interpreters.storage.postgres"),
)
INBOX_SETTINGS: Final = """
from settings import *

EFFACTOR_WORKFLOWS = ["durable.device_pool.cases"]
"""
REFUSING_SETTINGS: Final = """
from settings import *
from effactor import free_call, program

EFFACTOR_WORKFLOWS = ["refusing"]


@program
def order():
    try:
        yield from free_call(print, "charge")
    finally:
        yield from free_call(print, "refund")
"""


def postgres(url: str) -> dict[str, object]:
    parts = urlsplit(url)
    return {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": parts.path[1:],
        "USER": parts.username,
        "PASSWORD": parts.password,
        "HOST": parts.hostname,
        "PORT": parts.port,
    }


class Project:
    """The project of this folder on one database, with its files in another folder."""

    def __init__(self, folder: Path, processes: ExitStack) -> None:
        self.folder = folder
        self.variables = {
            **os.environ,
            **ENVIRONMENT,
            "PYTHONPATH": os.pathsep.join([str(FOLDER), os.environ.get("PYTHONPATH", "")]),
            "DJANGO_SETTINGS_MODULE": "settings",
        }
        self._processes = processes

    def use(self, database: dict[str, Any]) -> None:
        self.variables["SHOP_DATABASE"] = json.dumps(database)

    def run(self, *arguments: str, status: int = 0) -> str:
        return self.output_of(["-m", *arguments], status)

    def output_of(self, arguments: list[str], status: int) -> str:
        done = WARM_PYTHON.run(arguments, self.folder, self.variables)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    def migrate(self) -> None:
        self.run("django", "migrate", "--run-syncdb")

    def effactor(self, *arguments: str, status: int = 0) -> str:
        return self.run("django", "effactor", *arguments, status=status)

    def shell(self, code: str) -> str:
        """Return the first line that some code prints. Logs come after it."""
        return self.run("django", "shell", "-v", "0", "-c", PRELUDE + code).partition("\n")[0]

    def start(self, *arguments: str, **options: Any) -> subprocess.Popen[str]:
        command = [sys.executable, "-m", *arguments]
        process = subprocess.Popen(
            command, cwd=self.folder, env=self.variables, text=True, **options
        )
        self._processes.enter_context(process)
        self._processes.callback(process.terminate)
        return process

    def start_worker(self) -> subprocess.Popen[str]:
        return self.start("django", "effactor", "worker")


@pytest.fixture
def project(tmp_path: Path) -> Iterator[Project]:
    with ExitStack() as processes:
        yield Project(tmp_path, processes)


def run_tests(project: Project, file: str, *arguments: str, status: int = 0) -> str:
    options = "-c", os.devnull, f"--rootdir={project.folder}", f"--confcutdir={FOLDER}"
    plugins = *plugin_options(), "-p", "django", "--asyncio-mode=auto"
    command = [*WARM_PYTEST, "-q", *options, *plugins, str(FOLDER / file), *arguments]
    return project.output_of(command, status)


def pass_tests(project: Project, file: str = "in_project.py", *arguments: str) -> None:
    output = run_tests(project, file, *arguments)
    assert re.search(r"\n\d+ passed in", output), output  # and no warning


@pytest.mark.process
@pytest.mark.parametrize(
    "test_database", [None, pytest.param("test.db", marks=pytest.mark.campaign)]
)
def test_its_tests_pass_on_sqlite(project: Project, test_database: str | None) -> None:
    project.use(SQLITE | {"TEST": {"NAME": test_database}})
    pass_tests(project, "in_project.py", EAGER_TESTS)
    assert not list(project.folder.glob("shop.db*"))


@pytest.mark.parametrize(
    ("driver", "options", "files"),
    [
        ("psycopg", {}, ("in_project.py", EAGER_TESTS)),
        ("psycopg2", {}, ("in_project.py",)),
        pytest.param("psycopg2", {}, (EAGER_TESTS,), marks=pytest.mark.campaign),
        pytest.param("psycopg", POOL, ("in_project.py", EAGER_TESTS), marks=pytest.mark.campaign),
    ],
)
def test_its_tests_pass_on_postgres(
    project: Project,
    postgres_server: PostgresNode,
    postgres_url: str,
    driver: str,
    options: dict[str, object],
    files: tuple[str, ...],
) -> None:
    project.use(postgres(postgres_url) | options)
    project.variables["SHOP_DRIVER"] = driver
    pass_tests(project, *files)
    assert postgres_server.sql("SELECT to_regnamespace('effactor')", postgres_url) == [""]


@pytest.mark.campaign
@pytest.mark.parametrize(
    ("command", "status"),
    [("check", 0), ("effactor worker", 1), ("effactor runs list", 1), ("effactor runs check", 1)],
)
def test_no_command_shows_the_password_of_a_database_that_is_away(
    project: Project, command: str, status: int
) -> None:
    options = {"OPTIONS": {"sslpassword": MARK}}
    project.use(postgres(f"postgresql://ada:{MARK}@127.0.0.1:1/shop") | options)
    assert excerpt_with_mark(project.run("django", *command.split(), status=status)) is None


def run_cases_of_inboxes(project: Project) -> None:
    (project.folder / "inbox_settings.py").write_text(INBOX_SETTINGS, encoding="utf-8")
    project.variables["DJANGO_SETTINGS_MODULE"] = "inbox_settings"
    for folder in project.folder, FOLDER.parents[1]:
        project.variables["PYTHONPATH"] += os.pathsep + str(folder)
    pass_tests(project, "with_inboxes.py")


@pytest.mark.process
def test_workflows_with_inboxes_have_their_results_on_sqlite(project: Project) -> None:
    project.use(SQLITE)
    run_cases_of_inboxes(project)


def test_workflows_with_inboxes_have_their_results_on_postgres(
    project: Project, postgres_url: str
) -> None:
    project.use(postgres(postgres_url))
    run_cases_of_inboxes(project)


def look_for_text(project: Project) -> None:
    project.variables["PYTHONPATH"] += os.pathsep + str(FOLDER.parents[1])
    pass_tests(project, "without_text.py")


@pytest.mark.process
def test_no_failure_shows_text_on_sqlite(project: Project) -> None:
    project.use(SQLITE | {"TEST": {"NAME": "test.db"}, "OPTIONS": {"timeout": TIMEOUT}})
    look_for_text(project)


def test_no_failure_shows_text_on_postgres(project: Project, postgres_url: str) -> None:
    project.use(postgres(postgres_url))
    look_for_text(project)


@pytest.mark.process
def test_the_command_of_the_worker_shows_no_text(project: Project) -> None:
    project.use(SQLITE)
    project.migrate()
    worker = project.start("django", "effactor", "worker", "-l", "debug", stderr=subprocess.PIPE)
    # `echo` gets a number for a list, and `slow` a text for its seconds.
    project.shell(
        f"durable.start(echo([{MARK!r}]), id='a'); durable.signal('a', 'value', 1)\n"
        f"durable.start(top_up(1), id='b'); durable.start(slow({MARK!r}), id='c')\n"
        f"durable.signal('b', 'unread', {MARK!r})\n"
        "for run in 'ac':\n"
        "    try: durable.result(run, timeout=60)\n"
        "    except Exception: pass"
    )
    worker.send_signal(signal.SIGTERM)
    _, log = worker.communicate(timeout=TIMEOUT)
    assert "TypeError" in log
    assert excerpt_with_mark(log) is None


def compare_twins(project: Project, first_seed: int, cases: int) -> None:
    seeds = range(SEED + first_seed, SEED + first_seed + scaled(cases))
    project.variables["TWIN_SEEDS"] = json.dumps(list(seeds))
    support = str(FOLDER.parents[1] / "support")
    project.variables["PYTHONPATH"] += os.pathsep + support
    assert re.search(r"\n\d+ passed in", run_tests(project, "of_twins.py", "--exitfirst"))


twin_cases = pytest.mark.parametrize(
    ("first_seed", "cases"),
    [(0, 2), *(pytest.param(first, 15, marks=pytest.mark.campaign) for first in (100, 200))],
)


@pytest.mark.process
@twin_cases
def test_an_eager_worker_does_what_a_real_worker_does_on_sqlite(
    project: Project, first_seed: int, cases: int
) -> None:
    # In memory, a query of the test would fail while a step of the real worker writes.
    project.use(SQLITE | {"TEST": {"NAME": "test.db"}, "OPTIONS": {"timeout": TIMEOUT}})
    compare_twins(project, first_seed, cases)


@twin_cases
def test_an_eager_worker_does_what_a_real_worker_does_on_postgres(
    project: Project, postgres_url: str, first_seed: int, cases: int
) -> None:
    project.use(postgres(postgres_url))
    compare_twins(project, first_seed + 50, cases)  # other cases than on SQLite


@pytest.mark.process
def test_a_test_without_a_database_does_not_reach_the_real_runs(project: Project) -> None:
    project.use(SQLITE)
    pass_tests(project, "without_database.py")
    assert not list(project.folder.glob("shop.db*"))


def test_views_that_start_and_signal_runs_are_raced(project: Project, postgres_url: str) -> None:
    project.use(postgres(postgres_url))
    server, _, name = postgres_url.rpartition("/")
    output = run_tests(project, "of_views.py", f"--races={server}/test_{name}", status=1)
    row = r"\ndata +POST /orders/{order}/once twice .*effactor.effactor_inbox"
    assert re.search(row, table_in(output))
    assert "2 pairs raced: 1 data, 1 ok (2 of 2 operations)" in output


@pytest.mark.campaign
def test_views_are_raced_without_the_steps_of_an_eager_worker(
    project: Project, postgres_url: str
) -> None:
    project.use(postgres(postgres_url))
    server, _, name = postgres_url.rpartition("/")
    output = run_tests(project, "of_eager_views.py", f"--races={server}/test_{name}")
    assert kinds_in(output, only="twice") == {
        "POST /orders/{order} twice": "ok",
        "POST /orders/{order}/add/{cents} twice": "ok",
    }


@pytest.mark.process
def test_on_sqlite_a_view_is_raced_unless_only_its_eager_steps_write(project: Project) -> None:
    project.use(SQLITE)
    output = run_tests(project, "of_eager_views.py", "--races", status=1)
    assert re.search(r"\nerror +POST /orders/{order} twice", output)  # the database is locked
    assert "1 pair raced: 1 error, 1 not raced" in output


def test_views_that_leave_requests_are_compared_by_what_their_requests_do(
    project: Project, postgres_url: str
) -> None:
    project.use(postgres(postgres_url))
    server, _, name = postgres_url.rpartition("/")
    output = run_tests(project, "of_atomic_views.py", f"--races={server}/test_{name}", status=1)
    assert kinds_in(output, only="twice") == {
        "POST /orders/{order}/if-running twice": "ok",
        "POST /orders/{order}/start-again twice": "ok",
        "POST /orders/{order}/add/{cents} twice": "ok",
        "POST /orders/{order}/start-once twice": "data",
    }
    assert "effactor.effactor_runs has 1 row more" in output
    assert "effactor_requests has" not in output


@pytest.mark.process
def test_the_command_knows_the_database_and_the_workflows(project: Project) -> None:
    project.use(SQLITE)
    for command in ["worker"], ["runs", "list"]:
        assert 'run "manage.py migrate" first' in project.effactor(*command, status=2)
    project.migrate()
    project.shell("durable.start(fulfil(1), id='a'); durable.start(fulfil(2), id='b')")
    project.effactor("runs", "signal", "a", "shipped", "5", "--settings=settings")
    eagerly = "from effactor.django import worker; worker(eager=True).__enter__()"
    assert "eager=True is only for tests" in project.run("django", "shell", "-c", eagerly, status=1)
    worker = project.start_worker()
    assert project.shell("print(durable.result('a', timeout=60))") == "shipped"
    worker.send_signal(signal.SIGTERM)
    assert worker.wait(TIMEOUT) == 0
    assert project.effactor("check").startswith("no run would be stuck\n")
    assert "fits all runs\nreplayed runs: 1\n" in project.effactor("check", "--id", "a")
    assert "replayed runs: 2\n" in project.effactor("runs", "check", "--since", "1d")
    assert "DATABASE" not in project.effactor("ui", "--help")
    assert not re.search(r"MODULE|shop\.db", project.effactor("check", "--help"))
    assert "manage.py effactor runs resume order-7" in project.effactor("runs", "resume", "--help")

    assert project.effactor("runs", "requests") == "no request was set aside\n"
    assert "has forgotten the service" in project.effactor("runs", "disown")

    records = "from effactor.django.models import *; print(TransactionRecord.objects.count())"
    pruned = project.effactor("runs", "prune", "--older-than=0")
    assert pruned == "deleted runs: 1\ndeleted records of transactions: 2\n"
    assert project.shell(records) == "1"  # of the run that waits

    page = project.start("django", "effactor", "ui", "--port=0", stdout=subprocess.PIPE)
    assert page.stdout is not None
    address = page.stdout.readline().split()[1]
    with httpx.Client(follow_redirects=True, trust_env=False, timeout=TIMEOUT) as browser:
        assert "fulfil" in browser.get(address).text
    page.terminate()
    page.wait(TIMEOUT)

    project.migrate()
    project.shell(
        "from django.core import mail, management;"
        "mail.outbox = [];"  # as in tests, and wherever mails are kept in memory
        "management.call_command('flush', interactive=False)"
    )
    assert "fulfil(2)" in project.effactor("runs", "list")
    (project.folder / "shop.db").unlink()
    project.migrate()
    assert project.effactor("runs", "list") == "no runs\n"


def test_workers_run_only_the_workflows_of_their_options(
    project: Project, postgres_url: str
) -> None:
    def start_worker(*options: str) -> str:
        worker = project.start("django", "effactor", "worker", *options, stderr=subprocess.PIPE)
        assert worker.stderr is not None
        return str(worker.stderr.readline())

    project.use(postgres(postgres_url))
    project.migrate()
    project.effactor("runs", "signal", "r", "value", "[2]", "--start", "echo([1])")
    assert "runs fulfil, top_up, of_test;" in start_worker("--except=echo", "--except=slow")
    reason = project.shell(
        "durable.signal('t', 'cents', 1, start=top_up(1)); durable.result('t', timeout=60);"
        "print(durable.status('r').reason)"
    )
    assert reason == "no worker for echo is alive; start one"
    assert "runs slow, echo;" in start_worker("--only=slow", "--only=echo")
    assert project.shell("print(durable.result('r', timeout=60))") == "[1, 2]"


NIGHTLY_JOBS: Final = """
from datetime import timedelta

from effactor import free_start, free_thread, program
from effactor.django import durable
from effactor.programs import Again, free_cron


def delete_old_runs() -> int:
    return durable.prune(timedelta(days=30))


@program
def night_shift():
    yield from free_thread(delete_old_runs)


@program
def nightly():
    due = yield from free_cron("0 3 * * *", timezone="Europe/Berlin")
    yield from free_start(night_shift(), id=f"night-{due:%F}")
    return Again(nightly())
"""


def test_the_guides_own_worker_runs_workflows_and_serves_metrics(
    project: Project, postgres_url: str
) -> None:
    for module in ("models", "provider", "workflows", "management/commands/worker"):
        name = f"orders/{module}.py"
        path = project.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        code = file_of("durable/django.md", name)
        with_jobs = "from orders.jobs import *\nWORKFLOWS = [fulfil, night_shift, nightly]"
        code = code.replace("WORKFLOWS = [fulfil]", with_jobs)
        path.write_text(code.replace("lease=30", "lease=30, only=[night_shift]"))
    (project.folder / "orders/jobs.py").write_text(NIGHTLY_JOBS)
    (project.folder / "orders/__init__.py").touch()
    (project.folder / "guide.py").write_text(
        "INSTALLED_APPS = ['effactor.django', 'orders']\n"
        "EFFACTOR_WORKFLOWS = ['orders.workflows', 'orders.jobs']\n"
        f"DATABASES = {{'default': {postgres(postgres_url)!r}}}\n"
        f"DATABASE_URL = {postgres_url!r}\n"
    )
    project.variables["DJANGO_SETTINGS_MODULE"] = "guide"
    project.migrate()
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    worker = project.start("django", "worker", f"--port={port}")
    start_runs = (
        "from effactor.django import durable; from orders.jobs import *;"
        "durable.start(nightly(), id='waits'); durable.run(night_shift(), id='ends', timeout=60)"
    )
    project.run("django", "shell", "-c", start_runs)

    def reports_the_missing_worker() -> bool:
        metrics = httpx.get(f"http://127.0.0.1:{port}/metrics", timeout=TIMEOUT).text
        return bool(re.search(r'effactor_runs_without_worker\{.*"nightly".*\} 1', metrics))

    block_until(reports_the_missing_worker)
    worker.terminate()
    assert worker.wait(TIMEOUT) == 0


@pytest.mark.process
@pytest.mark.parametrize("way", ["client", "command"])
def test_the_verbs_give_the_answers_of_durable(project: Project, way: str) -> None:
    project.use(SQLITE)
    project.variables["PYTHONPATH"] += f"{os.pathsep}{FOLDER.parents[1] / 'support'}"
    project.migrate()
    assert project.shell(f"import verbs; print(verbs.wrong_answers_of({way!r}))") == "[]"


@pytest.mark.process
def test_check_fails_for_a_step_in_finally_and_other_commands_work(project: Project) -> None:
    project.use(SQLITE)
    (project.folder / "refusing.py").write_text(REFUSING_SETTINGS)
    project.migrate()
    report = project.effactor("check", "--settings=refusing", status=1)
    assert report.startswith("each run that comes to order is going to be stuck: line 13 of")
    assert report.count("has a step in `finally`") == 1
    assert project.effactor("runs", "list", "--settings=refusing") == "no runs\n"


@pytest.mark.parametrize("options", [{"CONN_MAX_AGE": None}, POOL], ids=["persistent", "pool"])
def test_a_backlog_needs_few_connections_and_a_restart_of_the_server_spoils_no_step(
    project: Project, postgres_server: PostgresNode, postgres_url: str, options: dict[str, Any]
) -> None:
    has_pool = options is POOL
    count = 30 if has_pool else 120
    project.use(postgres(postgres_url) | options)
    project.migrate()
    project.shell(f"[durable.start(slow(1), id=str(n)) for n in range({count})]")
    project.start_worker()
    most = f"print(max(durable.result(str(n), timeout=120) for n in range({count})))"
    of_effactor = 12 + 4  # of the worker, and of the shell
    assert int(project.shell(most)) <= (5 if has_pool else 21) + of_effactor
    if not has_pool:
        name = postgres_url.rpartition("/")[2]
        of_steps = f"""
            SELECT count(*) FROM pg_stat_activity
            WHERE datname = '{name}' AND query ~ 'shop_order|^SELECT count.* pg_stat_activity'
        """  # noqa: S608
        block_until(lambda: postgres_server.sql(of_steps) == ["0"])
    postgres_server.stop()
    postgres_server.start()
    project.shell("durable.run(slow(0), id='after', timeout=60)")


def test_under_gunicorn_each_order_is_paid_once_although_workers_are_killed(
    project: Project, postgres_server: PostgresNode, postgres_url: str
) -> None:
    project.use(postgres(postgres_url))
    project.migrate()
    workers = [project.start_worker(), project.start_worker()]
    orders = range(1, 61)

    def total() -> int:
        return int(*postgres_server.sql("SELECT sum(paid) FROM public.shop_order", postgres_url))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        options = "--preload", "--workers=2", "--threads=4", f"--bind=fd://{listener.fileno()}"
        web = project.start(
            "gunicorn", *options, "shop.views:warm_up()", pass_fds=[listener.fileno()]
        )
        address = f"http://127.0.0.1:{listener.getsockname()[1]}/orders/"
    with (
        httpx.Client(base_url=address, trust_env=False, timeout=TIMEOUT) as browser,
        ThreadPoolExecutor(8) as pool,
    ):

        def post_all(path: str) -> None:
            responses = pool.map(browser.post, map(path.format, orders))
            assert {response.status_code for response in responses} == {200}

        post_all("10{}?undo")
        post_all("{}")
        block_until(total)
        workers[0].kill()
        post_all("{}/shipped")
    web.terminate()
    assert web.wait(TIMEOUT) == 0
    states = "SELECT state, count(*) FROM effactor_runs GROUP BY 1"
    block_until(lambda: postgres_server.sql(states, postgres_url) == [f"succeeded|{len(orders)}"])
    assert total() == 11 * len(orders)


@pytest.mark.parametrize(
    ("given", "url"),
    [
        ({}, "postgresql:///shop"),
        ({"USER": "a@b", "PASSWORD": "p/w"}, "postgresql://a%40b:p%2Fw@/shop"),
        ({"HOST": "::1", "PORT": 6432}, "postgresql://[::1]:6432/shop"),
        ({"HOST": "a,b", "PORT": "1,2"}, "postgresql://a:1,b:2/shop"),
        ({"HOST": "/run/pg", "PORT": 5}, "postgresql:///shop?host=%2Frun%2Fpg&port=5"),
        ({"HOST": "a", "OPTIONS": {"host": "b", "user": "u"}}, "postgresql://u:@a/shop"),
        (
            {"OPTIONS": {"sslmode": "require", "assume_role": "owner", "pool": True}},
            "postgresql:///shop?sslmode=require&role=owner",
        ),
        ({"DISABLE_SERVER_SIDE_CURSORS": True}, "postgresql:///shop?prepared_statements=off"),
    ],
)
def test_an_entry_of_databases_becomes_a_url(given: dict[str, object], url: str) -> None:
    empty = dict.fromkeys(["USER", "PASSWORD", "HOST", "PORT"], "")
    assert url_of({"NAME": "shop", "OPTIONS": {}, **empty, **given}) == url
    assert PostgresUrl.parse("test", url)


def deploy_in(project: Project, url: str, schema: str) -> None:
    project.use(postgres(url) | {"OPTIONS": {"options": f"-c search_path={schema},public"}})


@pytest.mark.process
def test_a_second_deployment_with_another_search_path_is_refused(
    project: Project, postgres_server: PostgresNode, postgres_url: str
) -> None:
    def sql(script: str) -> list[str]:
        return postgres_server.sql(script, postgres_url)

    sql("CREATE SCHEMA production; CREATE SCHEMA staging")
    deploy_in(project, postgres_url, "production")
    project.migrate()
    deploy_in(project, postgres_url, "staging")
    refusal = project.run("django", "migrate", status=1)
    assert "belong to the deployment in the schema 'production'" in refusal
    assert sql("SELECT to_regclass('staging.effactor_transactions')") == [""]
    assert "move its tables first" in project.effactor("runs", "adopt", status=2)

    # Commit 0cfd336ad has let both deployments migrate, and has saved no owner.
    for table in ("django_migrations", "effactor_transactions"):
        sql(f"CREATE TABLE staging.{table} AS TABLE production.{table}")
    sql("DELETE FROM effactor.effactor_owners")
    assert "share the runs" in project.effactor("worker", status=2)
    deploy_in(project, postgres_url, "production")
    listing = "django", "shell", "-c", f"{PRELUDE}durable.runs()"
    assert 'run "manage.py effactor runs adopt"' in project.run(*listing, status=1)
    assert "in the schema 'production'" in project.effactor("runs", "adopt")
    project.run(*listing)
    deploy_in(project, postgres_url, "staging")
    assert "in the schema 'production'" in project.run(*listing, status=1)


@pytest.mark.process
def test_a_deployment_that_has_moved_adopts_its_runs_once_no_worker_is_alive(
    project: Project, postgres_server: PostgresNode, postgres_url: str
) -> None:
    def sql(script: str) -> list[str]:
        return postgres_server.sql(script, postgres_url)

    sql("CREATE SCHEMA earlier")
    deploy_in(project, postgres_url, "earlier")
    assert 'run "manage.py migrate" first' in project.effactor("runs", "adopt", status=2)
    project.migrate()
    worker = project.start_worker()
    block_until(lambda: sql("SELECT count(*) FROM effactor.effactor_replicas") == ["1"])
    sql("ALTER SCHEMA earlier RENAME TO later")
    deploy_in(project, postgres_url, "later")
    assert 'run "manage.py effactor runs adopt"' in project.effactor("runs", "list", status=2)
    assert "is alive" in project.effactor("runs", "adopt", status=2)
    worker.terminate()
    worker.wait(TIMEOUT)
    adopted = json.loads(project.effactor("runs", "adopt", "--json"))
    assert adopted == {"owner": "later", "former_owner": "earlier"}
    project.effactor("runs", "list")
