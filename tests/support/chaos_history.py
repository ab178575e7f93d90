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
    head, _, *rows = ([cell.strip(" *") for cell in line.split("|")[1:-1]] for line in lines)
    return {
        fault: {way: set(cell.split(", ")) for way, cell in zip(head[1:], cells, strict=True)}
        for fault, *cells in rows
    }


class Fault(NamedTuple):
    """What was done to the processes of some slots, or to the server."""

    row: str
    began: float
    ended: float
    slots: frozenset[int] = EVERYBODY


@dataclass
class Trace:
    """What has happened to one message."""

    name: str
    sent: float
    accepted: float = inf
    reply: Any = None
    handled: list[tuple[float, str]] = field(default_factory=list[tuple[float, str]])  # with its id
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
        self._delays: list[tuple[float, float, int]] = []
        self._instances: dict[str, list[tuple[float, str]]] = defaultdict(list)
        self._path, self._read = path, 0

    def read(self) -> None:
        """Take in the new events."""
        with self._path.open("rb") as file:
            file.seek(self._read)
            *lines, _ = file.read().split(b"\n")
        for line in lines:
            self._read += len(line) + 1
            # A kill can cut a write at the end of a page. The next line follows without a break.
            self._take(*json.loads(line[line.rindex(b"\t") :]))

    def _take(self, time: float, pid: int, what: str, name: str, detail: Any) -> None:
        match what:
            case "up":
                self.slots[pid] = detail
            case "late":
                self._delays.append((detail, time, pid))
            case "waits":
                self.waits.append((time, pid, self.traces[name].way))
            case "instance":
                self._instances[name].append((time, detail))
            case "sent":
                _, way, key, _ = name.split("/")
                self.traces[name] = Trace(name, time)
                self.streams[pid, way, key.partition(".")[0]].append(self.traces[name])
            case "accepted":
                self.traces[name].accepted, self.traces[name].reply = time, detail
            case "failed":
                self.traces[name].failed.append((time, detail))
            case _:
                self.traces[name].handled.append((time, detail))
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
                    later[key] = min(later[key], trace.handled[0][0])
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
        for time, id_ in trace.handled[1:]:
            yield "repeated" if id_ == trace.handled[0][1] else "another id", time, time
        if trace.accepted == inf:
            return
        name = trace.reply[0] if trace.way == "persistent" else trace.reply
        if name != trace.name and trace.way.endswith(("ask", "persistent")):
            yield "wrong reply", trace.sent, trace.accepted
        if trace.handled and later < trace.handled[0][0]:
            yield "reordered", trace.sent, trace.handled[0][0]
        if not trace.is_through and (proved := self._proved(trace.accepted)) < inf:
            # A stored message can only be lost with the write that has stored it.
            is_stored = trace.way.startswith(("group", "mailbox"))
            yield "lost", trace.sent, trace.accepted if is_stored else proved

    # ------------------------------------------------------------ what is allowed

    def long_outages(self) -> Iterator[Fault]:
        """Find where short outages and delays add up to more than a short outage."""
        for slot in EVERYBODY:
            spans = [each[1:3] for each in self.faults if each.row == SHORT and slot in each.slots]
            spans += [each[:2] for each in self._delays if self.slots.get(each[2]) == slot]
            merged: list[tuple[float, float]] = []
            for began, ended in sorted(spans):
                if merged and began <= merged[-1][1]:
                    merged[-1] = merged[-1][0], max(ended, merged[-1][1])
                else:
                    merged.append((began, ended))
            for index, (first, ended) in enumerate(merged):
                # After a proof, the server has heard of the process again.
                until, total = min(first + SESSION_TIMEOUT, self._proved(ended)), 0.0
                for start, end in merged[index:]:
                    if start >= until:
                        break
                    if (total := total + end - start) > SURELY_SHORT:
                        yield Fault(LONG, start, end, frozenset({slot}))
                        break

    def _proved(self, time: float) -> float:
        """Return the end of the first proof that has begun after a time."""
        return min((ended for began, ended in self.proofs if began >= time), default=inf)

    def broken_promises(self) -> list[Harm]:
        table = promises()
        faults = [(each, self._proved(each.ended)) for each in [*self.faults, *self.long_outages()]]

        def is_allowed(harm: Harm, fault: Fault, over: float) -> bool:
            is_stored = harm.way.startswith(("group", "mailbox"))
            until = fault.ended if harm.word == "lost" and is_stored else over
            return (
                harm.word in table[fault.row][COLUMNS[harm.way]]
                and not harm.slots.isdisjoint(fault.slots)
                and fault.began <= harm.latest
                and harm.earliest <= until
            )

        return [harm for harm in self.harms() if not any(is_allowed(harm, *f) for f in faults)]
