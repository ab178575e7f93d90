"""`Connector`: opens a connection to the first host of a URL that will do.

asyncpg has one time limit for all hosts, so a host that drops packets hides those after it. We
therefore give asyncpg one host at a time, and leave the rest of the URL to it:
https://github.com/MagicStack/asyncpg/blob/v0.32.0/asyncpg/connect_utils.py

Invariants:

* Each host has its own time limit: `connect_timeout`, or else an equal share of the caller's limit.
* We begin with the host that accepted the last connection, so only the first connections after a
  failover wait for the old primary.
* A silent host loses that place even if each caller gives up before the host's limit has ended.
* A server's own refusal, such as a wrong password or too many connections, ends the search. Only a
  server that is starting or shutting down is skipped.
"""

from __future__ import annotations

import asyncio
import os
import re
from typing import TYPE_CHECKING, Final, NamedTuple, final
from urllib.parse import parse_qs, unquote

from effactor_interpreters.storage.loop_time import LoopTimeout
from effactor_interpreters.storage.postgres_passwords import WRONG_PASSWORD, PasswordRefused

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor_interpreters.storage.postgres_pool import AsyncpgConnection

APPLICATION_NAME: Final = "effactor"
"""What `pg_stat_activity` shows for our sessions, unless the user has set a name."""

_DEFAULT_PORT: Final = "5432"
# The last form of a name is an IPv6 address without brackets, as libpq has it in `PGHOST`.
_HOST_AND_PORT: Final = re.compile(r"(?P<name>\[.+\]|[^:]+|.+)(?::(?P<port>\d*))?")
# SQLSTATE prefixes of a server that cannot serve anybody now: a network error, a start or shutdown.
_UNAVAILABLE: Final = ("08", "57P")
_SESSION_KINDS: Final = ("any", "read-write", "read-only", "primary", "standby", "prefer-standby")


class Host(NamedTuple):
    """A server's name, its address, or the folder of its Unix socket; and its port."""

    name: str
    port: int


class _Target(NamedTuple):
    """What one attempt asks of asyncpg. A field that is None leaves the choice to asyncpg."""

    host: Host | None
    session_attributes: str | None


class _HostList(NamedTuple):
    """The hosts as they are written, and the ports of `?port=` if those apply."""

    entries: list[str]
    ports: list[str]


def _host_list_of(url: str) -> _HostList:
    address, _, query_text = url.partition("://")[2].partition("?")
    query = parse_qs(query_text)
    listed = address.partition("/")[0].rpartition("@")[2]
    if listed:
        return _HostList([unquote(entry) for entry in listed.split(",")], [])
    # SQLAlchemy repeats `host=` for each host, and libpq separates the hosts with commas.
    from_environment = "" if "service" in query else os.environ.get("PGHOST", "")
    entries = ",".join(query.get("host", [from_environment])).split(",")
    return _HostList(entries, query.get("port", [""])[-1].split(","))


def _wanted_session_of(url: str) -> str:
    query = parse_qs(url.partition("?")[2])
    return query.get("target_session_attrs", [os.environ.get("PGTARGETSESSIONATTRS") or "any"])[-1]


def check_hosts(where: str, url: str) -> None:
    """Raise `ValueError` for the mistakes in the choice of hosts that asyncpg reports obscurely."""
    entries = _host_list_of(url).entries
    if len(entries) > 1 and not all(entries):
        raise ValueError(
            f"{where}: the list of hosts in the URL, or in PGHOST, has an empty entry; remove the "
            "extra comma"
        )
    if _wanted_session_of(url) not in _SESSION_KINDS:
        raise ValueError(
            f"{where}: target_session_attrs in the URL, or PGTARGETSESSIONATTRS, must be one of "
            f"{', '.join(_SESSION_KINDS)}"
        )


def hosts_of(url: str) -> list[Host]:
    """Return the hosts before the URL's path, or else those of its query, or else of `PGHOST`.

    The list is empty if asyncpg must find the hosts itself, as in a service file, or if they are
    malformed, which asyncpg reports.
    """
    entries, ports = _host_list_of(url)
    if not any(ports):
        ports = (os.environ.get("PGPORT") or _DEFAULT_PORT).split(",")
    if len(ports) == 1:
        ports *= len(entries)
    if len(ports) != len(entries):
        return []
    hosts: list[Host] = []
    for entry, default_port in zip(entries, ports, strict=True):
        match = _HOST_AND_PORT.fullmatch(entry)
        if match is None or not (port := match["port"] or default_port).isdecimal():
            return []
        hosts.append(Host(match["name"].strip("[]"), int(port)))
    return hosts


def _targets_of(url: str) -> list[_Target]:
    hosts = hosts_of(url)
    if len(hosts) <= 1:
        return [_Target(None, None)]
    wanted = _wanted_session_of(url)
    # For this value asyncpg would accept any single host, so we ask each host for a standby first.
    rounds = ["standby", "any"] if wanted == "prefer-standby" else [None]
    return [_Target(host, attributes) for attributes in rounds for host in hosts]


def _name_setting(url: str) -> dict[str, str]:
    """Return the setting that names our sessions, unless the URL has a name."""
    query = parse_qs(url.partition("?")[2])
    if "application_name" in query or "application_name" in "".join(query.get("options", [])):
        return {}
    return {"application_name": os.environ.get("PGAPPNAME") or APPLICATION_NAME}


@final
class Connector:
    """Opens the connections for one URL. Several threads may use it."""

    def __init__(
        self,
        connect: Callable[..., Awaitable[AsyncpgConnection]],
        url: str,
        connect_timeout: float | None,
    ) -> None:
        """Prepare to connect.

        Args:
            connect: `asyncpg.connect`, with any options of the caller bound.
            url: A URL without effactor's own options.
            connect_timeout: The seconds for each host, if the user has chosen them.
        """
        self._connect = connect
        self._url = url
        self._connect_timeout = connect_timeout
        self._targets = _targets_of(url)
        self._server_settings = _name_setting(url)
        self._first = 0  # the index of the target with which we begin
        # For how long the attempts that were cancelled have waited for that target.
        self._seconds_unanswered = 0.0

    def time_limit(self, usual_limit: float) -> float:
        """Return the seconds that a caller must allow, so that each host gets its time."""
        return max(usual_limit, (self._connect_timeout or 0) * len(self._targets))

    def restore_order(self) -> None:
        """Begin with the first host again, because the present host has refused to write."""
        self._begin_with(0)

    def _begin_with(self, index: int) -> None:
        self._first = index % len(self._targets)
        self._seconds_unanswered = 0.0

    async def connect(self, usual_limit: float) -> AsyncpgConnection:
        """Open a connection. Without `connect_timeout`, the hosts share *usual_limit* seconds.

        Raises:
            TimeoutError: If no host will do, and one of them has not answered.
        """
        seconds = self._connect_timeout or usual_limit / len(self._targets)
        indexes = list(range(len(self._targets)))
        first = self._first
        errors: dict[int, Exception] = {}
        for index in indexes[first:] + indexes[:first]:
            try:
                return await self._attempt(index, seconds)
            except Exception as error:
                sqlstate = getattr(error, "sqlstate", None)
                if sqlstate == WRONG_PASSWORD:
                    raise PasswordRefused(error, self._url) from None
                if len(indexes) == 1 or (sqlstate and not sqlstate.startswith(_UNAVAILABLE)):
                    raise
                errors[index] = error
        raise _summary_of([errors[index] for index in indexes])

    async def _attempt(self, index: int, seconds: float) -> AsyncpgConnection:
        host, session_attributes = self._targets[index]
        limit = LoopTimeout(seconds)
        try:
            with limit:
                connection = await self._connect(
                    self._url,
                    host=host and host.name,
                    port=host and host.port,
                    target_session_attrs=session_attributes,
                    server_settings=self._server_settings,
                    timeout=None,  # asyncpg's own limit would count a blocked event loop
                )
        except TimeoutError:
            self._on_no_answer(index, waited=seconds, allowed=seconds)
            raise TimeoutError(f"no answer in {round(seconds, 2):g} seconds") from None
        except asyncio.CancelledError:
            self._on_no_answer(index, waited=seconds - limit.seconds_left(), allowed=seconds)
            raise
        self._begin_with(index)
        return connection

    def _on_no_answer(self, index: int, *, waited: float, allowed: float) -> None:
        if index == self._first:
            self._seconds_unanswered += waited
            if self._seconds_unanswered >= allowed:
                self._begin_with(index + 1)


def _summary_of(errors: list[Exception]) -> OSError:
    """Describe the failure of each host in one error. We number them, as the URL orders them."""
    reasons = [(str(error) or repr(error)).splitlines()[0] for error in errors]
    text = "; ".join(f"host {number}: {reason}" for number, reason in enumerate(reasons, 1))
    if any(isinstance(error, TimeoutError) for error in errors):
        return TimeoutError(text)
    return ConnectionError(text)
