"""`Trial`: what happens in one run of a sweep, and its token."""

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
    """A position in a process's execution, relative to its write transactions.

    Two trials have the same positions up to the point where they diverge.

    Attributes:
        transaction: The number of a write transaction, counting from 1.
        offset: `BEFORE` or `AFTER` that transaction. `AFTER + n` means the nth crash point after
            it, at an await or at the user's own commit.
    """

    transaction: int
    offset: int

    @property
    def is_in_step(self) -> bool:
        """Whether this moment is inside a step, where the step's code awaits or commits."""
        return self.offset > AFTER

    def dumps(self) -> str:
        """Format this moment for a token, as in "3.1"."""
        return f"{self.transaction}.{self.offset}"

    @classmethod
    def loads(cls, text: str) -> Self:
        transaction, offset = text.split(".")
        return cls(int(transaction), int(offset))


class Point(NamedTuple):
    """A point that a trial has reached, at which later trials may crash or cancel the run.

    Attributes:
        moment: When the point was reached, relative to the process's write transactions.
        kind: A description without arguments, so that it is the same in each iteration of a loop.
        place: A key that is equal in two trials if the program has made the same progress.
        can_cancel: Whether cancelling here differs from cancelling at the next point.
        can_crash: Whether crashing here differs from crashing at the previous point.
        is_withholding: Whether the trial is still holding back a signal, to send it late.
        has_changes: Whether the latest transaction stores more than internal bookkeeping.
    """

    moment: RunMoment
    kind: str
    place: str
    can_cancel: bool
    can_crash: bool
    is_withholding: bool
    has_changes: bool


Arrival = RunMoment | Literal["last", "down", "restart"]
"""The moment at which a trial sends its delayed signal.

"last" means once the run can do nothing else. If the run ends first, the signal is never sent.
"down" means just after the crash, and "restart" means at the end of the downtime.
"""


class LateSignal(NamedTuple):
    """A signal that the sweep withholds, along with all later signals of the same name.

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
    """The faults that a sweep injects into one simulation.

    Attributes:
        seed: The seed for the order of concurrent steps, and for random numbers.
        order: For a client, the index of the order of events to use. None for a single program.
        crashes: The crashes, in order. Each ends one process.
        cancel: When to cancel the run, or None.
        late: The signal to delay. With None, all signals are sent as soon as the run exists.
        lost: The index of the retried step whose answer is lost, or None.
        loses_all: Whether that step loses its answer in all attempts, and not only in one.
        outage: The index of the cleanup step that fails before having any effect, or None.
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
        """The moment of the first crash, or None if the trial has no crash."""
        return self.crashes[0].moment if self.crashes else None

    def without_faults(self) -> Trial:
        """Return a trial with the same seed and order, but without any faults."""
        return Trial(self.seed, self.order)

    def token(self) -> str:
        """Encode this trial as a string that `from_token` can parse."""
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
