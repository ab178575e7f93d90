"""A URL leads where it leads for libpq, and each option of libpq works or is refused by name."""

import os
import subprocess
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import pytest
from overlaps import new_tables
from postgres_node import PASSWORD, USER, PostgresNode, new_postgres

from effactor import ActorSystem
from effactor.errors import StoreFailed
from effactor.interpreters import simulate
from effactor_interpreters.simulation.choices.servers import parse_url
from effactor_interpreters.storage.django_databases import url_of
from effactor_interpreters.storage.postgres.destination import Destination, destination_of
from effactor_interpreters.storage.postgres.earlier_address import earlier_destination
from effactor_interpreters.storage.postgres.options import OPTIONS
from effactor_interpreters.storage.postgres.url import PostgresUrl

SERVICES: Final = (
    "[other]\ndbname=no\n[shop]\n# ours\nhost=s\n  port=9\r\ndbname=of-service\nport=8\n"
)
"""No test connects to these hosts."""


@pytest.fixture(autouse=True)
def services(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in [name for name in os.environ if name.startswith("PG")]:
        monkeypatch.delenv(name)
    file = tmp_path / "pg_service.conf"
    file.write_text(SERVICES, encoding="utf-8")
    monkeypatch.setenv("PGSERVICEFILE", str(file))
    return file


def parsed(rest: str) -> PostgresUrl:
    return PostgresUrl.parse("test", f"postgresql://{rest}")


def destination(rest: str) -> Destination:
    return destination_of("test", parsed(rest))


def place_of(found: Destination | None) -> str | None:
    if found is None:
        return None
    return ",".join(f"{name}:{port}" for name, port in found.hosts) + f" {found.database}"


# Each has a URL, variables, the place for libpq, and the place of commit 0cfd336ad if that differs.
PLACES: Final[list[tuple[str, dict[str, str], str, str | None]]] = [
    ("u:p@a:1,b/shop", {}, "a:1,b:5432 shop", None),
    ("u@[::1]:1,[fe80::2%25eth0]", {}, "::1:1,fe80::2%eth0:5432 u", None),
    ("u@%2Frun%2Fpg:1/shop", {}, "/run/pg:1 shop", None),
    ("u@/shop?host=a,b&port=1,2", {"PGHOST": "d"}, "a:1,b:2 shop", None),
    ("u@/shop?host=/cloudsql/a:b:1", {}, "/cloudsql/a:b:1:5432 shop", None),
    ("u@/shop?host=::1,::2", {}, "::1:5432,::2:5432 shop", None),
    ("u@", {"PGHOST": "a,b", "PGPORT": "1,2", "PGDATABASE": "d"}, "a:1,b:2 d", None),
    ("u@a/shop", {"PGPORT": "7"}, "a:7 shop", None),
    ("u@?service=shop", {"PGHOST": "a", "PGDATABASE": "d"}, "s:9 of-service", None),
    ("u@a/shop?user=v", {}, "a:5432 shop", None),
    ("u@a?user=v", {}, "a:5432 v", "a:5432 u"),
    ("u@a/?dbname=shop", {}, "a:5432 shop", "a:5432 u"),
    ("u@a/", {"PGDATABASE": "d"}, "a:5432 d", "a:5432 u"),
    ("u@a/shop?dbname=d", {}, "a:5432 d", "a:5432 shop"),
    ("u@a/shop?dbname=", {"PGDATABASE": "d"}, "a:5432 u", "a:5432 shop"),
    ("u@a?dbname=b+c", {}, "a:5432 b+c", "a:5432 b c"),
    ("u@a/shop?port=1", {}, "a:1 shop", "a:5432 shop"),
    ("u@a:1/shop?host=b", {}, "b:1 shop", "a:1 shop"),
    ("u@a,b:2/shop", {"PGPORT": "7"}, "a:5432,b:2 shop", "a:7,b:2 shop"),
    ("u@/?service=shop", {}, "s:9 of-service", "s:9 u"),
    ("u@a/shop?service=shop", {}, "a:9 shop", "a:5432 shop"),
    ("u@/shop?service=shop&host=a", {}, "a:9 shop", "a:5432 shop"),
    ("u@", {"PGSERVICE": "shop", "PGHOST": "a"}, "s:9 of-service", "a:5432 u"),
]


@pytest.mark.parametrize(("rest", "variables", "place", "earlier"), PLACES)
def test_a_url_has_its_place_and_perhaps_an_earlier_one(
    rest: str,
    variables: dict[str, str],
    place: str,
    earlier: str | None,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    found = destination(rest)
    assert place_of(found) == place
    assert place_of(earlier_destination(parsed(rest), found)) == earlier


@pytest.mark.process
@pytest.mark.parametrize("rest", [rest for rest, *_ in PLACES] + ["?ssl=true", "?requiressl=1"])
def test_the_parts_of_a_url_are_those_that_libpq_finds(rest: str) -> None:
    conninfo = import_module("psycopg.conninfo")
    assert parsed(rest).options() == conninfo.conninfo_to_dict(f"postgresql://{rest}")


@pytest.mark.parametrize(
    ("query", "options"),
    [
        ("host=a:1&host=b", {"host": "a:1,b"}),
        ("ssl=verify-full&database=shop", {"sslmode": "verify-full", "dbname": "shop"}),
        ("options=-c+work_mem%3D1MB", {"options": "-c work_mem=1MB"}),
        ("keepalives=1&async_fallback=true&prepared_statement_cache_size=0", {}),
    ],
)
def test_the_spellings_of_sqlalchemy_are_understood(query: str, options: dict[str, str]) -> None:
    assert parsed(f"?{query}").options() == options


def test_sqlalchemy_can_turn_off_prepared_statements() -> None:
    assert not parsed("?prepared_statement_cache_size=0").prepares


def test_the_default_user_owns_the_process(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LOGNAME", "of-variable")
    found = destination("a")
    assert found.user == import_module("pwd").getpwuid(os.geteuid()).pw_name
    assert place_of(earlier_destination(parsed("a"), found)) == "a:5432 of-variable"


def test_a_service_is_also_found_in_the_file_of_the_system(
    services: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PGSERVICEFILE", str(services.with_name("missing")))
    monkeypatch.setenv("PGSYSCONFDIR", str(services.parent))
    assert place_of(destination("u@?service=shop")) == "s:9 of-service"


@pytest.mark.parametrize(
    ("rest", "line", "words"),
    [
        ("?service=missing", "", "the service 'missing' .* is not in"),
        ("?service=shop", "ldap://directory/dc=sesame", "line 9 of .* must set an option"),
        ("?service=shop", "channel_binding=require", "channel_binding in the service file"),
        ("?host=a&host=b", "", "write host= once"),
        ("?host=a,b&port=1,2,3", "", "3 ports for 2 hosts"),
        ("?port=sesame", "", "port in the URL must be a number"),
        ("?sslmode=sesame", "", "sslmode in the URL must be one of"),
        ("?sslrootcert=system&sslmode=require", "", "needs sslmode=verify-full"),
    ],
)
def test_what_has_no_clear_meaning_is_refused(
    services: Path, rest: str, line: str, words: str
) -> None:
    services.write_text(SERVICES + line, encoding="utf-8")
    with pytest.raises(ValueError, match=words) as caught:
        destination(rest)
    assert "sesame" not in str(caught.value)


def test_the_simulator_watches_the_database_that_an_option_names() -> None:
    assert parse_url("test", "postgresql://u@a/shop?dbname=d").database == "d"


def test_no_repr_has_the_password() -> None:
    for rest in "u:sesame@a", "u@a?password=sesame":
        assert "sesame" not in repr((parsed(rest), destination(rest)))


# ---------------------------------------------------------------- each option

REFUSED: Final = {
    "channel_binding": "require",
    "gssdelegation": "1",
    "gssencmode": "require",
    "hostaddr": "127.0.0.1",
    "load_balance_hosts": "random",
    "min_protocol_version": "3.2",
    "replication": "database",
    "require_auth": "scram-sha-256",
    "sslcertmode": "require",
    "sslsni": "0",
    **dict.fromkeys(["requirepeer", "sslcrldir", "sslkeylogfile"], "sesame"),
    **dict.fromkeys(["scram_client_key", "scram_server_key"], "sesame"),
    **{f"oauth_{name}": "sesame" for name in ("issuer", "client_id", "client_secret", "scope")},
}
ACCEPTED: Final = {
    "application_name": "shop",
    "channel_binding": "prefer",
    "client_encoding": "LATIN1",
    "connect_timeout": "60",
    "fallback_application_name": "shop",
    "gssdelegation": "0",
    "gssencmode": "disable",
    "gsslib": "gssapi",
    "krbsrvname": "postgres",
    "load_balance_hosts": "disable",
    "max_protocol_version": "latest",
    "min_protocol_version": "3.0",
    "options": "-cwork_mem%3D5MB",
    "passfile": "unused",
    "replication": "off",
    "ssl_max_protocol_version": "TLSv1.3",
    "ssl_min_protocol_version": "TLSv1.2",
    "sslcertmode": "allow",
    "sslcompression": "1",
    "sslcrl": "unused",
    "sslmode": "prefer",
    "sslnegotiation": "postgres",
    "sslpassword": "unused",
    "sslsni": "1",
    "target_session_attrs": "read-write",
    "tcp_user_timeout": "60000",
    **{f"keepalives{end}": "1" for end in ("", "_idle", "_interval", "_count")},
}
OF_OTHER_TESTS: Final = {
    *("service", "host", "port", "dbname", "user", "password"),
    *("sslrootcert", "sslcert", "sslkey"),
}


@pytest.mark.process
def test_we_know_and_test_each_option_of_libpq_and_its_variable() -> None:
    defaults = import_module("psycopg").pq.Conninfo.get_defaults()
    variables = {each.keyword.decode(): (each.envvar or b"").decode() for each in defaults}
    assert variables.items() <= {name: rule.variable for name, rule in OPTIONS.items()}.items()
    assert OPTIONS.keys() == REFUSED.keys() | ACCEPTED.keys() | OF_OTHER_TESTS


@pytest.mark.parametrize(("name", "value"), REFUSED.items())
def test_an_option_that_we_cannot_obey_is_refused_by_name_wherever_it_stands(
    name: str, value: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    entry = dict.fromkeys(["NAME", "USER", "PASSWORD", "HOST", "PORT"], "")
    for url in f"postgresql://?{name}={value}", url_of({**entry, "OPTIONS": {name: value}}):
        with pytest.raises(ValueError, match=f"{name} in the URL .*; (remove|put) ") as caught:
            PostgresUrl.parse("test", url)
        assert "sesame" not in str(caught.value)
    if variable := OPTIONS[name].variable:
        monkeypatch.setenv(variable, value)
        with pytest.raises(ValueError, match=f"{name} in {variable} "):
            destination("u@a")


@pytest.mark.parametrize("argument", ["store", "broker"])
def test_a_simulation_refuses_the_url_of_neon_too(argument: str) -> None:
    options: dict[str, Any] = {argument: "postgresql://u@a/shop?channel_binding=require"}
    run = simulate(lambda _: ActorSystem(**options), seed=0)
    assert "sslmode=verify-full&sslrootcert=system" in str(run.error)


async def test_all_other_options_work(postgres_url: str) -> None:
    query = "&".join(f"{name}={value}" for name, value in ACCEPTED.items())
    async with new_tables(f"{postgres_url}?{query}&timezone=Asia/Tokyo") as tables:
        assert await tables.value("SHOW work_mem") == "5MB"
        assert await tables.value("SHOW timezone") == "Asia/Tokyo"
        assert await tables.value("SELECT chr(128512)") == "😀"
    async with new_tables(f"{postgres_url}?fallback_application_name=shop") as tables:
        assert await tables.value("SHOW application_name") == "shop"


async def test_a_misspelled_option_is_refused_by_name(postgres_url: str) -> None:
    with pytest.raises(StoreFailed, match=r'"sslmod"; .* correct its name or remove it'):
        await enter(f"{postgres_url}?sslmod=require")


@pytest.fixture
def certificate() -> Iterator[Path]:
    """A certificate for 127.0.0.1, beside its key, in a folder that the server may read."""
    with TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o755)
        command = "openssl req -x509 -newkey ed25519 -nodes -keyout key -out crt -subj /CN=db"
        address = ["-addext", "subjectAltName=IP:127.0.0.1"]
        subprocess.run([*command.split(), *address], cwd=folder, check=True, capture_output=True)
        if os.getuid() == 0:
            os.chown(folder / "key", import_module("pwd").getpwnam("nobody").pw_uid, -1)
        yield folder / "crt"


@pytest.mark.process
async def test_tls_verifies_the_server_by_the_authorities_of_the_system(
    certificate: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    key = certificate.with_name("key")
    files = [f"--ssl_{name}_file={certificate}" for name in ("cert", "ca")]
    client = "SELECT client_dn FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
    with new_postgres(settings=["--ssl=on", f"--ssl_key_file={key}", *files]) as server:
        url = f"{server.url}?sslrootcert=system"
        with pytest.raises(StoreFailed, match="certificate verify failed"):
            await enter(url)
        monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
        async with new_tables(f"{url}&sslcert={certificate}&sslkey={key}") as tables:
            assert await tables.value(client) == "/CN=db"


# ---------------------------------------------------------------- the store of commit 0cfd336ad


async def enter(url: str) -> None:
    async with ActorSystem(store=url):
        pass


def has_store(server: PostgresNode, url: str) -> bool:
    return server.sql("SELECT to_regnamespace('effactor') IS NOT NULL", url) == ["t"]


async def test_a_service_of_django_leads_to_its_database(
    postgres_server: PostgresNode, postgres_url: str, services: Path
) -> None:
    name = postgres_url.rpartition("/")[2]
    login = f"user={USER}\npassword={PASSWORD}"
    address = f"host=127.0.0.1\nport={postgres_server.port}\ndbname={name}"
    services.write_text(f"[shop]\n{login}\n{address}", encoding="utf-8")  # noqa: ASYNC240
    entry = dict.fromkeys(["NAME", "USER", "PASSWORD", "HOST", "PORT"], "")
    await enter(url_of({**entry, "OPTIONS": {"service": "shop"}}))
    assert has_store(postgres_server, postgres_url)


async def test_a_store_at_the_earlier_place_is_never_left_behind(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    earlier = postgres_server.new_database()
    name = postgres_url.rpartition("/")[2]
    url = f"{earlier}?dbname={name}"
    both = f"database {name} on .* has used the database {earlier.rpartition('/')[2]} on .* a store"
    await enter(earlier)
    with pytest.raises(ValueError, match=both):
        await enter(url)
    assert not has_store(postgres_server, postgres_url)
    await enter(postgres_url)
    with pytest.raises(ValueError, match=both):
        await enter(url)
    await enter(f"{url}&schema=of_another_service")


async def test_an_earlier_server_that_is_down_may_have_a_store(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    with new_postgres() as earlier:
        earlier.stop()
        url = postgres_url.replace(f":{postgres_server.port}/", f":{earlier.port}/")
        url += f"?port={postgres_server.port}"
        with pytest.raises(ValueError, match=f"port {earlier.port}, which may have a store"):
            await enter(url)
        assert not has_store(postgres_server, postgres_url)
        await enter(postgres_url)
        await enter(url)


async def test_two_addresses_of_one_store_are_no_conflict(
    postgres_server: PostgresNode, postgres_url: str
) -> None:
    for _ in range(2):
        await enter(f"{postgres_url}?host=127.0.0.1,127.0.0.1")
    assert has_store(postgres_server, postgres_url)
