"""`Judge`: holds back the exceptions that a program does not catch, before anything unwinds.

An exception first unwinds the run itself, for as long as that passes no finalizer and no group. So
the usual `try` and `refine` cost nothing. At such a place, the judge looks ahead. If a do-block is
in the way, it asks a replayed copy of the run.

Invariants:

* Whatever would catch an exception under `run_free` catches it here.
* What the program has caught is its own, and is never held back. So is an exception that it raises
  `from` such a one.
* Nothing is held back at a settled event. There the comparison with the journal decides.

Rejected:

* Deciding when the exception has left the program. By then, permits are returned and refunds made.
* Reading `except` clauses from the bytecode, and letting only named classes count. Then
  `except Exception: pass` stops a run that passes each test.
* Letting only `refine` declare. `except CardDeclined` would work in tests, and stop in production.
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING, Final, NamedTuple, cast, final

from effactor_interpreters.fibers.catching import is_caught, is_undeclared

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from effactor_interpreters.durable.events import JournalEvent
    from effactor_interpreters.durable.journal_comparison import ReactionRecorder
    from effactor_interpreters.fibers.durable_branches import Ruling
    from effactor_interpreters.fibers.fiber import Fiber

# An exception may be a constant that runs share. So its mark is the number of a judge.
_OWNER_MARK: Final = "__effactor_caught_by__"
_NUMBERS: Final = count()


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


@final
class Judge:
    """The `ErrorJudge` of one machine.

    Attributes:
        answer: In a copy, that to its question; None until it has come that far.
        first_raised: The first exception that has come before it in this reaction, or None.
    """

    def __init__(
        self,
        recorder: ReactionRecorder,
        ask_copy: Callable[[Question], bool],
        hold: Callable[[Uncaught], bool],
        grant: Callable[[Fiber], None],
        question: Question | None,
    ) -> None:
        """*hold* makes the run stuck, unless it returns False. Only a copy has a *question*.

        *grant* learns of the attempt that a `resume` gives to a `retry`.
        """
        self.answer: bool | None = None
        self.first_raised: BaseException | None = None
        self._recorder = recorder
        self._ask_copy = ask_copy
        self._hold = hold
        self._grant = grant
        self._question = question
        self._number = next(_NUMBERS)
        self._event = 0
        self._is_settled = False
        self._answers: list[bool] = []  # of copies, in this reaction
        self._retry_positions: dict[int, str] = {}  # by the id of a defect of this reaction
        self._is_holding = False

    def begin_reaction(self, event: JournalEvent) -> None:
        """Learn of the next event."""
        self.first_raised = None
        self._event = event.number
        self._is_settled = event.is_settled
        self._answers.clear()
        self._retry_positions.clear()

    def is_own(self, error: BaseException) -> bool:
        """Tell whether the program has caught an exception, or is known to catch it."""
        if self._is_marked(error):
            return True
        if isinstance(error, BaseExceptionGroup):
            group = cast("BaseExceptionGroup[BaseException]", error)
            return all(map(self.is_own, group.exceptions))
        if _OWNER_MARK in vars(error):
            return False
        return error.__cause__ is not None and self._is_marked(error.__cause__)

    def _is_marked(self, error: BaseException) -> bool:
        return bool(vars(error).get(_OWNER_MARK) == self._number)

    # ------------------------------------------------------------ what the fibers report

    def caught(self, error: object) -> None:
        """Learn that the program has caught an error."""
        if isinstance(error, BaseException):
            vars(error)[_OWNER_MARK] = self._number

    def made_defect(self, defect: BaseException, position: str) -> None:
        """Learn of a defect of `or_defect` or `retry`. It is held back although it was caught."""
        vars(defect)[_OWNER_MARK] = None
        self._retry_positions[id(defect)] = position

    def repeats_attempt(self, fiber: Fiber, position: str) -> bool:
        """Tell whether an operator has granted one more attempt to the `retry` that ends here."""
        used = self._recorder.found.granted_retries
        if position not in self._recorder.stored.granted_retries or position in used:
            return False
        used.append(position)
        self._grant(fiber)
        return True

    def rule(self, fiber: Fiber, kind: int, error: object) -> Ruling:
        """Decide about a failure or defect that is about to start a finalizer, or end a branch."""
        if self._is_holding:
            return "hold"
        if not is_undeclared(kind, error):
            return "pass"
        assert isinstance(error, BaseException)
        if self.is_own(error):
            return "pass"
        if self.first_raised is None:
            self.first_raised = error
        # Only a cancellation needs to know which exception it was that has stopped the run.
        is_decided = self._is_settled or self._recorder.found.raises
        if is_decided and not self._recorder.found.interrupts:
            self.caught(error)
            return "pass"
        will_be_caught = self._will_be_caught(fiber, kind, error)
        if self.answer is not None:
            self._is_holding = True  # this copy is spoiled
            return "hold"
        if will_be_caught:
            self.caught(error)
            return "pass"
        return self.rule_on_uncaught(fiber, error)

    def rule_on_uncaught(self, fiber: Fiber, error: BaseException) -> Ruling:
        """Hold an exception back, unless an operator has said what becomes of it."""
        reaction = self._recorder.found
        uncaught = Uncaught(error, fiber, self._retry_positions.get(id(error), ""))
        if reaction.interrupts and uncaught.is_interruptible:
            *_, root = _ancestors(fiber)
            root.interrupt()
            fiber.interrupt()  # the interrupt of the program reaches a fork only later
            return "interrupt"
        if not self._is_settled and not reaction.raises:
            if self._hold(uncaught):
                self._is_holding = True
                return "hold"
            reaction.raises = True
        self.caught(error)
        return "pass"

    def _will_be_caught(self, fiber: Fiber, kind: int, error: BaseException) -> bool:
        answer = is_caught(fiber, kind, error, may_spoil=False)
        if answer is not None:
            return answer
        question = self._question
        if question is None or question.event != self._event:
            answer = self._ask_copy(Question(self._event, list(self._answers)))
        elif len(self._answers) < len(question.answers):
            answer = question.answers[len(self._answers)]
        else:
            answer = bool(is_caught(fiber, kind, error, may_spoil=True))
            self.answer = answer
        self._answers.append(answer)
        return answer


def _ancestors(fiber: Fiber) -> Iterator[Fiber]:
    """Yield a fiber and all around it. The last is that of the whole program."""
    yield fiber
    while fiber.parent is not None:
        fiber = fiber.parent
        yield fiber
