"""The history of one trial of the oracle: what clients and handlers on all replicas have done.

All replicas append to one list or one file. So the order of the events is their order in real time,
and no clocks need to be compared for it. The field `at`, in seconds, only measures durations.

Three kinds of names occur. A *message* keeps its name if it is sent again with the same id. A
*call* is one sending of a message. A *run* is one execution of a handler.
"""

import pickle
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, TypeAlias

Effect: TypeAlias = Literal["read", "write", "refuse"]  # noqa: UP040
"""What a handler does to the state. With "refuse" it writes, and then raises a declared error."""


@dataclass(frozen=True)
class Reply:
    """The run that has replied, and the actor's log: the runs of its writes since any deletion."""

    run: str
    log: tuple[str, ...]


@dataclass(frozen=True)
class Asked:
    call: str
    replica: str
    actor: str
    message: str
    at: float
    timeout: float | None = None
    is_nested: bool = False


@dataclass(frozen=True)
class Answered:
    call: str
    reply: Reply


@dataclass(frozen=True)
class Raised:
    """An ask has ended with an exception, whose class has the name *error*."""

    call: str
    error: str
    at: float
    text: str = ""


@dataclass(frozen=True)
class Told:
    """A tell by a run. If *run* is None, a client has sent it, so it is only in memory."""

    run: str | None
    actor: str
    message: str


@dataclass(frozen=True)
class Began:
    """A handler has begun. Only *message_id* distinguishes the ticks of a periodic timer."""

    run: str
    replica: str
    actor: str
    message: str
    message_id: str
    effect: Effect
    at: float


@dataclass(frozen=True)
class Ended:
    run: str


@dataclass(frozen=True)
class TimerSet:
    run: str
    message: str
    name: str | None
    seconds: float
    is_periodic: bool = False


@dataclass(frozen=True)
class TimerCancelled:
    run: str
    name: str


@dataclass(frozen=True)
class Deleted:
    """A run has asked for the deletion of its actor's *log*, which ends with that run.

    No later reply can show whether the run was committed. So it also tells the message *witness*
    to an actor that is never deleted.
    """

    run: str
    log: tuple[str, ...]
    witness: str


@dataclass(frozen=True)
class Killed:
    """A replica is gone. The process that replaces it has another name."""

    replica: str


Event: TypeAlias = (  # noqa: UP040
    Asked | Answered | Raised | Told | Began | Ended | TimerSet | TimerCancelled | Deleted | Killed
)


class HistoryFile:
    """A history that processes share. The kernel orders their appends, each a single write."""

    def __init__(self, path: Path) -> None:
        self.path = path
        path.touch()

    def append(self, event: Event) -> None:
        with self.path.open("ab", buffering=0) as file:
            file.write(f"\n{pickle.dumps(event).hex()};".encode())

    def read(self) -> list[Event]:
        # A line lacks its end if its process is still writing it, or was killed meanwhile.
        lines = self.path.read_text(encoding="ascii").splitlines()
        return [pickle.loads(bytes.fromhex(line[:-1])) for line in lines if line.endswith(";")]
