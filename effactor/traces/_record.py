"""`TraceRecord`: one event of a trace."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

Kind = Literal[
    "begin",
    "ask",
    "tell",
    "publish",
    "subscribe",
    "reply",
    "failure",
    "spawn",
    "start",
    "started",
    "restart",
    "stop",
    "join",
    "watch",
    "unwatch",
    "lookup",
    "self",
    "sleep",
    "now",
    "random",
    "uuid",
    "log",
    "call",
    "perform",
    "coordinate",
    "schedule",
    "cancel",
    "timer",
    "wake",
    "stash",
    "unstash",
    "unstashed",
    "become",
    "unbecome",
    "crash",
    "fault",
    "end",
]


@dataclass(frozen=True, slots=True)
class TraceRecord:
    """One event of a trace.

    Attributes:
        step: The number in the trace, from 1.
        kind: The kind of event. `ask` and `tell` are sent messages; `reply` and `failure` are the
            replies to asks.
        source: Path of the actor or run that acts, such as `/checkout#1`.
        target: Path of the affected actor. If there is none, as for `sleep`, it is the source; for
            `publish` it is the name of the topic.
        subject: The message, the reply, the failure, or the operation's argument: seconds for
            `sleep`, the mode for `stop`, the class or factory for `spawn`, the path for `lookup`,
            the message for `stash` and `unstashed`. For `call`, `log`, `schedule`, `become`,
            `cancel` and `coordinate` (queues, deferreds and semaphores) it is the operation
            itself; for `now`, `random`, `uuid` and `unstash` the result; for `end` the `Exit`; for
            `restart` the exception that caused it.
        time: Seconds since the start of the run, on the run's own clock.
        within: Names of the surrounding `named` programs, outermost first.
    """

    step: int
    kind: Kind
    source: str
    target: str
    subject: Any = None
    time: float = 0.0
    within: tuple[str, ...] = ()
