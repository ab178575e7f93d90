"""`Subject`: the programs that a sweep tests, and the user's functions around it."""

from __future__ import annotations

import asyncio
import inspect
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor._internal.quoting import quoted
from effactor.programs._call import is_async
from effactor.programs._program import Block
from effactor.programs._structure import is_program
from effactor_interpreters.durable.interpreter import Durable
from effactor_interpreters.simulation.reports.explain import SWEEP
from effactor_interpreters.storage.django_databases import is_in_django_tests

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from effactor.programs._program import Program
    from effactor_interpreters.durable.programs import AnyFunction
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.runtime.virtual.registry import Actors
    from effactor_interpreters.simulation.choices.servers import RealServers

    ProgramFunction = Callable[..., Program[Any, Any, Any]] | AnyFunction
    Client = Callable[[Durable], Awaitable[object]]

RUN: Final = "sweep"
"""The id of the run in a sweep of one program."""
FILE: Final = "sim.db"
"""The database of the runs. It is in memory, and survives the crashes of a trial."""


def of_run(run: str) -> str:
    """Return the words that say to which run something belongs; none for the one program."""
    return "" if run == RUN else f" of the run {quoted(run)}"


class GivenSignal(NamedTuple):
    """One of the `signals` of a sweep."""

    name: str
    value: object


class Release(NamedTuple):
    """The code of a process.

    Attributes:
        program: The call that starts the run; None if a client starts them.
        functions: The `programs` of its `Durable`.
        replaced: The names of the functions that an upgrade has brought.
    """

    program: Program[Any, Any, Any] | None
    functions: Sequence[ProgramFunction]
    replaced: Sequence[str] = ()

    def upgraded(self, new_functions: Sequence[ProgramFunction]) -> Release:
        """Return the release in which these functions replace those of the same names."""
        new = {_name_of("upgrade", each): each for each in new_functions}
        old = {_name_of("programs", each): each for each in self.functions}
        if not new.keys() & old.keys():
            raise ValueError(
                f"{SWEEP}: upgrade has {', '.join(new)}, which replaces none of {', '.join(old)}; "
                "a run stores the name of its program, so give the new function the old name"
            )
        program = self.program
        call: Any = program
        # The next process may have to start the run, and its `Durable` has only the new function.
        if type(program) is Block:
            name = call.function.function.__name__  # of the generator function under `@program`
            if name in new:
                function: Any = new[name]  # `_name_of` has checked it
                program = function(*call.args, **call.kwargs)
        return Release(program, list((old | new).values()), list(new))


def release_of(program: Program[Any, Any, Any], others: Sequence[ProgramFunction]) -> Release:
    """Make the release that has the function of this call, and the *others*."""
    call: Any = program
    if type(program) is not Block:
        return Release(program, others)  # `Programs.call_of` says what is wrong with it

    def function(*args: Any, **kwargs: Any) -> Program[Any, Any, Any]:
        return Block(call.function, args, kwargs)

    # A call knows only the body of its function, which is all that `Durable` looks at.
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
    """The checked arguments of `crash_sweep` that each trial needs.

    Attributes:
        client: None in a sweep of one program.
        release: The code of the first process.
        upgrade: The code of the later ones, if it differs.
    """

    client: Client | None
    release: Release
    upgrade: Release | None
    check: Callable[..., object] | None
    setup: Callable[[], object] | None
    on_start: Callable[[ActorSystem], object] | None
    signals: Sequence[GivenSignal]
    actors: Actors
    handlers: Mapping[type[Any], Callable[[Any], Any]] | None
    shared: Mapping[str, object] | None
    servers: RealServers
    max_steps: int

    def durable(self, system: ActorSystem, release: Release) -> Durable:
        """Make the `Durable` of a process."""
        return Durable(
            system,
            FILE,
            release.functions,
            actors=self.actors,
            handlers=self.handlers,
            shared=self.shared,
            service="sweep",  # the programs of an upgrade may be in another package
        )

    def former_programs(self, release: Release) -> list[Any]:
        """Return the bodies that the release has replaced, and that other code may still call."""
        if release is not self.upgrade:
            return []
        return [getattr(each, "__effactor_program__", None) for each in self.release.functions]

    async def set_up(self, system: ActorSystem) -> None:
        """Call `setup`."""
        await _call(self.setup, first=system, system=system)

    async def start(self, system: ActorSystem) -> None:
        """Call `on_start`."""
        await _call(self.on_start, first=system, system=system)

    async def verify(self, outcome: object, system: ActorSystem) -> None:
        """Call `check` with an exit, or with those of all runs, and raise if it fails."""
        answer = await _call(self.check, first=outcome, system=system)
        # A check that only asserts returns None.
        if answer is not None and not answer:
            runs = "the runs" if type(outcome) is dict else "the run"
            raise AssertionError(f"check returned {answer!r}; {runs} ended with {outcome!r}")


async def _call(function: Callable[..., Any] | None, first: object, system: ActorSystem) -> object:
    """Call a function of the user with the arguments that it needs, and wait for its answer."""
    if function is None:
        return None
    args: list[object] = []
    kwargs: dict[str, object] = {}
    # Each required positional parameter gets the next of these, unless it is named `system`.
    offered = [first, system]
    for parameter in _parameters(function):
        # The kinds are ordered. `*args` counts too, and gets one argument.
        is_positional = parameter.kind <= parameter.VAR_POSITIONAL
        if parameter.name == "system" and is_positional:
            args.append(system)
        elif parameter.name == "system":
            kwargs["system"] = system
        elif is_positional and parameter.default is parameter.empty and offered:
            args.append(offered.pop(0))
    call = partial(function, *args, **kwargs)
    is_plain = not is_async(function) and not hasattr(function, "__effactor_program__")
    # Django refuses its ORM on the event loop.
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
        return list(inspect.signature(function).parameters.values())
    except (TypeError, ValueError):  # a builtin such as `dict.clear`
        return []
