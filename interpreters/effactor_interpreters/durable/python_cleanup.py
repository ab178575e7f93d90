"""Find the steps with which a do-block cleans up in Python's own way. A durable run refuses them.

No step may stand in `finally`, or in an `except` that takes every exception and raises again. A
cancellation would cut such a step off. It would also run for a bug, and fixed code would then no
longer fit the journal.

The syntax tree of the block decides, so the first happy test shows the refusal. Where there is no
source, or the source is no longer that of the code, nothing is refused.

Rejected:

* Making such steps safe. Whether an outer `except` matches is known only after the step has run.
* Asking `sys.exception()` at each step. That would refuse the refund after the charge was made.
* Refusing each `except` that raises. `except Declined: release; raise` handles an expected error.
"""

from __future__ import annotations

import ast
import builtins
import dis
import inspect
import linecache
from functools import lru_cache
from types import FunctionType, ModuleType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast, final
from weakref import WeakKeyDictionary

from typing_extensions import override

from effactor import programs
from effactor._internal.quoting import class_of
from effactor.programs._errors import RunStuck
from effactor_interpreters.durable.global_reads import global_reads
from effactor_interpreters.fibers.source_lines import OWN_FOLDERS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from types import CodeType

_NO_STEPS: Final = (
    programs.fail,
    programs.free_log,
    programs.free_now,
    programs.free_patched,
    programs.free_progress,
    programs.free_random,
    programs.free_uuid,
    programs.pure,
)
_BEGINS_A_HANDLER: Final = dis.opmap["PUSH_EXC_INFO"]
_CACHED_FILES: Final = 64
_DEEPEST_HELPER: Final = 5  # do-blocks that only log may call each other, also in a cycle


class CleanupStep(NamedTuple):
    """A step that a do-block takes to clean up.

    Attributes:
        block: The name of the block's function.
        file: Its source file.
        line: The line of the step.
        code: The source of what the step yields from, such as `free_call(refund)`.
        is_in_finally: Whether it stands in `finally`; otherwise it stands in `except`.
    """

    block: str
    file: str
    line: int
    code: str
    is_in_finally: bool

    @property
    def refusal(self) -> str:
        """Why a durable run refuses the step, and what to write instead."""
        clause = "an `except` that takes every exception and raises again"
        method = "on_error"
        if self.is_in_finally:
            clause = "`finally`"
            method = "ensure"
        return (
            f"line {self.line} of {self.file} has a step in {clause}, which a cancellation would "
            "cut off; move the `try` block into a function with @program, such as work(), and "
            f"write `yield from work().{method}({self.code})`"
        )


@final
class RefusedBlock(RunStuck):
    """Each run is going to be stuck at a do-block. The `id` is the name of the block's function."""

    @override
    def __str__(self) -> str:
        return f"each run that comes to {self.id} is going to be stuck: {self.reason}"


_FOUND: Final[WeakKeyDictionary[Any, CleanupStep | None]] = WeakKeyDictionary()
"""What was found in each function. Its source is read once, because a deploy may replace it."""


def cleanup_step_in(function: Callable[..., object]) -> CleanupStep | None:
    """Return the first step with which the generator function of a do-block cleans up, if any."""
    if class_of(function) is not FunctionType:
        return None
    if function not in _FOUND:
        _FOUND[function] = next(_cleanup_steps(inspect.unwrap(function)), None)
    return _FOUND[function]


def cleanup_steps_from(workflows: Iterable[Callable[..., object]]) -> list[CleanupStep]:
    """Search the generator functions of some workflows, and all do-blocks that these name."""
    functions = list(dict.fromkeys(workflows))
    for function in functions:  # the list grows meanwhile
        functions += [named for named in _blocks_named_by(function) if named not in functions]
    steps = map(cleanup_step_in, functions)
    return [step for step in steps if step is not None]


def _blocks_named_by(function: Callable[..., object]) -> list[Callable[..., object]]:
    function = inspect.unwrap(function)
    if class_of(function) is not FunctionType:
        return []
    reads = global_reads(function.__code__)
    values = [_value_of(function, [read.variable, *read.attributes]) for read in reads]
    values += [_value_of(function, [name]) for name in function.__code__.co_freevars]
    blocks = map(_generator_function_of, values)
    return list(dict.fromkeys(block for block in blocks if block is not None))


def _generator_function_of(value: object) -> Callable[..., object] | None:
    """Return the body of a function with `@program`; None for any other value."""
    body = vars(value).get("__effactor_program__") if class_of(value) is FunctionType else None
    return None if body is None else body.function


# ------------------------------------------------------------ the syntax tree


def _cleanup_steps(function: Any) -> Iterator[CleanupStep]:
    code: CodeType = function.__code__
    has_try = _BEGINS_A_HANDLER in code.co_code[::2]
    if not has_try or code.co_filename.startswith(OWN_FOLDERS):
        return
    for statement in _nodes_of(_body_of(function)):
        if not isinstance(statement, ast.Try | ast.TryStar):
            continue
        clauses = [each.body for each in statement.handlers if _reraises_all(function, each)]
        for clause in *clauses, statement.finalbody:
            for node in _nodes_of(clause):
                if isinstance(node, ast.YieldFrom) and _is_step(function, node):
                    yield CleanupStep(
                        block=function.__name__,
                        file=code.co_filename,
                        line=node.lineno,
                        code=ast.unparse(node.value),
                        is_in_finally=clause is statement.finalbody,
                    )


def _body_of(function: Any) -> Sequence[ast.stmt]:
    """Return the statements of a generator function; none if its source is gone or has changed."""
    code: CodeType = function.__code__
    source = "".join(linecache.getlines(code.co_filename, function.__globals__))
    definition = _definitions_in(source).get((code.co_name, code.co_firstlineno))
    if definition is None:
        return ()
    # Python keeps the place of each instruction. It omits the columns with -X no_debug_ranges.
    places = {(line, column) for line, _, column, _ in code.co_positions()}
    yields = [node for node in _nodes_of(definition.body) if isinstance(node, ast.YieldFrom)]
    is_compiled = any(
        (node.lineno, node.col_offset) in places or (node.lineno, None) in places for node in yields
    )
    return definition.body if is_compiled else ()


@lru_cache(maxsize=_CACHED_FILES)
def _definitions_in(source: str) -> dict[tuple[str, int], ast.FunctionDef]:
    """Find the functions of a file, by their name and the line of their first decorator."""
    try:
        module = ast.parse(source)
    except (SyntaxError, ValueError):
        return {}
    definitions = [node for node in ast.walk(module) if isinstance(node, ast.FunctionDef)]
    return {(node.name, [*node.decorator_list, node][0].lineno): node for node in definitions}


def _nodes_of(statements: Sequence[ast.AST]) -> Iterator[ast.AST]:
    """Yield the nodes of some statements in their order, without those of inner functions."""
    remaining = list(reversed(statements))
    while remaining:
        node = remaining.pop()
        yield node
        if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
            remaining += reversed(list(ast.iter_child_nodes(node)))


def _reraises_all(function: Any, handler: ast.ExceptHandler) -> bool:
    """Tell whether an `except` takes every exception, and has a `raise` or a `fail`."""
    if handler.type is not None:
        classes = _classes_in(function, handler.type)
        if not any(cls is Exception or cls is BaseException for cls in classes):
            return False
    return any(
        isinstance(node, ast.Raise) or _called_by(function, node) is programs.fail
        for node in _nodes_of(handler.body)
    )


def _classes_in(function: Any, expression: ast.expr) -> list[object]:
    if isinstance(expression, ast.Tuple):
        return [cls for part in expression.elts for cls in _classes_in(function, part)]
    value = _value_of(function, _dotted_name(expression))
    return list(cast("tuple[object, ...]", value)) if class_of(value) is tuple else [value]


def _is_step(function: Any, node: ast.YieldFrom) -> bool:
    return not _only_logs(function, node.value, _DEEPEST_HELPER)


def _only_logs(function: Any, program: ast.expr, depth: int) -> bool:
    """Tell whether an expression is known to be a program without a step, such as a log line."""
    match program:
        case ast.Call(func=ast.Attribute(value=first, attr="then"), args=[second]):
            return _only_logs(function, first, depth) and _only_logs(function, second, depth)
        case _:
            called = _called_by(function, program)
    if any(called is no_step for no_step in _NO_STEPS):
        return True
    helper = _generator_function_of(called)
    if helper is None or not depth:
        return False
    helper = inspect.unwrap(helper)
    yields = [node for node in _nodes_of(_body_of(helper)) if isinstance(node, ast.YieldFrom)]
    return bool(yields) and all(_only_logs(helper, node.value, depth - 1) for node in yields)


# ------------------------------------------------------------ names


def _called_by(function: Any, node: ast.AST) -> object:
    """Return what a call in a function calls; None if it is no call, or that is not known."""
    return _value_of(function, _dotted_name(node.func)) if isinstance(node, ast.Call) else None


def _dotted_name(expression: ast.expr) -> list[str]:
    """Return the parts of a name such as `effactor.fail`; none for any other expression."""
    if isinstance(expression, ast.Name):
        return [expression.id]
    if isinstance(expression, ast.Attribute) and (owner := _dotted_name(expression.value)):
        return [*owner, expression.attr]
    return []


def _value_of(function: Any, dotted_name: Sequence[str]) -> object:
    """Look a name up as a function would; None if that is not possible before it runs."""
    if not dotted_name:
        return None
    name, *attributes = dotted_name
    code: CodeType = function.__code__
    if name in code.co_freevars:
        cell = function.__closure__[code.co_freevars.index(name)]
        try:
            value = cell.cell_contents
        except ValueError:  # the variable has no value yet
            return None
    elif name in code.co_varnames:
        # The function may import one of our names itself.
        value = getattr(programs, name, None)
    else:
        value = function.__globals__.get(name, getattr(builtins, name, None))
    for attribute in attributes:
        # Only of modules and classes: the attribute of another object may run any code.
        if not issubclass(class_of(value), ModuleType | type):
            return None
        value = getattr(value, attribute, None)
    return value
