"""`gather`, `traverse` and `never`, and the nodes of all programs with concurrent branches.

Branches start in the order in which they are written, and each runs until it first waits. If a
combinator ends early, it interrupts its other branches immediately, and waits for their end before
it returns. This is structured concurrency, as in Trio's nurseries and ZIO's parallel operators.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Generic, Literal, Never, final, get_args, overload, override

import effactor.programs._structure as structure
from effactor._internal.arguments import check_choice, count
from effactor._internal.lazy import lazy_module
from effactor._internal.quoting import outlined
from effactor._internal.typevars import A_co, E_co, F_co
from effactor.programs._exits import Exit
from effactor.programs._operation import InternalOperation
from effactor.programs._program import AnyProgram, Program
from effactor.programs._spelling import Spelling, spelled

if TYPE_CHECKING:
    import effactor.programs._zip_and_race as zip_and_race
else:
    zip_and_race = lazy_module("effactor.programs._zip_and_race")  # it imports this module

Mode = Literal["fail_fast", "collect"]
_MODES = get_args(Mode)


@dataclass(frozen=True)
class Quorum(Generic[A_co, E_co]):  # noqa: UP046
    """The result of `at_least`: enough programs have succeeded.

    Attributes:
        succeeded: The results of the successful programs, in the order of the programs.
        failed: The failures until then, in the same order.
    """

    succeeded: tuple[A_co, ...]
    failed: tuple[E_co, ...]


@structure.slotted
class Zip(Program[A_co, E_co, F_co]):
    """Run *programs* concurrently and return the tuple of their results."""

    programs: tuple[AnyProgram, ...]

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(zip_and_race.zip_, *self.programs)


@structure.slotted
class Gather(Program[A_co, E_co, F_co]):
    """Run *programs* concurrently, at most *concurrency* at a time, and return a list."""

    programs: tuple[AnyProgram, ...]
    concurrency: int | None
    mode: Mode

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(gather, list(self.programs), concurrency=self.concurrency, mode=self.mode)


@structure.slotted
class Traverse(Program[A_co, E_co, F_co]):
    """Run the program that *function* returns for each item, and return a list."""

    items: tuple[Any, ...]
    function: Callable[[Any], AnyProgram]
    concurrency: int | None
    mode: Mode

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(
            traverse, list(self.items), self.function, concurrency=self.concurrency, mode=self.mode
        )


@structure.slotted
class Race(Program[A_co, E_co, F_co]):
    """Run *programs* concurrently and return the first result or failure."""

    programs: tuple[AnyProgram, ...]

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(zip_and_race.race, *self.programs)


@structure.slotted
class FirstSuccess(Program[A_co, E_co, F_co]):
    """Run *programs* concurrently and return the first successful result."""

    programs: tuple[AnyProgram, ...]

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(zip_and_race.first_success, *self.programs)


@structure.slotted
class AtLeast(Program[A_co, E_co, F_co]):
    """Run *programs* concurrently until *min_success* of them have succeeded."""

    min_success: int
    programs: tuple[AnyProgram, ...]

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(zip_and_race.at_least, self.min_success, *self.programs)


@final
class Forever(InternalOperation[Never]):
    """The operation behind `never()`: wait forever."""

    __slots__ = ()

    @override
    def describe(self) -> str:
        return "wait without an end"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled(never)


def check_programs(where: str, programs: tuple[Any, ...]) -> None:
    """Check that the arguments are programs."""
    if not programs:
        raise TypeError(f"{where}: expected at least one program")
    if isinstance(programs[0], list | tuple):
        raise TypeError(
            f"{where}: expected programs as separate arguments, got a collection; write *programs"
        )
    structure.require_programs(where, programs)


def checked_tuple(where: str, argument: str, values: Any) -> tuple[Any, ...]:
    """Convert an iterable argument to a tuple, with a helpful error if it is not iterable."""
    if structure.is_program(values):
        hint = f"write {where}([p, q])" if argument == "programs" else "put it into a list"
        raise TypeError(f"{where}: {argument} must be an iterable, got one Program; {hint}")
    try:
        iterator = iter(values)
    except TypeError:
        raise TypeError(
            f"{where}: {argument} must be an iterable, got {outlined(values)}"
        ) from None
    return tuple(iterator)


def check_concurrency(where: str, concurrency: object) -> None:
    if concurrency is not None:
        count(where, "concurrency", concurrency, hint="; use None for no limit")


@overload
def gather[A, E, F](
    programs: Iterable[Program[A, E, F]],
    concurrency: int | None = None,
    *,
    mode: Literal["fail_fast"] = "fail_fast",
) -> Program[list[A], E, F]: ...
@overload
def gather[A, E, F](
    programs: Iterable[Program[A, E, F]],
    concurrency: int | None = None,
    *,
    mode: Literal["collect"],
) -> Program[list[Exit[A, E]], Never, F]: ...
def gather(
    programs: Iterable[Program[Any, Any, Any]],
    concurrency: int | None = None,
    *,
    mode: Mode = "fail_fast",
) -> Program[list[Any], Any, Any]:
    """Run programs concurrently and return the list of their results, in input order.

    Args:
        programs: The programs. They start in this order.
        concurrency: The maximum number of programs that run at the same time; None for no limit.
        mode: `"fail_fast"` interrupts the other programs at the first failure or defect, and ends
            with it. `"collect"` runs all programs to their end and returns an `Exit` for each.

    Returns:
        A program that returns the list.

    Raises:
        ValueError: If *concurrency* is less than 1, or *mode* is unknown.
    """
    branches = checked_tuple("gather", "programs", programs)
    structure.require_programs("gather", branches)
    if concurrency is not None or mode != "fail_fast":  # the defaults need no check
        check_concurrency("gather", concurrency)
        check_choice("gather", "mode", mode, _MODES)
    return Gather(branches, concurrency, mode)


@overload
def traverse[A, B, E, F](
    items: Iterable[A],
    function: Callable[[A], Program[B, E, F]],
    concurrency: int | None = None,
    *,
    mode: Literal["fail_fast"] = "fail_fast",
) -> Program[list[B], E, F]: ...
@overload
def traverse[A, B, E, F](
    items: Iterable[A],
    function: Callable[[A], Program[B, E, F]],
    concurrency: int | None = None,
    *,
    mode: Literal["collect"],
) -> Program[list[Exit[B, E]], Never, F]: ...
def traverse(
    items: Iterable[Any],
    function: Callable[[Any], Program[Any, Any, Any]],
    concurrency: int | None = None,
    *,
    mode: Mode = "fail_fast",
) -> Program[list[Any], Any, Any]:
    """Run a program for each item concurrently and return the list of results.

    Args:
        items: Any values. The iterable is read immediately, before the program runs.
        function: Called with an item when its program can start; returns the program.
        concurrency: The maximum number of programs that run at the same time; None for no limit.
        mode: As in `gather`.

    Returns:
        A program that returns the list, in the order of the items.

    Raises:
        ValueError: If *concurrency* is less than 1, or *mode* is unknown.
    """
    all_items = checked_tuple("traverse", "items", items)
    structure.require_function("traverse", "function", function, "a program for an item")
    check_concurrency("traverse", concurrency)
    check_choice("traverse", "mode", mode, _MODES)
    return Traverse(all_items, function, concurrency, mode)


def never() -> Program[Never]:
    """Wait forever, or until the program is interrupted.

    In the `answers` of `dry_run`, it says that a step never answers.

    Returns:
        A program that never returns and never fails. `race(p, never())` is `p`.
    """
    return Forever()
