"""Records of who waits for what in a `Deadlock`, from which its message is built."""

from collections.abc import Sequence
from typing import Final, NamedTuple, override
from weakref import WeakKeyDictionary

from effactor.actors._errors import Deadlock
from effactor_interpreters.fibers.diagnosis.phrases import join_phrases, phrase

_MAX_SHOWN_HOLDERS: Final = 3
"""The maximum number of lock or permit holders that a deadlock message names for one wait."""


class AwaitedReply(NamedTuple):
    """Identifies an awaited reply by the asked actor's full path and the message's class name."""

    actor: str
    message: str


class EndlessWait(NamedTuple):
    """One of the waits that make up a deadlock.

    Attributes:
        who: The waiter: the full path of an actor or run, or the name of a task, thread or fork.
        what: A description of the awaited thing.
        branch: The name of the waiting branch, or empty if the waiter as a whole is waiting.
        line: The source location of the wait, such as `bank.py:12`, or empty if unknown.
        holders: The names of the current holders of the awaited lock or permit.
        reply: The awaited reply, or None if the wait is not for a reply.
    """

    who: str
    what: str
    branch: str = ""
    line: str = ""
    holders: tuple[str, ...] = ()
    reply: AwaitedReply | None = None

    @property
    def name(self) -> str:
        """The waiter's name, followed by its branch in parentheses if there is one."""
        return waiter_name(self.who, self.branch)

    @override
    def __str__(self) -> str:
        sentence = phrase(self.name, " waits for ", self.what)
        if self.line:
            sentence = phrase(sentence, f" at {self.line}")
        names = list(self.holders[:_MAX_SHOWN_HOLDERS])
        if len(self.holders) > _MAX_SHOWN_HOLDERS:
            names.append(f"{len(self.holders) - _MAX_SHOWN_HOLDERS} more")
        return (
            phrase(sentence, " (held by ", join_phrases(" and ", names), ")") if names else sentence
        )


def waiter_name(who: str, branch: str) -> str:
    return phrase(who, f" ({branch})") if branch else who


# The waits are kept outside of the exception, because all of its attributes are stored in journals
# and sent to other processes.
_WAITS: Final[WeakKeyDictionary[Deadlock, tuple[EndlessWait | str, ...]]] = WeakKeyDictionary()


def deadlock_of(
    waits: Sequence[EndlessWait | str],
    *,
    cycle: bool = True,
    holding: bool = False,
    full: bool = False,
    awaiting: bool = False,
) -> Deadlock:
    """Create a `Deadlock`, and remember its *waits* so that reports can get them from `waits_of`.

    A plain string in *waits* only goes into the error message.
    """
    # `str.__str__` makes a plain copy of a `Phrase`, whose class must not reach a journal.
    sentences = tuple(str.__str__(str(wait)) for wait in waits)
    error = Deadlock(sentences, cycle=cycle, holding=holding, full=full, awaiting=awaiting)
    _WAITS[error] = tuple(waits)
    return error


def waits_of(error: BaseException | None) -> tuple[EndlessWait, ...]:
    """Return the waits recorded for *error*, or `()` if `deadlock_of` did not create it."""
    waits = _WAITS.get(error, ()) if isinstance(error, Deadlock) else ()
    return tuple(wait for wait in waits if isinstance(wait, EndlessWait))


def phrases_of(error: Deadlock) -> tuple[str, ...]:
    """Return `error.waiting` as phrases, in which a report can rename the tasks."""
    return tuple(map(str, _WAITS.get(error, error.waiting)))
