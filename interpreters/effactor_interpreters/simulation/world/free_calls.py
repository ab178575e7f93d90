"""What a simulation returns in place of the outside: random numbers, and `free_call`.

Two functions of `free_call` may well use one database, or one variable behind the fakes of a
scenario. So the order of any two calls may matter, and all count as accesses to one object.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Generator
from inspect import isawaitable, iscoroutine
from random import Random
from typing import TYPE_CHECKING, Any

from typing_extensions import override

from effactor.faults._fault import called
from effactor.programs._environment import answer_keys
from effactor_interpreters.simulation.faults.events import OUTSIDE_CALLS
from effactor_interpreters.simulation.footprints.footprint import OUTSIDE, RANDOM

if TYPE_CHECKING:
    from effactor_interpreters.simulation.footprints.recorder import Footprints
    from effactor_interpreters.simulation.world.world import SimulatedWorld


class Randomness:
    """Generators for programs, for handlers and for names: none disturbs another.

    Args:
        footprints: Records each draw; None if not needed.

    Attributes:
        drawn_from_module: Whether the functions of the module `random` were used.
    """

    def __init__(self, seed: int, footprints: Footprints | None) -> None:
        self.drawn_from_module: bool = False
        self._seed = seed
        self._footprints = footprints
        self._generators: dict[str, Random] = {}

    @property
    def of_programs(self) -> Random:
        """What `free_random` and the like draw from."""
        return self._generator("program")

    @property
    def of_handlers(self) -> Random:
        """What replaces the randomness of the operating system."""
        return self._generator("entropy")

    def identity(self) -> str:
        """Draw 32 hexadecimal digits."""
        return f"{self._generator('identities').getrandbits(128):032x}"

    @property
    def was_drawn(self) -> bool:
        """Whether anything was drawn that a program or a handler has seen."""
        return self.drawn_from_module or not self._generators.keys() <= {"identities"}

    def _generator(self, name: str) -> Random:
        if self._footprints is not None:
            self._footprints.write(RANDOM)
        if name not in self._generators:
            self._generators[name] = Random(f"{self._seed}:{name}")
        return self._generators[name]


def call(world: SimulatedWorld, function: Callable[..., Any], args: Any, kwargs: Any) -> Any:
    """Call a function for `free_call`, or what the scenario has put in its place.

    Returns:
        What it returned; a coroutine is to be awaited.
    """
    keys, given = answer_keys(function) if world.answers else (), world.answers.items()
    answered = next((each for key in keys for each in given if each[0] == key), None)
    answer = function if answered is None else answered[1]
    if world.footprints is not None and callable(answer):
        world.footprints.write(OUTSIDE)
    if answered is not None and world.injector is not None:
        came = _call_with_faults(world, function, answer, args, kwargs)
    else:
        came = _answered(answer, args, kwargs)
    if world.footprints is not None and iscoroutine(came):
        return OutsideCoroutine(came, world.footprints)
    return came


def _call_with_faults(
    world: SimulatedWorld, function: Callable[..., Any], answer: Any, args: Any, kwargs: Any
) -> Any:
    assert world.injector is not None
    name = called(function)
    outcome = world.injector.outside(name)
    if outcome is None:
        return _answered(answer, args, kwargs)
    sender = world.sender()
    world.note("fault", sender, sender, f"{name} {OUTSIDE_CALLS[outcome]}")
    if outcome == "error":
        raise ConnectionError(f"the call of {name} failed (a simulated fault)")
    if outcome == "timeout":
        raise TimeoutError(
            f"the call of {name} timed out (a simulated fault; the function did not run)"
        )
    msg = f"the call of {name} timed out (a simulated fault; the function did run)"
    lost = _answered(answer, args, kwargs)
    if isawaitable(lost):
        return _losing(lost, msg)
    raise TimeoutError(msg)


def _answered(answer: Any, args: Any, kwargs: Any) -> Any:
    if isinstance(answer, BaseException):
        raise answer
    return answer(*args, **kwargs) if callable(answer) else answer


async def _losing(answer: Any, msg: str) -> None:
    await answer
    raise TimeoutError(msg)


class OutsideCoroutine(Generator[Any, Any, Any], Coroutine[Any, Any, Any]):
    """What an `async` function of `free_call` returned: each of its steps touches the outside."""

    def __init__(self, coroutine: Coroutine[Any, Any, Any], footprints: Footprints) -> None:
        self._coroutine = coroutine
        self._footprints = footprints
        self.__name__: str = getattr(coroutine, "__name__", "")  # as tasks are called

    @property
    def cr_await(self) -> Coroutine[Any, Any, Any]:
        """The coroutine of the function, for code that looks for the line where it waits."""
        return self._coroutine

    @override
    def send(self, value: Any, /) -> Any:
        """Go on."""
        self._footprints.write(OUTSIDE)
        return self._coroutine.send(value)

    @override
    def throw(self, *error: Any) -> Any:
        """Go on with an exception."""
        self._footprints.write(OUTSIDE)
        return self._coroutine.throw(*error)

    @override
    def close(self) -> None:
        """End it."""
        self._coroutine.close()

    @override
    def __await__(self) -> Generator[Any, Any, Any]:
        """Run it in place."""
        return self
