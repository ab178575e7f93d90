"""`Add`, `Take` and `Ledger`: the effects of generated programs.

Their handlers are functions, installed with `handle`, so every interpreter can run them. Their
results depend on the state, and one of them can fail. So a wrong order or a repeated effect changes
the result of the program.
"""

from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass, replace
from typing import Any

from effactor import Effect, Program, fail, handle, on, perform, pure


@dataclass(frozen=True)
class Add(Effect[int]):
    """Add to the balance of an account, and return the new balance.

    Attributes:
        n: The amount.
        given: Any value, for the trace: the argument of a step of the program.
        account: The number of the account. Each account has its own trace.
    """

    n: int
    given: Any = None
    account: tuple[int, ...] = ()


@dataclass(frozen=True)
class Take(Effect[int]):
    """Take from the balance of an account, and return the new balance.

    It fails with `Wrong` if the balance is too low.

    Attributes:
        n: The amount.
        given: Any value, for the trace: the argument of a step of the program.
        account: The number of the account. Each account has its own trace.
    """

    n: int
    given: Any = None
    account: tuple[int, ...] = ()


class _Value(Exception):
    """An exception that is equal to another with the same arguments."""

    def __eq__(self, other: object) -> bool:
        return type(self) is type(other) and self.args == getattr(other, "args", None)

    def __hash__(self) -> int:
        return hash((type(self), self.args))


class Wrong(_Value):
    """The failure of generated programs that is an exception. Other failures are other values."""


class Broken(_Value):
    """The defect of generated programs."""


is_replay: ContextVar[bool] = ContextVar("is_replay", default=False)
"""Set by the durable interpreter of the laws, and read by `Ledger`.

A durable run replays its program to learn whether an error is caught. That replay must find the
same balances as the run did, and must add no entries.
"""


class Ledger:
    """The effects of one run, and the balances.

    Attributes:
        entries: The effects, in the order in which they were performed.
        balances: The balances of the used accounts.
    """

    def __init__(self) -> None:
        self.entries: list[Add | Take] = []
        self.balances: dict[tuple[int, ...], int] = {}

    def handling[A, E](self, program: Program[A, E, Any]) -> Program[A, Any]:
        """Install the handlers of `Add` and `Take` around a program.

        Args:
            program: A program without other effects.

        Returns:
            The program with the handlers. Each run changes this ledger, unless `is_replay` is set.
        """
        balances = dict(self.balances)

        def begin(_: None) -> Program[A, Any]:
            if not is_replay.get():
                return self._with_handlers(program)
            scratch = Ledger()
            scratch.balances.update(balances)
            return scratch._with_handlers(program)

        return pure(None).bind(begin)

    def _with_handlers[A, E](self, program: Program[A, E, Any]) -> Program[A, Any]:
        around: Callable[[Any], Program[A, Any]] = handle(on(Add)(self._add), on(Take)(self._take))
        return around(program)

    def _add(self, effect: Add) -> int:
        self.entries.append(effect)
        balance = self.balances.get(effect.account, 0) + effect.n
        self.balances[effect.account] = balance
        return balance

    def _take(self, effect: Take) -> Program[int, Wrong]:
        self.entries.append(effect)
        balance = self.balances.setdefault(effect.account, 0)
        if balance < effect.n:
            return fail(Wrong(balance))
        self.balances[effect.account] = balance - effect.n
        return pure(balance - effect.n)


@dataclass(frozen=True)
class Elsewhere:
    """The handler that passes effects on, to an account of their own.

    So programs that run at once do not interact, and what one sees does not depend on
    how the interpreter lets them take turns.

    Attributes:
        number: The account's number, below the account that the program believes it has.
    """

    number: int

    def __call__(self, effect: Add | Take) -> Program[int, Any, Any]:
        """Pass it on."""
        return perform(replace(effect, account=(self.number, *effect.account)))


def elsewhere[A, E](number: int, program: Program[A, E, Any]) -> Program[A, E, Any]:
    """Let a program act on accounts of its own.

    Args:
        number: Tells it from other programs that run at the same time.
        program: The program.

    Returns:
        A program that does the same on other accounts.
    """
    there = Elsewhere(number)
    around: Callable[[Any], Program[A, E, Any]] = handle(on(Add)(there), on(Take)(there))
    return around(program)
