"""Find cleanups that are written in Python's own way, which a durable run refuses.

No step may be in `finally`, or in an `except` that catches every exception and raises again. A
cancellation would cut the step off. The step would also run after a bug, and fixed code would then
no longer fit the journal.

No `with` block, and no call in `finally`, may be around a step. Python runs both when we close the
generator of a run that leaves memory, and again in each replay. That can happen at any step: at a
wait after a second, and at a call when the worker shuts down or another branch gets stuck.

We inspect the do-block's syntax tree, so even a test of the happy path shows the refusal. A plain
generator that a block delegates to is checked at its first `yield from`. Where there is no source,
or the source no longer matches the code, nothing is refused.

In a `finally` or `except` clause, each `yield from` counts as a step, even that of a method such as
`self.log()`. These do not count: `fail`, `pure`, `free_log`, `free_now`, `free_uuid`,
`free_random`, `free_inbox`, `free_progress`, `free_patched`, and a function that uses only those.
Where calls are refused, we allow only the builtins that compute a value, such as `len`.

Rejected:

* Making such steps safe. Whether an outer `except` matches is known only after the step has run.
* Asking `sys.exception()` at each step. That would refuse the refund after the charge was made.
* Refusing each `except` that raises. `except Declined: release; raise` handles an expected error.
* Never closing the generators. The garbage collector would close them, or they would leak.
"""

import ast
import builtins
import contextlib
import inspect
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import nullcontext, suppress
from functools import partial, reduce
from types import CodeType, FunctionType, GeneratorType, MethodType, ModuleType
from typing import Any, Final, NamedTuple, cast, final, override

from effactor import programs
from effactor._internal.quoting import class_of
from effactor._internal.reader.bytecode import has_instruction, reads_in
from effactor._internal.reader.functions import Function
from effactor.actors._run_inbox import free_inbox
from effactor.programs._errors import RunStuck
from effactor_interpreters.fibers.diagnosis.user_code import EFFACTOR_FOLDERS

_NO_STEPS: Final = (
    free_inbox,
    programs.fail,
    programs.free_log,
    programs.free_now,
    programs.free_patched,
    programs.free_progress,
    programs.free_random,
    programs.free_uuid,
    programs.pure,
)
_FINALLY: Final = "`finally`"
_EXCEPT_ALL: Final = "an `except` that takes every exception and raises again"
_USE_RETRY: Final = (
    "to wait and try again, write `step.retry(exponential(1), on=ConnectionError)`, or name the "
    "expected classes in the `except`"
)
# The context managers that do nothing when their generator is closed.
_WITHOUT_CLEANUP: Final = (suppress, nullcontext)
# The functions that a `finally` clause may call, because they only compute a value.
_WITHOUT_EFFECT: Final = (
    *(bool, dict, float, int, list, set, str, tuple),
    *(abs, isinstance, len, max, min, repr, round, sorted, sum),
)
# How deep we follow calls of helper do-blocks. We need a limit because they may be recursive.
_DEEPEST_HELPER: Final = 5


class CleanupStep(NamedTuple):
    """A step that a do-block takes in a `finally` or catch-all `except` clause.

    Attributes:
        block: The name of the do-block's function.
        file: Its source file.
        line: The line of the step.
        clause: A description of the clause that contains the step.
        advice: Advice on what to write instead.
    """

    block: str
    file: str
    line: int
    clause: str
    advice: str

    @property
    def refusal(self) -> str:
        """Why a durable run refuses the step, and what to write instead."""
        return (
            f"line {self.line} of {self.file} has a step in {self.clause}, which a cancellation "
            f"would cut off; {self.advice}"
        )


class EarlyCleanup(NamedTuple):
    """Plain code that Python would run if the run left memory at a step of this do-block.

    Attributes:
        block: The name of the do-block's function.
        file: Its source file.
        line: The line of the `with` statement or the call.
        what: A description of that code.
    """

    block: str
    file: str
    line: int
    what: str

    @property
    def refusal(self) -> str:
        """Why a durable run refuses the code, and what to write instead."""
        return (
            f"line {self.line} of {self.file} has {self.what} around a step, so Python would clean "
            "up whenever the run leaves memory, although the run continues; acquire and release in "
            "steps, with `bracket(acquire, use, release)` or `work().ensure(free_call(release))`, "
            "or move that code into the function of one step"
        )


type RefusedCleanup = CleanupStep | EarlyCleanup


@final
class RefusedBlock(RunStuck):
    """The error for a do-block that would make every new run stuck.

    Here, `id` holds the name of the do-block's function instead of a run id.
    """

    @override
    def __str__(self) -> str:
        return f"each run that comes to {self.id} is going to be stuck: {self.reason}"


def _value_of(generator: Function, dotted_name: Sequence[str]) -> object:
    """Resolve a name such as `effactor.fail` without running the function, or return None."""
    if not dotted_name:
        return None
    name, *attributes = dotted_name
    if name in generator.code.co_varnames:
        # The name is a local variable, whose value we cannot know without running the function.
        # Assume that it comes from an import of effactor inside the function.
        value = getattr(programs, name, None)
    else:
        value = generator.outer_value(name, getattr(builtins, name, None))
    for attribute in attributes:
        # Read attributes only from modules and classes. On other objects, a property could run
        # arbitrary code.
        if not issubclass(class_of(value), ModuleType | type):
            return None
        value = getattr(value, attribute, None)
    return value


# The cache key includes the file name, because code objects from different files can compare equal.
_CLEANUP_CACHE: Final[dict[tuple[str, CodeType], RefusedCleanup | None]] = {}
"""Caches the refused cleanup (or None) that we found in each function that has a `try` or `with`.

We must not read a source file again later, because a deployment may have replaced it.
"""


def cleanup_step_of_function(function: Any) -> RefusedCleanup | None:
    """Return the function's first `CleanupStep`, or else its first `EarlyCleanup`, or None."""
    function = _unwrapped(function)
    if class_of(function) is not FunctionType or not _has_try(function.__code__):
        return None
    return _first_cleanup_step(Function.of(function))


def _unwrapped(function: Any) -> Any:
    """Strip any bound-method and `partial` wrappers from *function*."""
    while class_of(function) in {MethodType, partial}:
        function = function.__func__ if class_of(function) is MethodType else function.func
    return function


def cleanup_step_of_helpers(block: GeneratorType[Any, Any, Any]) -> RefusedCleanup | None:
    """Search the generators that *block* is running with `yield from`.

    Return their first `CleanupStep`, or else their first `EarlyCleanup`, or None.
    """
    early_cleanup = None
    helper: Any = block.gi_yieldfrom
    while class_of(helper) is GeneratorType and helper.gi_frame is not None:
        if _has_try(helper.gi_code):
            frame = helper.gi_frame
            step = _first_cleanup_step(Function(helper.gi_code, frame.f_globals, frame.f_locals))
            if isinstance(step, CleanupStep):
                return step
            early_cleanup = early_cleanup or step
        helper = helper.gi_yieldfrom
    return early_cleanup


def files_without_source(workflows: Iterable[Callable[..., object]]) -> list[str]:
    """Return the files of *workflows* that we cannot read, and so cannot check."""
    functions = [each for each in map(_unwrapped, workflows) if class_of(each) is FunctionType]
    files = {each.__code__.co_filename: Function.of(each) for each in functions}
    return [file for file, function in files.items() if not function.lines()]


def cleanup_steps_from(workflows: Iterable[Callable[..., object]]) -> list[RefusedCleanup]:
    """Find the refused cleanups in *workflows*, and recursively in the generators they mention."""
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
    generator = Function.of(function)
    reads = [read for read in reads_in(generator.code) if read.is_global]
    values = [_value_of(generator, [read.variable, *read.attributes]) for read in reads]
    functions = map(_generator_function_of, [*values, *generator.free_variables.values()])
    return list(dict.fromkeys(each for each in functions if each is not None))


def _generator_function_of(value: Any) -> Callable[..., object] | None:
    """Return *value* if it is a generator function, unwrapping `@program`; otherwise None."""
    if class_of(value) is not FunctionType:
        return None
    body = getattr(value, "__effactor_program__", None)
    function: Any = value if body is None else _unwrapped(body.function)
    is_generator = class_of(function) is FunctionType and inspect.isgeneratorfunction(function)
    return function if is_generator else None


def _has_try(code: CodeType) -> bool:
    """Return whether *code* is user code that may contain a `try` or a `with`.

    This check is cheap, and lets us skip parsing for most do-blocks.
    """
    return has_instruction(code, "PUSH_EXC_INFO") and not code.co_filename.startswith(
        EFFACTOR_FOLDERS
    )


# ------------------------------------------------------------ the syntax tree


def _first_cleanup_step(generator: Function) -> RefusedCleanup | None:
    key = generator.code.co_filename, generator.code
    if key not in _CLEANUP_CACHE:
        step = next(_cleanup_steps(generator), None)
        _CLEANUP_CACHE[key] = step or next(_early_cleanups(generator), None)
    return _CLEANUP_CACHE[key]


def _early_cleanups(generator: Function) -> Iterator[EarlyCleanup]:
    code = generator.code
    found = partial(EarlyCleanup, code.co_name, code.co_filename)
    for statement in _nodes_of(_body_of(generator)):
        if isinstance(statement, ast.With):
            for number, item in enumerate(statement.items, 1):
                inside = [*statement.items[number:], *statement.body]
                if _may_clean_up(generator, item.context_expr) and _has_step(generator, inside):
                    yield found(item.context_expr.lineno, "a `with` block")
        elif isinstance(statement, ast.Try | ast.TryStar):
            # Closing a generator raises `GeneratorExit`, which only the first matching clause gets.
            handlers = [each for each in statement.handlers if _catches_close(generator, each)]
            if handlers and _has_step(generator, statement.body):
                for call in _calls_with_effect(generator, handlers[0].body):
                    yield found(call.lineno, "a call in an `except` that takes `GeneratorExit`")
            if _has_step(generator, [*statement.body, *statement.handlers, *statement.orelse]):
                for call in _calls_with_effect(generator, statement.finalbody):
                    yield found(call.lineno, "a call in `finally`")


def _has_step(generator: Function, statements: Sequence[ast.AST]) -> bool:
    # Ignore a plain `yield`, with which a generator of data hands out an item.
    programs = (node.value for node in _nodes_of(statements) if isinstance(node, ast.YieldFrom))
    return not all(_step_free_calls_in(generator, program) for program in programs)


def _catches_close(generator: Function, handler: ast.ExceptHandler) -> bool:
    if handler.type is None:
        return True
    classes = _classes_in(generator, handler.type)
    return any(cls is BaseException or cls is GeneratorExit for cls in classes)


def _calls_with_effect(generator: Function, clause: Sequence[ast.stmt]) -> list[ast.Call]:
    """List the calls in *clause*, except for those that only make a program, error or value."""
    nodes = list(_nodes_of(clause))
    owners = [node for node in nodes if isinstance(node, ast.Yield | ast.YieldFrom | ast.Raise)]
    operands = set(_nodes_of(owners))
    calls = [node for node in nodes if isinstance(node, ast.Call) and node not in operands]
    return [
        call
        for call in calls
        if not any(_called_by(generator, call) is each for each in _WITHOUT_EFFECT)
    ]


def _may_clean_up(generator: Function, manager: ast.expr, depth: int = _DEEPEST_HELPER) -> bool:
    """Return False only if the expression *manager* is certainly a `suppress` or `nullcontext`."""
    if not depth:
        return True
    sources: list[ast.expr]
    if isinstance(manager, ast.IfExp):
        sources = [manager.body, manager.orelse]
    elif isinstance(manager, ast.Name) and manager.id in generator.code.co_varnames:
        sources = _values_assigned_to(generator, manager.id)
    elif isinstance(manager, ast.Call):
        called = _value_with_imports(generator, manager.func)
        if class_of(called) is not FunctionType:
            return not any(called is cls for cls in _WITHOUT_CLEANUP)
        generator = Function.of(called)
        is_plain = not generator.code.co_flags & inspect.CO_GENERATOR
        sources = _programs_in(generator.code, _body_of(generator)) if is_plain else []
    else:
        return class_of(_value_of(generator, _dotted_name(manager))) not in _WITHOUT_CLEANUP
    return not sources or any(_may_clean_up(generator, each, depth - 1) for each in sources)


def _values_assigned_to(generator: Function, variable: str) -> list[ast.expr]:
    """List what a local variable is assigned, or nothing if it also gets values in another way."""
    if variable in _parameters_of(generator.code):
        return []
    nodes = list(_nodes_of(_body_of(generator)))
    values: dict[ast.AST, ast.expr] = {}
    for node in nodes:
        if isinstance(node, ast.Assign):
            values |= dict.fromkeys(node.targets, node.value)
        elif isinstance(node, ast.AnnAssign) and node.value is not None:
            values[node.target] = node.value
    names = [node for node in nodes if isinstance(node, ast.Name) and node.id == variable]
    targets = [name for name in names if isinstance(name.ctx, ast.Store)]
    return [values[name] for name in targets] if values.keys() >= set(targets) else []


def _parameters_of(code: CodeType) -> Sequence[str]:
    return code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]


def _value_with_imports(generator: Function, expression: ast.expr) -> object:
    """Like `_value_of`, but also resolve what the function imports from `contextlib`."""
    imported: dict[str, object] = {}
    for node in _nodes_of(_body_of(generator)):
        if isinstance(node, ast.ImportFrom) and node.module == "contextlib":
            for alias in node.names:
                imported[alias.asname or alias.name] = getattr(contextlib, alias.name, None)
        elif isinstance(node, ast.Import):
            aliases = [alias for alias in node.names if alias.name == "contextlib"]
            imported |= {alias.asname or alias.name: contextlib for alias in aliases}
    name = _dotted_name(expression)
    if name and name[0] in imported:
        return reduce(lambda owner, part: getattr(owner, part, None), name[1:], imported[name[0]])
    return _value_of(generator, name)


def _cleanup_steps(generator: Function) -> Iterator[CleanupStep]:
    for statement in _nodes_of(_body_of(generator)):
        if not isinstance(statement, ast.Try | ast.TryStar):
            continue
        clauses: list[tuple[Sequence[ast.stmt], str | None]] = [
            (each.body, each.name) for each in statement.handlers if _reraises_all(generator, each)
        ]
        for clause, error_name in *clauses, (statement.finalbody, None):
            is_finally = clause is statement.finalbody
            for step in _yielded_in(clause):
                if _step_free_calls_in(generator, step):
                    continue
                if not is_finally and _called_by(generator, step) is programs.free_sleep:
                    advice = _USE_RETRY
                else:
                    is_movable = _is_movable(step, clause, statement, error_name)
                    advice = _advice(
                        "ensure" if is_finally else "on_error", step, is_movable=is_movable
                    )
                code = generator.code
                place = _FINALLY if is_finally else _EXCEPT_ALL
                yield CleanupStep(code.co_name, code.co_filename, step.lineno, place, advice)


def _advice(method: str, step: ast.expr, *, is_movable: bool) -> str:
    move = "move the `try` block into a function with @program, such as work()"
    if is_movable:
        return f"{move}, and write `yield from work().{method}({ast.unparse(step)})`"
    return (
        f"{move}, and the whole clause into another, such as undo(), and write `yield from "
        f"work().{method}(undo())`; the arguments of undo() are read before work() begins, so pass "
        "an id that is known by then, or write bracket(acquire, use, release)"
    )


def _is_movable(
    step: ast.expr,
    clause: Sequence[ast.stmt],
    statement: ast.Try | ast.TryStar,
    error_name: str | None,
) -> bool:
    """Return whether we can advise the user to move *step* into `ensure` or `on_error` as it is.

    The cleanup *clause* must do nothing but run the step and raise. And the step must not use a
    variable that the `try` statement assigns.
    """
    first, *rest = clause
    if not isinstance(first, ast.Expr) or _yielded_in([first]) != [step]:
        return False
    if not all(isinstance(each, ast.Raise) for each in rest):
        return False
    set_later = _names_in([statement], ast.Store) | {error_name}
    return not set_later & _names_in([step], ast.Load)


def _names_in(nodes: Sequence[ast.AST], use: type[ast.expr_context]) -> set[str]:
    """Return the names, such as `order.id`, that *nodes* read or assign, depending on *use*."""
    inner_nodes = [inner for node in nodes for inner in ast.walk(node)]
    names = [node for node in inner_nodes if isinstance(node, ast.Name | ast.Attribute)]
    return {ast.unparse(node) for node in names if isinstance(node.ctx, use)}


def _body_of(generator: Function) -> Sequence[ast.stmt]:
    """Return the function's statements, or nothing if its source is missing or has changed."""
    code = generator.code
    definition = generator.parse()
    if not isinstance(definition, ast.FunctionDef):
        return ()
    decorators = definition.decorator_list
    if (decorators[0].lineno if decorators else definition.lineno) != code.co_firstlineno:
        return ()
    # To detect changed source, compare the syntax tree with the source positions in the bytecode.
    # The columns are None under `-X no_debug_ranges`.
    places = {(line, column) for line, _, column, _ in code.co_positions()}
    is_compiled = any(
        (node.lineno, node.col_offset) in places or (node.lineno, None) in places
        for node in _programs_in(code, definition.body)
    )
    return definition.body if is_compiled else ()


def _programs_in(code: CodeType, body: Sequence[ast.stmt]) -> list[ast.expr]:
    """List the expressions that a generator function yields, or that a plain function returns."""
    if code.co_flags & inspect.CO_GENERATOR:
        return _yielded_in(body)
    returns = [node for node in _nodes_of(body) if isinstance(node, ast.Return)]
    return [node.value for node in returns if node.value is not None]


def _yielded_in(statements: Sequence[ast.AST]) -> list[ast.expr]:
    """List the operand of each `yield` and `yield from` in *statements*."""
    nodes = _nodes_of(statements)
    yields = [node for node in nodes if isinstance(node, ast.Yield | ast.YieldFrom)]
    return [node.value for node in yields if node.value is not None]


def _nodes_of(statements: Sequence[ast.AST]) -> Iterator[ast.AST]:
    """Yield all syntax nodes of *statements* in order, without entering nested functions."""
    remaining = list(reversed(statements))
    while remaining:
        node = remaining.pop()
        yield node
        if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
            remaining += reversed(list(ast.iter_child_nodes(node)))


def _reraises_all(generator: Function, handler: ast.ExceptHandler) -> bool:
    """Return whether *handler* catches every exception, and contains a `raise` or a `fail`."""
    if handler.type is not None:
        classes = _classes_in(generator, handler.type)
        if not any(cls is Exception or cls is BaseException for cls in classes):
            return False
    for node in _nodes_of(handler.body):
        if isinstance(node, ast.Raise) or programs.fail in _step_free_calls_in(generator, node):
            return True
    return False


def _classes_in(generator: Function, expression: ast.expr) -> list[object]:
    if isinstance(expression, ast.Tuple):
        return [cls for part in expression.elts for cls in _classes_in(generator, part)]
    value = _value_of(generator, _dotted_name(expression))
    return list(cast("tuple[object, ...]", value)) if class_of(value) is tuple else [value]


def _step_free_calls_in(
    generator: Function, program: ast.AST, depth: int = _DEEPEST_HELPER
) -> list[object]:
    """Try to prove that the expression *program* performs no durable step.

    On success, return the step-free functions that it calls, such as `[free_log]`. An empty list
    means that *program* may perform a step.
    """
    match program:
        case ast.Call(func=ast.Attribute(value=first, attr="then"), args=[second]):
            parts = [_step_free_calls_in(generator, part, depth) for part in (first, second)]
        case ast.IfExp(body=first, orelse=second):
            parts = [_step_free_calls_in(generator, part, depth) for part in (first, second)]
        case _:
            parts = _step_free_calls_of_function(_called_by(generator, program), depth)
    return [function for part in parts for function in part] if all(parts) else []


def _step_free_calls_of_function(called: Any, depth: int) -> list[list[object]]:
    """Try to prove that calling the function *called* performs no durable step.

    Return the result of `_step_free_calls_in` for each program that the function runs or returns.
    """
    if any(called is no_step for no_step in _NO_STEPS):
        return [[called]]
    function = _generator_function_of(called) or called
    if class_of(function) is not FunctionType or not depth:
        return []
    helper = Function.of(function)
    if helper.code.co_filename.startswith(EFFACTOR_FOLDERS):
        return []
    inner_programs = _programs_in(helper.code, _body_of(helper))
    return [_step_free_calls_in(helper, program, depth - 1) for program in inner_programs]


def _called_by(generator: Function, node: ast.AST) -> object:
    """Return the function that *node* calls; None if it is not a call, or we cannot resolve it."""
    return _value_of(generator, _dotted_name(node.func)) if isinstance(node, ast.Call) else None


def _dotted_name(expression: ast.expr) -> list[str]:
    """Split a name such as `effactor.fail` into its parts. Return [] for other expressions."""
    if isinstance(expression, ast.Name):
        return [expression.id]
    if isinstance(expression, ast.Attribute) and (owner := _dotted_name(expression.value)):
        return [*owner, expression.attr]
    return []
