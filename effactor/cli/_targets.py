"""Import what MODULE:NAME names, or say in one line why that is impossible."""

from __future__ import annotations

import difflib
import importlib
import os
import pkgutil
import sys
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

import effactor.cli._console as console
from effactor.cli._tracebacks import place
from effactor.cli._wrong_input import WrongInput

if TYPE_CHECKING:
    from collections.abc import Iterable
    from types import ModuleType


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
    module_name, colon, name = text.partition(":")
    if not colon or not module_name or not name:
        raise WrongInput(f"{text!r} must have the form MODULE:NAME, such as shop:checkout")
    if "/" in module_name or module_name.endswith(".py"):
        dotted = module_name.removesuffix(".py").strip("./").replace("/", ".")
        raise WrongInput(f"{module_name} is a file; name its module: {dotted}:{name}")
    if not all(part.isidentifier() for part in module_name.split(".")):
        raise WrongInput(
            f"{text!r} must have the form MODULE:NAME, but {module_name!r} cannot be the name of a "
            "module"
        )
    value: Any = _imported(module_name)
    reached = module_name
    for part in name.split("."):
        try:
            value = getattr(value, part)
        except AttributeError:
            near = nearest(part, dir(value))
            raise WrongInput(f"{reached} has no {part!r}{near}") from None
        reached = f"{reached}.{part}"
    return Target(text, module_name, value)


def load_module(name: str) -> ModuleType:
    """Import a module, also from the current folder."""
    if not all(part.isidentifier() for part in name.split(".")):
        raise WrongInput(f"{name!r} cannot be the name of a module, such as shop.agents")
    return _imported(name)


def nearest(wanted: str, known: Iterable[str]) -> str:
    """Suggest what was meant.

    Returns:
        Text to append, such as `; did you mean 'checkout'?`; empty if nothing is near.
    """
    public = [name for name in known if not name.startswith("_")]
    near = difflib.get_close_matches(wanted, public, n=1)
    return f"; did you mean {near[0]!r}?" if near else ""


def _imported(name: str) -> ModuleType:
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
    where = place(error)
    return WrongInput(f"{what} ({where})" if where else what)
