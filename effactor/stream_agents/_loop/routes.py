"""`Route`: the partitions through which an event has come, by which tables notice a replay.

After `group_by` or `through`, a replayed event has a new offset in the next topic. So an event
carries its offsets in all topics before. On one path, every offset grows from event to event. A
path has the ids of its topics, so a topic that was created anew is no replay.

Others may read and write the topic of a `through`. So the route is in a header, and counts only for
the group that has written it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from effactor.topics._metadata import ROUTE

if TYPE_CHECKING:
    from collections.abc import Mapping

    from effactor.topics._broker import Batch


class Route(NamedTuple):
    """The way of an event.

    Attributes:
        path: Each topic with its partition and its id, if it has one: `orders/3 by-customer/0`.
        offsets: The event's offset in each of them; or in the last ones, if others are not known.
    """

    path: str
    offsets: tuple[int, ...]

    @staticmethod
    def in_headers(headers: Mapping[str, bytes | None], group: str) -> Route | None:
        """Return the route of an event that this group has sent on; None for any other event."""
        try:
            path, offsets, sender = (headers.get(ROUTE) or b"").decode().split("|", 2)
            return Route(path, parse_offsets(offsets)) if sender == group else None
        except ValueError:
            return None

    def header(self, group: str) -> tuple[str, bytes]:
        """Return the header with which a group sends the event on."""
        return ROUTE, f"{self.path}|{format_offsets(self.offsets)}|{group}".encode()

    def first_not_after(self, counted: Route) -> str:
        """Describe the first offset that is not after that of another event of this path."""
        steps = zip(self.path.split(), self.offsets, counted.offsets, strict=False)
        step, offset, last = next(each for each in steps if each[1] <= each[2])
        topic, partition, *_ = step.split("/")
        return f"the event {topic}/{partition}/{offset} has come after offset {last} was handled"

    def then(self, step: Route) -> Route:
        """Return the route of an event that has come by this one, and then by one more topic."""
        return Route(f"{self.path} {step.path}", self.offsets + step.offsets)

    def known_part(self) -> Route:
        """Return the route from the first topic on in which the offset is known."""
        unknown = self.path.count(" ") + 1 - len(self.offsets)
        return Route(self.path.split(" ", unknown)[-1], self.offsets) if unknown > 0 else self


def path_of(batch: Batch) -> str:
    """Return the path of the events of a batch that were sent to it directly."""
    path = f"{batch.topic}/{batch.partition}"
    return f"{path}/{batch.topic_id}" if batch.topic_id else path


def parse_offsets(text: str) -> tuple[int, ...]:
    """Do the reverse of `format_offsets`."""
    return tuple(map(int, text.split(",")))


def format_offsets(offsets: tuple[int, ...]) -> str:
    """Write offsets as a header and a mark have them."""
    return ",".join(map(str, offsets))
