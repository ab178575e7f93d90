"""Check and run what MODULE:NAME names: a program, or a function that makes one.

* A program: it is run.
* A function that makes one. Its parameters say what it wants, by name: `system`, the
  `ActorSystem`; `lines`, the lines of the input. Others need defaults.
* The function may be `async def`, and do all itself; what it returns is the result.
* It may be a generator, async or not: then each thing it yields is an outcome, which
  is counted. An outcome is a label, such as "sold", or a pair of a label and a note,
  such as ("malformed", 'line 212: "quantity" missing').
"""

from __future__ import annotations

import inspect
from contextlib import aclosing, closing
from typing import TYPE_CHECKING, Any, Final, cast

from effactor.cli._wrong_input import WrongInput
from effactor.flow._flow import Flow
from effactor.programs._structure import is_program

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor.cli._input import Lines
    from effactor.cli._targets import Target
    from effactor.programs._program import Program
    from effactor_interpreters.runtime.system.actor_system import ActorSystem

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


def check_scenario(target: Target) -> None:
    """Refuse what cannot be simulated."""
    advice = "name a program, or a function such as def scenario(sim)"
    function = target.value
    if is_program(function):
        return
    _refuse_flow(target)
    if not inspect.isroutine(function):
        raise WrongInput(f"{target.text} must be a scenario, got {_kind(function)}; {advice}")
    from effactor_interpreters.simulation.scenario.arguments import as_scenario

    try:
        as_scenario(target.text, function)
    except TypeError as error:
        raise WrongInput(str(error)) from None


def _wanted(target: Target) -> dict[str, bool]:
    """Say which of `system` and `lines` a function has, and whether each is required."""
    function = target.value
    if is_program(function):
        return {}
    _refuse_flow(target)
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


def _refuse_flow(target: Target) -> None:
    if isinstance(target.value, Flow):
        name = target.text.partition(":")[2]
        raise WrongInput(
            f"{target.text} is a flow, which needs an input; name a program, such as "
            f"{name}.to_program(input), or a function that returns a program"
        )


def _kind(value: object) -> str:
    if value is None:
        return "None"
    if isinstance(value, type):
        return f"the class {value.__qualname__}"
    name = type(value).__qualname__
    return f"{'an' if name[0] in 'aeiouAEIOU' else 'a'} {name}"


async def perform(
    target: Target,
    system: ActorSystem,
    lines: Lines | None,
    count: Callable[[str, str], None],
) -> Any:
    """Run a target that `check_runnable` has passed.

    Args:
        target: What the user named.
        system: The system.
        lines: The input, or None.
        count: Called with the label and the note of each outcome.

    Returns:
        The result; None if there were outcomes.
    """
    made: Any = target.value
    if not is_program(made):
        available = {"system": system, "lines": lines}
        made = made(**{n: available[n] for n in _wanted(target) if available[n] is not None})
    if inspect.iscoroutine(made):
        made = await made
    if is_program(made):
        return await system.run_free(made)
    if inspect.isasyncgen(made):
        async with aclosing(made):
            async for outcome in made:
                count(*_labelled(outcome))
        return None
    if inspect.isgenerator(made):
        with closing(made):
            for outcome in made:
                count(*_labelled(outcome))
        return None
    return made


def _labelled(outcome: Any) -> tuple[str, str]:
    if isinstance(outcome, tuple):
        label, note = cast("tuple[object, object]", outcome)
        return str(label), str(note)
    return str(outcome), ""
