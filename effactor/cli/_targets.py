"""The user's code: import what MODULE:NAME names, and say where it raised."""

from __future__ import annotations

import asyncio
import contextlib
import importlib
import inspect
import os
import pkgutil
import sys
import traceback
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

import effactor.cli._console as console
from effactor._arguments import did_you_mean
from effactor._quoting import quoted
from effactor.cli._console import WrongInput
from effactor.errors import EffactorError
from effactor.flow._flow import Flow
from effactor.programs._structure import is_program
from effactor_interpreters.fibers.source_lines import OWN_FOLDERS, is_users

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from types import ModuleType


def load(text: str) -> Any:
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
    return value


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


def load_scenario(text: str) -> Any:
    """Import a scenario or a program; refuse what cannot be simulated."""
    advice = "name a program, or a function such as def scenario(sim)"
    if is_program(function := load(text)):
        return function
    if not inspect.isroutine(function):
        raise WrongInput(f"{text} must be a scenario, got {quoted(function)}; {advice}")
    from effactor_interpreters.simulation.scenario.arguments import as_scenario

    try:
        as_scenario(text, function)
    except TypeError as error:
        raise WrongInput(str(error)) from None
    return function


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
