"""`RealServers`: the validated `servers` and `reset` arguments. Tokens never contain them."""

import inspect
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal, NoReturn
from urllib.parse import SplitResult, parse_qsl, unquote, urlsplit

from effactor._internal.arguments import check_callable

type ServerKind = Literal["Postgres", "Redis"]

type ServerAddress = tuple[str, int] | str
"""A host and a port, or the path of a Unix socket, as the module `socket` takes them."""

_KINDS: Final[dict[str, ServerKind]] = {
    "postgresql": "Postgres",
    "postgres": "Postgres",
    "redis": "Redis",
    "rediss": "Redis",
    "unix": "Redis",
}
_PORTS: Final[dict[ServerKind, int]] = {"Postgres": 5432, "Redis": 6379}

TLS_MODES: Final = frozenset(("require", "verify-ca", "verify-full", "true"))
"""The values of `sslmode` and `ssl` that make a Postgres client require TLS."""

WITHOUT_TLS: Final = (
    "the simulator must read the requests, so it cannot use TLS; connect to the test server "
    "without it"
)

_DRIVER: Final = re.compile(r"\+\w+(?=://)")
"""Matches the driver in a SQLAlchemy URL, such as `+asyncpg` in `postgresql+asyncpg://`.

We strip the driver, because `urlsplit` does not recognize a scheme that contains an underscore.
"""

_EXAMPLES: Final = '"postgresql://user:password@localhost/shop" or "redis://localhost:6379/0"'


@dataclass(frozen=True, slots=True)
class ServerUrl:
    """The parts of the URL of a real server.

    Attributes:
        database: The name or number of the database; empty for the default of Postgres.
        user: Empty for the driver's default.
        password: Empty if the URL has none.
    """

    kind: ServerKind
    address: ServerAddress
    database: str
    user: str
    password: str = field(repr=False)

    @property
    def endpoint(self) -> ServerAddress:
        """The server's address, with `localhost` normalized to `127.0.0.1`."""
        if isinstance(self.address, tuple) and self.address[0] == "localhost":
            return "127.0.0.1", self.address[1]
        return self.address

    @property
    def name(self) -> str:
        """The server's name in error messages, such as `Postgres at localhost:5432`."""
        if isinstance(self.address, str):
            return f"{self.kind} at {self.address}"
        host, port = self.address
        return f"{self.kind} at {host}:{port}"


@dataclass(frozen=True, slots=True)
class RealServers:
    """The real servers that the runs of a scenario may reach.

    Attributes:
        reset: Called before each run, outside of the simulation; None if there is no such function.
    """

    urls: tuple[ServerUrl, ...] = ()
    # Hidden from the repr: if `reset` is a `partial`, its repr could reveal a server's URL.
    reset: Callable[[], object] | None = field(default=None, repr=False)

    def __bool__(self) -> bool:
        """Return whether the runs share any state outside of the process."""
        return bool(self.urls) or self.reset is not None

    def in_words(self) -> list[str]:
        """Describe the servers, as in `["real Postgres and Redis"]`, or return an empty list."""
        kinds = dict.fromkeys(url.kind for url in self.urls)
        return [f"real {' and '.join(kinds)}"] if kinds else []


NO_SERVERS: Final = RealServers()


def real_servers(
    where: str, servers: Sequence[str], reset: Callable[[], object] | None
) -> RealServers:
    """Validate and parse *servers* and *reset*. *where* is the function name for errors."""
    # Never quote a URL in an error. If the URL is malformed, we can't find the password to hide it.
    if not isinstance(servers, list | tuple):
        expected = "a list of URLs, as in servers=[url]"
        _refuse(TypeError(f"{where}: servers must be {expected}, got a {type(servers).__name__}"))
    _check_reset(where, reset)
    urls = [parse_url(f"{where}: servers[{index}]", url) for index, url in enumerate(servers)]
    return RealServers(tuple(dict.fromkeys(urls)), reset)


def _refuse(error: Exception) -> NoReturn:
    """Raise *error* from a frame that does not have the URL as an argument.

    pytest prints the arguments of the innermost frame, which would reveal the password.
    """
    raise error from None


def _check_reset(where: str, reset: Callable[[], object] | None) -> None:
    expected = "a function without arguments, with `def` or `async def`"
    if inspect.iscoroutine(reset):
        reset.close()  # otherwise, Python warns that it was never awaited
        raise TypeError(f"{where}: reset must be {expected}; pass the function without calling it")
    check_callable(where, "reset", reset, expected, optional=True)
    if inspect.isgeneratorfunction(reset) or inspect.isasyncgenfunction(reset):
        raise TypeError(f"{where}: reset must not yield, because a call would not run its code")


def parse_url(argument: str, url: object) -> ServerUrl:
    """Parse a Postgres or Redis URL. Error messages refer to the URL as *argument*."""
    if not isinstance(url, str):
        got = type(url).__name__
        _refuse(TypeError(f"{argument} must be a URL as text, such as {_EXAMPLES}, got a {got}"))
    try:
        parts = urlsplit(_DRIVER.sub("", url))
        port = parts.port
    except ValueError:
        advice = "name one host, and percent-encode special characters of the password"
        _refuse(ValueError(f"{argument} has no valid host and port; {advice}"))
    scheme = parts.scheme
    if scheme == "sqlite":
        _refuse(ValueError(f"{argument} is SQLite, which runs without any setting; leave it out"))
    if scheme not in _KINDS or "://" not in url:
        _refuse(ValueError(f"{argument} must be a URL of Postgres or Redis, such as {_EXAMPLES}"))
    options = dict(parse_qsl(parts.query))
    if scheme == "rediss" or options.get("sslmode", options.get("ssl")) in TLS_MODES:
        _refuse(ValueError(f"{argument} demands TLS, but {WITHOUT_TLS}"))
    kind = _KINDS[scheme]
    is_path = scheme == "unix"
    database = options.get("db", "" if is_path else unquote(parts.path.removeprefix("/")))
    if kind == "Redis":
        # Redis uses database 0 by default. Make that explicit, so that `redis://host` and
        # `redis://host/0` compare equal. Otherwise a search that lists both would try to reserve
        # the same database twice.
        database = database or "0"
    elif "dbname" in options:
        database = options["dbname"]  # as in libpq
    return ServerUrl(
        kind,
        parts.path if is_path else _address(kind, parts, port, options),
        database,
        options.get("user", unquote(parts.username or "")),
        options.get("password", unquote(parts.password or "")),
    )


def _address(
    kind: ServerKind, parts: SplitResult, port: int | None, options: dict[str, str]
) -> ServerAddress:
    host = options.get("host") or unquote(parts.hostname or "") or "localhost"
    if options.get("port", "").isdigit():
        port = int(options["port"])
    return postgres_address(host, port) if kind == "Postgres" else (host, port or _PORTS[kind])


def postgres_address(host: str, port: int | None) -> ServerAddress:
    """Return a Postgres server's socket address. As in libpq, *host* may be a socket folder."""
    port = port or _PORTS["Postgres"]
    return f"{host.rstrip('/')}/.s.PGSQL.{port}" if host.startswith("/") else (host, port)
