"""`EndlessWait`: who waits for what in a `Deadlock`. Its sentences are made from these."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakKeyDictionary

from typing_extensions import override

from effactor.actors._errors import Deadlock

if TYPE_CHECKING:
    from collections.abc import Sequence

_SHOWN: Final = 3
"""So many holders are named in a sentence."""


class AwaitedReply(NamedTuple):
    """A reply, by the full path of the asked actor and the name of the message's class."""

    actor: str
    message: str


class EndlessWait(NamedTuple):
    """One wait of a deadlock.

    Attributes:
        who: The full path of an actor or run, or the name of a task, thread or fork.
        what: What it waits for, in words.
        branch: Which of its branches waits; empty for the whole.
        line: Where it waits, such as `bank.py:12`; empty if that is not known.
        holders: The names of those who hold what it waits for.
        reply: The reply that it waits for; None if it waits for something else.
    """

    who: str
    what: str
    branch: str = ""
    line: str = ""
    holders: tuple[str, ...] = ()
    reply: AwaitedReply | None = None

    @property
    def name(self) -> str:
        """Who waits, with the branch."""
        return waiter_name(self.who, self.branch)

    @override
    def __str__(self) -> str:
        sentence = f"{self.name} waits for {self.what}"
        if self.line:
            sentence += f" at {self.line}"
        names = list(self.holders[:_SHOWN])
        if len(self.holders) > _SHOWN:
            names.append(f"{len(self.holders) - _SHOWN} more")
        return f"{sentence} (held by {' and '.join(names)})" if names else sentence


def waiter_name(who: str, branch: str) -> str:
    """Name somebody, or one of its branches."""
    return f"{who} ({branch})" if branch else who


# Not an attribute of the error: each attribute is stored in journals, and sent to other processes.
_WAITS: Final[WeakKeyDictionary[Deadlock, tuple[EndlessWait, ...]]] = WeakKeyDictionary()


def deadlock_of(
    waits: Sequence[EndlessWait | str],
    *,
    cycle: bool = True,
    holding: bool = False,
    full: bool = False,
    awaiting: bool = False,
) -> Deadlock:
    """Make the error, and keep its waits for reports. A text becomes a sentence as it is."""
    sentences = tuple(map(str, waits))
    error = Deadlock(sentences, cycle=cycle, holding=holding, full=full, awaiting=awaiting)
    _WAITS[error] = tuple(wait for wait in waits if isinstance(wait, EndlessWait))
    return error


def waits_of(error: BaseException | None) -> tuple[EndlessWait, ...]:
    """List the waits of an error; none unless `deadlock_of` has made it."""
    return _WAITS.get(error, ()) if isinstance(error, Deadlock) else ()
