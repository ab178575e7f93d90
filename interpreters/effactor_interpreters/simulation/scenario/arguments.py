"""Check the arguments of `explore`, `simulate`, `sim.always` and the like; name scenarios."""

import inspect
from collections.abc import Callable
from functools import partial, update_wrapper
from typing import TYPE_CHECKING, Any

from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor.programs._names import name_of
from effactor.programs._program import Program
from effactor_interpreters.simulation.choices.token import SEED_BITS
from effactor_interpreters.simulation.sandbox.loop import declare_test

if TYPE_CHECKING:
    from effactor_interpreters.simulation.scenario.simulation import Simulation

_ANY_NUMBER = {inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD}


def scenario_name(scenario: Any) -> str:
    """Return the name of a scenario or program. Replay tokens store a hash of this name."""
    if isinstance(scenario, Program):
        return name_of(scenario)  # pyright: ignore[reportUnknownArgumentType]
    if isinstance(scenario, partial | _Called):
        return scenario_name(scenario.func)
    return str(getattr(scenario, "__name__", type(scenario).__name__))


class _Called:
    """Adapts a test function to the signature `(sim)`, whether or not it takes `sim`."""

    def __init__(self, func: Callable[..., Any], names: list[str]) -> None:
        update_wrapper(self, func, updated=())  # the replay command needs the name and module
        self.func = func
        self._names = names

    def __call__(self, sim: Simulation) -> Any:
        declare_test(self.func)
        if not (self._names or inspect.iscoroutinefunction(self.func)):
            return sim._call_in_thread(self.func)
        return self.func(**dict.fromkeys(self._names, sim))


class ScenarioAsTest(_Called):
    """A scenario function whose result nobody receives, so that returning False fails its run."""


def as_test(where: str, scenario: Any) -> Program[Any, Any] | Callable[[Simulation], Any]:
    """Like `as_scenario`, but a run fails if the function returns False."""
    return as_scenario(where, scenario, ScenarioAsTest)


def as_scenario(
    where: str, scenario: Any, adapter: type[_Called] = _Called
) -> Program[Any, Any] | Callable[[Simulation], Any]:
    """Validate a scenario, and return it as a program or as a function that takes `sim`."""
    if isinstance(scenario, Program):
        return scenario  # pyright: ignore[reportUnknownVariableType]
    if not callable(scenario):
        msg = (
            f"{where}: expected a Program or a scenario (a function of the simulation), "
            f"got {quoted(scenario)}"
        )
        if inspect.iscoroutine(scenario):
            scenario.close()  # otherwise, Python warns that it was never awaited
            msg += "; pass the function without calling it"
        raise TypeError(msg)
    if inspect.isgeneratorfunction(scenario) or inspect.isasyncgenfunction(scenario):
        raise TypeError(
            f"{where}: {scenario_name(scenario)} must not be a generator function; use `def` or "
            "`async def` without yield"
        )
    if getattr(scenario, "__effactor_program__", None) is not None:
        name = scenario_name(scenario)
        raise TypeError(
            f"{where}: {name} is a function that returns a program; call it, as in {name}(...)"
        )
    needed = [
        parameter.name
        for parameter in signature(scenario).parameters.values()
        if parameter.name == "sim"
        or (parameter.default is parameter.empty and parameter.kind not in _ANY_NUMBER)
    ]
    # Also accept `_` and `_sim`, for scenarios that don't use the argument.
    others = [name for name in needed if name.strip("_") not in {"", "sim"}]
    if others:
        name = scenario_name(scenario)
        raise TypeError(
            f"{where}: {name} must have no arguments besides `sim`, got {others[0]!r}; set its "
            f"value, as in functools.partial({name}, {others[0]}=...)"
        )
    return adapter(scenario, needed)


def check_count(where: str, argument: str, count: object) -> None:
    """Raise `ValueError` unless *count* is a positive integer."""
    if isinstance(count, bool) or not isinstance(count, int) or count < 1:
        raise ValueError(f"{where}: {argument} must be an integer >= 1, got {quoted(count)}")


def check_seed(where: str, seed: object) -> None:
    if isinstance(seed, bool) or not isinstance(seed, int) or not 0 <= seed <= 1 << SEED_BITS:
        raise ValueError(
            f"{where}: seed must be an integer from 0 to 2**{SEED_BITS}, got {quoted(seed)}"
        )
