"""For `check`: decodes what the steps that a run may repeat have stored outside of its journal.

A repeated step reads its checkpoints, the record of its transaction, and the replies that
persistent actors keep for its messages. A run may repeat its open steps, the step of a `retry` that
has not ended, and the step at whose exception it is stuck.

Invariants:

* It only reads, and holds one stored value at a time.
* It leaves out what no attempt will read: the checkpoints inside a stored checkpoint, and all that
  belongs to an attempt whose result the program has rejected.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple, final

from effactor._internal.quoting import class_of, quoted
from effactor.actors._ask_tell_stop import Ask, Tell
from effactor.programs._errors import RunStuck
from effactor.topics._errors import Undecodable
from effactor_interpreters.durable.machine.requests import has_returned
from effactor_interpreters.durable.performing.checkpoints import OTHER_DIGEST, stop_at_other_digest
from effactor_interpreters.durable.performing.performer import LOG
from effactor_interpreters.durable.records.events import JournalEvent
from effactor_interpreters.durable.records.steps import DurableStep, origin_of
from effactor_interpreters.durable.transactions.records import RecordKey
from effactor_interpreters.durable.transactions.step import TransactionStep
from effactor_interpreters.storage import checkpoints
from effactor_interpreters.storage.transactions import as_key
from effactor_interpreters.storage.values import Values

if TYPE_CHECKING:
    from effactor_interpreters.durable.engine import Engine, RunSnapshot
    from effactor_interpreters.durable.machine.state_machine import Machine
    from effactor_interpreters.storage.store import Store

_SECONDS_FOR_RECORD: Final = 10.0  # a pipeline may have no route to the user's own database
# Only the step's own code knows that, and `check` performs no step. See `first_calls`.
_MAY_WRITE_TEXTS: Final = (
    "check: not checked: the run %s has format 6, and will be stuck if its open step `%s` passes "
    "the text of one of effactor's errors to a checkpoint; to be sure, let the earlier release "
    "finish that step"
)


class RepeatedStep(NamedTuple):
    """A step that a run may repeat, and the positions of the attempts whose work it continues."""

    step: DurableStep
    positions: list[str]


def repeated_steps(
    machine: Machine, journal: Sequence[JournalEvent], held_position: str
) -> list[RepeatedStep]:
    """List the steps that a replayed run may repeat. It may be stuck at *held_position*."""
    begun = machine._requests.latest_attempts
    assert begun is not None
    outcomes = {event.key: event.body for event in journal if event.kind == "step"}
    positions: dict[tuple[str, int], list[str]] = {}
    for position, step in begun.items():
        positions.setdefault((step.key, step.rejected_results), []).append(position)
    found: list[RepeatedStep] = []
    # A machine that is stuck has closed its open steps, so we take them from the journal.
    ended = {event.key for event in journal if event.kind in {"step", "stopped"}}
    repeatable = [position for position in begun if position not in ended]
    repeatable += [*machine._requests.repeatable_steps.positions(), held_position]
    for position in dict.fromkeys(repeatable):
        if position not in begun or machine._requests.is_stopping(position):
            continue
        step = begun[position]
        if not _has_result(step, outcomes.get(position), machine.values):
            found.append(RepeatedStep(step, positions[step.key, step.rejected_results]))
    return found


def _has_result(step: DurableStep, outcome: str | None, values: Values) -> bool:
    with suppress(Undecodable):
        return outcome is not None and has_returned(step, values.loads_exit(outcome))
    return False


@final
class StepChecker:
    """Checks the repeated steps of all runs.

    Attributes:
        senders: Maps the id of each message that such a step sends again, as it is stored, to its
            run. `actor_checking` decodes the replies.
    """

    def __init__(self, engine: Engine, store: Store | None, values: Values) -> None:
        self.senders: Final[dict[str, str]] = {}
        self._engine = engine
        self._store = engine.default_store or store  # has the checkpoints
        self._values = values
        self._unreachable: set[TransactionStep] = set()

    async def check(self, run: str, snapshot: RunSnapshot, repeated: RepeatedStep) -> None:
        """Raise `RunStuck` if the step could not use what it has stored."""
        step = repeated.step
        self.senders[as_key(_message_id(step))] = run
        reason = await self._problem_of_checkpoints(run, snapshot, repeated)
        reason = reason or await self._problem_of_record(step)
        if reason:
            raise RunStuck(run, f"the step `{step.outline}` cannot continue: {reason}")

    async def _problem_of_checkpoints(
        self, run: str, snapshot: RunSnapshot, repeated: RepeatedStep
    ) -> str:
        if self._store is None:
            return ""
        read = self._store.database.read
        step = repeated.step
        name = snapshot.checkpoint_prefix + run
        stored = await read(
            partial(checkpoints.list_of_steps, name, repeated.positions, snapshot.checkpoints_since)
        )
        if stored and step.has_other_digest:
            stop = stop_at_other_digest(step)
            resumed = partial(checkpoints.read_body, name, checkpoints.RESUMED_STOPS, stop)
            if await read(resumed) is None:
                return OTHER_DIGEST
        if stored and not step.rules.hides_values_in_texts:
            LOG.warning(_MAY_WRITE_TEXTS, quoted(run), step.outline)
        paths = {listed.path for _, listed in stored}
        for work, listed in stored:
            if listed.within in paths or work != step.record_name(work.partition("+")[0]):
                continue
            body = await read(partial(checkpoints.read_body, name, work, listed.path))
            refused = None if body is None else self._values.why_unreadable(body)
            if refused is not None:
                return f"its checkpoint {quoted(listed.name)} cannot be read: {refused.text()}"
        return ""

    async def _problem_of_record(self, step: DurableStep) -> str:
        function = getattr(step.operation, "function", None)
        if not isinstance(function, TransactionStep) or function in self._unreachable:
            return ""
        journal = await self._engine.journal_name()
        key = RecordKey(as_key(step.key), *origin_of(step.key))
        try:
            async with asyncio.timeout(_SECONDS_FOR_RECORD):
                record = await function.read_record(journal, key)
        except Exception as error:  # each driver has its own errors, whose texts may have a URL
            self._unreachable.add(function)
            text = "check: not checked: the committed results of %s, because reading them raises %s"
            LOG.warning(text, function.__name__, type(error).__name__)
            return ""
        if record is None or record.result is None:
            return ""
        refused = self._values.why_unreadable(record.result)
        if refused is None:
            return ""
        return f"it has committed, but its result cannot be read: {refused.text()}"


def _message_id(step: DurableStep) -> str:
    operation = step.operation
    options = getattr(operation, "options", None) if class_of(operation) in {Ask, Tell} else None
    return step.key if options is None or not options.id else str(options.id)
