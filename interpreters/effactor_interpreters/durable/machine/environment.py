"""What all runs of one `Durable` share, including the hooks of the crash sweep."""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import TYPE_CHECKING, NamedTuple, Protocol

from effactor_interpreters.durable.performing.metrics import RunMetrics, run_metrics_of
from effactor_interpreters.durable.performing.undelivered import (
    ReportedMessages,
    report_undelivered,
)
from effactor_interpreters.runtime.state.system import System

if TYPE_CHECKING:
    from effactor_interpreters.durable.machine.held_exceptions import (
        RunRaised,
    )
    from effactor_interpreters.durable.machine.own_permits import OwnPermitWarnings
    from effactor_interpreters.durable.machine.state_machine import Machine
    from effactor_interpreters.durable.performing.performer import Performer, StepOutcome
    from effactor_interpreters.durable.records.events import JournalEvent
    from effactor_interpreters.durable.records.inbox_messages import StoredMessage
    from effactor_interpreters.durable.records.programs import Programs
    from effactor_interpreters.durable.records.steps import DurableStep
    from effactor_interpreters.durable.records.warned_runs import WarnedRuns


class RunObserver(Protocol):
    """Hooks that let a crash test watch the SQL engine's runs, and inject faults into them."""

    def on_reaction(self, machine: Machine, event: JournalEvent) -> None:
        """Called after the program has reacted to *event*, and before the event is stored."""

    async def before_step(self, run: str, step: DurableStep) -> None:
        """Called before a step starts. The step waits until this method returns."""

    async def perform(
        self, machine: Machine, step: DurableStep, attempt: Callable[[], Awaitable[StepOutcome]]
    ) -> StepOutcome:
        """Wrap the execution of a step, and return the outcome that the program will see.

        Call *attempt* to really perform the step.
        """
        ...

    def should_fail(self, raised: RunRaised) -> bool:
        """Return True to let an uncaught exception fail the run, instead of making it stuck."""
        ...

    def should_resume(self, raised: RunRaised) -> bool:
        """Return True to resume a run immediately when an uncaught exception makes it stuck.

        The run is resumed in the same transaction that would have stored it as stuck.
        """
        ...


class Environment(NamedTuple):
    """The objects and settings that all runs of one `Durable` share.

    Attributes:
        only: The names of the workflows that this process runs; None for all.
        is_on_temporal: Whether the runs are on Temporal, or on SQL that simulates Temporal.
        encode_step: On Temporal, encodes an operation for another worker, or raises `Unencodable`.
        reported_messages: On Temporal, the messages for inboxes that are dead letters already.
    """

    system: System
    programs: Programs
    performer: Performer
    own_permit_warnings: OwnPermitWarnings
    warned_of_replays: WarnedRuns
    observers: Sequence[RunObserver] = ()
    only: tuple[str, ...] | None = None
    is_on_temporal: bool = False
    encode_step: Callable[[object], str] | None = None
    reported_messages: ReportedMessages | None = None

    def runs(self, program: str) -> bool:
        """Return whether this process runs the workflow named *program*."""
        return self.only is None or program in self.only

    def report_undelivered(self, program: str, run: str, messages: Iterable[StoredMessage]) -> None:
        """Make dead letters of the *messages* for inboxes of *run*."""
        if self.reported_messages is not None:
            messages = self.reported_messages.add_new(messages)
        report_undelivered(self.system, self.programs.values, program, run, messages)

    @property
    def metrics(self) -> RunMetrics:
        return run_metrics_of(self.system)
