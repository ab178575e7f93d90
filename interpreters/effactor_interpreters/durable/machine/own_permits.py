"""Notice a run that may be waiting for a permit that only its own progress would free.

There are two such runs. One enters a concurrency limit inside of the same limit. The other is in
the queue while the ancestors that await it hold all permits. Neither wait is certain to last: a
parallel branch, a timeout or a larger size can end it. So the run logs a warning, and is not stuck.

Nothing is stored for this. The reason in a status is derived from the tickets at each reading, so
it goes away with the wait. A ticket is the key of its step, and so contains the step's position,
which tells whether it was taken inside of another ticket's `with_permit`. On Temporal, only the
status that a worker reads has that reason.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple, final

from effactor._internal.quoting import quoted
from effactor_interpreters.durable.machine.key_numbers import PERMIT_SUFFIX
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.records.warned_runs import WarnedRuns
from effactor_interpreters.storage.transactions import Transaction, execute

_QUEUED: Final = """
    SELECT run, limit_name, ticket FROM effactor_tickets WHERE run {IN $1} AND usable_at IS NULL
    ORDER BY n
"""
_HELD: Final = """
    SELECT run, limit_name, ticket, size FROM effactor_tickets
    JOIN effactor_limits ON name = limit_name
    WHERE run {IN $1} AND limit_name {IN $2} AND usable_at IS NOT NULL AND per = 0
    ORDER BY n
"""


class QueuedTicket(NamedTuple):
    """A ticket that waits for a permit. *run* and *limit_name* begin with their engine's scope."""

    run: str
    limit_name: str
    ticket: str


class _Place(NamedTuple):
    """Where a ticket was taken: in which branch of which run, and as which of its positions."""

    branch: str
    number: int


@final
class HeldTickets:
    """The tickets that have not been returned, indexed by the branch that took them."""

    def __init__(self) -> None:
        # By the limit's name and the branch: the number of the outermost ticket's position.
        self._outermost: dict[tuple[str, str], int] = {}

    def add(self, limit_name: str, ticket: str) -> None:
        place = _places_of(ticket)[-1]
        self._outermost.setdefault((limit_name, place.branch), place.number)

    def remove(self, limit_name: str, ticket: str) -> None:
        place = _places_of(ticket)[-1]
        if self._outermost.get((limit_name, place.branch)) == place.number:
            del self._outermost[limit_name, place.branch]

    def encloses(self, limit_name: str, ticket: str) -> bool:
        """Return whether *ticket* was taken inside of a `with_permit` of the same limit.

        A branch is sequential. So until it returns a ticket, all that it starts is inside of that
        ticket's `with_permit`.
        """
        for place in _places_of(ticket):
            outer = self._outermost.get((limit_name, place.branch))
            if outer is not None and outer < place.number:
                return True
        return False


def _places_of(ticket: str) -> list[_Place]:
    """List the places of the groups and forks around a ticket's step, and last the step's own."""
    run_and_label, _, position = ticket.rpartition("/")
    # The parts of a position alternate between a number within a branch and the index of a branch.
    # The first part of a very deep position is a hash, which hides the outer places.
    parts = position.removesuffix(PERMIT_SUFFIX).split(".")
    return [
        _Place(".".join([run_and_label, *parts[:depth]]), int(parts[depth]))
        for depth in range(0, len(parts), 2)
        if parts[depth].isdecimal()
    ]


def nesting_reason(limit_name: str) -> str:
    return (
        f"it may wait for its own permit, because it enters the Limit {quoted(limit_name)} inside "
        f"of the same limit; {_way_out(limit_name)}"
    )


def _ancestors_reason(limit_name: str, holders: Sequence[str]) -> str:
    return (
        f"it may wait for its own permit, because all permits of the Limit {quoted(limit_name)} "
        f"are held by runs that await it: {', '.join(map(quoted, holders))}; {_way_out(limit_name)}"
    )


def _way_out(limit_name: str) -> str:
    other = quoted(f"{limit_name}/inner")
    return f"remove one with_permit, or write Limit({other}, ...) for the inner one"


def queued_tickets(runs: list[str]) -> Transaction[list[QueuedTicket]]:
    """List the tickets of *runs* that are waiting for a permit."""
    return [QueuedTicket(*row) for row in (yield from execute(_QUEUED, runs))]


class OwnWaits(NamedTuple):
    """The queued tickets that may be waiting for their own run, each with the reason.

    Attributes:
        nested: The tickets that were taken inside of a `with_permit` of the same limit.
        behind_ancestors: The tickets whose run is awaited by the holders of all permits.
    """

    nested: dict[QueuedTicket, str]
    behind_ancestors: dict[QueuedTicket, str]

    def reasons_by_run(self) -> dict[str, str]:
        both = self.nested | self.behind_ancestors
        return {queued.run: reason for queued, reason in both.items()}


def own_waits(
    queued: Sequence[QueuedTicket], ancestors: Mapping[str, Sequence[str]], scope: str = ""
) -> Transaction[OwnWaits]:
    """Find those of the *queued* tickets that may be waiting for their own run.

    *ancestors* maps a run to the runs that await it, directly or through others.
    """
    found = OwnWaits({}, {})
    if not queued:
        return found
    runs = {each.run: None for each in queued}
    for run in list(runs):
        runs |= dict.fromkeys(ancestors.get(run, ()))
    names = dict.fromkeys(each.limit_name for each in queued)
    held = HeldTickets()
    counts = Counter[tuple[str, str]]()  # how many permits each run holds of each limit
    sizes: dict[str, int] = {}
    for run, name, ticket, size in (yield from execute(_HELD, list(runs), list(names))):
        held.add(name, ticket)
        counts[run, name] += 1
        sizes[name] = size

    for each in queued:
        name = each.limit_name
        holders = [run for run in ancestors.get(each.run, ()) if counts[run, name]]
        if holders and sum(counts[run, name] for run in holders) >= sizes[name]:
            ids = [run.removeprefix(scope) for run in holders]
            found.behind_ancestors[each] = _ancestors_reason(name.removeprefix(scope), ids)
        elif held.encloses(name, each.ticket):
            found.nested[each] = nesting_reason(name.removeprefix(scope))
    return found


@final
class OwnPermitWarnings:
    """Logs one warning for a run, however many of its branches or attempts ask for the permit."""

    def __init__(self) -> None:
        self._warned_runs = WarnedRuns()

    def warn(self, run: str, reason: str, line: str = "") -> None:
        """Log *reason*, unless *run* has a warning already. *line* is where the run waits."""
        if run in self._warned_runs:
            return
        self._warned_runs.add(run)
        at_line = f" at {line}" if line else ""
        LOG.warning("the run %s asks for a permit%s: %s", quoted(run), at_line, reason)
