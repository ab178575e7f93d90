"""What has happened in the chaos test, and whether the guide's table of promises allows it.

Nothing here depends on how fast the machine is:

* A fault counts from its beginning until the end of the first *proof* that begins after it. In a
  proof, every stream of every process gets a new message through.
* How long a process or the server was out of reach is measured, including the delays of a busy
  machine. If that is too long for a short outage, the row of the long one applies.
* What a server may have lost is known from the time when its replica last had everything.
"""

from __future__ import annotations

import json
import re
from collections import defaultdict
from dataclasses import dataclass, field
from itertools import pairwise
from math import inf
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from chaos_worker import SESSION_TIMEOUT, SLOTS

if TYPE_CHECKING:
    from collections.abc import Iterator

GUIDE: Final = Path(__file__).parents[2] / "docs/production/many-processes.md"

# The rows of the table.
SHORT: Final = "short outage"
SHUTDOWN: Final = "shutdown of a process"
CRASH: Final = "crash of a process"
LONG: Final = "long outage"
DATA_LOSS: Final = "server loses data"
FULL: Final = "server is full"

COLUMNS: Final = {
    "ask": "`ask` and `tell`",
    "tell": "`ask` and `tell`",
    "virtual ask": "virtual actor",
    "virtual tell": "virtual actor",
    "persistent": "virtual actor",
    "mailbox ask": "`RedisMailbox`",
    "mailbox tell": "`RedisMailbox`",
    "topic": "topic without a group",
    "group": "consumer group",
}
ERRORS: Final = "AskLost", "ActorStopped", "ConnectionError", "NotDelivered", "ServerFull"
EVERYBODY: Final = frozenset(range(SLOTS))

SURELY_SHORT: Final = 0.5 * SESSION_TIMEOUT
"""The guide says 0.6. The difference is for the delays that are too small to be written down."""


def promises() -> dict[str, dict[str, set[str]]]:
    """Read from the guide what may happen, by the fault and the way of sending."""
    section = GUIDE.read_text(encoding="utf-8").partition("\n## Guarantees\n")[2]
    lines = re.findall(r"(?:^\|.*\n)+", section, re.MULTILINE)[0].splitlines()
    head, _, *rows = (_cells(line) for line in lines)
    ways = head[1:]
    table: dict[str, dict[str, set[str]]] = {}
    for fault, *cells in rows:
        table[fault] = {way: set(cell.split(", ")) for way, cell in zip(ways, cells, strict=True)}
    return table


def _cells(row: str) -> list[str]:
    return [cell.strip(" *") for cell in row.split("|")[1:-1]]


def _is_stored(way: str) -> bool:
    """Tell whether the server stores the messages that are sent in this way."""
    return way.startswith(("group", "mailbox"))


class Fault(NamedTuple):
    """What was done to the processes of some slots, or to the server."""

    row: str
    began: float
    ended: float
    slots: frozenset[int] = EVERYBODY


class Span(NamedTuple):
    """A period of time."""

    began: float
    ended: float


class Delay(NamedTuple):
    """A period in which the event loop of a process was late."""

    span: Span
    pid: int


class Handling(NamedTuple):
    """When a handler got a message, and which id the message had."""

    time: float
    message_id: str


@dataclass
class Trace:
    """What has happened to one message."""

    name: str
    sent: float
    accepted: float = inf
    reply: Any = None
    handled: list[Handling] = field(default_factory=list[Handling])
    failed: list[tuple[float, str]] = field(default_factory=list[tuple[float, str]])

    @property
    def way(self) -> str:
        return self.name.split("/")[1]

    @property
    def is_through(self) -> bool:
        return self.accepted < inf and (bool(self.handled) or self.way == "persistent")


class Harm(NamedTuple):
    """A word of the table, or something that is never allowed; and when it may have happened."""

    word: str
    way: str
    earliest: float
    latest: float
    slots: frozenset[int]
    about: object


class History:
    """The events of the workers, and the faults and proofs of the test."""

    def __init__(self, path: Path) -> None:
        path.touch()
        self.faults: list[Fault] = []
        self.proofs: list[tuple[float, float]] = []
        self.slots: dict[int, int] = {}  # of the processes that have started
        self.traces: dict[str, Trace] = {}
        self.streams: dict[tuple[int, str, str], list[Trace]] = defaultdict(list)
        self.waits: list[tuple[float, int, str]] = []  # handlers that are held, with their way
        self.mailbox_holder = 0
        self._delays: list[Delay] = []
        self._instances: dict[str, list[tuple[float, str]]] = defaultdict(list)
        self._path = path
        self._bytes_read = 0

    def read(self) -> None:
        """Read the events that the workers have written since the last call."""
        with self._path.open("rb") as file:
            file.seek(self._bytes_read)
            *lines, _ = file.read().split(b"\n")
        for line in lines:
            self._bytes_read += len(line) + 1
            # A kill can cut a write at the end of a page. The next line follows without a break.
            self._take(*json.loads(line[line.rindex(b"\t") :]))

    def _take(self, time: float, pid: int, what: str, name: str, detail: Any) -> None:
        match what:
            case "up":
                self.slots[pid] = detail
            case "late":
                self._delays.append(Delay(Span(detail, time), pid))
            case "waits":
                self.waits.append((time, pid, self.traces[name].way))
            case "instance":
                self._instances[name].append((time, detail))
            case "sent":
                _, way, key, _ = name.split("/")
                self.traces[name] = Trace(name, time)
                self.streams[pid, way, key.partition(".")[0]].append(self.traces[name])
            case "accepted":
                self.traces[name].accepted = time
                self.traces[name].reply = detail
            case "failed":
                self.traces[name].failed.append((time, detail))
            case _:
                self.traces[name].handled.append(Handling(time, detail))
                if "mailbox" in name:
                    self.mailbox_holder = pid

    # ------------------------------------------------------------ what has gone wrong

    def harms(self) -> Iterator[Harm]:
        for (pid, way, _), traces in self.streams.items():
            slot = self.slots[pid]
            is_direct = way in {"ask", "tell", "topic"}
            slots = frozenset({slot, (slot + 1) % SLOTS}) if is_direct else EVERYBODY
            later: dict[str, float] = {}  # when a later message of a key was first handled
            for trace in reversed(traces):
                key = trace.name.split("/")[2]
                for word, earliest, latest in self._harms_of(trace, later.setdefault(key, inf)):
                    yield Harm(word, way, earliest, latest, slots, trace)
                if trace.is_through and trace.handled:
                    later[key] = min(later[key], trace.handled[0].time)
        for actor, uses in self._instances.items():
            replaced: set[str] = set()
            for (last, before), (time, instance) in pairwise(sorted(uses)):
                if instance != before:
                    replaced.add(before)
                    word = "two instances" if instance in replaced else "new instance"
                    yield Harm(word, "virtual ask", last, time, EVERYBODY, actor)

    def _harms_of(self, trace: Trace, later: float) -> Iterator[tuple[str, float, float]]:
        for time, error in trace.failed:
            yield "error" if error.startswith(ERRORS) else "unknown error", time, time
        for repetition in trace.handled[1:]:
            has_same_id = repetition.message_id == trace.handled[0].message_id
            word = "repeated" if has_same_id or trace.way == "topic" else "another id"
            yield word, repetition.time, repetition.time
        if trace.accepted == inf:
            return
        name = trace.reply[0] if trace.way == "persistent" else trace.reply
        if name != trace.name and trace.way.endswith(("ask", "persistent")):
            yield "wrong reply", trace.sent, trace.accepted
        if trace.handled and later < trace.handled[0].time:
            yield "reordered", trace.sent, trace.handled[0].time
        if trace.is_through:
            return
        proved = self._proved(trace.accepted)
        if proved < inf:
            # A stored message can only be lost with the write that has stored it.
            yield "lost", trace.sent, trace.accepted if _is_stored(trace.way) else proved

    # ------------------------------------------------------------ what is allowed

    def long_outages(self) -> Iterator[Fault]:
        """Find where short outages and delays add up to more than a short outage."""
        for slot in EVERYBODY:
            outages = self._short_outages(slot)
            for index, first in enumerate(outages):
                # After a proof, the server has heard of the process again.
                until = min(first.began + SESSION_TIMEOUT, self._proved(first.ended))
                total = 0.0
                for outage in outages[index:]:
                    if outage.began >= until:
                        break
                    total += outage.ended - outage.began
                    if total > SURELY_SHORT:
                        yield Fault(LONG, outage.began, outage.ended, frozenset({slot}))
                        break

    def _short_outages(self, slot: int) -> list[Span]:
        """List the short outages and the delays of a slot in order; merge those that overlap."""
        faults = [fault for fault in self.faults if fault.row == SHORT and slot in fault.slots]
        spans = [Span(fault.began, fault.ended) for fault in faults]
        spans += [delay.span for delay in self._delays if self.slots.get(delay.pid) == slot]
        merged: list[Span] = []
        for span in sorted(spans):
            if merged and span.began <= merged[-1].ended:
                previous = merged.pop()
                merged.append(Span(previous.began, max(span.ended, previous.ended)))
            else:
                merged.append(span)
        return merged

    def _proved(self, time: float) -> float:
        """Return the end of the first proof that has begun after a time."""
        return min((ended for began, ended in self.proofs if began >= time), default=inf)

    def broken_promises(self) -> list[Harm]:
        table = promises()
        faults = [*self.faults, *self.long_outages()]
        proved_at = {fault: self._proved(fault.ended) for fault in faults}

        def is_allowed(harm: Harm, fault: Fault) -> bool:
            is_lost_write = harm.word == "lost" and _is_stored(harm.way)
            until = fault.ended if is_lost_write else proved_at[fault]
            return (
                harm.word in table[fault.row][COLUMNS[harm.way]]
                and not harm.slots.isdisjoint(fault.slots)
                and fault.began <= harm.latest
                and harm.earliest <= until
            )

        return [
            harm for harm in self.harms() if not any(is_allowed(harm, fault) for fault in faults)
        ]
