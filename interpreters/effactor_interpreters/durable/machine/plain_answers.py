"""Make a run stuck if a function of `Durable(handlers=handle(...))` returns no program.

A replay calls such a handler again. If it has called a client to get its *plain answer*, each
replay would repeat that call, and nobody would notice it before the first deploy.

The event at which the run is stuck stores a name for the handler's call, such as "Charge 2" for the
second `Charge` since that event. A replay raises the refusal in place of that call. `resume`
removes the name. After `cancel` or `fail` it stays, so that replays of the cleanup skip the call.

Invariants:

* Only `resume` repeats a call that has made a run stuck. So fixed code needs a `resume` too.
* A settled event still gets its plain answers, because version 0.3 has allowed them. Only `check`
  refuses those.
* A machine that has stopped calls no handler, although its other branches run until they wait.
* Neither the store nor an error has the answer.

Rejected:

* Storing the answer. It may be a secret, such as an API key.
* Making the call a step. That would move the positions and keys of unfinished runs.
"""

from collections.abc import Callable
from functools import partial
from types import CoroutineType
from typing import Any, Final, Protocol, final

from effactor._internal.quoting import class_of
from effactor.programs._effects import Table, perform
from effactor.programs._errors import RunStuck
from effactor.programs._program import AnyProgram, Handle, Program
from effactor.programs._services import Provided
from effactor_interpreters.durable.machine.journal_comparison import ReactionRecorder
from effactor_interpreters.durable.records.events import JournalEvent, Reaction
from effactor_interpreters.fibers.outcomes import WorkflowRefused

RETURN_A_PROGRAM: Final = (
    "let the handler return free_call(function, ...) to act, or pure(value) for a constant"
)


@final
class PlainAnswerInCheck(RunStuck):
    """Raised internally when `check` meets a plain answer. It must then replay no further run."""


class HandledRun(Protocol):
    """The part of the run's `Machine` that `HandlerGuard` uses."""

    event: JournalEvent

    @property
    def run(self) -> str: ...

    @property
    def has_stopped(self) -> bool: ...

    def stop(self, problem: RunStuck) -> None: ...


@final
class HandlerGuard:
    """Calls the handlers that wrap one run, and refuses their plain answers."""

    def __init__(self, run: HandledRun, recorder: ReactionRecorder, *, is_check: bool) -> None:
        self._run = run
        self._recorder = recorder
        self._is_check = is_check
        # For the current event: the number of calls by class name, and the refusal of each call.
        self._counts: dict[str, int] = {}
        self._refusals: dict[str, WorkflowRefused] = {}

    def wrap(self, program: AnyProgram, handlers: Table) -> AnyProgram:
        """Return the program that a run of *program* executes."""
        if not handlers:
            return program
        # A service is a plain answer too, but `provide` runs no code of the user to get it.
        guarded = tuple(
            (cls, function if isinstance(function, Provided) else partial(self._call, function))
            for cls, function in handlers
        )
        return Handle(program, guarded)

    def begin_reaction(self) -> None:
        self._counts.clear()
        self._refusals.clear()

    def call_refused_by(self, error: BaseException) -> str:
        """Return the name of the handler's call that *error* refuses, or "" for another error."""
        return next((call for call, refusal in self._refusals.items() if refusal is error), "")

    def _call(self, handler: Callable[[Any], Any], effect: object) -> object:
        run = self._run
        if run.has_stopped:
            return _unanswered(effect)
        name = class_of(effect).__name__
        self._counts[name] = self._counts.get(name, 0) + 1
        call = f"{name} {self._counts[name]}"
        if call in self._recorder.stored.plain_answers:
            raise self._refusal(call, name)

        answer = handler(effect)
        if not _is_plain(answer):
            return answer
        if self._is_check:
            reason = f"{_cause(name)}; {RETURN_A_PROGRAM}; the check has replayed no further run"
            run.stop(PlainAnswerInCheck(run.run, reason))
            return _unanswered(effect)
        if run.event.is_settled:
            return answer

        del answer  # error trackers record the variables of a traceback
        reaction = Reaction.loads(run.event.reaction)
        reaction.plain_answers.append(call)
        run.event = run.event._replace(reaction=reaction.dumps())
        raise self._refusal(call, name)

    def _refusal(self, call: str, name: str) -> WorkflowRefused:
        self._recorder.found.plain_answers.append(call)
        self._refusals[call] = WorkflowRefused(_cause(name))
        return self._refusals[call]


def _is_plain(answer: object) -> bool:
    # The fiber has its own error for a coroutine, which has not acted yet.
    return not isinstance(answer, Program | CoroutineType)


def _cause(name: str) -> str:
    return (
        f"its handler of {name} has returned no program, and each replay would call that "
        "handler again"
    )


def _unanswered(effect: Any) -> AnyProgram:
    """Return a program that passes *effect* on to the machine, which has stopped answering."""
    request: AnyProgram = perform(effect)
    return request
