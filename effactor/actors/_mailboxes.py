"""The settings of mailboxes: `MemoryMailbox`, `FastMailbox` and `ThreadedMailbox`.

A `Mailbox` is a value that describes the settings; several actors may share it. Each actor opens
its own `Inbox` from it, which keeps the messages in order: see `_mailbox_order_and_overflow`. To
write another kind of mailbox, implement these two classes.
"""

from abc import ABC, abstractmethod
from dataclasses import KW_ONLY, dataclass
from typing import Literal, Never, final, get_args, override

from effactor._internal.arguments import Duration, check_choice, count, seconds
from effactor._internal.quoting import quoted
from effactor.actors._mailbox_order_and_overflow import FifoInbox, Inbox, Overflow, PriorityInbox

Order = Literal["fifo", "priority"]


class Mailbox(ABC):
    """Base class of mailbox settings, for `spawn(Worker, mailbox=...)`.

    Attributes:
        threaded: Whether `put` may be called on any thread.
        capacity: The maximum number of waiting messages; None for no limit.
        time_to_live: A message is dropped after waiting for this number of seconds; None for no
            limit. `SendOptions` can override it.
    """

    __slots__ = ()

    threaded: bool = False
    capacity: int | None = None
    time_to_live: Duration | None = None

    @abstractmethod
    def open(self) -> Inbox | None:
        """Create the inbox of one actor, or return None to use the default, unbounded queue."""


def _check(mailbox: MemoryMailbox | ThreadedMailbox, default: Overflow) -> None:
    """Validate a mailbox's settings. An `overflow` other than *default* requires a capacity."""
    where = type(mailbox).__name__
    overflow = mailbox.overflow
    if mailbox.capacity is not None:
        count(where, "capacity", mailbox.capacity, hint="; use None for no limit")
    check_choice(where, "overflow", overflow, get_args(Overflow))
    check_choice(where, "order", mailbox.order, get_args(Order))
    time_to_live = seconds(where, "time_to_live", mailbox.time_to_live)
    object.__setattr__(mailbox, "time_to_live", time_to_live)
    if mailbox.capacity is None and overflow != default:
        raise ValueError(
            f"{where}: overflow={overflow!r} needs a capacity, because a mailbox without capacity "
            f"is never full; write {where}(100, overflow={overflow!r})"
        )


@final
@dataclass(frozen=True, slots=True)
class MemoryMailbox(Mailbox):
    """A mailbox in memory. Without options, it behaves like the default mailbox.

    Attributes:
        capacity: The maximum number of waiting messages; None for no limit.
        overflow: The behaviour when the mailbox is full. `"block"`: the sender waits; `tell_nowait`
            raises `MailboxFull`. `"reject"`: the sender gets `MailboxFull`. `"drop_newest"`: the
            new message is dropped. `"drop_oldest"`: the oldest message of the lowest priority is
            dropped. An ask whose message is dropped fails with `MessageDropped`; a message
            sent with `tell` becomes a dead letter.
        order: `"fifo"`, or `"priority"` for the highest priority first, and FIFO within a priority.
        time_to_live: A message is dropped if its handler has not started after this number of
            seconds; None for no limit.
    """

    capacity: int | None = None
    overflow: Overflow = "block"
    _: KW_ONLY
    order: Order = "fifo"
    time_to_live: Duration | None = None

    def __post_init__(self) -> None:
        """Check the fields."""
        _check(self, "block")

    @override
    def open(self) -> Inbox | None:
        """Create the inbox of one actor."""
        if self.capacity is None and self.order == "fifo" and self.time_to_live is None:
            return None
        if self.order == "priority":
            return PriorityInbox(self.capacity, self.overflow)
        return FifoInbox(self.capacity, self.overflow)


@final
@dataclass(frozen=True, slots=True)
class FastMailbox(Mailbox):
    """The fastest mailbox: in order of arrival, without a limit; it never drops a message.

    It has no options. For a capacity, use `MemoryMailbox`.

    Raises:
        TypeError: If an option is given.
    """

    def __init__(self, *given: Never, **options: Never) -> None:
        """Reject all options."""
        if given or options:
            positional: tuple[object, ...] = given
            keywords: dict[str, object] = {**options}
            arguments = [repr(value) for value in positional]
            arguments += [f"{name}={value!r}" for name, value in keywords.items()]
            wanted = ", ".join(arguments)
            raise TypeError(
                f"FastMailbox: expected no options, got {wanted}; write MemoryMailbox({wanted})"
            )

    @override
    def open(self) -> None:
        """Return None, for the default inbox."""


@final
@dataclass(frozen=True, slots=True)
class ThreadedMailbox(Mailbox):
    """A mailbox that accepts messages from any thread: `ref.tell_nowait(message)`.

    The actor still runs on its event loop.

    Attributes:
        capacity: The maximum number of waiting messages; None for no limit.
        overflow: As in `MemoryMailbox`, except `"block"`, which is not allowed.
        order: Only `"fifo"`.
        time_to_live: As in `MemoryMailbox`.
    """

    capacity: int | None = None
    overflow: Overflow = "reject"
    _: KW_ONLY
    order: Literal["fifo"] = "fifo"
    time_to_live: Duration | None = None

    threaded = True

    def __post_init__(self) -> None:
        """Check the fields."""
        if self.order != "fifo":
            raise ValueError(
                f"ThreadedMailbox: order must be 'fifo', got {quoted(self.order)}; for another "
                "order use tell_threadsafe and a MemoryMailbox"
            )
        if self.overflow == "block":
            raise ValueError(
                "ThreadedMailbox: overflow must not be 'block', which would hold up the thread; "
                "use 'reject', 'drop_newest' or 'drop_oldest', or tell_threadsafe to an actor "
                "with a MemoryMailbox"
            )
        _check(self, "reject")

    @override
    def open(self) -> Inbox:
        """Create the inbox of one actor."""
        return FifoInbox(self.capacity, self.overflow)
