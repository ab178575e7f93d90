"""`PostgresUrl`: what the text of a URL says. No other module takes that text apart.

We read a URL as libpq does, and so as psql, psycopg and Django do. See `conninfo_uri_parse_options`
in https://github.com/postgres/postgres/blob/REL_18_STABLE/src/interfaces/libpq/fe-connect.c
We also accept the spellings of SQLAlchemy and asyncpg that mean nothing to libpq.

Invariants:

* Parsing reads neither files nor the environment, so a simulation accepts the same URLs as a live
  system. destination.py adds what the URL leaves open.
* A message shows only the hosts, the database and the service. If a part of the password could be
  mistaken for one of them, the URL is refused and not shown.
"""

import re
from dataclasses import dataclass, field
from typing import Final, NamedTuple, Self, final
from urllib.parse import unquote, unquote_plus

from effactor_interpreters.storage.postgres.options import OPTIONS, check_option
from effactor_interpreters.storage.postgres.schema import DEFAULT_SCHEMA, SCHEMA_NAME

DEFAULT_POOL_SIZE: Final = 10

_URL: Final = re.compile(
    r"postgres(?:ql)?://(?:(?P<user>[^][@/?#:\x80-\U0010ffff]*)"
    r"(?::(?P<password>[^][@/?#\x80-\U0010ffff]*))?@)?"
    r"(?P<hosts>(?:[\w.%,-]|\[[\w:.%]+\]|:\d+(?![^,/?]))*)(?P<path>/[\w.%-]*)?"
    r"(?:\?(?P<query>(?:[\w.]+=[^@#&=]*(?:&|\Z))*))?"
)
# The folder of a socket, and an IPv6 address without brackets, have colons but no port.
_HOST_AND_PORT: Final = re.compile(r"(?P<name>/.*|\[.+\]|[^:]*|.+)(?::(?P<port>\d*))?")
_SHOWN_OPTIONS: Final = ("service", "host", "port", "dbname")
# Options that only tune another driver. They are in the URLs that users share with that driver.
_IGNORED: Final = re.compile(
    r"keepalives\w*|tcp_user_timeout|prepared_statement_cache_size|async_fallback"
)


class Option(NamedTuple):
    """A name and its decoded value."""

    name: str
    value: str


class HostEntry(NamedTuple):
    """One of a list of hosts. *port* is empty if the entry has none."""

    name: str
    port: str


def host_entries(hosts: str) -> list[HostEntry]:
    """Split a list such as `a:5432,[::1],/run/postgresql`."""
    matches = [_HOST_AND_PORT.fullmatch(entry) for entry in hosts.split(",")]
    return [HostEntry(match["name"].strip("[]"), match["port"] or "") for match in matches if match]


@final
@dataclass(frozen=True)
class PostgresUrl:
    """A checked URL of a store or a broker.

    Attributes:
        name: Identifies the database in messages. It has no user and no password.
        schema: The Postgres schema that contains our tables.
        prepares: Whether we may use prepared statements.
        address: The options of libpq that stand before the `?`.
        query: The options of libpq, and the settings of the server, that stand after it, in order.
        ends_in_slash: Whether the path is a slash without the name of a database.
    """

    name: str
    schema: str
    pool_size: int
    prepares: bool
    address: tuple[Option, ...] = field(repr=False)
    query: tuple[Option, ...] = field(repr=False)
    ends_in_slash: bool

    @classmethod
    def parse(cls, where: str, url: str, argument: str = "store") -> Self:
        """Read the *argument* of the call *where*, or raise `ValueError`."""
        match = _URL.fullmatch(url)
        if match is None:
            expected = "a URL" if argument == "broker" else "the path of a file, or a URL"
            raise ValueError(
                f"{where}: {argument} must be {expected} such as "
                '"postgresql://user:password@host:5432/database"; write special characters in its '
                "parts as urllib.parse.quote does"
            )
        if match["password"] == "***":  # noqa: S105 - it is no password
            raise ValueError(
                f"{where}: the password in {argument} is ***, which str(engine.url) writes to hide "
                "the real one; pass engine.url itself"
            )
        pairs = [pair for pair in (match["query"] or "").split("&") if pair]
        query = _with_one_host_list(where, [_option_of(pair) for pair in pairs])
        values = dict(query)
        for name, value in values.items():
            check_option(where, name, value, "the URL")
        shown = "&".join(pair for pair in pairs if _option_of(pair).name in _SHOWN_OPTIONS)
        own_options = ("schema", "pool_size", "prepared_statements")
        return cls(
            name=f"postgresql://{match['hosts']}{match['path'] or ''}?{shown}".removesuffix("?"),
            schema=_schema_of(where, values.get("schema", DEFAULT_SCHEMA)),
            pool_size=_pool_size_of(where, values.get("pool_size", str(DEFAULT_POOL_SIZE))),
            prepares=_prepares(where, values.get("prepared_statements", "on")),
            address=_address_of(match),
            query=tuple(
                option
                for option in query
                if option.name not in own_options and not _IGNORED.fullmatch(option.name)
            ),
            ends_in_slash=match["path"] == "/",
        )

    def options(self) -> dict[str, str]:
        """Return the values by name. As in libpq, the last value of an option wins."""
        return dict(self.address + self.query)


def _address_of(match: re.Match[str]) -> tuple[Option, ...]:
    entries = host_entries(match["hosts"])
    parts = {
        "user": match["user"],
        "password": match["password"],
        "host": ",".join(entry.name for entry in entries),
        "port": ",".join(entry.port for entry in entries),
        "dbname": (match["path"] or "").removeprefix("/"),
    }
    return tuple(Option(name, unquote(value)) for name, value in parts.items() if value)


def _option_of(pair: str) -> Option:
    """Decode `name=value`, and translate other spellings of an option."""
    name, _, encoded = pair.partition("=")
    # libpq keeps a plus sign. In the server's settings it stands for a space, as `urlencode` writes
    # `options=-c+work_mem%3D1MB`.
    is_for_server = name == "options" or name not in OPTIONS
    value = unquote_plus(encoded) if is_for_server else unquote(encoded)
    match name, value:
        case ("ssl", "true") | ("requiressl", "1"):
            return Option("sslmode", "require")
        case "requiressl", _:
            return Option("sslmode", "prefer")
        case "ssl", _:
            return Option("sslmode", value)
        case "database", _:
            return Option("dbname", value)
        case "prepared_statement_cache_size", "0":
            return Option("prepared_statements", "off")
        case _:
            return Option(name, value)


def _with_one_host_list(where: str, query: list[Option]) -> list[Option]:
    """Join the hosts of SQLAlchemy's `host=a:5432&host=b:5432`, which libpq cannot read."""
    hosts = [value for name, value in query if name == "host"]
    if len(hosts) <= 1:
        return query
    host_list = ",".join(hosts)
    if not any(entry.port for entry in host_entries(host_list)):
        raise ValueError(
            f"{where}: the URL repeats host=, so psql would use only the last host, and SQLAlchemy "
            "all of them; write host= once, with commas between the hosts"
        )
    return [*(option for option in query if option.name != "host"), Option("host", host_list)]


def _schema_of(where: str, value: str) -> str:
    if not SCHEMA_NAME.fullmatch(value):
        raise ValueError(
            f"{where}: schema in the URL must be a name of up to 63 letters, digits, underscores "
            "and hyphens, such as billing_runs"
        )
    return value


def _pool_size_of(where: str, value: str) -> int:
    if not re.fullmatch(r"[1-9][0-9]{0,3}", value):
        raise ValueError(f"{where}: pool_size in the URL must be a number from 1 to 9999")
    return int(value)


def _prepares(where: str, value: str) -> bool:
    if value not in {"on", "off"}:
        raise ValueError(f"{where}: prepared_statements in the URL must be on or off")
    return value == "on"
