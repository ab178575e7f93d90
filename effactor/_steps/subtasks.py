"""The ids of the tasks that a step sends to agents, which stay the same when it is retried."""

from typing import (
    final,
    override,
)

from effactor._steps.checkpoints import CheckpointId
from effactor._steps.running_calls import current_call
from effactor._steps.scopes import KeyScope


@final
class SubtaskId(str):  # noqa: SLOT000 - a subclass of `str` can have no slots with values
    """The message id of a subtask (a `Task` that a step sends to an agent), with extra data.

    It is pickled as a plain string, so other processes do not get the extra data.

    Attributes:
        subject: The digest of the subtask's receiver and input.
        sender: The scope that sent the subtask.
        order_check: Two agents that differ only in their constructor arguments could swap ids when
            the step is repeated. This checkpoint stores the receiver's id, to detect a swap. None
            if the agent has no arguments, or if checkpoints are not stored.
        exact_subject: If *subject* is a `CoarseDigest` and checkpoints are stored, the exact one.
    """

    subject: str
    sender: KeyScope
    order_check: CheckpointId | None = None
    exact_subject: str = ""

    @staticmethod
    def of(text: str, subject: str, sender: KeyScope) -> SubtaskId:
        made = SubtaskId(text)
        made.subject = subject
        made.sender = sender
        return made

    @override
    def __reduce__(self) -> tuple[type[str], tuple[str]]:
        return str, (str(self),)


type SubtaskKeys = dict[tuple[KeyScope, str], list[str]]
"""The idempotency keys of tasks that were sent to agents, in sending order. They are grouped by the
sender's scope and by a digest of the task's receiver and input.
"""


@final
class RetriedSubtasks:
    """Ensures that a retried function sends its agent tasks with the same keys in each attempt."""

    def __init__(self, scope: KeyScope, of_all_attempts: SubtaskKeys, *, is_one_step: bool) -> None:
        """Start a new attempt of the `retry` that runs in *scope*.

        *is_one_step* is true if the `retry` repeats nothing but this one function call.
        """
        self._scope = scope
        self._is_one_step = is_one_step
        self._outer = retried_subtasks()
        self._of_all_attempts = of_all_attempts
        self._counts: dict[tuple[KeyScope, str], int] = {}

    def next_key(self, scope: KeyScope, subject: str) -> str:
        """Return the next subtask's key, reusing an earlier attempt's key if there is one.

        *subject* is a digest of the subtask's receiver and input.
        """
        # Whether this `retry` is responsible for keeping the subtask's key the same in all
        # attempts. If it is responsible but cannot do so, we raise below. It is not responsible
        # inside a nested `new_attempt()` block (as in an agent with `retries`), which manages its
        # own keys.
        needs_keys = scope.work is self._scope.work and scope.attempt is self._scope.attempt
        if needs_keys and scope.is_stored and not (self._is_one_step and scope is self._scope):
            raise TypeError(
                "retry: in a durable run, a retry repeats one subtask with one key, but this one "
                "has other steps too, or a checkpoint around the subtask; put the retry directly "
                "around the subtask, or set retries in the agent's class"
            )
        keys = self._of_all_attempts.setdefault((scope, subject), [])
        count = self._counts.get((scope, subject), 0)
        self._counts[scope, subject] = count + 1
        if count < len(keys):
            return keys[count]
        if self._outer is None:
            keys.append(scope.next_subtask_key(subject))
        else:
            keys.append(self._outer.next_key(scope, subject))
        return keys[count]


def retried_subtasks() -> RetriedSubtasks | None:
    """Return the current `free_call`'s `RetriedSubtasks`, or None outside a retried call."""
    call = current_call.get()
    return None if call is None else call.subtasks
