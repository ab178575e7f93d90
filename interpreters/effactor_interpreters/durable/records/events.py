"""The records of a run's journal: events, and what the program did in reaction to each event.

These records and their JSON are a file format: tests/durable/journals has a file from each release.
`TimeoutRank` and `RunWait` are stored as lists, in field order. The other records are stored with
their field names. storage/records.py explains how a later release adds a field.
"""

import json
import re
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final, Literal, NamedTuple, Self, final

from effactor._internal.quoting import is_hiding_text
from effactor.programs._signals import RESERVED_PREFIX
from effactor_interpreters.runtime.system.run_status import with_due_time
from effactor_interpreters.storage.records import record_from
from effactor_interpreters.storage.values import from_json

EventKind = Literal[
    "start",
    "step",
    "timer",
    "timeout",
    "signal",
    "set aside",
    "cancel",
    "stopped",
    "continued",
    "end",
]
EntryKind = Literal["step", "sleep", "pause", "signal", "group", "fork"]

# Values of `JournalEvent.detail` for the events of a step.
SUCCEEDED: Final = "succeeded"
FAILED: Final = "failed"
# Marks a step's outcome as ignored, because an operator has resumed the stuck run.
RESUMED: Final = "resumed"
# Marks a step, in a "continued" event, as still waiting for a free thread.
POSTPONED: Final = "postponed"

# Name prefixes of effactor's internal signals, and of the steps that take or return a permit. See
# `run_steps`.
EXIT_SIGNAL: Final = f"{RESERVED_PREFIX}exit\t"
PERMIT_SIGNAL: Final = f"{RESERVED_PREFIX}permit\t"
PERMIT_STEP: Final = "permit: "
CHILD_VERB: Final = "run"  # the first word in the name of a step that starts a child
# The key under which the sleep of a `free_cron` stores its cron expression and time zone.
CRON: Final = "cron"
# The `detail` of a timer event that ends a `free_cron` sleep early, because the code now has a
# different cron expression.
CRON_CHANGED: Final = "cron changed"

to_json: Final = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode
# The latest time that a `datetime` can represent, in seconds since 1970.
LATEST_TIME: Final = 253_402_300_799.0
# A special value of `RunWait.kind`. Such an entry is not a real wait. It records that the run is
# waiting only for child runs.
ONLY_CHILDREN: Final = "only children"
# Another such value. The entry's `due` is when the run's oldest repeatable step began, or None if
# the run has no such step.
REPEATABLE: Final = "repeatable"


class JournalEvent(NamedTuple):
    """Something that has happened to a run.

    Attributes:
        number: The event's index in the journal. The start event has index 0.
        at: When the program saw the event, in seconds since 1970.
        kind: What has happened. These kinds need an explanation:

            - "timer": a sleep has ended, or the pause between two attempts.
            - "stopped": a cancelled step has ended.
            - "set aside": the program never sees this value. It is the outcome of a step that an
              operator has resumed, or an undecodable signal that effactor did not send.
            - "continued" without a *key*: the run was stuck, so its timeouts restart. It is stored
              only if no earlier event records that.
            - "continued" with a *key*: the step at that position is waiting for a thread or has got
              one, or an operator has resumed a cleanup that timed out there.
        key: The position of the step, timer or timeout; the name of the program or signal; or the
            state in which the run has ended.
        what: A description for display.
        body: The encoded call, value or outcome.
        detail: `SUCCEEDED` or `FAILED` for a step or a child's outcome. `RESUMED` for a step or
            timeout that an operator has resumed. The `TimeoutRank` for a timeout. Tracing headers
            for a start or a user's signal, and the secret of a signal for a round. The traceback
            for the end of a failed run.
        reaction: The encoded `Reaction`.
        is_settled: Whether *reaction* is complete. It is incomplete until a program has got past
            the event, as in a run that is new or stuck. Until then any version of the code may add
            to the reaction, and the event is then stored again.
    """

    number: int
    at: float
    kind: EventKind
    key: str = ""
    what: str = ""
    body: str = ""
    detail: str = ""
    reaction: str = "{}"
    is_settled: bool = False

    @property
    def is_resumed_step(self) -> bool:
        """Whether this event is a step outcome that `resume` discarded to run the step again."""
        return self.kind == "set aside" and self.detail == RESUMED


def timeout_description(seconds: float) -> str:
    return f"timeout of {seconds:g} s"


# The next four functions read a stored description, such as `JournalEvent.what`, because the event
# has the fact in no other field. Their results are only displayed, and a replay never uses them.


def duration_in_description(what: str) -> str:
    """Return "of 5 s" for a timeout whose `TimeoutRank` was overwritten by `resume`."""
    return what.removeprefix("timeout ")


def message_in_description(what: str, verb: str, receiver: str) -> str:
    """Return the message of an ask or a tell.

    `JournalEntry.arguments` has the message too, but shortened to another width.
    """
    return what.removeprefix(f"{verb} {receiver} ")


def name_in_description(what: str) -> str:
    """Return "call charge" for "call charge(5)", for a caller that lacks the step's entry.

    The entry is stored with the event that began the step, which may be any earlier event.
    """
    return what.partition("(")[0]


def function_in_description(what: str) -> str:
    """Like `name_in_description`, but return only the function or message class: "charge"."""
    name, parenthesis, _ = what.partition("(")
    return name.rpartition(" ")[2] if parenthesis else name


def without_text(description: str, name: str) -> str:
    """Shorten the stored description of a call to its *name*, unless it adds only numbers.

    This is for live output, where we no longer have the arguments that `outlined` would need.
    """
    has_only_numbers = re.fullmatch(r"[\d .,()-]*", description.removeprefix(name))
    return description if has_only_numbers else name


def shown_text(entry: JournalEntry) -> str:
    """Return the description of *entry*; inside `hiding_text`, without the text of arguments."""
    if entry.kind == "step" and is_hiding_text():
        return without_text(entry.text, entry.name)
    return entry.text


class JournalEntry(NamedTuple):
    """A step, sleep, signal wait, group or fork that a program has started.

    Attributes:
        position: Its place in the program; see `positions`.
        kind: A "pause" is the delay that a retry policy inserts between attempts.
        name: For example "call charge". A replay compares *name*, *kind* and *digest*.
        digest: The hash of a step's arguments.
        text: A description for display, such as "call charge(100)".
        arguments: A step's arguments for display, by parameter name.
        branch: In the first entry of a branch, the hash of the call that the branch runs.
        concurrency: The concurrency limit of a group, if it has one.
        repeats: If a `retry` repeats a step, the key position that the step reuses.
        earlier_attempts: How often that step was attempted before.
        rejected_results: How many results of that step the program has rejected.
        key: The key position of a step, group or fork, unless it is *position* or *repeats*. See
            `key_numbers`.
        due: The time that the sleep of a `free_cron` stands for, in seconds since 1970. It is 0 in
            a run of format 6.
    """

    position: str
    kind: EntryKind
    name: str
    digest: str = ""
    text: str = ""
    arguments: dict[str, str] | None = None
    branch: str = ""
    concurrency: int | None = None
    repeats: str = ""
    earlier_attempts: int = 0
    rejected_results: int = 0
    key: str = ""
    due: int = 0

    @property
    def key_position(self) -> str:
        """The last part of a step's idempotency key."""
        return self.repeats or self.key or self.position


class Unwinding(NamedTuple):
    """Records where a buggy program raised an exception that triggered its cleanups.

    After the bug is fixed, a replay raises the stored exception at the same place, so that it
    reaches the same cleanup.

    Attributes:
        point: Where the exception was raised; see `_Point.number` in `uncaught`.
        error: The encoded exception, or the failure into which the workflow has turned it. It is
            empty if an operator has cancelled the run there instead.
    """

    point: int
    error: str


@final
@dataclass(slots=True)
class Reaction:
    """What a program has done between one event and its next wait.

    Attributes:
        begun: The entries that the program has started, by position. An entry that was cancelled in
            the same reaction had no effect, and is not listed at all.
        cancelled: The positions of earlier entries that the program no longer waits for.
        received: Maps the position of each wait that has received a signal to the signal's event
            number.
        converted: Maps the position of a wait to the encoded value that it has received, if
            conversion to the wait's type has changed the value.
        set_aside: Maps the event number of each signal that had the wrong type to the reason.
        attempts: For display, the number of each new attempt of a `retry`, from the second on.
        patches: The names for which `free_patched` has returned True for the first time.
        raises: How many uncaught exceptions an operator has let propagate with `fail`.
        interrupts: Whether an operator has cancelled the run at an uncaught exception.
        unwindings: Where bugs have started to unwind the program, by position.
        final_errors: How many cleanup errors or refusals fail the run after an operator's `fail`.
        granted_retries: The positions at which an operator has granted a `retry` one more attempt.
        was_held: Whether the run has been stuck at this event.
        continued_at: When the stuck run continued. All timeouts restart at this time.
        renews_key: Whether the step that `resume` repeats already had a reply, and so needs a new
            key. A function call keeps its key, and only runs its checkpoints again.
        has_ended: Whether the program has ended.
        cancelled_pauses: The positions of the pauses that were cancelled as soon as they began.
        was_ignored: Whether the program was not waiting for the event's step or timer.
        has_changed_arguments: Whether the step that has ended at this event has changed its
            arguments, and no operator has resumed the run. Only runs of format 7 or later have it.
        plain_answers: The calls of effect handlers that have returned no program, and that no
            operator has resumed. See `machine.plain_answers`.
    """

    # The factory is plain `dict`, because calling `dict[str, JournalEntry]` is ten times slower.
    begun: dict[str, JournalEntry] = field(default_factory=dict)  # pyright: ignore[reportUnknownVariableType]
    cancelled: list[str] = field(default_factory=list)  # pyright: ignore[reportUnknownVariableType]
    received: dict[str, int] = field(default_factory=dict)  # pyright: ignore[reportUnknownVariableType]
    converted: dict[str, str] = field(default_factory=dict)  # pyright: ignore[reportUnknownVariableType]
    set_aside: dict[str, str] = field(default_factory=dict)  # pyright: ignore[reportUnknownVariableType]
    attempts: list[int] = field(default_factory=list)  # pyright: ignore[reportUnknownVariableType]
    patches: list[str] = field(default_factory=list)  # pyright: ignore[reportUnknownVariableType]
    raises: int = 0
    interrupts: bool = False
    unwindings: dict[str, list[Unwinding]] = field(default_factory=dict)  # pyright: ignore[reportUnknownVariableType]
    final_errors: int = 0
    granted_retries: list[str] = field(default_factory=list)  # pyright: ignore[reportUnknownVariableType]
    was_held: bool = False
    continued_at: float = 0.0
    renews_key: bool = False
    has_ended: bool = False
    was_ignored: bool = False
    cancelled_pauses: list[str] = field(default_factory=list)  # pyright: ignore[reportUnknownVariableType]
    has_changed_arguments: bool = False
    plain_answers: list[str] = field(default_factory=list)  # pyright: ignore[reportUnknownVariableType]

    def dumps(self) -> str:
        """Encode the reaction as JSON, leaving out the empty fields."""
        parts = {
            "begun": [_without_empty(entry) for entry in self.begun.values()],
            "cancelled": self.cancelled,
            "received": self.received,
            "converted": self.converted,
            "set_aside": self.set_aside,
            "attempts": self.attempts,
            "patches": self.patches,
            "raises": self.raises,
            "interrupts": self.interrupts,
            "unwindings": self.unwindings and _with_field_names(self.unwindings),
            "final_errors": self.final_errors,
            "granted_retries": self.granted_retries,
            "was_held": self.was_held,
            "continued_at": self.continued_at,
            "renews_key": self.renews_key,
            "has_ended": self.has_ended,
            "was_ignored": self.was_ignored,
            "cancelled_pauses": self.cancelled_pauses,
            "has_changed_arguments": self.has_changed_arguments,
            "plain_answers": self.plain_answers,
        }
        return to_json({name: part for name, part in parts.items() if part})

    @classmethod
    def loads(cls, text: str) -> Self:
        """Decode a reaction from JSON. Raise `ValueError` if *text* is damaged."""
        try:
            parts = from_json(text)
            entries = [record_from(JournalEntry, fields) for fields in parts.pop("begun", ())]
            if "unwindings" in parts:
                parts["unwindings"] = {
                    position: [record_from(Unwinding, fields) for fields in stored]
                    for position, stored in parts["unwindings"].items()
                }
            for unknown in parts.keys() - cls.__slots__ if parts else ():
                del parts[unknown]
            return cls({entry.position: entry for entry in entries}, **parts)
        except (AttributeError, TypeError, RecursionError) as error:
            raise ValueError(f"it is not a reaction: {error}") from None


def is_success(exit_body: str) -> bool:
    """Return whether an encoded outcome is a success.

    We do not decode it, because this process may lack the classes that it uses.
    """
    return exit_body.startswith('{"$ok"')


def _without_empty(entry: JournalEntry) -> dict[str, object]:
    return {name: value for name, value in zip(JournalEntry._fields, entry, strict=True) if value}


def _with_field_names(unwindings: dict[str, list[Unwinding]]) -> dict[str, object]:
    return {position: [each._asdict() for each in found] for position, found in unwindings.items()}


class TimeoutRank(NamedTuple):
    """Identifies the timeout that has fired, when several nested timeouts share a position.

    Attributes:
        rank: The timeout's index among them; 0 is the outermost.
        total: How many timeouts were open at the position.
        seconds: The timeout's duration.
    """

    rank: int
    total: int
    seconds: float


class RunWait(NamedTuple):
    """Something for which a run waits.

    Attributes:
        position: Where in the program the wait began.
        kind: "step", "signal" or "timer".
        text: A description for display.
        due: When a timer is due, in seconds since 1970.
        child: The child's id if the run is waiting for a child run to end; otherwise empty.
    """

    position: str
    kind: str
    text: str
    due: float | None = None
    child: str = ""

    def describe(self) -> str:
        """Return the description of the wait. For a timer, append the due time."""
        return with_due_time(self.text, self.due)


def due_time_in(description: str) -> float | None:
    """Read the due time of a timer, in whole seconds, from the text of `RunWait.describe`."""
    match = re.fullmatch(r"timer \S+ s, due ([0-9: -]+) UTC", description)
    return None if match is None else datetime.fromisoformat(f"{match[1]}Z").timestamp()


def comes_before(first: str, second: str) -> bool:
    """Return whether position *first* precedes *second*, and is not in a concurrent branch."""
    for depth, (one, other) in enumerate(zip(first.split("."), second.split("."), strict=False)):
        if one != other:
            if not (one.isdigit() and other.isdigit()):
                # A long branch path was replaced by its hash, so we cannot compare the positions.
                # Assume that *first* comes first.
                return True
            # The dot-separated parts of a position alternate in meaning. Even parts are sequence
            # numbers within a branch. Odd parts say which concurrent branch was entered.
            is_index_of_branch = depth % 2 == 1
            return not is_index_of_branch and int(one) < int(other)
    return False
