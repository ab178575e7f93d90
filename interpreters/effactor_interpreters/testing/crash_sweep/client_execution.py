"""`ClientExecution`: a trial of a client, which begins again in each process."""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING, Any, Final, TypeVar, final

from typing_extensions import override

from effactor._quoting import quoted
from effactor.errors import RunStuck
from effactor.programs._exits import Died
from effactor_interpreters.testing.crash_sweep.crash_and_restart import RESTART_SECONDS, Execution
from effactor_interpreters.testing.crash_sweep.history import TrialHistory
from effactor_interpreters.testing.crash_sweep.points import PointCounter
from effactor_interpreters.testing.crash_sweep.trials import AFTER, BEFORE, RunMoment

if TYPE_CHECKING:
    from collections.abc import Iterator
    from contextlib import ExitStack

    from effactor.programs._exits import Exit
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.testing.crash_sweep.points import PassedPoint
    from effactor_interpreters.testing.crash_sweep.processes import PendingTransaction
    from effactor_interpreters.testing.crash_sweep.subject import Client, Release, Subject
    from effactor_interpreters.testing.crash_sweep.trials import ClientTrial

A = TypeVar("A")

_LONGEST_DELAY: Final = 0.01  # seconds; one run can then make whole steps while another waits


@final
class ClientExecution(Execution):
    """One trial.

    Attributes:
        trial: What is to happen.
        moments: The points at which a crash makes a difference, if the trial has no crash.
    """

    def __init__(
        self, subject: Subject, trial: ClientTrial, dead: ExitStack, client: Client
    ) -> None:
        """*dead* is given what closes a dead process."""
        super().__init__(subject, TrialHistory(trial.lost, self._draw_delay), dead)
        self.trial: Final = trial
        self.moments: list[RunMoment] = []
        self._client = client
        self._delays = Random(self._seed())
        self._counter = self._new_counter()
        self._exits: dict[str, Exit[Any, Any]] = {}
        self._has_client_failed = False

    @property
    def transactions(self) -> int:
        """How many the last process has made."""
        return self._counter.moment.transaction

    @override
    def token(self) -> str:
        return self.trial.token()

    @override
    def missed(self) -> str | None:
        if self.trial.lost is not None and self.history.lost is None:
            return "lost answer"
        return "crash" if len(self.crashes) < len(self.trial.crashes) else None

    # ------------------------------------------------------------ processes

    @override
    def _seed(self) -> int:
        # Later crashes do not count, so a trial repeats the one from which it was derived.
        so_far = self.trial._replace(crashes=self.trial.crashes[: len(self.crashes)], lost=None)
        return Random(so_far.token()).getrandbits(32)

    def _new_counter(self) -> PointCounter:
        next_crash = self.trial.crashes[len(self.crashes) :][:1]
        planned = [crash.moment for crash in next_crash]
        return PointCounter(self, planned, lists=not self.trial.crashes and self.trial.lost is None)

    def _draw_delay(self) -> float:
        return round(_LONGEST_DELAY * self._delays.random(), 4)  # so that a trace has short times

    @override
    def _prepare(self, release: Release) -> None:
        if self.crashes:
            self._delays = Random(self._seed())
            self._counter = self._new_counter()
            downtime = self.trial.crashes[len(self.crashes) - 1].downtime
            self._latest.process.virtual_clock.skip(downtime + RESTART_SECONDS)

    @override
    async def _perform(self, release: Release) -> None:
        try:
            await self._client(self._latest.durable)
        except Exception as error:
            # A stuck run is the likelier cause: for example, it has not started its children.
            for status in await self._latest.durable.runs("stuck", limit=1):
                raise RunStuck(status.id, status.reason) from error
            self._has_client_failed = True
            raise
        self._exits = await self._exits_of_all_runs()

    @override
    async def _verify(self, system: ActorSystem) -> None:
        if not self._exits:
            raise AssertionError("there is no run; let the client await durable.start(...)")
        self.history.check_no_success_after_fail(self._exits)
        for run, outcome in self._exits.items():
            if self._subject.check is None and isinstance(outcome, Died):
                outcome.defect.add_note(f"It has ended the run {quoted(run)}.")
                raise outcome.defect
        await self._subject.verify(self._exits, system)

    @override
    def _way_to_end(self) -> str:
        return "let the client send their signals, and cancel a schedule when it has run enough"

    # ------------------------------------------------------------ what the processes report

    @override
    def transact(self, transaction: PendingTransaction[A]) -> A:
        return self._counter.transact(transaction)

    @override
    def passes(self, point: PassedPoint) -> None:
        if self._counter.is_listing:
            # After a claim and the like, a crash does the same as before the next transaction.
            if point.changes or point.moment.offset != AFTER:
                self.moments.append(point.moment)
        elif (
            self.missed() == "crash"
            and point.moment == self.trial.crashes[len(self.crashes)].moment
        ):
            self._crash(point.text)

    # ------------------------------------------------------------ the story

    @override
    def token_without_crash(self) -> str:
        return self.trial._replace(crashes=(), lost=None).token()

    @override
    def story(self) -> Iterator[str]:
        planned = self.trial.crashes
        for number in range(len(self.crashes)):
            yield from self._story_of_crash(number, planned[number].downtime)
        if not self.crashes and self.trial.lost is None:
            yield "it fails without a crash"
        elif planned and planned[0].moment == RunMoment(1, BEFORE) and len(planned) == 1:
            yield "if the check sees the effects of an earlier trial, reset them with setup="
        yield from self.history.repetitions()
        if self._has_client_failed and self.crashes:
            yield "the client has raised this, when it began again after the crash"
            if isinstance(self.error, LookupError):
                yield "give each signal a key=; a run may also have timed out during the downtime"
