"""`Need`: what a process must have to deliver an outbox entry. It is stored in the column `needs`.

A process claims only the tracks whose need it meets, so the others wait for a process that does.
No process meets a need of a kind that a later release has added. So an entry that earlier releases
would misread gets a new kind.

The tracks with one need form a queue, in the order of their `expires`. A poll looks only at the
head of each queue.
"""

import json
import re
from typing import Literal, NamedTuple

from effactor.actors._addresses import IN_MEMORY
from effactor.actors._virtual import ROOT
from effactor_interpreters.storage.records import record_from


class Need(NamedTuple):
    """The receiver that a process must be able to reach in order to deliver an entry.

    Attributes:
        kind: What `name` identifies: an actor's path, a Redis mailbox's address, a class of virtual
            actors, the type of a topic's broker, a program, or the `home` of an `InboxAddress`.
        class_name: An optional hint for a process that does not know `name` yet. It is the virtual
            actor's class, or that of its virtual ancestor.
        timer: For a timer, whether it rings once or periodically. Otherwise it is empty.
        backlog_of: The track's receiver, if the track has had to wait behind others for that
            receiver. It gives these tracks a queue of their own. Otherwise it is empty.
        failures: How many attempts of the track have failed in a row, as a digit, or empty. It
            decides the next pause, and keeps the track out of the queue of healthy tracks.
    """

    kind: Literal["actor", "address", "virtual", "topic", "program", "inbox"]
    name: str
    class_name: str = ""
    timer: Literal["", "once", "periodic"] = ""
    backlog_of: str = ""
    failures: str = ""

    @classmethod
    def of(cls, text: str) -> Need:
        """Parse a `Need` from its stored form, which must not be damaged."""
        return record_from(cls, json.loads(text))

    @property
    def text(self) -> str:
        """The stored form. Without failures, it names the same queue in all releases."""
        return json.dumps(self if self.failures else self[:-1])

    @property
    def failure_count(self) -> int:
        return int(self.failures) if re.fullmatch("[1-9]", self.failures) else 0

    def with_failures(self, count: int) -> Need:
        return self._replace(failures=str(count) if count else "")

    @property
    def subject(self) -> str:
        """The receiver, as a report names it."""
        return "a topic" if self.kind == "topic" and not self.names_topic else self.name

    @property
    def names_topic(self) -> bool:
        """Whether `name` is a topic: see runtime/outbox/unencoded_broadcasts.py."""
        return self.kind == "topic" and bool(self.class_name)

    @property
    def names_system(self) -> bool:
        """Whether `name` is one system, which has the run of an inbox in its memory."""
        return self.kind == "inbox" and self.name.startswith(IN_MEMORY)

    def way_out(self) -> str:
        """Return advice that tells the user how to provide the missing actor, broker or program."""
        other_release = "start a process with the release of effactor that has stored them"
        if self.names_topic:
            return f"subscribe to the topic {self.name} in a process with this store"
        if self.names_system:
            return "only the process that has the run of this inbox in its memory can take them"
        cls = re.split("[.:]", self.class_name)[-1] or "TheClass"
        where = " in its parent's on_started" if self.name.startswith(ROOT) else ""
        return {
            "actor": f"spawn the actor {self.name}{where}",
            "address": f"let the system reach the server of {self.name}",
            "virtual": (
                f"name the class of the virtual actors {self.name} in actors=, as in "
                f"VirtualActorRegistry(system, actors=[{cls}])"
            ),
            "topic": f"start a system with the broker= that the publisher had ({self.name})",
            "program": f"enter a Durable with the program {self.name}",
            "inbox": f"enter a Durable with the program {self.name}",
        }.get(self.kind, other_release)


def is_need(stored: object) -> bool:
    """Return whether a value of the column `needs` is intact. Its kind may be unknown to us."""
    if not isinstance(stored, str):
        return False
    try:
        need = Need.of(stored)
    except ValueError, RecursionError:
        return False
    return all(type(field) is str for field in need)
