"""The labels that name timers in traces and reports. The class of a label is the timer's kind.

The simulator treats a timeout differently from a sleep, so it needs to know the kind of each timer.
The labels are subclasses of `str`, because they become the subjects of trace records. A timer
that needs no special treatment has a plain `str` as its label.
"""

import re
from enum import Enum
from typing import Final, cast, final

from effactor._internal.annotated_text import AnnotatedText

OUTBOX_POLL: Final = "poll of the outbox"

_WORDS: Final = re.compile(r"[A-Za-z][A-Za-z_ -]{0,29}")
"""A string message that reads as a name. Any other string is data, and stays out of labels."""


class TimeoutLabel(AnnotatedText):
    """The label of a timer that limits how long something may take.

    Attributes:
        wait: The `TimeoutWait`, or the reply object of the ask, that the timer will end. Other
            timeouts lack it. The simulator moves it to its timer, because labels outlive a run.
    """

    __slots__ = ("wait",)

    wait: object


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


@final
class MessageTimerLabel(AnnotatedText):
    """The label of a timer of `every` or `schedule_once`.

    Attributes:
        stable: What `stable_label` returns. Tokens hold its hash, so its wording must not change.
    """

    __slots__ = ("recurs", "stable")

    recurs: bool
    stable: str


def message_timer_label(
    message: object, name: str | None, owner: str, target: str, *, recurs: bool
) -> MessageTimerLabel:
    """Return a label such as `periodic Tick timer of /node`, or `'expiry' timer for /leases`."""
    title = title_of_message(message) if name is None else repr(name)
    text = f"{title} timer {'of' if owner == target else 'for'} {target}"
    label = MessageTimerLabel(f"periodic {text}" if recurs else text)
    label.recurs = recurs
    method = "every" if recurs else "schedule_once"
    label.stable = f"{method} of {type(message).__name__} to {target}"
    return label


def stored_timer_label(owner: str, name: str | None, *, recurs: bool) -> MessageTimerLabel:
    """Return the label of the outbox's poll for a stored timer, which is named after that timer."""
    text = f"{'stored' if name is None else repr(name)} timer of {owner}"
    label = MessageTimerLabel(f"periodic {text}" if recurs else text)
    label.recurs = recurs
    label.stable = OUTBOX_POLL
    return label


def title_of_message(message: object) -> str:
    """Return the leading word of a message such as `("put", 3)`, or else its class's name."""
    title = type(message).__name__
    first = message
    if type(message) is tuple:
        first = next(iter(cast("tuple[object, ...]", message)), None)
    if isinstance(first, Enum):
        return f"{type(first).__name__}.{first.name}"
    if type(first) is str and _WORDS.fullmatch(first):
        return repr(first)
    return title


def stable_label(label: str) -> str:
    """Return the text that identifies a timer across runs, without the user's names and values."""
    return label.stable if type(label) is MessageTimerLabel else label


def ask_timeout_label(message_name: str, target: str) -> TimeoutLabel:
    return TimeoutLabel(f"timeout of {message_name} to {target}")


def sleep_label(seconds: float) -> SleepLabel:
    return SleepLabel(f"sleep of {seconds:g} s")


def run_timer_label(run: str) -> RunTimerLabel:
    label = RunTimerLabel(f"timer of the run {run}")
    label.run = run
    return label
