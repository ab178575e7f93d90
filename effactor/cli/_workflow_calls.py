"""Parse a workflow's name or call from a command-line option, without using `eval`."""

import ast
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from effactor._internal.quoting import quoted
from effactor.cli._console import WrongInput
from effactor.cli._targets import load, suggest
from effactor.programs._program import Program

_EXAMPLE: Final = """'shop.jobs:sync("ada")'"""


class WorkflowCall(NamedTuple):
    """A `@program` function, and the program that calling it returned."""

    function: Any
    program: Program[Any, Any, Any]


def workflow_named(option: str, name: str, workflows: Sequence[Any]) -> Any:
    """Return the workflow called *name* from *workflows*, or raise `WrongInput`."""
    by_name = {each.__name__: each for each in workflows}
    if name not in by_name:
        raise WrongInput(
            f"{option}: {quoted(name)} is not among the workflows ({', '.join(by_name)})"
            + suggest(name, by_name)
        )
    return by_name[name]


def load_call(option: str, text: str, workflows: Sequence[Any]) -> WorkflowCall:
    """Parse MODULE:NAME(ARGUMENTS). MODULE may be omitted for a function in *workflows*."""
    target, parenthesis, arguments = text.partition("(")
    target = target.strip()
    call = _parse_call(f"workflow{parenthesis}{arguments}")
    if call is None or not (workflows or ":" in target):
        raise WrongInput(f"{option} must be a call such as {_EXAMPLE}, got {quoted(text)}")
    args = [_literal(option, each) for each in call.args]
    kwargs: dict[str, object] = {}
    for keyword in call.keywords:
        if keyword.arg is None or keyword.arg in kwargs:
            raise WrongInput(f"{option}: write each keyword argument once, as name=value")
        kwargs[keyword.arg] = _literal(option, keyword.value)
    function = load(target) if ":" in target else workflow_named(option, target, workflows)
    # Calling a `@program` function only builds a value. Any other function would really run, so we
    # must not call it.
    if not hasattr(function, "__effactor_program__"):
        raise WrongInput(f"{option}: {target} is not a workflow; name a function with @program")
    try:
        return WorkflowCall(function, function(*args, **kwargs))
    except TypeError as error:
        raise WrongInput(f"{option}: {error}") from None


def _parse_call(text: str) -> ast.Call | None:
    try:
        expression = ast.parse(text, mode="eval").body
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return None
    if isinstance(expression, ast.Call) and isinstance(expression.func, ast.Name):
        return expression
    return None


def _literal(option: str, argument: ast.expr) -> object:
    try:
        return ast.literal_eval(argument)
    except ValueError, TypeError:
        raise WrongInput(
            f'{option}: each argument must be a Python literal, such as "ada", 7 or [True], got '
            f"{ast.unparse(argument)}; put the whole call in single quotes, as in {_EXAMPLE}"
        ) from None
