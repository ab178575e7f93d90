"""`Route`: the partitions and offsets that an event has passed through, to detect duplicates.

After `group_by` or `through`, a replayed event gets a new offset in the next topic, so that offset
does not reveal the replay. Each event therefore carries its offsets in all earlier topics. Among
the events that take the same path, every offset grows from one event to the next. A path includes
the topics' ids, so a recreated topic is not mistaken for a replay.

Other programs may read and write the topic of a `through`. So the route is kept in a header, and
only the consumer group that wrote the header uses it.
"""

from collections.abc import Mapping
from typing import NamedTuple

from effactor.topics._broker import Batch
from effactor.topics._metadata import ROUTE


class RouteStep(NamedTuple):
    """An event's position in one topic."""

    topic: str
    partition: int
    offset: int


class Route(NamedTuple):
    """The partitions that an event has passed through, and its offset in each.

    Attributes:
        path: Each topic with its partition and its id, if it has one: `orders/3 by-customer/0`.
        offsets: One offset per partition in *path*. Leading offsets are omitted if unknown.
    """

    path: str
    offsets: tuple[int, ...]

    @staticmethod
    def in_headers(headers: Mapping[str, bytes | None], group: str) -> Route | None:
        """Parse the route in an event's *headers*. Return None unless *group* wrote it."""
        try:
            path, offsets, sender = (headers.get(ROUTE) or b"").decode().split("|", 2)
            return Route(path, parse_offsets(offsets)) if sender == group else None
        except ValueError:
            return None

    def header(self, group: str) -> tuple[str, bytes]:
        """Encode this route as a header for an event that *group* forwards."""
        return ROUTE, f"{self.path}|{format_offsets(self.offsets)}|{group}".encode()

    def describe_duplicate(self, counted: Route) -> str:
        """Describe, for an error message, why the event with this route looks like a duplicate.

        *counted* is the route of the last handled event. A new event would have a greater offset in
        every topic, so the text names the first topic in which this event does not.
        """
        steps = zip(self.path.split(), self.offsets, counted.offsets, strict=False)
        step, offset, last = next(each for each in steps if each[1] <= each[2])
        topic, partition, *_ = step.split("/")
        return f"the event {topic}/{partition}/{offset} has come after offset {last} was handled"

    def step_from_end(self, count: int) -> RouteStep:
        """Return the last step for a *count* of 1, the step before that for 2, and so on."""
        steps = self.path.split()[-count:]
        offsets = self.offsets[-count:]
        topic, *_ = steps[0].split("/")
        _, partition, *_ = steps[-len(offsets)].split("/")
        # A dead letter that was resent between two `group_by` has lost its first offset. A negative
        # offset keeps its position apart from all others, as an idempotency key needs it.
        offset = offsets[0] if len(offsets) == len(steps) else -1 - offsets[0]
        return RouteStep(topic, int(partition), offset)

    def then(self, step: Route) -> Route:
        """Return this route with *step* appended."""
        return Route(f"{self.path} {step.path}", self.offsets + step.offsets)

    def known_part(self) -> Route:
        """Return this route without the leading topics whose offsets are unknown."""
        unknown = self.path.count(" ") + 1 - len(self.offsets)
        return Route(self.path.split(" ", unknown)[-1], self.offsets) if unknown > 0 else self


def path_of(batch: Batch) -> str:
    """Return "topic/partition" for *batch*, followed by "/topic_id" if the topic has an id."""
    path = f"{batch.topic}/{batch.partition}"
    return f"{path}/{batch.topic_id}" if batch.topic_id else path


def parse_offsets(text: str) -> tuple[int, ...]:
    return tuple(map(int, text.split(",")))


def format_offsets(offsets: tuple[int, ...]) -> str:
    return ",".join(map(str, offsets))
