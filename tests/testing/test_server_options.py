"""Real servers in the plugin: the mark, the configuration, the fixtures, and their errors."""

from contextlib import ExitStack, suppress

import pytest
import redis.asyncio
from plugin_sessions import AUTO, command_of
from redis_servers import RedisServer

from effactor_interpreters.simulation.choices.servers import real_servers
from effactor_interpreters.simulation.servers.redis import RedisWatcher
from effactor_interpreters.testing import explore_marker

with suppress(ImportError):  # the environment of `make test-core` does not have it
    import asyncpg  # noqa: F401 - pytester would unload it after a session, which it does not survive

from plugin_sessions import Session

# The inner sessions forget what they have imported; these are to stay the same modules.
assert explore_marker
assert redis.asyncio

pytestmark = pytest.mark.process

COUNTER = """
import asyncio, os, pytest_asyncio, redis.asyncio

URL = os.environ["COUNTER_URL"]

async def empty():
    async with redis.asyncio.from_url(URL) as client: await client.delete("n")

# The option got its name in pytest-asyncio 0.24.
ONE_LOOP = {"scope" if pytest_asyncio.__version__.startswith("0.23") else "loop_scope": "module"}

@pytest_asyncio.fixture(**{"scope": "module", **ONE_LOOP})
async def client():
    async with redis.asyncio.from_url(URL) as client:
        await client.set("n", "left over")
        yield client

async def add(client): await client.set("n", int(await client.get("n") or 0) + 1)

@pytest.mark.explore
async def test_adds(client):
    await add(client)
    assert await client.get("n") == b"1"

@pytest.mark.explore(servers=[URL], reset=empty)
async def test_race(client):
    await asyncio.gather(add(client), add(client))
    assert await client.get("n") == b"2"
"""
FIXTURES = """
@pytest.fixture(scope="module")
def effactor_servers(): return [URL]

@pytest.fixture
def effactor_reset(): return empty
"""


@pytest.mark.parametrize("place", ["configuration", "fixtures"])
def test_each_run_reaches_the_servers_after_a_reset(
    session: Session, monkeypatch: pytest.MonkeyPatch, redis_server: RedisServer, place: str
) -> None:
    monkeypatch.setenv("COUNTER_URL", f"{redis_server.url}/7")
    options = ["--effactor-schedules=2", "-kadds"]
    body = COUNTER
    if place == "configuration":
        options += ["-oeffactor_servers=$COUNTER_URL", "-oeffactor_reset=test_it:empty"]
    else:
        body += FIXTURES
    result = session(body, *options)
    result.assert_outcomes(passed=1, deselected=1)


def test_a_failure_with_the_servers_of_a_mark_is_replayed(
    session: Session, monkeypatch: pytest.MonkeyPatch, redis_server: RedisServer
) -> None:
    monkeypatch.setenv("COUNTER_URL", f"{redis_server.url}/7")
    result = session(COUNTER, "-krace", "--effactor-time-limit=0.01")
    result.stdout.fnmatch_lines(["E *assert b'1' == b'2'"])
    replayed = session(COUNTER, *command_of(result))
    replayed.stdout.fnmatch_lines(["E *assert b'1' == b'2'"])
    replayed.stdout.no_fnmatch_line("*the reply to `SET*")


def test_a_server_that_cannot_be_used_fails_the_test_before_any_reset(
    session: Session, redis_server: RedisServer
) -> None:
    taken = f"{redis_server.url}/8"
    body = f"""
resets = []

@pytest.fixture
def effactor_reset(): return lambda: resets.append(1)

@pytest.fixture
def effactor_servers(): return ["{taken}"]

@pytest.mark.explore
async def test_taken(): ...

@pytest.mark.explore(servers=["postgresql://ann:" + "sec" + "ret@127.0.0.1:1/shop"])
async def test_unreachable(): ...

def test_resets(): assert resets == []
"""
    (url,) = real_servers("test", [taken], None).urls
    with ExitStack() as closing:
        other_search = RedisWatcher(url)
        closing.callback(other_search.close)
        other_search.open()
        result = session(body, *AUTO)
    result.assert_outcomes(failed=2, passed=1)
    result.stdout.fnmatch_lines(
        ["another search is using this database of Redis *", "* cannot use Postgres at 127.*"]
    )
    result.stdout.no_fnmatch_line("*secret*")


def test_no_report_shows_a_password(session: Session, redis_server: RedisServer) -> None:
    redis_server.do("ACL", "SETUSER", "ann", "on", ">secret", "+@all", "~*", "&*")
    url = f"redis://ann:secret@127.0.0.1:{redis_server.port}/9"
    body = f"""
@pytest.mark.explore(servers=["{url}"])
async def test_fails(url="{url}"):
    print(url)
    assert url == "", url

@pytest.mark.explore("{url}")
async def test_wrong_mark(): ...
"""
    try:
        result = session(body, "--showlocals", "-vv")
    finally:
        redis_server.do("ACL", "DELUSER", "ann")
    result.assert_outcomes(failed=2)
    result.stdout.fnmatch_lines(["*servers=*redis://ann:[*][*][*]@127.0.0.1*"])
    result.stdout.no_fnmatch_line("*secret*")


@pytest.mark.parametrize(
    ("setting", "said"),
    [
        (
            "servers=$NO_SUCH_URL",
            "effactor_servers in *: the environment variable NO_SUCH_URL is *",
        ),
        ("servers=redis://:$@host", "effactor_servers in *; write $$ for the character"),
        ("reset=empty", "effactor_reset in * must have the form module:function, got 'empty'"),
        ("reset=os:empty", "effactor_reset in *: cannot import 'os:empty': *"),
        ("reset=os:sep", "effactor_reset in *: 'os:sep' must be a function"),
    ],
)
def test_a_wrong_setting_is_named(session: Session, setting: str, said: str) -> None:
    result = session("def test_it(sim): ...", f"-oeffactor_{setting}")
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines([said])


def test_the_fixtures_cannot_make_schedules_share_another_fixture(session: Session) -> None:
    body = """
@pytest.fixture
def rows(): return []

@pytest.fixture
def effactor_reset(rows): return rows.clear

def test_it(sim, rows): ...
"""
    result = session(body)
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["* cannot use the fixture rows, *; give it a wider scope"])
