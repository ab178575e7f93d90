"""How database requests and their outcomes are represented in a run's trace."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import TYPE_CHECKING, Final, Literal, override

from effactor_interpreters.fibers.diagnosis.phrases import phrase
from effactor_interpreters.simulation.events.events import Arrival, mention

if TYPE_CHECKING:
    from effactor_interpreters.simulation.servers.connections import OpenConnections

DATABASES: Final = frozenset(("/postgres", "/redis", "/sqlite"))
"""The paths of databases in a trace."""

# The texts that a trace shows for database requests that contain no SQL.
_VALUES: Final = re.compile(r"\d+")


class RequestRole(Enum):
    """The purpose of a database request, which decides how reports treat it."""

    STATEMENT = auto()
    """A statement that the code under test has issued."""

    PREPARATION = auto()
    """Preparing a statement. This can affect a race, because it takes locks and perhaps a snapshot.
    """

    IMPLICIT_COMMIT = auto()
    """The automatic commit after a statement in autocommit mode. It is recorded with that
    statement's text.
    """

    ROUTINE = auto()
    """Housekeeping that a driver does by itself, such as logging in."""

    @property
    def is_essential(self) -> bool:
        """Whether a request with this role reads data, changes data, or commits a change."""
        return self in {RequestRole.STATEMENT, RequestRole.IMPLICIT_COMMIT}

    @classmethod
    def of(cls, *, is_routine: bool) -> RequestRole:
        return cls.ROUTINE if is_routine else cls.STATEMENT


class ProtocolAction(Enum):
    """What a request does that is no statement or command, but can still take part in a race."""

    CANCEL = auto()
    CLOSE = auto()
    COPY_DATA = auto()
    FETCH_MORE_ROWS = auto()
    PREPARE = auto()


@dataclass(frozen=True, slots=True)
class DatabaseRequest:
    """A statement or command that a database executes, as recorded in the trace.

    Attributes:
        shape: The text without numbers. Only this field is compared between runs, because savepoint
            numbers and generated ids keep increasing from run to run.
        text: A short description that contains no passwords.
        sender: The path of the task or actor that sent the request.
        sql: The full SQL, including values. Reports never show it.
        action: None for a statement, a command, and most routine requests.
    """

    shape: str
    text: str = field(compare=False)
    sender: str = field(compare=False)
    role: RequestRole = field(compare=False)
    sql: str = field(default="", compare=False, repr=False)
    action: ProtocolAction | None = field(default=None, compare=False, repr=False)

    @classmethod
    def of(
        cls,
        sender: str,
        text: str,
        role: RequestRole,
        sql: str = "",
        action: ProtocolAction | None = None,
    ) -> DatabaseRequest:
        """Create a request, deriving its `shape` from *text*."""
        shape = _VALUES.sub("", text)
        if role is RequestRole.IMPLICIT_COMMIT:
            shape = f"COMMIT {shape}"
        return cls(shape, text, sender, role, sql, action)

    @property
    def label(self) -> str:
        """The text that represents the request in a diagram."""
        return "COMMIT (implicit)" if self.role is RequestRole.IMPLICIT_COMMIT else self.text

    def expect(
        self, connections: OpenConnections, path: str, action: Callable[[], object]
    ) -> Arrival:
        """Schedule an event that executes this request by calling *action*.

        *path* is the database's path in the trace.
        """
        # By default, housekeeping requests such as logins run promptly, ahead of SQL statements.
        # That way a task that must connect first does not fall behind other tasks, and even the
        # default order interleaves their transactions.
        is_prompt = not self.role.is_essential
        connections.requests += 1
        return connections.scheduler.expect(self.sender, path, {self: action}, prompt=is_prompt)

    @override
    def __str__(self) -> str:
        verb = "committed" if self.role is RequestRole.IMPLICIT_COMMIT else "ran"
        return phrase(mention(self.sender), f" {verb} `{self.text}`")


@dataclass(frozen=True, slots=True)
class RequestOutcome:
    """A trace entry which says that a database request is blocked, has resumed, or has failed.

    Attributes:
        text: The description for reports, which may differ between runs.
        holders: The paths of the tasks that may hold the lock that blocks the request.
        error: The server's error message, if the request failed.
    """

    kind: Literal["waits", "resumed", "failed"]
    text: str = field(compare=False)
    holders: tuple[str, ...] = field(default=(), compare=False, repr=False)
    error: str = field(default="", compare=False, repr=False)

    @classmethod
    def failed(cls, error: str) -> RequestOutcome:
        """Create the outcome of a failed request from the server's error message."""
        return cls("failed", f"failed: {error}", error=error)

    @property
    def is_deadlock(self) -> bool:
        """Whether Postgres has ended the request to break a deadlock."""
        return self.error.startswith("deadlock")

    @override
    def __str__(self) -> str:
        return self.text


RESUMED: Final = RequestOutcome("resumed", "waits no more")
