"""Import the user's code from command-line arguments of the form MODULE:NAME."""

import importlib
import inspect
import os
import pkgutil
import sys
from collections.abc import Iterable
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType
from typing import Any

import effactor.cli._console as console
from effactor._internal.arguments import did_you_mean
from effactor._internal.quoting import quoted
from effactor.cli._console import WrongInput
from effactor.programs._structure import is_program


def load(text: str) -> Any:
    """Import and return the object MODULE:NAME. The module may be in the current folder."""
    from effactor.flow._flow import is_flow

    module_name, _, name = text.partition(":")
    if not module_name or not name:
        raise WrongInput(f"{text!r} must have the form MODULE:NAME, such as shop:checkout")
    if "/" in module_name or module_name.endswith(".py"):
        dotted = module_name.removesuffix(".py").strip("./").replace("/", ".")
        raise WrongInput(f"{module_name} is a file; name its module: {dotted}:{name}")
    value: object = load_module(module_name)
    reached = module_name
    for part in name.split("."):
        try:
            value = getattr(value, part)
        except AttributeError:
            suggestion = suggest(part, dir(value))
            raise WrongInput(f"{reached} has no {part!r}{suggestion}") from None
        reached = f"{reached}.{part}"
    if is_flow(value):
        raise WrongInput(
            f"{text} is a flow, which needs an input; name a program, such as "
            f"{name}.to_program(input), or a function that returns a program"
        )
    return value


def load_module(name: str) -> ModuleType:
    """Import a module that is installed or in the current folder."""
    if not all(part.isidentifier() for part in name.split(".")):
        raise WrongInput(f"{name!r} cannot be the name of a module, such as shop.agents")
    folder = os.getcwd()  # noqa: PTH109 - sys.path holds texts
    if folder not in sys.path:
        # Append rather than prepend, so that a local file cannot shadow an installed module.
        sys.path.append(folder)
    importlib.invalidate_caches()
    try:
        _warn_if_hidden(name)
        return importlib.import_module(name)
    except ModuleNotFoundError as error:
        missing = error.name or ""
        if missing and (missing == name or name.startswith(f"{missing}.")):
            suggestion = suggest(name, (module.name for module in pkgutil.iter_modules([folder])))
            raise WrongInput(
                f"there is no module {missing!r} in {folder} or in Python's search path{suggestion}"
            ) from None
        raise _import_failed(name, error) from None
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # includes `SystemExit`, if the module calls `sys.exit()`
        raise _import_failed(name, error) from None


def suggest(wanted: str, names: Iterable[str]) -> str:
    """Return a hint such as `; did you mean 'checkout'?`, or "" if no public name is close."""
    return did_you_mean(wanted, (name for name in names if not name.startswith("_")), most=1)


def _warn_if_hidden(name: str) -> None:
    """Warn if an installed module shadows a module of the same name in the current folder."""
    file = Path(*name.split("."))
    top = Path(name.partition(".")[0])
    if not (file.with_suffix(".py").is_file() or (file / "__init__.py").is_file()):
        return
    spec = find_spec(str(top))
    if spec is None or spec.origin is None:
        return
    local_files = {top.with_suffix(".py").resolve(), (top / "__init__.py").resolve()}
    if Path(spec.origin).resolve() not in local_files:
        console.error(
            f"effactor: {top} is the installed module {spec.origin}, not the module in this "
            "folder; to use the module in this folder, rename it"
        )


def _import_failed(name: str, error: BaseException) -> WrongInput:
    from effactor.cli._tracebacks import users_line

    message = error.msg if isinstance(error, SyntaxError) else str(error)
    first_line = message.splitlines()[0] if message else ""
    what = f"cannot import {name}: {type(error).__name__}: {first_line}".rstrip(": ")
    return WrongInput(what + users_line(error))


def load_scenario(text: str) -> Any:
    """Import a scenario function or a program. Raise `WrongInput` for anything else."""
    advice = "name a program, or a function such as def scenario(sim)"
    scenario = load(text)
    if is_program(scenario):
        return scenario
    if not inspect.isroutine(scenario):
        raise WrongInput(f"{text} must be a scenario, got {quoted(scenario)}; {advice}")
    # Imported lazily, because most commands do not need the simulator.
    from effactor_interpreters.simulation.scenario.arguments import as_scenario

    try:
        as_scenario(text, scenario)
    except TypeError as error:
        raise WrongInput(str(error)) from None
    return scenario
