"""`check_laws`: check that programs obey the algebraic laws of the `returns` library.

We use the law definitions from `returns`. Each law builds two containers and compares them with
`==`, which for programs compares the structure. So the laws get an `_Observed`: it passes each
method on to its program, and its `==` runs both programs in the simulator.

Rejected: `check_all_laws` with a patched `Program.__eq__`, which would change `==` for all threads;
and an `==` that runs programs, because building and comparing a program must do nothing.
"""

import inspect
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast, final, override
from zlib import crc32

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from effactor._internal.arguments import check_type, count
from effactor._internal.canonical import canonical
from effactor._internal.lazy_annotations import signature
from effactor.programs import Operation, Program, fail, free_log, free_sleep, handle, pure
from effactor.programs._program import AnyProgram
from effactor.programs._structure import require_program
from effactor_interpreters.simulation.scenario.run import simulate

if TYPE_CHECKING:
    from returns.primitives.laws import Law


def check_laws(
    programs: st.SearchStrategy[Program[Any, Any, Any]] | None = None, *, max_examples: int = 20
) -> list[str]:
    """Check the laws of the library `returns` for programs. Use it instead of `check_all_laws`.

    Both sides of a law run in the simulator, with the same seed. They are equal if they perform the
    same operations in the same order, and have the same outcome.

    Args:
        programs: A Hypothesis strategy for your own programs. Each runs in an empty system, so it
            must spawn the actors that it needs. None draws programs that return, fail, raise, sleep
            and log.
        max_examples: The number of examples for each law, at least 1.

    Returns:
        The names of the laws, such as `ContainerN.left_identity_law`.

    Raises:
        AssertionError: If a law does not hold. It shows both behaviors, and a note names the law.
    """
    count("check_laws", "max_examples", max_examples)
    if programs is None:
        programs = _PROGRAMS
    check_type("check_laws", "programs", programs, st.SearchStrategy, "a Hypothesis strategy")
    containers = programs.map(
        lambda drawn: _Observed(require_program("check_laws", "programs", drawn))
    )
    names: list[str] = []
    laws_by_interface: dict[type[object], list[Law]] = cast("Any", Program).laws()
    for interface, laws in laws_by_interface.items():
        for law in laws:
            name = f"{interface.__name__}.{law.name}"
            try:
                _check_law(law, containers, max_examples)
            except AssertionError as error:
                error.add_note(f"the law {name} does not hold")
                raise
            names.append(name)
    return names


def _check_law(law: Law, containers: st.SearchStrategy[_Observed], max_examples: int) -> None:
    definition: Callable[..., None] = getattr(law, "definition")  # noqa: B009 - it has no type
    parameters = signature(definition).parameters
    strategies = {name: _strategy_for(each, containers) for name, each in parameters.items()}

    @settings(
        max_examples=max_examples,
        deadline=None,
        database=None,
        report_multiple_bugs=False,
        suppress_health_check=[HealthCheck.too_slow],
    )
    @given(st.fixed_dictionaries(strategies))
    def holds(arguments: dict[str, object]) -> None:
        definition(**arguments)

    holds()


def _strategy_for(
    parameter: inspect.Parameter, containers: st.SearchStrategy[_Observed]
) -> st.SearchStrategy[object]:
    """Choose a Hypothesis strategy for a law's parameter, based on its type annotation.

    `returns` annotates the parameters as follows:

    * a plain function: `Callable[[A], B]`
    * a function that returns a container: `Callable[[A], KindN[...]]`
    * a container: `ContainerN[A, E, F]`
    * a value: `A`
    """
    annotation = str(parameter.annotation)
    if "Callable" in annotation:
        results = containers if "KindN" in annotation else _VALUES
        return st.lists(results, min_size=1, max_size=3).map(_PureFunction)
    if "[" in annotation:
        return containers
    return _VALUES


@dataclass(frozen=True)
class _PureFunction:
    """A deterministic function that picks one of *results* by a checksum of its argument.

    We cannot use the pure functions that Hypothesis generates. They compare arguments with `==`,
    and exceptions from two different runs are never equal.
    """

    results: list[Any]

    def __call__(self, argument: object) -> object:
        checksum = crc32(canonical(argument).encode(errors="replace"))
        return self.results[checksum % len(self.results)]


class _Behavior(NamedTuple):
    """The operations that a program performed in one run, and how the run ended."""

    operations: list[str]
    outcome: str


@final
class _Observed:
    """Wraps a program so that `==` runs both programs and compares their behavior."""

    def __init__(self, program: AnyProgram) -> None:
        self.program = program

    @staticmethod
    def from_value(value: object) -> _Observed:
        return _Observed(Program[Any].from_value(value))

    @staticmethod
    def from_failure(error: object) -> _Observed:
        return _Observed(Program[Any].from_failure(error))

    def map(self, function: Callable[[object], object]) -> _Observed:
        return _Observed(self.program.map(function))

    def alt(self, function: Callable[[object], object]) -> _Observed:
        return _Observed(self.program.alt(function))

    def bind(self, function: Callable[[object], _Observed]) -> _Observed:
        return _Observed(self.program.bind(lambda value: function(value).program))

    def lash(self, function: Callable[[object], _Observed]) -> _Observed:
        return _Observed(self.program.lash(lambda error: function(error).program))

    def apply(self, container: _Observed) -> _Observed:
        return _Observed(self.program.apply(container.program))

    def swap(self) -> _Observed:
        return _Observed(self.program.swap())

    def behavior(self) -> _Behavior:
        """Run the program in the simulator."""
        operations: list[str] = []

        def record(operation: Operation[Any, Any]) -> AnyProgram:
            operations.append(operation.describe())
            return operation

        # Give both sides of the law the same name. A run's path is derived from the program's name,
        # and different paths could make the two behaviors differ.
        recorded: Program[Any, Any] = handle(Operation)(record)(self.program.exit()).named("law")
        run = simulate(recorded, seed=0)
        return _Behavior(operations, canonical(run.value))

    @override
    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Observed) and self.behavior() == other.behavior()

    @override
    def __hash__(self) -> int:
        return hash(self.behavior().outcome)

    @override
    def __repr__(self) -> str:
        return repr(self.program)

    @override
    def __str__(self) -> str:
        """Describe the behavior. `returns` puts this text into the error of a broken law."""
        operations, outcome = self.behavior()
        return f"<performs {operations} and ends with {outcome}>"


def _raise_defect(number: int) -> int:
    raise ArithmeticError(number)


def _after_operation(operation: Program[None], ending: AnyProgram) -> AnyProgram:
    return operation.then(ending)


_VALUES: Final = st.integers(0, 9)
_OPERATIONS: Final = st.one_of(
    _VALUES.map(free_sleep), _VALUES.map(lambda number: free_log("debug", str(number)))
)
_ENDINGS: Final[st.SearchStrategy[AnyProgram]] = st.one_of(
    _VALUES.map(pure),
    _VALUES.map(fail),
    _VALUES.map(lambda number: pure(number).map(_raise_defect)),
)
_PROGRAMS: Final = st.one_of(st.builds(_after_operation, _OPERATIONS, _ENDINGS), _ENDINGS)
