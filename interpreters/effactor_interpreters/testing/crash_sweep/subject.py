"""`Subject`: the programs that a crash sweep tests, and the user's `setup` and `check`."""

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Never, final

from effactor._internal.lazy_annotations import signature
from effactor._internal.quoting import quoted
from effactor.programs._call import is_async
from effactor.programs._effects import Handling
from effactor.programs._program import Block, Program
from effactor.programs._structure import defined_at, is_program
from effactor_interpreters.durable.interpreter import Durable
from effactor_interpreters.durable.records.programs import AnyFunction
from effactor_interpreters.runtime.system.actor_system import ActorSystem
from effactor_interpreters.runtime.virtual.registry import Actors
from effactor_interpreters.simulation.choices.servers import RealServers
from effactor_interpreters.simulation.reports.explain import SWEEP
from effactor_interpreters.simulation.scenario.truth_values import is_true
from effactor_interpreters.storage.django_databases import is_in_django_tests

if TYPE_CHECKING:
    ProgramFunction = Callable[..., Program[Any, Any, Any]] | AnyFunction
    Client = Callable[[Durable], Awaitable[object]]

RUN: Final = "sweep"
"""The run's id in a sweep of a single program."""
FILE: Final = "sim.db"
"""The file name of the simulated database that stores the runs.

The database is really in memory, but it survives the simulated crashes of a trial.
"""


def run_suffix(run: str) -> str:
    """Return the suffix " of the run 'id'" for reports, or "" for the default id, `RUN`."""
    return "" if run == RUN else f" of the run {quoted(run)}"


class GivenSignal(NamedTuple):
    """One of the `signals` of a sweep."""

    name: str
    value: object


class Release(NamedTuple):
    """The version of the user's code that a simulated process runs.

    Attributes:
        program: The call that starts the run, or None if a client starts the runs.
        functions: The `programs` argument for the process's `Durable`.
        replaced: The names of the functions that came from `upgrade=`.
    """

    program: Program[Any, Any, Any] | None
    functions: Sequence[ProgramFunction]
    replaced: Sequence[str] = ()

    def upgraded(self, new_functions: Sequence[ProgramFunction]) -> Release:
        """Return a release in which *new_functions* replace the functions with the same names."""
        new = {_name_of("upgrade", each): each for each in new_functions}
        old = {_name_of("programs", each): each for each in self.functions}
        if not new.keys() & old.keys():
            raise ValueError(
                f"{SWEEP}: upgrade has {', '.join(new)}, which replaces none of {', '.join(old)}; "
                "a run stores the name of its program, so give the new function the old name"
            )
        program = self.program
        call: Any = program
        # Rebuild the call with the new function. The upgraded process may have to start the run,
        # and it does not know the old function.
        if type(program) is Block:
            name = call.function.function.__name__  # the generator function that `@program` wraps
            if name in new:
                # `_name_of` has checked that this function is decorated with `@program`.
                function: Any = new[name]
                program = function(*call.args, **call.kwargs)
        return Release(program, list((old | new).values()), list(new))


def release_of(program: Program[Any, Any, Any], others: Sequence[ProgramFunction]) -> Release:
    """Return a `Release` that contains the function that built *program*, plus the *others*."""
    call: Any = program
    if type(program) is not Block:
        # *program* is not a call of a `@program` function. `Programs.call_of` reports that error
        # later.
        return Release(program, others)

    def function(*args: Any, **kwargs: Any) -> Program[Any, Any, Any]:
        return Block(call.function, args, kwargs)

    # `Durable` expects a function decorated with `@program`, but we cannot get that function back
    # from the call. So imitate it: this attribute is all that `Durable` reads.
    function.__effactor_program__ = call.function  # type: ignore[attr-defined]  # pyright: ignore[reportFunctionMemberAccess]
    return Release(call, [*others, function])


def _name_of(argument: str, function: Any) -> str:
    if not hasattr(function, "__effactor_program__"):
        expected = "a list of functions with @program, not called"
        raise TypeError(f"{SWEEP}: {argument} must be {expected}, got {function!r}")
    return str(function.__effactor_program__.function.__name__)


@final
@dataclass(frozen=True, slots=True, kw_only=True)
class Subject:
    """The validated arguments of `crash_sweep` that each trial needs.

    Attributes:
        client: The function that starts the runs, or None in a sweep of a single program.
        release: The code that the first process runs.
        upgrade: The code that runs after a crash, if it is different.
    """

    client: Client | None
    release: Release
    upgrade: Release | None
    check: Callable[..., object] | None
    setup: Callable[[], object] | None
    on_start: Callable[[ActorSystem], object] | None
    signals: Sequence[GivenSignal]
    actors: Actors
    handlers: Handling[Never, Any, Any] | Mapping[type[Any], Callable[[Any], Any]] | None
    shared: Mapping[str, object] | None
    servers: RealServers
    max_steps: int

    def durable(self, system: ActorSystem, release: Release) -> Durable:
        return Durable(
            system,
            FILE,
            release.functions,
            actors=self.actors,
            handlers=self.handlers,
            shared=self.shared,
            service="sweep",  # a fixed name, since upgraded programs may be in another package
        )

    def former_programs(self, release: Release) -> list[Any]:
        """If *release* is the upgrade, return the bodies of the old release's programs.

        Code that the upgrade did not change may still call the old programs directly.
        """
        if release is not self.upgrade:
            return []
        return [getattr(each, "__effactor_program__", None) for each in self.release.functions]

    async def set_up(self, system: ActorSystem) -> None:
        """Call the user's `setup` function, if there is one."""
        await _call(self.setup, first=system, system=system)

    async def start(self, system: ActorSystem) -> None:
        """Call the user's `on_start` function, if there is one."""
        await _call(self.on_start, first=system, system=system)

    async def verify(self, outcome: object, system: ActorSystem) -> None:
        """Call the user's `check`, and raise if it fails.

        *outcome* is the run's `Exit`, or a dict with the exits of all runs.
        """
        answer = await _call(self.check, first=outcome, system=system)
        # None counts as passing, because a check that only uses `assert` returns None.
        if answer is not None and not is_true(f"{SWEEP}: check{defined_at(self.check)}", answer):
            runs = "the runs" if type(outcome) is dict else "the run"
            raise AssertionError(
                f"check returned {quoted(answer)}; {runs} ended with {quoted(outcome, 1000)}"
            )


async def _call(function: Callable[..., Any] | None, first: object, system: ActorSystem) -> object:
    """Call a user's function with the arguments that it declares, and await its result."""
    if function is None:
        return None
    args: list[object] = []
    kwargs: dict[str, object] = {}
    # The values for the function's required positional parameters, in order. A parameter named
    # `system` always gets the actor system, whatever its position.
    offered = [first, system]
    for parameter in _parameters(function):
        # This is true for positional-only parameters, ordinary parameters and `*args`. We treat
        # `*args` as a single parameter.
        is_positional = parameter.kind <= parameter.VAR_POSITIONAL
        if parameter.name == "system" and is_positional:
            args.append(system)
        elif parameter.name == "system":
            kwargs["system"] = system
        elif is_positional and parameter.default is parameter.empty and offered:
            args.append(offered.pop(0))
    call = partial(function, *args, **kwargs)
    is_plain = not is_async(function) and not hasattr(function, "__effactor_program__")
    # In Django tests, run a plain function in a thread, because Django refuses ORM calls on the
    # event loop.
    # This workaround can be removed if Django drops that check:
    # https://github.com/django/django/blob/5.2.20/django/utils/asyncio.py
    answer = await asyncio.to_thread(call) if is_plain and is_in_django_tests() else call()
    if inspect.isgenerator(answer) or inspect.isasyncgen(answer):
        raise TypeError(f"{SWEEP}: {answer.__name__} is a generator, and has not run; add @program")
    if is_program(answer):
        return await system.run_free(answer)
    if inspect.isawaitable(answer):
        return await answer
    return answer


def _parameters(function: Callable[..., Any]) -> list[inspect.Parameter]:
    try:
        return list(signature(function).parameters.values())
    except TypeError, ValueError:  # some builtins, such as `dict.clear`, have no signature
        return []
