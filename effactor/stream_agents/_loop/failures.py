"""The errors of an event that `Attempts` treats in a way of their own."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable


class Outdated(RuntimeError):
    """An event has used a store that is no longer valid. It comes again, without an attempt."""


class NotInEvent(RuntimeError):
    """Code uses a table, but handles no event of the table's agent."""


class WrongTime(ValueError):
    """The time of an event cannot be right. Another attempt would not help."""


class EntryFailed(Exception):
    """The code for an entry that ends has raised its cause, such as `on_window_close`.

    If it keeps failing, `dead_letter` is called. Then the event comes again, without this entry.
    """

    dead_letter: Callable[[], None]
