"""`Priority`: the priority of a message type, in a type annotation."""

from __future__ import annotations

from dataclasses import dataclass

from effactor._quoting import quoted


@dataclass(frozen=True, slots=True)
class Priority:
    """The priority of a message type: `Annotated[Cancel, Priority(10)]`.

    Use it in the annotation of a handler's message, or in `Actor[...]`. A mailbox with
    `order="priority"` delivers the highest priority first, and equal priorities in order of
    arrival. Other mailboxes ignore it.

    Attributes:
        value: An integer. The default priority is 0.
    """

    value: int

    def __post_init__(self) -> None:
        """Check the field."""
        check_priority("Priority", "value", self.value)


def check_priority(where: str, name: str, value: object) -> None:
    """Check a priority."""
    if isinstance(value, bool) or not isinstance(value, int):
        raise TypeError(f"{where}: {name} must be an integer, got {quoted(value)}")
