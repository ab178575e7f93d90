"""`Judge`: holds back the exceptions that a program does not catch, before anything unwinds.

An exception first unwinds the run itself, for as long as that passes no finalizer and no group. So
the usual `try` and `refine` cost nothing. At such a place, the judge looks ahead. If a do-block is
in the way, it asks a replayed copy of the run.

Invariants:

* Whatever would catch an exception under `run_free` catches it here.
* `raise` never ends a run. An exception that is caught and raised again is held back like a new
  one, unless an operator has let it go. So is a group of exceptions.
* Each `fail` of an operator lets one exception go. A bug in the cleanup is held back again.
* Nothing is held back at a settled event. There the comparison with the journal decides.

An operator may cancel or fail a run at an exception, and a fix may then remove that exception while
the finalizers still run. So the judge counts *points* in each reaction: where something begins,
where a finalizer is entered or left, where a branch ends, and where it rules. It stores at which
one the run began to unwind, and fixed code unwinds from the same one. Each branch has a count of
its own, because a fix changes how the branches take turns. The comparison with the journal checks
the result.

Rejected:

* Deciding when the exception has left the program. By then, permits are returned and refunds made.
* Reading `except` clauses from the bytecode, and letting only named classes count. Then
  `except Exception: pass` stops a run that passes each test.
* Letting only `refine` declare. `except CardDeclined` would work in tests, and stop in production.
* Letting an exception pass once it was caught. Then `except: alert; raise` makes a bug final.
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, Protocol, cast, final

from effactor.actors._errors import HandlerFailed
from effactor_interpreters.fibers.catching import is_caught, is_undeclared
from effactor_interpreters.fibers.outcomes import FAILURE, Interruption

if TYPE_CHECKING:
    from collections.abc import Iterator

    from effactor_interpreters.durable.events import JournalEvent
    from effactor_interpreters.durable.journal_comparison import ReactionRecorder
    from effactor_interpreters.fibers.durable_branches import Ruling
    from effactor_interpreters.fibers.fiber import Fiber

_MARK: Final = "__effactor_judged__"
"""The attribute of an exception that holds its `_Mark`. Only a judge sets and reads it."""

_NUMBERS: Final = count()

_Standing = Literal["foreseen", "caught", "raised again", "let go"]
"""What is known of an exception: that a block ahead catches it; that the program has caught it, and
perhaps raised it again since; or that an operator has let it unwind the run."""


class _Mark(NamedTuple):
    """The standing of an exception in one run. The exception may be a constant that runs share."""

    judge: int
    standing: _Standing
    event: int  # at which it has first got a standing


class Uncaught(NamedTuple):
    """An exception that nothing catches.

    Attributes:
        fiber: In which it is about to unwind.
        retry_position: If it comes from the last attempt of a `retry`, by `on` or `or_defect`,
            where that has ended; otherwise empty.
    """

    error: BaseException
    fiber: Fiber
    retry_position: str

    @property
    def is_interruptible(self) -> bool:
        """Whether a cancellation would reach its place. It reaches no finalizer."""
        fibers = list(_ancestors(self.fiber))
        return not fibers[-1].interrupted and not any(fiber.masked for fiber in fibers)


class Question(NamedTuple):
    """What a copy of a run is to find out: whether its program catches an exception.

    Attributes:
        event: The number of the event in whose reaction that is raised.
        answers: Those to the earlier questions of that reaction.
    """

    event: int
    answers: list[bool]


class JudgedRun(Protocol):
    """The machine of a run, as its judge sees it."""

    def ask_copy(self, question: Question) -> bool:
        """Replay a copy up to the present exception, and tell whether its program catches that."""
        ...

    def hold(self, uncaught: Uncaught) -> bool:
        """Make the run stuck; return False if the exception is to unwind it instead."""
        ...

    def dumps_exception(self, error: BaseException) -> str:
        """Encode an exception, or else a substitute for it."""
        ...

    def loads_exception(self, body: str) -> BaseException:
        """Decode an exception, or else a substitute for it."""
        ...


@final
class Judge:
    """The `ErrorJudge` of one machine.

    Attributes:
        answer: In a copy, that to its question; None until it has come that far.
        first_raised: The first exception that has come before it in this reaction, or None.
    """

    def __init__(
        self, run: JudgedRun, recorder: ReactionRecorder, question: Question | None
    ) -> None:
        """Only a copy has a *question*."""
        self.answer: bool | None = None
        self.first_raised: BaseException | None = None
        self._run = run
        self._recorder = recorder
        self._question = question
        self._number = next(_NUMBERS)
        self._event = 0
        self._is_settled = False
        self._answers: list[bool] = []  # of copies, in this reaction
        self._retry_positions: dict[int, str] = {}  # by the id of a defect of this reaction
        self._points: dict[str, int] = {}  # that each branch has passed in this reaction
        self._is_unwinding = False  # by the verb of an operator, in this reaction
        self._failed = 0  # exceptions of this reaction that `fail` has let go
        self._is_holding = False

    def begin_reaction(self, event: JournalEvent) -> None:
        """Learn of the next event."""
        self.first_raised = None
        self._event = event.number
        self._is_settled = event.is_settled
        self._answers.clear()
        self._retry_positions.clear()
        self._points.clear()
        self._failed = 0
        self._is_unwinding = False

    # ------------------------------------------------------------ the standing of an exception

    def _mark_of(self, error: BaseException) -> _Mark | None:
        mark: _Mark | None = vars(error).get(_MARK)
        return mark if mark is not None and mark.judge == self._number else None

    def _standing_of(self, error: BaseException) -> _Standing | None:
        mark = self._mark_of(error)
        return None if mark is None else mark.standing

    def _set_standing(self, error: BaseException, standing: _Standing) -> None:
        mark = self._mark_of(error) or _Mark(self._number, standing, self._event)
        # Not `setattr`, which an exception that is a frozen dataclass refuses.
        vars(error)[_MARK] = mark._replace(standing=standing)

    def is_known(self, error: BaseException) -> bool:
        """Tell whether the program has caught an exception, or is known to catch it."""
        return self._mark_of(error) is not None

    def was_caught_earlier(self, error: BaseException) -> bool:
        """Tell whether the program has taken steps since it caught an exception, or its cause."""
        marks = (self._mark_of(each) for each in (error, error.__cause__) if each is not None)
        return any(
            mark is not None and mark.standing != "foreseen" and mark.event < self._event
            for mark in marks
        )

    def let_go(self, error: object) -> None:
        """Learn that an operator has decided, here or in a child, that an error unwinds the run."""
        if isinstance(error, BaseException):
            self._set_standing(error, "let go")
        if isinstance(error, HandlerFailed):  # a flow fails with its cause
            self._set_standing(error.cause, "let go")

    def _is_let_go(self, error: BaseException) -> bool:
        if self._standing_of(error) == "let go":
            return True
        if isinstance(error, BaseExceptionGroup):
            group = cast("BaseExceptionGroup[BaseException]", error)
            return all(map(self._is_let_go, group.exceptions))
        return False

    # ------------------------------------------------------------ what the fibers report

    def caught(self, error: object) -> None:
        """Learn that the program has caught an error."""
        if isinstance(error, BaseException) and self._standing_of(error) != "let go":
            self._set_standing(error, "caught")

    def raised(self, error: BaseException) -> None:
        """Learn that code has raised an exception, perhaps one that it has caught before."""
        if self._standing_of(error) == "caught":
            self._set_standing(error, "raised again")

    def made_defect(self, defect: BaseException, position: str) -> None:
        """Learn of a defect of `or_defect` or `retry`. It is held back although it was caught."""
        vars(defect).pop(_MARK, None)
        self._retry_positions[id(defect)] = position

    def repeats_attempt(self, position: str) -> bool:
        """Tell whether an operator has granted one more attempt to the `retry` that ends here."""
        used = self._recorder.found.granted_retries
        if position not in self._recorder.stored.granted_retries or position in used:
            return False
        used.append(position)
        return True

    def pass_point(self, fiber: Fiber) -> None:
        """Count a point. If earlier code has begun to unwind here, raise what has unwound that."""
        if not self._comes_to_unwinding(fiber):
            return
        self._is_unwinding = True
        body = self._recorder.found.unwound_by
        if not body:
            _interrupt(fiber)
            raise Interruption
        error = self._run.loads_exception(body)
        self._failed += 1
        self.let_go(error)
        raise error

    def _comes_to_unwinding(self, fiber: Fiber) -> bool:
        path = _path_of(fiber)
        points = self._points[path] = self._points.get(path, 0) + 1
        reaction = self._recorder.found
        is_stored = points == reaction.unwound_at and path == reaction.unwound_in
        return is_stored and not self._is_unwinding

    def rule(self, fiber: Fiber, kind: int, error: object) -> Ruling:
        """Decide about a failure or defect that is about to start a finalizer, or end a branch."""
        if self._is_holding:
            return "hold"
        reaction = self._recorder.found
        # A stored point without an exception is that of a cancellation.
        if self._comes_to_unwinding(fiber) and not reaction.unwound_by:
            return self._replace_by_interrupt(fiber)
        if not is_undeclared(kind, error):
            return "pass"
        assert isinstance(error, BaseException)
        # To `fail` with an exception that was caught declares it.
        is_declared = kind == FAILURE and self._standing_of(error) == "caught"
        if is_declared or self._is_let_go(error):
            return "pass"
        if self.first_raised is None and self._standing_of(error) != "foreseen":
            self.first_raised = error
        # Only an operator's verb needs to know which exception it was that has stopped the run.
        if self._is_settled and not reaction.interrupts and not reaction.raises:
            self._set_standing(error, "foreseen")
            return "pass"
        will_be_caught = self._will_be_caught(fiber, kind, error)
        if self.answer is not None:
            self._is_holding = True  # this copy is spoiled
            return "hold"
        return "pass" if will_be_caught else self.rule_on_uncaught(fiber, error)

    def rule_on_uncaught(self, fiber: Fiber, error: BaseException) -> Ruling:
        """Hold an exception back, unless an operator has said what becomes of it."""
        reaction = self._recorder.found
        uncaught = Uncaught(error, fiber, self._retry_positions.get(id(error), ""))
        if reaction.interrupts and uncaught.is_interruptible:
            self._store_point(fiber, "")
            return self._replace_by_interrupt(fiber)
        self._failed += 1
        if not self._is_settled and self._failed > reaction.raises:
            if self._run.hold(uncaught):
                self._is_holding = True
                return "hold"
            # An observer has answered `fail`. A replay must find that as it finds an operator's.
            reaction.raises += 1
        self._store_point(fiber, self._run.dumps_exception(error))
        self._is_unwinding = True
        self.let_go(error)
        return "pass"

    def _store_point(self, fiber: Fiber, exception: str) -> None:
        reaction = self._recorder.found
        # The exception of a tell comes before the first point, and does not depend on the code.
        if self._points and not self._is_settled and not self._is_unwinding:
            reaction.unwound_in = _path_of(fiber)
            reaction.unwound_at = self._points[reaction.unwound_in]
            reaction.unwound_by = exception

    def _replace_by_interrupt(self, fiber: Fiber) -> Ruling:
        self._is_unwinding = True
        _interrupt(fiber)
        return "interrupt"

    def _will_be_caught(self, fiber: Fiber, kind: int, error: BaseException) -> bool:
        answer = is_caught(fiber, kind, error, may_spoil=False)
        if answer is not None:
            return answer
        # An exception may pass many finalizers on its way, and each question costs a replay.
        if self._standing_of(error) == "foreseen":
            return True
        question = self._question
        if question is None or question.event != self._event:
            # Only a throw into the do-block can tell, and that would spoil this machine.
            answer = self._run.ask_copy(Question(self._event, list(self._answers)))
        elif len(self._answers) < len(question.answers):
            # This is the copy, at a question that an earlier copy has answered.
            answer = question.answers[len(self._answers)]
        else:
            # This is the copy, at its own question. It is closed afterwards, so it may be spoiled.
            answer = bool(is_caught(fiber, kind, error, may_spoil=True))
            self.answer = answer
        self._answers.append(answer)
        if answer:
            self._set_standing(error, "foreseen")
        return answer


def _path_of(fiber: Fiber) -> str:
    assert fiber.branch is not None
    return fiber.branch.path


def _interrupt(fiber: Fiber) -> None:
    *_, root = _ancestors(fiber)
    root.interrupt()
    fiber.interrupt()  # the interrupt of the program reaches a fork only later


def _ancestors(fiber: Fiber) -> Iterator[Fiber]:
    """Yield a fiber and all around it. The last is that of the whole program."""
    yield fiber
    while fiber.parent is not None:
        fiber = fiber.parent
        yield fiber
