"""Find the steps with which a do-block cleans up in Python's own way. A durable run refuses them.

No step may stand in `finally`, or in an `except` that takes every exception and raises again. A
cancellation would cut such a step off. It would also run for a bug, and fixed code would then no
longer fit the journal.

The syntax tree of the block decides, so the first happy test shows the refusal. A plain generator
that a block delegates to is checked at its first `yield from`. Where there is no source, or the
source is no longer that of the code, nothing is refused.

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
from contextlib import suppress
from functools import lru_cache, partial
from types import FunctionType, GeneratorType, MethodType, ModuleType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, cast, final

from typing_extensions import override

from effactor import programs
from effactor._internal.quoting import class_of
from effactor.programs._errors import RunStuck
from effactor_interpreters.durable.global_reads import global_reads
from effactor_interpreters.fibers.source_lines import OWN_FOLDERS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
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


class _Generator(NamedTuple):
    """The code of a generator function, and the variables that it sees before it runs."""

    code: CodeType
    module_variables: dict[str, Any]
    free_variables: Mapping[str, object]

    @classmethod
    def of_function(cls, function: Any) -> Self:
        code: CodeType = function.__code__
        free_variables: dict[str, object] = {}
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
            with suppress(ValueError):  # the variable has no value yet
                free_variables[name] = cell.cell_contents
        return cls(code, function.__globals__, free_variables)

    def value_of(self, dotted_name: Sequence[str]) -> object:
        """Look up a name such as `effactor.fail`; None if that is not possible before it runs."""
        if not dotted_name:
            return None
        name, *attributes = dotted_name
        if name in self.code.co_freevars:
            value = self.free_variables.get(name)
        elif name in self.code.co_varnames:
            value = getattr(programs, name, None)  # the function may import one of ours itself
        else:
            value = self.module_variables.get(name, getattr(builtins, name, None))
        for attribute in attributes:
            # Only of modules and classes: the attribute of another object may run any code.
            if not issubclass(class_of(value), ModuleType | type):
                return None
            value = getattr(value, attribute, None)
        return value


# With the file, because two code objects are equal if they differ only in that.
_FOUND: Final[dict[tuple[str, CodeType], CleanupStep | None]] = {}
"""What was found in each function that has a `try`. A deploy may replace its source file later."""


def cleanup_step_of_function(function: Any) -> CleanupStep | None:
    """Return the first step with which a generator function cleans up, if any."""
    function = _unwrapped(function)
    if class_of(function) is not FunctionType or not _has_try(function.__code__):
        return None
    return _first_cleanup_step(_Generator.of_function(function))


def _unwrapped(function: Any) -> Any:
    """Return the function of a bound method or of a `partial`, or else the argument."""
    while class_of(function) in {MethodType, partial}:
        function = function.__func__ if class_of(function) is MethodType else function.func
    return function


def cleanup_step_of_helpers(block: GeneratorType[Any, Any, Any]) -> CleanupStep | None:
    """Do the same for the plain generators to which a running do-block has delegated."""
    helper: Any = block.gi_yieldfrom
    while class_of(helper) is GeneratorType and helper.gi_frame is not None:
        if _has_try(helper.gi_code):
            frame = helper.gi_frame
            step = _first_cleanup_step(_Generator(helper.gi_code, frame.f_globals, frame.f_locals))
            if step is not None:
                return step
        helper = helper.gi_yieldfrom
    return None


def cleanup_steps_from(workflows: Iterable[Callable[..., object]]) -> list[CleanupStep]:
    """Search the generator functions of some workflows, and all that these name, and so on."""
    found = dict.fromkeys(workflows)
    unvisited = list(found)
    while unvisited:
        named = [each for each in _generators_named_by(unvisited.pop()) if each not in found]
        found |= dict.fromkeys(named)
        unvisited += named
    steps = dict.fromkeys(map(cleanup_step_of_function, found))
    return [step for step in steps if step is not None]


def _generators_named_by(function: Any) -> list[Callable[..., object]]:
    function = _unwrapped(function)
    if class_of(function) is not FunctionType:
        return []
    generator = _Generator.of_function(function)
    reads = global_reads(generator.code)
    values = [generator.value_of([read.variable, *read.attributes]) for read in reads]
    functions = map(_generator_function_of, [*values, *generator.free_variables.values()])
    return list(dict.fromkeys(each for each in functions if each is not None))


def _generator_function_of(value: Any) -> Callable[..., object] | None:
    """Return a generator function, or the one in a function with `@program`; else None."""
    if class_of(value) is not FunctionType:
        return None
    body = getattr(value, "__effactor_program__", None)
    function: Any = value if body is None else _unwrapped(body.function)
    is_generator = class_of(function) is FunctionType and inspect.isgeneratorfunction(function)
    return function if is_generator else None


def _has_try(code: CodeType) -> bool:
    """Tell quickly whether the user's code may have a `try`. Most do-blocks have none."""
    return _BEGINS_A_HANDLER in code.co_code[::2] and not code.co_filename.startswith(OWN_FOLDERS)


# ------------------------------------------------------------ the syntax tree


def _first_cleanup_step(generator: _Generator) -> CleanupStep | None:
    key = generator.code.co_filename, generator.code
    if key not in _FOUND:
        _FOUND[key] = next(_cleanup_steps(generator), None)
    return _FOUND[key]


def _cleanup_steps(generator: _Generator) -> Iterator[CleanupStep]:
    for statement in _nodes_of(_body_of(generator)):
        if not isinstance(statement, ast.Try | ast.TryStar):
            continue
        clauses = [each.body for each in statement.handlers if _reraises_all(generator, each)]
        for clause in *clauses, statement.finalbody:
            for node in _yielded_in(clause):
                if not _has_no_step(generator, node, _DEEPEST_HELPER):
                    yield CleanupStep(
                        block=generator.code.co_name,
                        file=generator.code.co_filename,
                        line=node.lineno,
                        code=ast.unparse(node),
                        is_in_finally=clause is statement.finalbody,
                    )


def _body_of(generator: _Generator) -> Sequence[ast.stmt]:
    """Return the statements of a generator function; none if its source is gone or has changed."""
    code = generator.code
    source = "".join(linecache.getlines(code.co_filename, generator.module_variables))
    definition = _definitions_in(source).get((code.co_name, code.co_firstlineno))
    if definition is None:
        return ()
    # Python keeps the place of each instruction. It omits the columns with -X no_debug_ranges.
    places = {(line, column) for line, _, column, _ in code.co_positions()}
    is_compiled = any(
        (node.lineno, node.col_offset) in places or (node.lineno, None) in places
        for node in _yielded_in(definition.body)
    )
    return definition.body if is_compiled else ()


@lru_cache(maxsize=_CACHED_FILES)
def _definitions_in(source: str) -> dict[tuple[str, int], ast.FunctionDef]:
    """Find the functions of a file, by their name and their first line."""
    try:
        module = ast.parse(source)
    except (SyntaxError, ValueError):
        return {}
    definitions = [node for node in ast.walk(module) if isinstance(node, ast.FunctionDef)]
    return {(node.name, _first_line_of(node)): node for node in definitions}


def _first_line_of(definition: ast.FunctionDef) -> int:
    decorators = definition.decorator_list
    return decorators[0].lineno if decorators else definition.lineno


def _yielded_in(statements: Sequence[ast.AST]) -> list[ast.expr]:
    """List the programs that some statements run, with `yield from` or with a plain `yield`."""
    nodes = _nodes_of(statements)
    yields = [node for node in nodes if isinstance(node, ast.Yield | ast.YieldFrom)]
    return [node.value for node in yields if node.value is not None]


def _nodes_of(statements: Sequence[ast.AST]) -> Iterator[ast.AST]:
    """Yield the nodes of some statements in their order, without those of inner functions."""
    remaining = list(reversed(statements))
    while remaining:
        node = remaining.pop()
        yield node
        if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
            remaining += reversed(list(ast.iter_child_nodes(node)))


def _reraises_all(generator: _Generator, handler: ast.ExceptHandler) -> bool:
    """Tell whether an `except` takes every exception, and has a `raise` or a `fail`."""
    if handler.type is not None:
        classes = _classes_in(generator, handler.type)
        if not any(cls is Exception or cls is BaseException for cls in classes):
            return False
    return any(
        isinstance(node, ast.Raise) or _called_by(generator, node) is programs.fail
        for node in _nodes_of(handler.body)
    )


def _classes_in(generator: _Generator, expression: ast.expr) -> list[object]:
    if isinstance(expression, ast.Tuple):
        return [cls for part in expression.elts for cls in _classes_in(generator, part)]
    value = generator.value_of(_dotted_name(expression))
    return list(cast("tuple[object, ...]", value)) if class_of(value) is tuple else [value]


def _has_no_step(generator: _Generator, program: ast.expr, depth: int) -> bool:
    """Tell whether an expression is known to be a program without a step, such as a log line."""
    match program:
        case ast.Call(func=ast.Attribute(value=first, attr="then"), args=[second]):
            return _has_no_step(generator, first, depth) and _has_no_step(generator, second, depth)
        case _:
            called = _called_by(generator, program)
    if any(called is no_step for no_step in _NO_STEPS):
        return True
    function = _generator_function_of(called)
    if function is None or not depth:
        return False
    helper = _Generator.of_function(function)
    yielded = _yielded_in(_body_of(helper))
    return bool(yielded) and all(_has_no_step(helper, node, depth - 1) for node in yielded)


def _called_by(generator: _Generator, node: ast.AST) -> object:
    """Return what a call calls; None if the node is no call, or if that is not known."""
    return generator.value_of(_dotted_name(node.func)) if isinstance(node, ast.Call) else None


def _dotted_name(expression: ast.expr) -> list[str]:
    """Return the parts of a name such as `effactor.fail`; none for any other expression."""
    if isinstance(expression, ast.Name):
        return [expression.id]
    if isinstance(expression, ast.Attribute) and (owner := _dotted_name(expression.value)):
        return [*owner, expression.attr]
    return []
