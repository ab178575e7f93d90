"""The user's code: import, check and run what MODULE:NAME names, and say where it raised.

What `effactor run` takes:

* A program: it is run.
* A function that makes one. Its parameters say what it wants, by name: `system`, the
  `ActorSystem`; `lines`, the lines of the input. Others need defaults.
* The function may be `async def`, and do all itself; what it returns is the result.
* It may be a generator, async or not: then each thing it yields is an outcome, which
  is counted. An outcome is a label, such as "sold", or a pair of a label and a note,
  such as ("malformed", 'line 212: "quantity" missing').
"""

from __future__ import annotations

import asyncio
import contextlib
import importlib
import inspect
import os
import pkgutil
import sys
import traceback
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

import effactor.cli._console as console
from effactor._arguments import did_you_mean
from effactor.cli._console import WrongInput
from effactor.errors import EffactorError
from effactor.flow._flow import Flow
from effactor.programs._structure import is_program
from effactor_interpreters.fibers.signals import OWN_FOLDERS, is_users
from effactor_interpreters.runtime.system.actor_system import ActorSystem

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from types import ModuleType

    from effactor.cli._run import Lines
    from effactor.programs._program import Program


@dataclass(frozen=True, slots=True)
class Target:
    """Something that the user named.

    Attributes:
        text: The name as given, such as `shop:checkout`.
        module: The module's part of it.
        value: What has this name.
    """

    text: str
    module: str
    value: Any


def load(text: str) -> Target:
    """Import what has a name, also from the current folder."""
    module_name, _, name = text.partition(":")
    if not module_name or not name:
        raise WrongInput(f"{text!r} must have the form MODULE:NAME, such as shop:checkout")
    if "/" in module_name or module_name.endswith(".py"):
        dotted = module_name.removesuffix(".py").strip("./").replace("/", ".")
        raise WrongInput(f"{module_name} is a file; name its module: {dotted}:{name}")
    value: Any = load_module(module_name)
    reached = module_name
    for part in name.split("."):
        try:
            value = getattr(value, part)
        except AttributeError:
            near = nearest(part, dir(value))
            raise WrongInput(f"{reached} has no {part!r}{near}") from None
        reached = f"{reached}.{part}"
    if isinstance(value, Flow):
        raise WrongInput(
            f"{text} is a flow, which needs an input; name a program, such as "
            f"{name}.to_program(input), or a function that returns a program"
        )
    return Target(text, module_name, value)


def load_module(name: str) -> ModuleType:
    """Import a module, also from the current folder."""
    if not all(part.isidentifier() for part in name.split(".")):
        raise WrongInput(f"{name!r} cannot be the name of a module, such as shop.agents")
    here = os.getcwd()  # noqa: PTH109 - sys.path holds texts
    if here not in sys.path:
        # Last: a file of this folder must not run in place of an installed module.
        sys.path.append(here)
    importlib.invalidate_caches()
    try:
        _tell_if_hidden(name)
        return importlib.import_module(name)
    except ModuleNotFoundError as error:
        missing = error.name or ""
        if missing and (missing == name or name.startswith(f"{missing}.")):
            near = nearest(name, (module.name for module in pkgutil.iter_modules([here])))
            raise WrongInput(
                f"there is no module {missing!r} in {here} or in Python's search path{near}"
            ) from None
        raise _import_failed(name, error) from None
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # sys.exit() in a module is an error, too
        raise _import_failed(name, error) from None


def nearest(wanted: str, known: Iterable[str]) -> str:
    """Suggest what was meant.

    Returns:
        Text to append, such as `; did you mean 'checkout'?`; empty if nothing is near.
    """
    return did_you_mean(wanted, (name for name in known if not name.startswith("_")), 1)


def _tell_if_hidden(name: str) -> None:
    """Warn if the current folder has the module, but an installed one comes first."""
    file, top = Path(*name.split(".")), Path(name.partition(".")[0])
    if not (file.with_suffix(".py").is_file() or (file / "__init__.py").is_file()):
        return
    spec = find_spec(str(top))
    if spec is None or spec.origin is None:
        return
    own = {top.with_suffix(".py").resolve(), (top / "__init__.py").resolve()}
    if Path(spec.origin).resolve() not in own:
        console.error(
            f"effactor: {top} is the installed module {spec.origin}, not the module in this "
            "folder; to use the module in this folder, rename it"
        )


def _import_failed(name: str, error: BaseException) -> WrongInput:
    said = error.msg if isinstance(error, SyntaxError) else str(error)
    first = said.splitlines()[0] if said else ""
    what = f"cannot import {name}: {type(error).__name__}: {first}".rstrip(": ")
    return WrongInput(what + _place(error))


_KNOWN: Final = frozenset({"system", "lines"})
_VARIADIC: Final = frozenset({inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD})


def check_runnable(target: Target, lines: Lines | None) -> None:
    """Refuse what cannot be run, before anything is started.

    Args:
        lines: The input, or None.

    Raises:
        WrongInput: If it is neither program nor function, needs what a run does not
            have, or does not read the input that it is given.
    """
    wanted = _wanted(target)
    if lines is None and wanted.get("lines"):
        raise WrongInput(f"{target.text} needs input lines; add --input FILE")
    if lines is not None and "lines" not in wanted:
        raise WrongInput(
            f"{target.text} has no parameter 'lines' for the input; add the parameter, or leave "
            "out --input"
        )


def program_of(target: Target) -> Program[Any, Any, Any]:
    """Return the program that a target is, or makes without arguments."""
    advice = "name a program, or a function without arguments that returns a program"
    if any(_wanted(target).values()):
        raise WrongInput(f"{target.text} needs an actor system, and a dry run has none; {advice}")
    made: Any = target.value
    if not is_program(made):
        made = made()
    if not is_program(made):
        if inspect.iscoroutine(made):
            made.close()
        raise WrongInput(f"{target.text} must return a program, got {_kind(made)}; {advice}")
    return made


def load_scenario(text: str) -> Any:
    """Import a scenario or a program; refuse what cannot be simulated."""
    advice = "name a program, or a function such as def scenario(sim)"
    if is_program(function := load(text).value):
        return function
    if not inspect.isroutine(function):
        raise WrongInput(f"{text} must be a scenario, got {_kind(function)}; {advice}")
    from effactor_interpreters.simulation.scenario.arguments import as_scenario

    try:
        as_scenario(text, function)
    except TypeError as error:
        raise WrongInput(str(error)) from None
    return function


def _wanted(target: Target) -> dict[str, bool]:
    """Say which of `system` and `lines` a function has, and whether each is required."""
    function = target.value
    if is_program(function):
        return {}
    if isinstance(function, type) or not callable(function):
        raise WrongInput(
            f"{target.text} must be a program or a function that returns a program, got "
            f"{_kind(function)}"
        )
    wanted: dict[str, bool] = {}
    foreign: list[str] = []
    for name, parameter in inspect.signature(function).parameters.items():
        required = parameter.default is parameter.empty and parameter.kind not in _VARIADIC
        if name in _KNOWN and parameter.kind is not parameter.POSITIONAL_ONLY:
            wanted[name] = required
        elif required:
            foreign.append(repr(name))
    if foreign:
        raise WrongInput(
            f"{target.text} has the unknown parameters {', '.join(foreign)}; a function can have "
            "only 'system' and 'lines'"
        )
    return wanted


def _kind(value: object) -> str:
    if value is None:
        return "None"
    if isinstance(value, type):
        return f"the class {value.__qualname__}"
    name = type(value).__qualname__
    return f"{'an' if name[0] in 'aeiouAEIOU' else 'a'} {name}"


async def perform(target: Target, lines: Lines | None, count: Callable[[Any], None]) -> Any:
    """Run a target that `check_runnable` has passed, and count its outcomes if it yields any."""
    made: Any = target.value
    async with ActorSystem(target.module.rpartition(".")[2]) as system:
        if not is_program(made):
            available = {"system": system, "lines": lines}
            made = made(**{n: available[n] for n in _wanted(target) if available[n] is not None})
        if inspect.iscoroutine(made):
            made = await made
        if inspect.isasyncgen(made):
            async with contextlib.aclosing(made):
                async for outcome in made:
                    count(outcome)
        elif inspect.isgenerator(made):
            with contextlib.closing(made):
                for outcome in made:
                    count(outcome)
        else:
            return await system.run_free(made) if is_program(made) else made
    return None


_MACHINERY: Final = (
    *OWN_FOLDERS,
    str(Path(asyncio.__file__).parent) + os.sep,
    str(Path(click.__file__).parent) + os.sep,
    contextlib.__file__,
    "<frozen",
)


def useful(error: BaseException) -> str:
    """Write an exception as Python does, with the frames of the user's code only.

    Returns:
        The text. An exception that no line of the user's had a part in keeps all
        its frames, unless effactor raised it on purpose.
    """
    found = traceback.TracebackException.from_exception(error)
    everything = list(_all(found))
    theirs = [[f for f in e.stack if not f.filename.startswith(_MACHINERY)] for e in everything]
    if any(theirs) or isinstance(error, EffactorError):
        for exception, frames in zip(everything, theirs, strict=True):
            exception.stack[:] = frames
    return "".join(found.format()).rstrip()


def _all(found: traceback.TracebackException) -> Iterator[traceback.TracebackException]:
    yield found
    for other in (found.__cause__, found.__context__, *(found.exceptions or ())):
        if other is not None:
            yield from _all(other)


def _place(error: BaseException) -> str:
    """Return the line of the user's code that has raised, as ` (shop.py, line 41)`, or nothing."""
    frames = traceback.extract_tb(error.__traceback__)
    places = [(it.filename, it.lineno) for it in frames if is_users(it.filename)]
    if isinstance(error, SyntaxError):
        places = [(error.filename or "?", error.lineno)]
    for file, line in reversed(places):
        if not file.startswith(_MACHINERY):
            return f" ({file.removeprefix(f'{Path.cwd()}{os.sep}')}, line {line})"
    return ""
