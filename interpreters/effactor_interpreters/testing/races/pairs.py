"""Which requests are raced with each other, and from which state.

Each operation is raced with itself, and with each other one of its test that touches a table which
it writes. Two requests need a state in which either could come first. That is the state before the
earlier one; or, if the later one needs what has happened between them, that before the later one.

A test of a limit takes the last place, and checks that the next request is refused. So a refused
request is raced with the latest one of its route that has changed something.

Most tests send one request, so an edit would never meet the request whose work it undoes. Hence
the request of one test is also sent to the row of another, by the values in its path. A request
that does not work there is dropped by the serial runs, so a wrong guess gives no finding. Each
operation chooses at most two partners, so the pairs grow with the operations, not their square.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple
from uuid import UUID

from effactor_interpreters.testing.races.operations import Operation, TargetRow, is_same_value
from effactor_interpreters.testing.races.recording import RecordedRequest, State

_UUID_DIGITS: Final = 32


class PairName(NamedTuple):
    """What is raced only once in a session.

    Attributes:
        operations: One, for a request that is sent twice; else two, sorted.
        refusal: The response of the refused request, which is the second; else empty. Bad input
            and a limit are often refused in different ways.
    """

    operations: tuple[Operation, ...]
    refusal: str = ""

    @property
    def routes(self) -> tuple[str, ...]:
        """It as the marker `effactor_races` spells it."""
        routes = [each.route for each in self.operations]
        return (routes[0], f"refused {routes[1]}") if self.refusal else tuple(routes)


class Start(NamedTuple):
    """Two requests, and a state from which they may race. *own* has had that state in its test."""

    own: RecordedRequest
    other: RecordedRequest

    @property
    def state(self) -> State:
        """The state."""
        return self.own.before.completed_by(self.other.before)


class Pair(NamedTuple):
    """Two requests to race.

    Attributes:
        starts: The first of them that works counts.
        chooser: If they are of two tests, the operation that has chosen the other as its partner.
    """

    name: PairName
    starts: Sequence[Start]
    chooser: Operation | None = None


def twice(operation: Operation) -> PairName:
    """Name the pair of an operation with itself."""
    return PairName((operation,))


def _name_of(one: RecordedRequest, other: RecordedRequest) -> PairName:
    return PairName(tuple(sorted((one.operation, other.operation))))


def pairs_in_test(new: RecordedRequest, earlier: Sequence[RecordedRequest]) -> list[Pair]:
    """List the pairs that a request adds. That with itself comes first: it shows what it reads."""
    if new.refused_after is not None:
        name = PairName((new.refused_after.operation, new.operation), str(new.sent.response))
        return [Pair(name, [Start(new.refused_after, new)])]
    writers = [each for each in earlier if each.refused_after is None]
    return [
        Pair(twice(new.operation), [Start(new, new)]),
        *(Pair(_name_of(each, new), [Start(each, new), Start(new, each)]) for each in writers),
    ]


def pairs_across_tests(new: RecordedRequest, known: Sequence[RecordedRequest]) -> Iterator[Pair]:
    """List the pairs of a new operation with those of earlier tests, which all have a target."""
    for one in [new, *known]:
        for partner in _partners(one, [*known, new]):
            if new in {one, partner}:
                old = partner if one is new else one
                starts = [Start(new, _moved(old, new))]
                # Only one of the two tests may have a session that both requests accept.
                if old.before.servers.keys() == new.before.servers.keys():
                    starts.append(Start(old, _moved(new, old)))
                yield Pair(_name_of(old, new), starts, one.operation)


def _partners(one: RecordedRequest, requests: Sequence[RecordedRequest]) -> list[RecordedRequest]:
    """Choose the request that changes the most other columns of its table, and one that deletes."""
    target = _target_of(one)
    changed = target.changed
    if changed is None:
        return []
    neighbors = [each for each in requests if _target_of(each).table == target.table]

    def other_columns(request: RecordedRequest) -> int:
        return len((_target_of(request).changed or frozenset[str]()) - changed)

    editors = sorted(filter(other_columns, neighbors), key=other_columns, reverse=True)
    deleters = [each for each in neighbors if _target_of(each).changed is None]
    return [*editors[:1], *deleters[:1]]


def _target_of(request: RecordedRequest) -> TargetRow:
    assert request.target is not None
    return request.target


def _moved(guest: RecordedRequest, host: RecordedRequest) -> RecordedRequest:
    """Let the client of the host send a request, to the row of the host."""
    segments = guest.sent.content.path.split("/")
    for index in guest.sent.parameters:
        segments[index] = _translated(segments[index], _target_of(guest), _target_of(host))
    content = guest.sent.content._replace(path="/".join(segments))
    sent = guest.sent._replace(content=content, client=host.sent.client)
    return replace(guest, sent=sent, before=host.before)


def _translated(parameter: str, old: TargetRow, new: TargetRow) -> str:
    for column, value in old.values.items():
        if is_same_value(parameter, value) and column in new.values:
            is_uuid = value != parameter and len(new.values[column]) == _UUID_DIGITS
            return str(UUID(new.values[column])) if is_uuid else new.values[column]
    return parameter
