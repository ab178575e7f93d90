"""Describe a program or a handler that has taken no step, without running it.

An operation describes itself. The steps of a do-block or a function are known only when it runs, so
a do-block is shown as its call, and a function by its name and line.

Streams and flows are built from programs with cleanups and handlers that the user has not written.
These get an empty description, so a picture leaves them out.

Rejected: running a skipped cleanup to see its steps. That would run the user's code on a path that
the program has not taken.
"""

import math
from collections.abc import Iterable
from functools import partial
from typing import Any, Final

from effactor._internal.module_names import is_effactor_module, public_module
from effactor._internal.quoting import class_of, one_line, showing_text
from effactor.actors._ask_tell_stop import Ask, AskEphemeral
from effactor.actors._streamed_replies import AskStream, CloseReplies
from effactor.coordination._limit import WithinLimit
from effactor.coordination._semaphore import WithPermits
from effactor.programs._effects import Perform
from effactor.programs._names import format_value, name_of, name_of_function
from effactor.programs._operation import Operation
from effactor.programs._parallel import AtLeast, FirstSuccess, Gather, Race, Traverse, Zip
from effactor.programs._program import (
    Always,
    Block,
    Catch,
    Delayed,
    Ensure,
    Fail,
    FailWith,
    FlatMap,
    Fork,
    Lash,
    Named,
    OnError,
    OnInterrupt,
    Program,
    Pure,
    Repeat,
    Retry,
    Tap,
    TimedOut,
)
from effactor.programs._resources import AcquireRelease, Bracket
from effactor.programs._retries import Every
from effactor.programs._structure import (
    FunctionValue,
    ProgramNode,
    defined_at,
    function_behind,
    is_program,
)
from effactor.traces._record import seconds

_WIDTH: Final = 300  # the maximum length of a description
_MAX_STEPS: Final = 4  # how many steps of a sequence, or branches of a group, we name
_MAX_NESTING: Final = 5  # how many modifiers and groups inside of each other we describe
_MAX_NODES: Final = 2_000  # how many nodes of one program we look at


def label_of(node: object) -> str:
    """Return the label of a modifier, such as "timeout 5 s". For any other node, return ""."""
    match node:
        case TimedOut():
            return f"timeout {seconds(node.seconds)}"
        case Retry():
            on = f" on {_names_of(node.on)}" if node.on else ""
            return f"retry {format_value(node.schedule)}{on}"
        case Repeat():
            return f"repeat {format_value(node.schedule)}"
        case WithPermits():
            permits = "permit" if node.permits == 1 else f"{node.permits} permits"
            return f"{permits} of {node.semaphore._describe()} (size {node.semaphore.permits})"
        case WithinLimit():
            return f"permit of {node.limit!r}"
        case Every():
            return f"every {seconds(node.seconds)}"
        case Delayed():
            return f"delayed {seconds(node.seconds)}"
        case Fork():
            return "fork"
        case Catch():
            return f"catch {_names_of(node.classes)}"
        case Lash():
            return "or_else" if type(node.function) is Always else "recover_with"
        case _:
            return _PLAIN_LABELS.get(type(node), "")


_PLAIN_LABELS: Final[dict[type[Any], str]] = {
    Ensure: "ensure",
    OnError: "on_error",
    OnInterrupt: "on_interrupt",
}


def _names_of(classes: Iterable[type[Any]]) -> str:
    return " or ".join(cls.__name__ for cls in classes)


def outline(program: object, *, has_run: bool) -> str:
    """Describe a program, or a function that returns one. Return "" if it is effactor's own."""
    with showing_text():
        text = _Outliner().sequence(program, 0) or _without_known_steps(program, has_run=has_run)
    return one_line(text, _WIDTH)


def _without_known_steps(program: object, *, has_run: bool) -> str:
    """Describe a program in which we have found no operation and no function of the user."""
    if type(program) is Always:  # `or_else`, which only users write
        program = program.program
    elif (
        has_run or not is_program(program) or (isinstance(program, Pure) and program.value is None)
    ):
        return ""
    if isinstance(program, Pure):
        return f"pure({format_value(program.value)})"
    return repr(program)


class _Outliner:
    """Describes one program. It looks at a limited number of nodes, since a program may be huge."""

    def __init__(self) -> None:
        self._nodes_left = _MAX_NODES

    def sequence(self, program: object, nesting: int) -> str:
        """Describe the first few steps of *program*, as in "call a(), then call b()"."""
        return ", then ".join(self._steps(program, nesting))

    def _steps(self, program: object, nesting: int) -> list[str]:
        steps: list[str] = []
        remaining = [program]
        while remaining:
            self._nodes_left -= 1
            if self._nodes_left < 0 or nesting > _MAX_NESTING:
                return [*steps, "..."]
            node = remaining.pop()
            parts = _parts_in_sequence(node)
            remaining += reversed(parts)
            step = "" if parts else self._step(node, nesting + 1)
            if step and len(steps) == _MAX_STEPS:
                return [*steps, "..."]
            if step:
                steps.append(step)
        return steps

    # `Any`, because the classes of nodes have no common base that declares their fields.
    def _step(self, node: Any, nesting: int) -> str:
        cls = class_of(node)
        if not issubclass(cls, ProgramNode):
            return f"{name_of_function(node)}{defined_at(node)}" if _is_users(node) else ""
        if label_of(node):
            return self._with_modifier(node, nesting)
        if cls in {Zip, Gather, Race, FirstSuccess, AtLeast}:
            return self._group(name_of(node), node.programs, nesting)
        if cls is Traverse:
            return self._group(f"traverse of {len(node.items)}", [node.function], nesting)
        if cls is Bracket:
            return self._group("bracket", [node.acquire, node.use, node.release], nesting)
        if cls is AcquireRelease:
            return self._group("acquire_release", [node.acquire, node.release], nesting)
        return _leaf(node)

    def _with_modifier(self, node: Any, nesting: int) -> str:
        """Describe a node that wraps a program, as in "call refund() [timeout 5 s]"."""
        steps = self._steps(node.source, nesting)
        source = ", then ".join(steps)
        if len(steps) > 1:
            source = f"({source})"
        label = label_of(node)
        if isinstance(node, Ensure | OnError | OnInterrupt | Catch | Lash):
            handler = self.sequence(handler_of(node), nesting)
            label = handler and f"{label} {handler}"
            source = source or (handler and "...")
        return f"{source} [{label}]" if source and label else source

    def _group(self, name: str, programs: list[object] | tuple[object, ...], nesting: int) -> str:
        branches = [self.sequence(each, nesting) for each in programs[:_MAX_STEPS]]
        if not any(branches):
            return ""
        if len(programs) > _MAX_STEPS:
            branches.append("...")
        return f"{name}({'; '.join(filter(None, branches))})"


def handler_of(node: Any) -> object:
    """Return the finalizer of an `ensure` or the like, or the function that handles a failure."""
    return node.function if type(node) in {Catch, Lash} else node.finalizer


def _parts_in_sequence(node: Any) -> tuple[object, ...]:
    """Return the parts of a node that only runs these one after the other, and otherwise `()`."""
    cls = class_of(node)
    if cls is FlatMap:
        return node.source, node.function
    if cls is Always:
        return (node.program,)
    if cls is Tap:
        return (node.function,)
    if cls is partial and node.args and not _is_users(node):
        return (node.args[0],)  # a flow passes the user's handler or fallback in this way
    if not issubclass(cls, Program) or cls is Named:
        return ()
    if cls is Lash and type(node.function) is FailWith:
        return (node.source,)
    source = getattr(node, "source", None)
    return (source,) if is_program(source) and not label_of(node) else ()


def _leaf(node: Any) -> str:
    cls = class_of(node)
    if cls is Named:
        return str(node.name)
    if cls is Block:
        # A block holds a wrapper of the generator function.
        return repr(node) if _is_users(getattr(node.function, "function", None)) else ""
    if cls is Fail:
        return f"fail({format_value(node.error)})"
    if cls is Perform:
        return f"perform {format_value(node.effect)}"
    if cls in {Ask, AskEphemeral, AskStream} and node.time_limit not in {None, math.inf}:
        return f"{node.describe()} [timeout {seconds(node.time_limit)}]"
    if issubclass(cls, Operation):
        return "" if _is_of_a_stream(node) else str(node.describe())
    is_flow = issubclass(cls, FunctionValue) and hasattr(cls, "_describe")
    return str(node._describe()) if is_flow else ""


def _is_of_a_stream(operation: object) -> bool:
    cls = type(operation)
    return cls is CloseReplies or cls.__module__.startswith("effactor.streams.")


def _is_users(function: object) -> bool:
    """Return whether the user has written *function*, or may have passed it, as `free_stop`."""
    if not callable(function):
        return False
    source = function_behind(function)
    module = str(getattr(source, "__module__", None))
    if not is_effactor_module(module):
        return True
    name = str(source.__qualname__)
    return "<locals>" not in name and public_module(module, name) != module
