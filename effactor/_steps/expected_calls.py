"""`ExpectedCalls`: the stored calls that one execution of a step's code has yet to reach."""

from collections import OrderedDict
from collections.abc import Collection, Container, Iterable
from typing import Final, final

from effactor._steps.checkpoints import CheckpointId, agent_run_of

# The `CheckpointId.scope` of all agent runs. No real scope has this path.
_AGENT_RUNS: Final = "/"


def agent_run_as_call(mark: CheckpointId) -> CheckpointId:
    """Describe the agent run of *mark* like a checkpoint that is named after the tool."""
    return mark._replace(path=agent_run_of(mark), scope=_AGENT_RUNS)


def is_agent_run(call: CheckpointId) -> bool:
    return call.scope == _AGENT_RUNS


@final
class ExpectedCalls:
    """The unreached checkpoints by their scope and name, and the tasks that wait for them.

    An agent run is expected only if it has begun a tool call. Otherwise it has changed nothing.

    Attributes:
        waiting: The tasks whose new calls wait, in the order of their arrival.
        polls_of_exceptions: How often the checkpoints that wait to raise an exception have polled
            without seeing progress.
    """

    def __init__(self, stored: Iterable[CheckpointId], reached: Container[str]) -> None:
        self.waiting: Final[dict[object, None]] = {}
        self.polls_of_exceptions = 0
        # The unreached paths, in the order in which they were stored, and each stored path's index.
        self._unreached: OrderedDict[str, None] = OrderedDict()
        self._indexes: dict[str, int] = {}
        self._paths: dict[tuple[str, str], set[str]] = {}
        # By the path of a checkpoint, the checkpoints that began while its exception was handled.
        # By the path of an agent run, its marks.
        self._dependents: dict[str, list[CheckpointId]] = {}
        # The tasks that have reached a call of an earlier attempt, by the call's identity.
        self._callers: dict[str, set[object]] = {}
        for each in stored:
            run = agent_run_of(each)
            call = agent_run_as_call(each) if run else each
            self._indexes.setdefault(call.path, len(self._indexes))
            if call.path in reached:
                continue
            self._unreached[call.path] = None
            self._paths.setdefault((call.scope, call.name), set()).add(call.path)
            if run or call.handles:
                self._dependents.setdefault(run or call.handles, []).append(call)

    def like(self, call: CheckpointId) -> Collection[str]:
        """Return the paths of the unreached calls that have the scope and the name of *call*."""
        return self._paths.get((call.scope, call.name), ())

    def has_earlier_call(self, call: CheckpointId) -> bool:
        """Return whether an unreached call was stored before *call*.

        If *call* itself is not stored, each unreached call counts as earlier.
        """
        first = next(iter(self._unreached), None)
        index = self._indexes.get(call.path, len(self._indexes))
        return first is not None and self._indexes[first] < index

    def remove(self, call: CheckpointId) -> None:
        self._paths.get((call.scope, call.name), set()).discard(call.path)
        self._unreached.pop(call.path, None)

    def take_dependents_of(self, path: str) -> list[CheckpointId]:
        """Return, once, the calls that we stop expecting with the success or the run at *path*."""
        return self._dependents.pop(path, [])

    def add_caller(self, identity: str, task: object) -> None:
        self._callers.setdefault(identity, set()).add(task)

    def has_other_caller(self, identity: str, task: object) -> bool:
        """Return whether another task has reached an equal call of an earlier attempt."""
        return any(caller is not task for caller in self._callers.get(identity, ()))
