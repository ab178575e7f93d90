"""`observe` and `assert_equivalent`: run programs, and compare their exits and effects."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from programs.law_suite.comparing import comparable
from programs.law_suite.effects import Add, Ledger, Take

from effactor import Died, FailedWith, Interrupted, Program, Succeeded
from effactor.programs import Exit
from effactor.programs._structure import require_program

if TYPE_CHECKING:
    from programs.law_suite.interpreter import Interpreter


@dataclass(frozen=True, eq=False)
class Observation:
    """The observed behavior of a program: its exit and its effects.

    Two observations are equal if their exits are equal, and each account has the same effects in
    the same order and the same balance. Exceptions are compared by class and arguments. The order
    between accounts does not count, because it depends on the schedule.

    Attributes:
        exit: How the program ended.
        trace: The effects `Add` and `Take`, in order.
        balances: The final balance of each account.
    """

    exit: Exit[Any, Any]
    trace: tuple[Add | Take, ...]
    balances: dict[tuple[int, ...], int]

    def _key(self) -> Any:
        seen: dict[tuple[int, ...], list[Any]] = {}
        for effect in self.trace:
            seen.setdefault(effect.account, []).append(comparable(effect))
        return comparable(self.exit), seen, self.balances

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Observation):
            return NotImplemented
        return bool(self._key() == other._key())

    def __hash__(self) -> int:
        return hash((type(self.exit), len(self.trace)))

    def __str__(self) -> str:
        did = "".join(f"\n    {effect}" for effect in self.trace) or " nothing"
        left = ", ".join(str(balance) for balance in self.balances.values()) or "nothing"
        return f"{self.exit}\n  did{did}\n  left {left}"


def interpreted(interpreter: Interpreter, program: Program[Any, Any]) -> Exit[Any, Any]:
    """Run a program, and make sure that what comes back is an exit.

    Args:
        interpreter: The interpreter.
        program: The program; nothing in it is left unhandled.

    Returns:
        How it ended.

    Raises:
        TypeError: If the interpreter returns something else.
    """
    outcome = interpreter(program)
    if isinstance(outcome, Succeeded | FailedWith | Died | Interrupted):  # pyright: ignore[reportUnnecessaryIsInstance]
        return outcome
    msg = (
        "program_laws: interpreter must return an Exit (Succeeded, FailedWith, Died or "
        f"Interrupted), got {outcome!r}"
    )
    raise TypeError(msg)


def observe(program: Program[Any, Any, Any], interpreter: Interpreter) -> Observation:
    """Run a program with an empty ledger, and return its behavior.

    Args:
        program: The program. It may perform the effects `Add` and `Take`.
        interpreter: The interpreter.

    Returns:
        The observation.

    Raises:
        TypeError: If *program* is not a program, or the interpreter does not return an exit.
    """
    ledger = Ledger()
    handled = ledger.handling(require_program("observe", "program", program))
    outcome = interpreted(interpreter, handled)
    return Observation(outcome, tuple(ledger.entries), dict(ledger.balances))


def assert_equivalent(
    left: Program[Any, Any, Any], right: Program[Any, Any, Any], interpreter: Interpreter
) -> None:
    """Assert that two programs have the same behavior.

    Args:
        left: A program. It may perform the effects `Add` and `Take`.
        right: Another program.
        interpreter: The interpreter. It runs each program once, with an empty ledger. If the
            programs use actors, each run must start with new actors.

    Raises:
        AssertionError: If they differ. The error shows both programs and their behavior.
        TypeError: If one is not a program, or the interpreter does not return an exit.
    """
    one = observe(left, interpreter)
    other = observe(right, interpreter)
    if one != other:
        raise AssertionError(difference("these programs differ", left, one, right, other))


def difference(what: str, left: object, one: object, right: object, other: object) -> str:
    """Word the difference of two programs, for the error.

    Args:
        what: What was expected of them.
        left: A program, or in words what was done.
        one: What was seen of it.
        right: The other one.
        other: What was seen of that.

    Returns:
        Several lines.
    """
    return f"{what}:\n\n{left}\n  gave {one}\n\n{right}\n  gave {other}"
