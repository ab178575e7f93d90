"""Decodes all that persistent actors have stored, to find what the current code cannot read.

Invariants:

* It takes no lease, and creates no actor. So it cannot call `load_state`.
* Its memory does not grow with the store: rows come in pages, and equal problems are counted.
* A row counts only if an imported class has the persistent name of its actor. Any other row may
  belong to a module that only another process of the service imports. The result names those rows.
* The result also names the outbox entries of which it could decode only the outside.
* A topic may have its own codec. So its message is a problem only if we know its declaration.
* A reply that cannot be read blocks a deploy only if an unfinished run may repeat its message.
  Replies are kept until somebody prunes them.
"""

import sys
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor._internal.quoting import class_of, quoted
from effactor.topics._codecs import Codec, Encoded
from effactor.topics._errors import Undecodable
from effactor.topics._topic import Topic
from effactor_interpreters.durable.records.programs import ProgramCall, Programs
from effactor_interpreters.runtime.outbox.receivers import _StoredPublish, _StoredStart
from effactor_interpreters.runtime.persistence.encoding import Encoding, encoding_of
from effactor_interpreters.runtime.persistence.service_check import _persistent_classes
from effactor_interpreters.storage.records import record_from
from effactor_interpreters.storage.value_scan import Noun, StoredValue, all_values
from effactor_interpreters.storage.values import Values

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.environment import Environment
    from effactor_interpreters.storage.database import Database

_MOST_LISTED: Final = 50  # how many reasons and unknown persistent names we tell apart
_OTHER_KINDS: Final = "other classes"
_FOR_TOPIC: Final = (
    "their messages are encoded for a topic that no imported module has as a variable, and their "
    "class alone cannot decode them"
)
_FOR_UNKNOWN_PROGRAM: Final = (
    "they start a workflow that is not among the programs; they wait for a process that has it"
)


class _Unchecked(NamedTuple):
    """Why we cannot tell whether the content of an outbox entry can be read."""

    reason: str


class _Refusal(NamedTuple):
    """Why one value cannot be read.

    Attributes:
        cause: What values with the same problem have in common.
        text: The cause, with its place in this value.
    """

    cause: str
    text: str


@dataclass(slots=True)
class Problem:
    """The values of one class of actors that cannot be read for the same reason."""

    noun: Noun
    kind: str  # the persistent name of the actors
    first_actor: str
    first_reason: str
    count: int = 0

    def describe(self) -> str:
        return (
            f"{self.noun} of {self.kind} that cannot be read: {self.count:,}, first at "
            f"{quoted(self.first_actor)}: {self.first_reason}"
        )


@final
class CheckedActors:
    """The result of `check_actors`.

    Attributes:
        read: How many values we have tried to decode.
        skipped: How many values we have not, by the persistent name that no imported class has.
        unchecked: How many outbox entries we have decoded only in part, by name and reason.
        stuck_runs: Why each run would be stuck at a reply that it needs again.
    """

    def __init__(self) -> None:
        self.read: Counter[Noun] = Counter()
        self.skipped: Counter[str] = Counter()
        self.unchecked: Counter[tuple[str, str]] = Counter()
        self.stuck_runs: dict[str, str] = {}
        self._problems: dict[tuple[Noun, str, str], Problem] = {}

    def skip(self, value: StoredValue) -> None:
        is_listed = value.kind in self.skipped or len(self.skipped) < _MOST_LISTED
        self.skipped[value.kind if is_listed else _OTHER_KINDS] += 1

    def add_problem(self, value: StoredValue, refusal: _Refusal) -> None:
        key = (value.noun, value.kind, refusal.cause)
        text = refusal.text
        if key not in self._problems and len(self._problems) >= _MOST_LISTED:
            key = (value.noun, value.kind, "")
            text = f"{text}; the others may have other reasons"
        if key not in self._problems:
            self._problems[key] = Problem(value.noun, value.kind, value.actor, text)
        self._problems[key].count += 1

    def blocking_problems(self) -> list[Problem]:
        return [problem for problem in self._problems.values() if problem.noun != "replies"]

    def remarks(self) -> list[str]:
        """Return a sentence on each finding that does not block a deploy."""
        replies = [
            f"only a repeated message needs the {problem.describe()}"
            for problem in self._problems.values()
            if problem.noun == "replies"
        ]
        unchecked = [
            f"not checked: outbox entries of {kind} ({count:,}), because {reason}"
            for (kind, reason), count in self.unchecked.items()
        ]
        skipped = [
            f"not checked: the values of {kind} ({count:,}), because no imported class has that "
            "persistent name; if it is yours, let the check import its module"
            for kind, count in self.skipped.items()
        ]
        return replies + unchecked + skipped


@final
class _TopicMessages:
    """Decodes the messages in outbox entries as the subscribers of their topics would."""

    def __init__(self, encoding: Encoding) -> None:
        self._encoding = encoding
        self._codecs: dict[type[Any] | None, Codec] = {}

    @cached_property
    def _declarations(self) -> dict[str, list[Topic[Any]]]:
        """The topics among the variables of all imported modules, by name."""
        # To look into a module of another class could make it load itself.
        modules = [each for each in list(sys.modules.values()) if class_of(each) is ModuleType]
        variables: list[Any] = [each for module in modules for each in list(vars(module).values())]
        found: dict[str, list[Topic[Any]]] = {}
        for topic in variables:
            if class_of(topic) is Topic:
                codec = topic.codec._including(self._encoding.codec)
                found.setdefault(topic.name, []).append(replace(topic, codec=codec))
        return found

    def finding_in(self, body: object) -> _Refusal | _Unchecked | None:
        try:
            stored = record_from(_StoredPublish, body)
        except ValueError:
            return None  # an `UnencodedPublish`, whose message was decoded with its body
        message = stored.message
        if type(message) is not Encoded:
            return None
        refusal: _Refusal | None = None
        # Each subscriber may declare the topic with only the types that it wants.
        for topic in self._declarations.get(stored.name, ()):
            try:
                topic._decode(message)
            except Undecodable as error:
                refusal = _Refusal(error.reason, error.reason)
            else:
                return None
        if refusal is None and not self._is_readable_by_class(message):
            return _Unchecked(_FOR_TOPIC)
        return refusal

    def _is_readable_by_class(self, message: Encoded) -> bool:
        try:
            cls = self._encoding.values.loaded_class(message.type_name)
            if cls not in self._codecs:
                codec = Codec() if cls is None else Codec(cls)
                self._codecs[cls] = codec._including(self._encoding.codec)
            self._codecs[cls].decode(message)
        except Exception:  # without the topic's codec, the class may even lack a format
            return False
        return True


async def check_actors(
    database: Database,
    environment: Environment,
    senders: Mapping[str, str],
    on_progress: Callable[[], None],
) -> CheckedActors:
    """Decode each state, timer, outbox entry and reply, and call *on_progress* for each.

    *senders* maps the ids of messages and the keys of steps to the runs that may repeat them.
    """
    checked = CheckedActors()
    encoding = encoding_of(environment.system)
    topics = _TopicMessages(encoding)
    kinds = {cls.__effactor_persistent__ for cls in _persistent_classes()}
    async for value in all_values(database):
        on_progress()
        if value.kind not in kinds:
            checked.skip(value)
            continue
        checked.read[value.noun] += 1
        finding = _finding_in(value, encoding.values_of_actors, environment.programs, topics)
        # The id of a subtask, or of a message inside a checkpoint, extends the key of its step.
        sender = senders.get(value.message_id) or senders.get(value.message_id.rpartition("/")[0])
        if isinstance(finding, _Refusal) and sender is not None:
            reason = f"it needs a stored reply of {quoted(value.actor)} again: {finding.text}"
            checked.stuck_runs.setdefault(sender, reason)
        elif isinstance(finding, _Refusal):
            checked.add_problem(value, finding)
        elif finding is not None:
            checked.unchecked[value.kind, finding.reason] += 1
    return checked


def _finding_in(
    value: StoredValue, values: Values, programs: Programs, topics: _TopicMessages
) -> _Refusal | _Unchecked | None:
    if not isinstance(value.text, str):
        return _Refusal("damaged", "its row is damaged")
    refused = values.why_unreadable(value.text)
    if refused is not None:
        return _Refusal(refused.reason, refused.text())
    if value.receiver == "program":
        return _finding_in_start(values.loads(value.text), programs)
    if value.receiver == "topic":
        return topics.finding_in(values.loads(value.text))
    return None


def _finding_in_start(body: object, programs: Programs) -> _Refusal | _Unchecked | None:
    """Decode the arguments of the run, which are a text of their own within the entry."""
    try:
        call = record_from(ProgramCall, record_from(_StoredStart, body).call)
        if call.name not in programs.names():
            return _Unchecked(_FOR_UNKNOWN_PROGRAM)
        programs.decode(call.name, call.body)
    except Undecodable as error:
        return _Refusal(error.reason, error.reason)
    except ValueError as error:
        return _Refusal(str(error), str(error))
    return None
