"""Read the option `--faults`: which faults may happen, as text.

The text is what stands between the parentheses of `Faults(...)`, where a kind alone stands for
`kind=True`: `2, crash, drop='/account'`. What cannot be written so is a value in a module.
"""

from __future__ import annotations

import ast
import re
from inspect import signature
from typing import Any

from effactor._quoting import quoted
from effactor.cli._targets import load, nearest
from effactor.cli._wrong_input import WrongInput
from effactor.faults._budget import Faults

_KNOWN = tuple(signature(Faults).parameters)
_TARGET = re.compile(r"[\w.]+:[\w.]+")


def faults_of(text: str) -> Faults:
    """Read what may go wrong."""
    if _TARGET.fullmatch(text):
        value = load(text).value
        if not isinstance(value, Faults):
            raise WrongInput(f"--faults: {text} must be a Faults object, got {quoted(value)}")
        return value
    try:
        budget, kinds = _read(text)
        for kind in kinds:
            if kind not in _KNOWN:
                raise ValueError(f"there is no fault {kind!r}{nearest(kind, _KNOWN)}")
        return Faults(*budget, **kinds)
    except (SyntaxError, TypeError, ValueError) as error:
        said = error.msg if isinstance(error, SyntaxError) else str(error)
        raise WrongInput(
            f"--faults {text!r}: {said}; write it as in --faults \"2, crash, drop='/account'\""
        ) from None


def _read(text: str) -> tuple[list[Any], dict[str, Any]]:
    call = ast.parse(f"Faults({text})", mode="eval").body
    if not isinstance(call, ast.Call) or not isinstance(call.func, ast.Name):
        raise ValueError(  # noqa: TRY004 - it is the text that is wrong
            "there is a closing parenthesis without an opening one"
        )
    budget: list[Any] = []
    kinds: dict[str, Any] = {}
    for argument in call.args:
        if isinstance(argument, ast.Name):
            kinds[argument.id] = True
        else:
            budget.append(_value(argument))
    for keyword in call.keywords:
        kinds[str(keyword.arg)] = _value(keyword.value)
    return budget, kinds


def _value(node: ast.expr) -> Any:
    try:
        return ast.literal_eval(node)
    except ValueError:
        said = ast.unparse(node)
        raise ValueError(
            f"{said} must be a number, or a text in quotes such as '/account'"
        ) from None
