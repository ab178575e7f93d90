"""`Runs`: the verbs that `system.runs` and `Durable` have in common."""

from collections.abc import AsyncGenerator
from typing import Any, Protocol

from effactor.programs._again import Again
from effactor.programs._program import Program
from effactor_interpreters.runtime.system.run_status import ProgressEntry, RunStatus


class Runs(Protocol):
    """Starts workflows under ids that you choose, and signals, cancels and follows them by id.

    `system.runs` keeps its runs in memory, live or in the simulator, and a `Durable` keeps them in
    a database. Give your service a `Runs`, and it works with both::

        async def cancel_ride(runs: Runs, ride_id: str, reason: str) -> None:
            await runs.signal(ride_id, "cancel", reason)

    An id is a printable string of 1 to 1,000 bytes. Each method raises `TypeError` or `ValueError`
    for any other id. The methods of `Durable` describe what is special about durable runs.

    These further rules hold for the runs in memory:

    - `start` compares the workflows and arguments of two calls also inside a `handle`. It compares
      any other programs with `==`, and also the parts of arguments that cannot be stored. An `==`
      that raises means "different". Of an object without `__eq__` in `provide`, only the class
      counts.
    - A system remembers the latest 10,000 ended runs with a chosen id, and as many for which
      `free_start` has made the id. For an older id, `result` raises `LookupError`, and `start` runs
      the workflow again.
    - An ended run keeps its result or its error. It holds an argument without `__eq__`, such as a
      session, only weakly, if the argument's class allows that.
    - A run keeps the latest 16 MiB of its progress log, and all ended runs together keep 64 MiB. An
      entry counts as its encoded value and 200 bytes. Beyond the second bound, the runs that have
      ended first lose their entries, except for the last one if that has at most 1 KiB.
    - A run keeps 10,000 unread signals. Beyond that, `signal` raises `MailboxFull`. A signal that
      is unread when its run ends is a dead letter.
    - A run remembers the keys of its latest 10,000 signals. A repetition of an older signal counts
      as a new signal.
    - If a signal for the run and one from `ActorSystem.signal` are both waiting, the run receives
      the older one first.
    """

    async def start(self, program: Program[Any, Any], *, id: str) -> None:  # noqa: A002
        """Start a run in the background, unless the same call already has this id.

        Args:
            program: In memory, any program that `ActorSystem.run_free` takes.
            id: A name that you choose for the run, such as the id of an order.

        Raises:
            ValueError: If the id is in use for another workflow, or for other arguments. In memory,
                a program that is more than a call and its `handle` is compared with `==`.
            ActorStopped: In memory, if the system is shutting down.
        """
        ...

    async def run[A](self, program: Program[A | Again, Any], *, id: str) -> A:  # noqa: A002
        """Call `start`, and then `result`.

        Args:
            program: The program, as for `start`.
            id: The id of the run.

        Returns:
            What the workflow has returned.
        """
        ...

    async def signal(
        self,
        id: str,  # noqa: A002
        name: str,
        value: object = None,
        *,
        key: str | None = None,
    ) -> None:
        """Send a signal to one run. It waits there until the run calls `free_wait_for_signal`.

        Args:
            id: The id of the run. A child run does not get the signals of its parent.
            name: The name that the workflow passes to `free_wait_for_signal`.
            value: What `free_wait_for_signal` returns.
            key: An idempotency key. A second signal to this id with the same key and name succeeds
                and does nothing, even after the run has ended. A signal that a wait sets aside for
                its type frees its key. A run in memory remembers its latest 10,000 keys.

        Raises:
            LookupError: If there is no run with this id, or the run has ended.
            ValueError: If a signal of another name has used *key*.
            MailboxFull: If a run in memory has 10,000 unread signals.
        """
        ...

    async def cancel(self, id: str) -> bool:  # noqa: A002
        """Interrupt a run, and let it clean up. To wait for its cleanups, call `result`.

        Args:
            id: The id of the run.

        Returns:
            False if the run had already ended.

        Raises:
            LookupError: If there is no run with this id.
        """
        ...

    async def result(self, id: str) -> Any:  # noqa: A002
        """Wait until a run ends. If your task is cancelled while it waits, the run continues.

        Args:
            id: The id of the run.

        Returns:
            What the workflow has returned. If the run has failed, its error is raised instead; an
            error that is not an exception is wrapped in `Failed`.

        Raises:
            RunCancelled: If the run was cancelled, or a shutdown has interrupted it in memory.
            Deadlock: In memory, if a handler calls this, and the run waits for the handler's actor.
            LookupError: If there is no run with this id.
        """
        ...

    async def status(self, id: str) -> RunStatus:  # noqa: A002
        """Look up how a run is doing, without waiting for it: `(await runs.status(id)).state`.

        Args:
            id: The id of the run.

        Returns:
            A `RunStatus`. Its `state` is "running", "succeeded", "failed" or "cancelled", and that
            of a durable run can also be "stuck". It also has the run's latest progress, and says
            what the run waits for, or why it has failed.

        Raises:
            LookupError: If there is no run with this id.
        """
        ...

    def read_progress(self, id: str, *, after: int = 0) -> AsyncGenerator[ProgressEntry]:  # noqa: A002
        """Follow the progress that a run reports with `free_progress` and `step_progress`.

        The loop first gets the entries that are kept, and then waits for new ones. It ends when the
        run has succeeded, and otherwise raises the same error as `result`, after the last entry. It
        continues if the workflow returns `Again`. A reader delays no run, and may leave the loop at
        any time.

        Args:
            id: The id of the run. A child run reports its progress under its own id.
            after: To continue after a disconnect, the `number` of the last entry that you have.
                With 0, you begin at the oldest entry that is kept.

        Returns:
            An async iterator with a `ProgressEntry` for each reported value.

        Raises:
            LookupError: From the loop, if there is no run with this id, the run has no entry
                *after* yet, or the entries that follow *after* were deleted.
            Deadlock: From the loop in memory, as for `result`.
        """
        ...
