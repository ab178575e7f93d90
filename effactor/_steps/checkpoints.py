"""The id of a checkpoint, and the interfaces through which an engine stores and checks them."""

from collections.abc import Callable
from typing import (
    TYPE_CHECKING,
    Any,
    Final,
    NamedTuple,
    NoReturn,
    Protocol,
)

from effactor._steps.progress import StepProgress

if TYPE_CHECKING:
    from effactor._steps.scopes import KeyScope
    from effactor.programs._exits import Exit

# The checkpoint that records the start of a tool call has the path `<agent run>/<tool call>`. No
# other checkpoint path contains a slash, so the slash also identifies these checkpoints.
MARK_SEPARATOR: Final = "/"


class CheckpointId(NamedTuple):
    """Identifies one checkpoint within a run.

    Attributes:
        work: The digest of the step or message that contains the checkpoint.
        path: A digest of the checkpoint's name, arguments and occurrence number, and of its
            enclosing scopes.
        within: The `path` of the enclosing checkpoint, or "" if there is none.
        name: The checkpoint's name.
        comes_first: For `FirstCalls`: whether it is the first of its name in every attempt.
        scope: The `path` of the agent run or tool call that makes it, or "" if there is none.
        handles: The `path` of the checkpoint whose exception its caller was handling, or "".
    """

    work: str
    path: str
    within: str
    name: str
    comes_first: bool = False
    scope: str = ""
    handles: str = ""


def agent_run_of(checkpoint: CheckpointId) -> str:
    """Return the path of the agent run if *checkpoint* is a mark, and otherwise ""."""
    return checkpoint.path.rpartition(MARK_SEPARATOR)[0]


class CoarseDigest(NamedTuple):
    """The digest of a value of which keys leave out a part, such as the entries of a `frozendict`.

    Attributes:
        text: The digest as it is in keys. Unequal values may have it too.
        exact: Returns a digest that has those parts as well.
    """

    text: str
    exact: Callable[[], str]


type KeyDigest = str | CoarseDigest


class RepetitionCheck(Protocol):
    """Stops a repeated step before it makes a stored call again under a new key.

    An instance covers the checkpoints of one `KeyScope`. The format of the run chooses the class.
    """

    def describe(self, checkpoint: CheckpointId) -> CheckpointId:
        """Return *checkpoint* with the fields that a later attempt needs for this check."""
        ...

    async def reach(self, checkpoint: CheckpointId, identity: str) -> Exit[Any, Any] | None:
        """Record that this attempt has come to *checkpoint*, and return its stored outcome.

        *identity* is the digest of its name and arguments.
        """
        ...

    async def before_call(self, new: CheckpointId, identity: str, arguments: object) -> None:
        """Return once the function of *new*, which has no stored outcome, may be called."""

    async def before_raising(self, checkpoint: CheckpointId) -> None:
        """Return once *checkpoint* may raise its exception, which could cancel other tasks."""

    def on_succeeded(self, checkpoint: CheckpointId) -> None:
        """Stop expecting the checkpoints that have handled an earlier exception of this one."""

    async def reach_agent_run(self) -> None:
        """Record that this attempt has come to the agent run that has this scope."""

    async def before_tool_call(self, mark: CheckpointId) -> None:
        """Return once the agent run that has this scope may store *mark*, and call its tool."""


class CheckpointRecords(StepProgress, Protocol):
    """Gives one attempt of a durable step access to its stored checkpoints and progress log.

    While the database is unavailable, the methods wait. If the step must not continue, they raise
    `CancelledError`, which an `except Exception` in the step's code does not catch.
    """

    @property
    def has_ended(self) -> bool:
        """Whether this attempt of the step is over, so that no new checkpoint may start."""
        ...

    @property
    def attempt(self) -> int:
        """The number of this attempt, from 1, as returned by `step_attempt()`."""
        ...

    def key_digest(self, value: object) -> KeyDigest:
        """Return a hash of *value* that is the same in every process."""
        ...

    def record_name(self, name: str) -> str:
        """Return the name under which the checkpoint or transaction *name* is stored.

        Suppose that a step succeeds, but the workflow rejects its result and retries it, as in
        polling. The step's checkpoints must then run again instead of returning their old results.
        So each such retry gets different stored names.
        """
        ...

    def for_subtask(self) -> CheckpointRecords | None:
        """Return the checkpoint store for an agent that this step asks, or None if unavailable."""
        ...

    async def number_of(self, call: CheckpointId, group: str) -> int:
        """Return the number that *call* has in every attempt, among the calls of its *group*.

        The calls of a group have the same `CoarseDigest`, and the path of *call* has its exact one.
        """
        ...

    async def load(self, checkpoint: CheckpointId) -> Exit[Any, Any] | None:
        """Return a checkpoint's stored outcome, or None if it has none."""
        ...

    async def store(self, checkpoint: CheckpointId, outcome: Exit[Any, Any]) -> Exit[Any, Any]:
        """Store a checkpoint's outcome, unless it already has one. Return the stored outcome."""
        ...

    async def delete(self, checkpoint: CheckpointId) -> None:
        """Delete a checkpoint's stored outcome."""

    async def confirm(self) -> None:
        """Raise `CancelledError` if the step has ended, or another process has taken it over."""

    async def unreached(self, work: str) -> list[CheckpointId]:
        """Return the checkpoints that earlier attempts stored, but this attempt has not loaded.

        *work* identifies the step or message. Loading a checkpoint also counts as loading all
        checkpoints nested in it.
        """
        ...

    def check_for(self, scope: KeyScope) -> RepetitionCheck | None:
        """Return the check for the checkpoints of *scope*, or None if they need none."""
        ...

    def current_task(self) -> object:
        """Return the asyncio task or the actor whose code is running."""
        ...

    async def flush_progress(self) -> None:
        """Wait until all of the step's progress entries are stored."""

    def refuse_step(self, reason: str) -> NoReturn:
        """Abort the step without storing an outcome, and mark its run as stuck with *reason*."""
        ...
