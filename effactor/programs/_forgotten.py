"""Refuse a forgotten `yield from` when a function is defined, so that no step pays for the check.

We read the function's source, so the check also covers production, and branches that no test takes.
But source does not reveal what an arbitrary function returns. We know only effactor's own builders,
and the functions with `@program`, `@transaction` or `@atomic`. `DiscardWatcher` covers all others,
in tests and in durable runs. A statement such as `Stock.take()`, which only builds the message of
an `@actormethod`, is refused too.

Invariants:

* A call of an unknown function is accepted, unless it is a method with a name like `free_tell`.
* A function without source is accepted.
* The check runs no code of the user, not even a property. It does resolve a `lazy import`.
* A refused function is refused again each time it is defined.
"""

import ast
import builtins
import re
from annotationlib import Format
from collections import deque
from collections.abc import Iterator
from enum import EnumType
from functools import cache, cached_property
from inspect import CO_GENERATOR, getattr_static
from os.path import basename
from types import CodeType, FunctionType, ModuleType, SimpleNamespace
from typing import Any, Final, final, get_origin, get_type_hints

from effactor._internal.durable_advice import for_durable_runs
from effactor._internal.lazy_annotations import annotations_of
from effactor._internal.module_names import is_effactor_module
from effactor._internal.quoting import class_of
from effactor._internal.reader.bytecode import has_instruction
from effactor._internal.reader.functions import UNKNOWN, Function, attribute_of, users_function
from effactor.programs._program import Program
from effactor.programs._structure import is_program_function

_METHODS_OF_REFS: Final = frozenset({"free_ask", "free_tell", "free_stop", "free_join"})
_BLOCKS: Final = ("body", "orelse", "handlers", "finalbody", "cases")
_DEFINITIONS: Final = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
_COLLECTIONS: Final = (list, tuple, set, frozenset, dict, deque)

# The functions that have passed. A method with `@program` is checked twice, because only its class
# knows its other methods. The key has the file, because equal code may come from different files.
_checked: Final[set[tuple[str, CodeType, bool]]] = set()

UNFINISHED_RUNS: Final = (
    "if unfinished durable runs have passed this line, put the new step behind free_patched"
)


def advice_for(code: CodeType) -> str:
    """Say how the function with this code can run a program."""
    if code.co_flags & CO_GENERATOR:
        return 'write "yield from" before it'
    return (
        'write "yield from" before it in a function with @program; elsewhere return it, or pass it '
        "to sim.run or run_free"
    )


def unrun_program(function: str, file: str, line: int, advice: str) -> TypeError:
    """Return the error that names the line which builds the program."""
    place = _place(file, line)
    return TypeError(f"{function} builds a program at {place} that is never run: {advice}")


def unsent_message(function: str, file: str, line: int, method: str, more: str = "") -> TypeError:
    """Return the error that names the line which drops a message of *method*, as `Stock.take`."""
    message = f"{method}(...)"
    return TypeError(
        f"{function} builds the message {message} at {_place(file, line)}, and never sends it: "
        f'write "yield from free_ask(ref, {message})" in a workflow, or "await ref.ask({message})"'
        f"; to call a method of the actor itself, write self.{method.rpartition('.')[2]}(...){more}"
    )


def _place(file: str, line: int) -> str:
    return f"{basename(file)}:{line}"  # noqa: PTH119 - pathlib loads slowly


def refuse_forgotten_steps(definition: object, owner: type | None = None) -> None:
    """Raise `TypeError` if a function builds a program or a message that nothing can run or send.

    Args:
        definition: The function, which may be decorated. Any other value is ignored.
        owner: The class of `self`, if the function is a method.
    """
    function = users_function(definition)
    if function is None:
        return
    code = function.code
    file = code.co_filename
    if (file, code, owner is None) in _checked:
        return
    tree = function.parse()
    if tree is not None:
        _refuse_first_mistake(_Body(function, owner, tree), code)
    _checked.add((file, code, owner is None))


def _refuse_first_mistake(body: _Body, code: CodeType) -> None:
    # Only a do-block can be the code of a durable run.
    upgrade = for_durable_runs(UNFINISHED_RUNS) if code.co_flags & CO_GENERATOR else ""
    if programs := body.unrun_programs():
        line = programs[0].lineno
        raise unrun_program(code.co_name, code.co_filename, line, advice_for(code) + upgrade)
    if methods := body.unsent_messages():
        line = methods[0].lineno
        raise unsent_message(code.co_name, code.co_filename, line, ast.unparse(methods[0]), upgrade)


def _is_builder(function: object) -> bool:
    """Return whether a call of *function* does nothing but return a program."""
    if type(function) is not FunctionType:
        return False
    if "__wrapped__" in vars(function):
        step = vars(function).get("__effactor_step__")
        is_step = getattr(step, "__effactor_decorated__", None) is function
        return is_step or is_program_function(function)
    if not is_effactor_module(str(function.__module__)):
        return False
    return _returns_program(function)


@cache
def _returns_program(function: FunctionType) -> bool:
    """Return whether the declared result of one of effactor's functions is a `Program`."""
    result = SimpleNamespace(__annotations__={"return": annotations_of(function).get("return")})
    # Some modules import `Program` only for type checkers.
    names = {"Program": Program}
    hints = get_type_hints(result, function.__globals__, names, format=Format.FORWARDREF)
    return get_origin(hints["return"]) is Program


def _is_plain_value(value: Any) -> bool:
    # `isinstance` would evaluate a lazy object, such as Django's settings.
    kind = class_of(value)
    if kind in {tuple, frozenset}:
        return all(map(_is_plain_value, value))
    return value is not UNKNOWN and not issubclass(kind, (Program, *_COLLECTIONS))


@final
class _Body:
    """The syntax tree of a function, and what its names mean when it is defined."""

    def __init__(
        self,
        function: Function,
        owner: type | None,
        tree: ast.FunctionDef | ast.AsyncFunctionDef,
    ) -> None:
        self._function = function
        self._owner = owner
        self._tree = tree
        self._lines_of_file = function.lines()
        code = function.code
        self._variables = {*code.co_varnames, *code.co_cellvars}
        # Visiting each expression would slow down the check of a long function.
        self._statements: list[ast.AST] = list(tree.body)
        for node in self._statements:
            if hasattr(node, "value") or isinstance(node, _DEFINITIONS):
                continue
            for block in _BLOCKS:
                self._statements += getattr(node, block, ())

    def unrun_programs(self) -> list[ast.expr]:
        """Return the expressions whose programs are dropped or only compared, in order."""
        found: list[ast.expr] = []
        is_used = cache(self._is_used)
        for node in self._statements:
            found += filter(self._is_program, self._compared_in(node))
            match node:
                case ast.Expr(value):
                    found += self._programs_in(value)
                    found += filter(self._is_undecorated_workflow, self._parts_of(value))
                case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(
                    ast.Name(name), _, ast.expr() as value
                ):
                    found += [each for each in self._programs_in(value) if not is_used(name)]
                case _:
                    pass
        return sorted(found, key=lambda each: each.lineno)

    def unsent_messages(self) -> list[ast.Attribute]:
        """Return the `Stock.take` of each statement that drops a message like `Stock.take()`."""
        found: list[ast.Attribute] = []
        for node in self._statements:
            if not isinstance(node, ast.Expr):
                continue
            for part in self._parts_of(node.value):
                match part:
                    case ast.Call(_, [ast.Name("self"), *_]):
                        pass  # meant as a call of a base class's method, which has its own error
                    case ast.Call(ast.Attribute() as method) if self._is_actor_method(method):
                        found.append(method)
                    case _:
                        pass
        return found

    def _is_actor_method(self, method: ast.Attribute) -> bool:
        actor = self._value_of(method.value)
        if isinstance(method.value, ast.Name) and method.value.id not in self._variables:
            name = method.value.id
            # A class gets its name only after it has been checked.
            if self._owner is not None and name == self._owner.__name__:
                actor = self._owner
            elif actor is UNKNOWN and name not in self._function.code.co_freevars:
                return self._is_actor_method_further_down(name, method.attr)
        if not issubclass(type(actor), type):
            return False
        # We compare the name, because programs cannot import actors.
        member: object = getattr_static(actor, method.attr, None)
        kind = type(member)
        return kind.__name__ == "ActorMethod" and is_effactor_module(kind.__module__)

    def _is_actor_method_further_down(self, actor: str, method: str) -> bool:
        indented_lines = r"(?:(?:[ \t].*)?\n)*?"
        definition = rf"[ \t]+@actormethod\b.*\n[ \t]+(?:async )?def {method}\("
        pattern = rf"\nclass {actor}\b.*\n{indented_lines}{definition}"
        return f"\nclass {actor}" in self._text_of_file and bool(
            re.search(pattern, self._text_of_file)
        )

    def _is_used(self, name: str) -> bool:
        """Return whether a variable may be read for more than a comparison with a plain value."""
        code = self._function.code
        is_private_to_body = name in code.co_varnames and name not in code.co_cellvars
        if name.startswith("_") or not is_private_to_body or "locals" in code.co_names:
            return True
        compared: set[ast.expr] = set()
        for node in self._nodes_that_mention(name):
            compared.update(self._compared_in(node))
            match node:
                case ast.Name(other, ast.Load() | ast.Del()) if other == name:
                    if node not in compared:
                        return True
                case _:
                    pass
        return False

    def _nodes_that_mention(self, name: str) -> Iterator[ast.AST]:
        """Walk the tree from the top, and skip the statements whose lines lack *name*."""
        nodes: list[ast.AST] = list(self._tree.body)
        for node in nodes:
            if isinstance(node, ast.stmt) and not isinstance(node, _DEFINITIONS):
                end = node.end_lineno or node.lineno
                if name not in "".join(self._lines_of_file[node.lineno - 1 : end]):
                    continue
            yield node
            nodes += ast.iter_child_nodes(node)

    def _compared_in(self, node: ast.AST | None) -> Iterator[ast.expr]:
        """Yield the operands that a statement or a condition compares with a plain value."""
        match node:
            case ast.Compare(left, [ast.Lt() | ast.LtE() | ast.Gt() | ast.GtE()], [right]):
                yield from (left, right)  # programs have no order
            case ast.Compare(left, [ast.In() | ast.NotIn()], [right]):
                yield from (left, right) if self._is_plain(right) else (right,)
            case ast.Compare(left, _, [right]):
                if self._is_plain(right):
                    yield left
                if self._is_plain(left):
                    yield right
            case ast.BoolOp(_, parts):
                for part in parts:
                    yield from self._compared_in(part)
            case ast.If(part) | ast.While(part) | ast.Assert(part) | ast.IfExp(part):
                yield from self._compared_in(part)
            case ast.Return(value) | ast.Assign(_, value) | ast.UnaryOp(_, value):
                yield from self._compared_in(value)
            case _:
                pass

    def _is_plain(self, node: ast.expr) -> bool:
        """Return whether *node* is certainly no program, and has none among its items."""
        match node:
            case ast.Constant() | ast.JoinedStr() | ast.UnaryOp():
                return True
            case ast.List(items) | ast.Tuple(items) | ast.Set(items):
                return all(map(self._is_plain, items))
            case ast.Call(callee):
                made = self._value_of(callee)
                if made is UNKNOWN and isinstance(callee, ast.Name):
                    return callee.id in {"len", "int", "float", "str", "bool"} - self._variables
                return type(made) is type and not issubclass(made, (Program, *_COLLECTIONS))
            case ast.Attribute(parent) if issubclass(type(self._value_of(parent)), EnumType):
                return True
            case ast.Attribute(ast.Name("self")):
                return False  # an instance may have another value than its class
            case _:
                return _is_plain_value(self._value_of(node))

    def _programs_in(self, node: ast.expr) -> Iterator[ast.expr]:
        """Yield the programs that get lost with the value of *node*."""
        return filter(self._is_program, self._parts_of(node))

    def _parts_of(self, node: ast.expr) -> Iterator[ast.expr]:
        """Yield the items of a collection, the branches of a condition, or else *node* itself."""
        # The function's code lacks the variables of its generator expressions.
        for loop in getattr(node, "generators", ()):
            self._variables.update(getattr(each, "id", "") for each in ast.walk(loop.target))
        match node:
            case ast.List(parts) | ast.Tuple(parts) | ast.Set(parts) | ast.Dict(_, parts):
                pass
            case ast.ListComp(item) | ast.SetComp(item) | ast.GeneratorExp(item):
                parts = [item]
            case ast.DictComp(_, item) | ast.BoolOp(_, [*_, item]):
                parts = [item]
            case ast.IfExp(_, one, other):
                parts = [one, other]
            case _:
                yield node
                return
        for part in parts:
            yield from self._parts_of(part)

    def _is_program(self, node: ast.expr) -> bool:
        # Skip the methods in `free_call(charge).retry(3).timeout(5)`.
        while isinstance(node, ast.Call):
            callee = node.func
            function = self._value_of(callee)
            if function is not UNKNOWN:
                return _is_builder(function)
            if isinstance(callee, ast.Name):
                return self._is_workflow_further_down(callee.id)
            if not isinstance(callee, ast.Attribute):
                break
            if callee.attr in _METHODS_OF_REFS:
                return True
            if not _is_builder(vars(Program).get(callee.attr)):
                break
            node = callee.value
        return False

    def _is_undecorated_workflow(self, node: ast.expr) -> bool:
        """Return whether *node* calls a generator function with `yield from`, but no `@program`."""
        function = self._value_of(node.func) if isinstance(node, ast.Call) else None
        if type(function) is not FunctionType or not function.__code__.co_flags & CO_GENERATOR:
            return False
        return has_instruction(function.__code__, "SEND")

    def _is_workflow_further_down(self, name: str) -> bool:
        is_inner = name in self._variables or name in self._function.code.co_freevars
        if is_inner or name in vars(builtins):
            return False
        before, found, _ = self._text_of_file.partition(f"\n@program\ndef {name}(")
        # The line above must be no further decorator, which might run the program.
        return bool(found) and before.rpartition("\n")[2][:1] in {"", "#"}

    @cached_property
    def _text_of_file(self) -> str:
        return "".join(self._lines_of_file)

    def _value_of(self, node: ast.expr) -> object:
        """Return the value of a name, or of an attribute of a module or `self`, or `UNKNOWN`."""
        match node:
            case ast.Name(name) if name not in self._variables:
                return self._function.outer_value(name)
            case ast.Attribute(ast.Name("self"), name) if self._owner is not None:
                return attribute_of(self._owner, name)
            case ast.Attribute(parent, name):
                module = self._value_of(parent)
                if type(module) is not ModuleType:
                    return UNKNOWN
                if is_effactor_module(module.__name__):  # it imports its names on first use
                    return getattr(module, name, UNKNOWN)
                return attribute_of(module, name)
            case _:
                return UNKNOWN
