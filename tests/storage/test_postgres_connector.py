"""The hosts of a URL: their time limits and their order; our sessions' name."""

import asyncio
import os
import socket
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from tempfile import TemporaryDirectory
from typing import Any, Final

import pytest
from lives import simulated
from overlaps import new_tables
from persistent_counter import Counter
from postgres_node import PASSWORD, USER, PostgresNode, new_postgres
from waiting import until

from effactor import ActorSystem, virtual
from effactor.durable import Durable
from effactor.errors import StoreFailed
from effactor.topics import topic
from effactor_interpreters.storage.django_databases import url_of
from effactor_interpreters.storage.postgres import driver
from effactor_interpreters.storage.postgres.connector import Connector
from effactor_interpreters.storage.postgres.destination import Destination, destination_of
from effactor_interpreters.storage.postgres.url import PostgresUrl
from effactor_interpreters.storage.transactions import execute

THREE_HOSTS: Final = "postgresql://a,b,c/shop"
LIMIT: Final = 9.0


def destination(url: str) -> Destination:
    return destination_of("test", PostgresUrl.parse("test", url))


# ---------------------------------------------------------------- with virtual time


class Refusal(Exception):
    def __init__(self, sqlstate: str) -> None:
        super().__init__(f"refused with {sqlstate}")
        self.sqlstate = sqlstate


class Servers:
    """The hosts that are `silent` never answer, and those in `errors` raise."""

    def __init__(self, silent: str = "", **errors: Exception) -> None:
        self.silent = silent
        self.errors = errors
        self.tried: list[tuple[str, int]] = []  # each host, and the second in which it was tried
        self._began = asyncio.get_running_loop().time()

    async def connect(self, _url: str, *, host: str, **options: object) -> Any:
        self.tried.append((host, round(asyncio.get_running_loop().time() - self._began)))
        if host in self.silent:
            await asyncio.Event().wait()
        if host in self.errors:
            raise self.errors[host]
        if options["target_session_attrs"] == "standby" and host != "c":
            raise LookupError("no standby")
        return host

    def connector(self, url: str = THREE_HOSTS) -> Connector:
        return Connector(self.connect, destination(url))


@simulated
async def test_each_host_gets_an_equal_share_and_the_next_search_begins_with_the_winner() -> None:
    servers = Servers(silent="ab")
    connector = servers.connector()
    await connector.connect(LIMIT)
    await connector.connect(LIMIT)
    servers.silent = "c"
    await connector.connect(LIMIT)
    assert servers.tried == [("a", 0), ("b", 3), ("c", 6), ("c", 6), ("c", 6), ("a", 9)]


@simulated
async def test_connect_timeout_holds_for_each_host_even_beyond_the_usual_limit() -> None:
    servers = Servers(silent="ab")
    connector = servers.connector(f"{THREE_HOSTS}?connect_timeout=20")
    await connector.connect(LIMIT)
    assert servers.tried == [("a", 0), ("b", 20), ("c", 40)]
    assert connector.time_limit(LIMIT) == 60


@simulated
async def test_callers_who_give_up_early_get_past_a_silent_host_in_the_end() -> None:
    servers = Servers(silent="a")
    connector = servers.connector()
    for _ in range(3):
        with suppress(TimeoutError):
            await asyncio.wait_for(connector.connect(LIMIT), 2)
    assert servers.tried == [("a", 0), ("a", 2), ("b", 4)]


@simulated
async def test_a_server_that_shuts_down_is_skipped_but_a_full_server_is_not() -> None:
    servers = Servers(a=Refusal("57P03"), b=Refusal("53300"))
    with pytest.raises(Refusal, match="53300"):
        await servers.connector().connect(LIMIT)


@simulated
async def test_the_error_has_the_reason_of_each_host() -> None:
    servers = Servers(silent="b", a=OSError("refused"), c=LookupError("a standby"))
    reasons = "host 1: refused; host 2: no answer in 3 seconds; host 3: a standby"
    with pytest.raises(TimeoutError, match=reasons):
        await servers.connector().connect(LIMIT)
    servers.silent = ""
    servers.errors["b"] = OSError("refused")
    with pytest.raises(ConnectionError):  # unlike a timeout, it leaves time for a retry
        await servers.connector().connect(LIMIT)


@simulated
async def test_prefer_standby_takes_a_primary_only_if_no_standby_answers() -> None:
    url = f"{THREE_HOSTS}?target_session_attrs=prefer-standby"
    assert str(await Servers().connector(url=url).connect(LIMIT)) == "c"
    assert str(await Servers(silent="c").connector(url=url).connect(LIMIT)) == "a"


# ---------------------------------------------------------------- with real servers


@pytest.fixture
def silent_port() -> Iterator[int]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener.getsockname()[1]


async def can_start(url: str) -> bool:
    """Return whether a store opens. With a short time limit, a busy machine may be too slow."""
    with suppress(StoreFailed):
        async with new_tables(url):
            return True
    return False


@pytest.mark.parametrize("place", ["address", "query", "environment"])
async def test_a_silent_first_host_does_not_hide_the_second(
    postgres_server: PostgresNode, silent_port: int, place: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 2)
    ports = f"{silent_port},{postgres_server.port}"
    monkeypatch.setenv("PGHOST", "127.0.0.1,127.0.0.1" if place == "environment" else "")
    monkeypatch.setenv("PGPORT", ports if place == "environment" else "")
    rest = {
        "address": f"127.0.0.1:{silent_port},127.0.0.1:{postgres_server.port}/postgres?",
        "query": f"/postgres?host=127.0.0.1,127.0.0.1&port={ports}&",
        "environment": "/postgres?",
    }
    url = f"postgresql://{USER}:{PASSWORD}@{rest[place]}schema=hosts_in_{place}"
    await until(partial(can_start, url))


@pytest.mark.process
async def test_a_unix_socket_can_be_one_of_the_hosts() -> None:
    # Not `tmp_path`, which may be too long for the name of a socket.
    with TemporaryDirectory() as folder:
        await asyncio.to_thread(os.chmod, folder, 0o777)
        with new_postgres(settings=[f"--unix_socket_directories={folder}"]) as server:
            hosts = f"host=127.0.0.1,{folder}&port=1,{server.port}"
            async with new_tables(f"postgresql://{USER}:{PASSWORD}@/postgres?{hosts}") as tables:
                assert await tables.value("SELECT inet_client_addr()") is None


@pytest.mark.process
async def test_without_target_session_attrs_a_standby_does_not_keep_the_first_place() -> None:
    with new_postgres() as primary:
        async with new_tables(primary.url):
            pass
        with new_postgres(standby_of=primary) as standby:
            hosts = f"{primary.port},127.0.0.1:{standby.port}"
            url = primary.url.replace(str(primary.port), hosts)
            primary.stop()
            async with new_tables(url) as tables:
                primary.start()
                delete = partial(execute, "DELETE FROM effactor_rests")
                with pytest.raises(StoreFailed, match="target_session_attrs=read-write"):
                    await tables.database.write(delete)
                await tables.database.write(delete)


@pytest.mark.process
async def test_without_target_session_attrs_a_broker_returns_to_its_restarted_primary() -> None:
    news = topic("news", str)
    with new_postgres() as primary, new_postgres(standby_of=primary) as standby:
        url = primary.url.replace(str(primary.port), f"{primary.port},127.0.0.1:{standby.port}")
        async with ActorSystem(broker=url) as system:
            primary.stop()
            await until(lambda: "cannot execute LISTEN" in standby.log.read_text(encoding="utf-8"))
            primary.start()
            await system.publish(news, "back")


@pytest.mark.process
@pytest.mark.parametrize("argument", ["store", "broker"])
@pytest.mark.parametrize("seconds", [0.1, 0.5], ids=["shorter", "longer"])
async def test_connect_timeout_replaces_the_usual_limit(
    silent_port: int, argument: str, seconds: float, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(driver, "STATEMENT_TIMEOUT", 0.3)
    url = f"postgresql+psycopg://ada@127.0.0.1:{silent_port}/shop?connect_timeout={seconds}"
    options: dict[str, Any] = {argument: url}
    with pytest.raises(StoreFailed, match=f"no answer in {seconds} seconds"):
        async with ActorSystem(**options):
            pass


def test_connect_timeout_also_comes_from_the_environment_and_from_django(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PGCONNECT_TIMEOUT", "7")
    entry = dict.fromkeys(["NAME", "USER", "PASSWORD", "HOST", "PORT"], "")
    of_django = url_of({**entry, "OPTIONS": {"connect_timeout": 3}})
    urls = [THREE_HOSTS, of_django, f"{THREE_HOSTS}?connect_timeout=0"]
    assert [destination(url).connect_timeout for url in urls] == [7, 3, None]


@pytest.mark.parametrize("argument", ["store", "broker"])
@pytest.mark.parametrize(
    ("rest", "words"),
    [
        ("a,b/shop?target_session_attrs=readwrite", "must be one of any, read-write, "),
        ("a/shop?target_session_attrs=readwrite", "must be one of any, read-write, "),
        ("a:1,b:2,/shop", "remove the extra comma"),
        ("a,,b/shop", "remove the extra comma"),
        ("/shop?host=a,b,", "remove the extra comma"),
    ],
)
async def test_a_malformed_choice_of_hosts_is_refused(argument: str, rest: str, words: str) -> None:
    options: dict[str, Any] = {argument: f"postgresql://{rest}"}
    with pytest.raises(ValueError, match=words):
        async with ActorSystem(**options):
            pass


def test_a_connect_timeout_that_is_no_number_is_refused() -> None:
    with pytest.raises(ValueError, match=r"connect_timeout in the URL.*number of seconds"):
        destination(f"{THREE_HOSTS}?connect_timeout=5s")


@pytest.mark.parametrize(
    ("query", "variable", "name"),
    [
        ("", "", "effactor"),
        ("", "of the environment", "of the environment"),
        ("?application_name=shop", "of the environment", "shop"),
        ("?options=-capplication_name%3Dshop", "", "shop"),
    ],
)
async def test_all_sessions_have_our_name_unless_the_user_has_set_a_name(
    postgres_server: PostgresNode,
    postgres_url: str,
    monkeypatch: pytest.MonkeyPatch,
    query: str,
    variable: str,
    name: str,
) -> None:
    monkeypatch.setenv("PGAPPNAME", variable)
    url = postgres_url + query
    others = """
        SELECT application_name FROM pg_stat_activity WHERE datname = current_database()
            AND backend_type = 'client backend' AND pid <> pg_backend_pid()
    """
    async with ActorSystem(store=url, broker=url) as system, Durable(system, url, []):
        await system.ask(virtual(Counter, "a"), 1)
        names = postgres_server.sql(others, postgres_url)
    assert len(names) >= 4  # the pool, the notifications, the lease and the broker
    assert set(names) == {name}
