"""`Connector`: opens a connection to the first host of a URL that will do.

asyncpg has one time limit for all hosts, so a host that drops packets hides those after it. We
therefore give asyncpg one host at a time:
https://github.com/MagicStack/asyncpg/blob/v0.32.0/asyncpg/connect_utils.py

We skip a host that does not answer in its time, is down, or does not match `target_session_attrs`.

Invariants:

* Each host has its own time limit: `connect_timeout`, or else an equal share of the caller's limit.
* We begin with the host that accepted the last connection, so only the first connections after a
  failover wait for the old primary.
* A silent host loses that place even if each caller gives up before the host's limit has ended.
* A server's own refusal, such as a wrong password or too many connections, ends the search. Only a
  server that is starting or shutting down is skipped.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Final, NamedTuple, final
from urllib.parse import quote, urlencode

from effactor_interpreters.storage.loop_time import LoopTimeout
from effactor_interpreters.storage.postgres.options import OPTIONS

if TYPE_CHECKING:
    from effactor_interpreters.storage.postgres.destination import Destination, Host
    from effactor_interpreters.storage.postgres.pool import AsyncpgConnection

APPLICATION_NAME: Final = "effactor"
"""What `pg_stat_activity` shows for our sessions, unless the user has set a name."""

# SQLSTATE prefixes of a server that cannot serve anybody now: a network error, a start or shutdown.
_UNAVAILABLE: Final = ("08", "57P")


class _Target(NamedTuple):
    """What one attempt asks of asyncpg."""

    host: Host
    session_attributes: str


def _targets_of(destination: Destination) -> list[_Target]:
    hosts = destination.hosts
    wanted = destination.options.get("target_session_attrs", "any")
    # For this value asyncpg would accept any single host, so we ask each host for a standby first.
    rounds = ["standby", "any"] if wanted == "prefer-standby" and len(hosts) > 1 else [wanted]
    return [_Target(host, attributes) for attributes in rounds for host in hosts]


def _dsn_of(destination: Destination) -> str:
    """Return a URL with the options for the login, most of which asyncpg takes in no other form."""
    options = {
        name: value
        for name, value in destination.options.items()
        if name in OPTIONS and OPTIONS[name].is_for_asyncpg
    }
    return f"postgresql://?{urlencode(options, quote_via=quote)}"


def _server_settings_of(destination: Destination) -> dict[str, str]:
    """Return the user's settings for our sessions. The sessions get our name if they have none."""
    options = destination.options
    settings = {
        name: value
        for name, value in options.items()
        if name in {"options", "application_name"} or name not in OPTIONS
    }
    if "application_name" not in options.get("options", ""):
        fallback = options.get("fallback_application_name", APPLICATION_NAME)
        settings.setdefault("application_name", fallback)
    return settings


@final
class Connector:
    """Opens the connections for one URL. Several threads may use it."""

    def __init__(
        self, connect: Callable[..., Awaitable[AsyncpgConnection]], destination: Destination
    ) -> None:
        """*connect* is `asyncpg.connect`, with any options of the caller bound."""
        self._connect = connect
        self._destination = destination
        self._connect_timeout = destination.connect_timeout
        self._targets = _targets_of(destination)
        self._dsn = _dsn_of(destination)
        self._server_settings = _server_settings_of(destination)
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
                    self._dsn,
                    host=host.name or None,
                    port=host.port,
                    user=self._destination.user,
                    database=self._destination.database,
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
