"""Errors during an event that the retry logic in `Attempts` treats specially."""

from collections.abc import Callable


class StaleStore(RuntimeError):
    """An event used a copy of a table partition that is no longer valid.

    The event is redelivered, and the failure does not count as an attempt.
    """


class NotInEvent(RuntimeError):
    """A table was used by code that is not handling an event of the table's agent."""


class WrongTime(ValueError):
    """An event has an invalid time. Retrying the event would not help."""


class EntryFailed(Exception):
    """User code for an expiring table entry, such as `on_window_close`, raised an exception.

    That exception is the `__cause__`. If the code keeps failing, `Attempts` calls `dead_letter` to
    give up on the entry, and then retries the current event without that entry.
    """

    dead_letter: Callable[[], None]
