"""`Trial`: what happens in one run of a sweep, and its token."""

from __future__ import annotations

import re
from typing import Final, Literal, NamedTuple, Self

from effactor_interpreters.simulation.errors import BadToken

BEFORE: Final = 0
AFTER: Final = 1

_TOKEN: Final = re.compile(
    r"(order-(?P<order>\d+)-)?"
    r"(crash-0-down-0|crash-\d+\.\d+-down-\d+(-crash-\d+\.\d+-down-\d+)*)"
    r"(-cancel-(?P<cancel>\d+\.\d+))?"
    r"(-signal-(?P<signal>\d+)-(?P<arrival>last|down|restart|\d+\.\d+))?"
    r"(-lost-(?P<lost>\d+)(?P<loses_all>-all)?)?"
    r"(-outage-(?P<outage>\d+))?"
    r"-seed-(?P<seed>\d+)"
)
_CRASH: Final = re.compile(r"crash-(\d+\.\d+)-down-(\d+)")


class RunMoment(NamedTuple):
    """A moment in one process. Trials agree on it as long as they do the same.

    Attributes:
        transaction: The number of a transaction that writes, from 1.
        offset: `BEFORE` or `AFTER` it. Higher numbers count the awaits and commits that follow it.
    """

    transaction: int
    offset: int

    @property
    def is_in_step(self) -> bool:
        """Whether it is at an await, or at a commit in a database of the user."""
        return self.offset > AFTER

    def dumps(self) -> str:
        """Write it for a token."""
        return f"{self.transaction}.{self.offset}"

    @classmethod
    def loads(cls, text: str) -> Self:
        """Read what `dumps` has written."""
        transaction, offset = text.split(".")
        return cls(int(transaction), int(offset))


class Point(NamedTuple):
    """A moment that a run has passed.

    Attributes:
        moment: When.
        kind: What happens there, without arguments: it is the same in each round of a loop.
        place: Equal for points of two trials at which the program has come equally far.
        can_cancel: Whether a cancellation that comes here differs from one at the next point.
        can_crash: Whether a crash here differs from one at the point before.
        is_withholding: Whether a late signal has not been sent yet.
        has_changes: Whether the latest transaction stores something that a user knows.
    """

    moment: RunMoment
    kind: str
    place: str
    can_cancel: bool
    can_crash: bool
    is_withholding: bool
    has_changes: bool


Arrival = RunMoment | Literal["last", "down", "restart"]
"""When a late signal comes.

"last" means only when the run can do nothing else, so never if it ends without the signal. "down"
and "restart" mean the beginning and the end of the downtime.
"""


class LateSignal(NamedTuple):
    """A signal that is withheld, together with the later ones of its name.

    Attributes:
        number: Its index in `signals`.
        arrival: When it is sent.
    """

    number: int
    arrival: Arrival


class PlannedCrash(NamedTuple):
    """When a process dies, and the seconds until the next one starts."""

    moment: RunMoment
    downtime: int = 0


class Trial(NamedTuple):
    """What happens in one simulation.

    Attributes:
        seed: Of the order of concurrent steps, and of random numbers.
        order: For a client, which of its orders of events this is, from 0. None for one program.
        crashes: One for each process but the last.
        cancel: When the run is cancelled; None for never.
        late: None if each signal is sent as soon as the run exists.
        lost: The index of the retried step whose answer is lost; None for none.
        loses_all: Whether that step loses its answer in all attempts, and not only in one.
        outage: The index of the step of a cleanup that fails without its effect; None for none.
    """

    seed: int
    order: int | None = None
    crashes: tuple[PlannedCrash, ...] = ()
    cancel: RunMoment | None = None
    late: LateSignal | None = None
    lost: int | None = None
    loses_all: bool = False
    outage: int | None = None

    @property
    def crash(self) -> RunMoment | None:
        """When the first process dies; None for never."""
        return self.crashes[0].moment if self.crashes else None

    def undisturbed(self) -> Trial:
        """Return the most similar trial in which the sweep does nothing."""
        return Trial(self.seed, self.order)

    def token(self) -> str:
        """Write it as a text that `from_token` reads."""
        crashes = [f"crash-{each.moment.dumps()}-down-{each.downtime}" for each in self.crashes]
        token = "-".join(crashes) or "crash-0-down-0"
        if self.order is not None:
            token = f"order-{self.order}-{token}"
        if self.cancel is not None:
            token += f"-cancel-{self.cancel.dumps()}"
        if self.late is not None:
            arrival = self.late.arrival
            when = arrival.dumps() if isinstance(arrival, RunMoment) else arrival
            token += f"-signal-{self.late.number}-{when}"
        if self.lost is not None:
            token += f"-lost-{self.lost}"
        if self.loses_all:
            token += "-all"
        if self.outage is not None:
            token += f"-outage-{self.outage}"
        return f"{token}-seed-{self.seed}"

    @classmethod
    def from_token(cls, token: str) -> Self:
        """Read a token, or raise `BadToken`."""
        found = _TOKEN.fullmatch(str(token))
        if found is None:
            raise BadToken(token, "it is not the token of a crash sweep")
        crashes = tuple(
            PlannedCrash(RunMoment.loads(moment), int(downtime))
            for moment, downtime in _CRASH.findall(token)
        )
        trial = cls(
            int(found["seed"]),
            _number(found["order"]),
            crashes,
            lost=_number(found["lost"]),
            loses_all=bool(found["loses_all"]),
            outage=_number(found["outage"]),
        )
        if found["cancel"]:
            trial = trial._replace(cancel=RunMoment.loads(found["cancel"]))
        if found["signal"]:
            late = LateSignal(int(found["signal"]), _arrival_of(found["arrival"]))
            trial = trial._replace(late=late)
        return trial


def _number(text: str | None) -> int | None:
    return None if text is None else int(text)


def _arrival_of(text: str) -> Arrival:
    match text:
        case "last" | "down" | "restart":
            return text
        case _:
            return RunMoment.loads(text)
