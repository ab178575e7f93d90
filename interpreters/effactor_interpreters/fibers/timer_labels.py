"""The labels that name timers in traces and reports. The class of a label is the timer's kind.

The simulator treats a timeout differently from a sleep, so it needs to know the kind of each timer.
The labels are subclasses of `str`, because they become the subjects of trace records. A timer
that needs no special treatment has a plain `str` as its label.
"""

from __future__ import annotations

from typing import final

from effactor._internal.annotated_text import AnnotatedText


class TimeoutLabel(AnnotatedText):
    """The label of a timer that limits how long something may take."""

    __slots__ = ()


@final
class TimeoutLabelWithDuration(TimeoutLabel):
    """The label of a timeout that states its duration, so that reports need not add it."""

    __slots__ = ()


@final
class SleepLabel(AnnotatedText):
    """The label of a timer that ends a sleep."""

    __slots__ = ()


@final
class AsyncioTimerLabel(AnnotatedText):
    """The label of an asyncio timer that is not a sleep, such as the timer of `asyncio.timeout`."""

    __slots__ = ()


@final
class RunTimerLabel(AnnotatedText):
    """The label of a timer that belongs to a durable run. Reports draw it in the run's lane."""

    __slots__ = ("run",)

    run: str


def ask_timeout_label(message_name: str, target: str) -> TimeoutLabel:
    return TimeoutLabel(f"timeout of {message_name} to {target}")


def sleep_label(seconds: float) -> SleepLabel:
    return SleepLabel(f"sleep of {seconds:g} s")


def run_timer_label(run: str) -> RunTimerLabel:
    label = RunTimerLabel(f"timer of the run {run}")
    label.run = run
    return label
