"""Find the variables, fields and items that an instruction of the user's code uses.

Each bytecode instruction has a position in the source. We find the expression at that position, and
look up its value in the frame without running any user code. That lets us see that two tasks use
the same object, even if they have different names for it.
"""

import ast
import dis
import linecache
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterator, Mapping
from functools import cache
from inspect import getattr_static
from types import CodeType, FrameType, MemberDescriptorType
from typing import Any, Final, NamedTuple, cast

type Scopes = Mapping[tuple[CodeType, str], CodeType]
"""Maps a function and one of its closure variables to the function that defines the variable."""

_KEYED: Final = (dict, defaultdict, OrderedDict, Counter, set)
_CONTAINERS: Final = (*_KEYED, list, deque)
_KEYS: Final = (str, int, float, bytes, bool, type(None))
# Container methods that only read.
_READING_METHODS: Final = ("copy", "count", "get", "index", "items", "keys", "values")

_USES: Final = ("LOAD", "STORE", "DELETE", "BINARY", "CONTAINS", "CALL")
"""Name prefixes of the opcodes that read or write a variable, field or item."""

_CONTAINER_FIELDS: Final[dict[type, str]] = {
    **dict.fromkeys((ast.If, ast.While, ast.IfExp, ast.Assert), "test"),
    **dict.fromkeys((ast.For, ast.comprehension), "iter"),
    ast.BoolOp: "values",
    ast.UnaryOp: "operand",
    ast.Call: "args",
}
"""For each AST node type, the field whose expression may be a container that is read as a whole.

For example, `if rows:` and `for row in rows:` both depend on the items of `rows`.
"""


class MemoryPlace(NamedTuple):
    """An access to a variable, a field, one item of a container, or all items of a container.

    Attributes:
        owner: The object, or for a closure variable the function that defines it. After the run,
            `StepObserver` replaces it with a placeholder.
        key: Identifies the variable, field or item within the owner.
        text: How reports show the location, such as `rows['balance']`.
        writes: Whether the access is a write.
    """

    owner: Any
    key: Any
    text: str
    writes: bool


def name_in(place: str) -> str:
    """Return the bare name: `balance` for `Account.balance`, and `rows` for `rows['balance']`."""
    return place.partition("[")[0].rpartition(".")[2]


@cache
def instructions(code: CodeType) -> dict[int, tuple[ast.expr, str]]:
    """Return the expression and opcode name of each instruction that accesses data, by offset."""
    nodes = _expressions(_source(code.co_filename))
    found: dict[int, tuple[ast.expr, str]] = {}
    for each in dis.get_instructions(code):
        node = None if each.positions is None else nodes.get(tuple(each.positions))
        # Skip constants: a function's implicit `return None` has the same source position as its
        # last expression.
        if node is not None and each.opname.startswith(_USES) and "CONST" not in each.opname:
            found[each.offset] = node, each.opname
    return found


def _source(file: str) -> str:
    return "".join(linecache.getlines(file))


def _parsed(source: str) -> ast.Module:
    """Parse a source file. Return an empty module if it is not Python, such as a docs page."""
    try:
        return ast.parse(source)
    except SyntaxError:
        return ast.Module([], [])


@cache
def _expressions(source: str) -> dict[tuple[int | None, ...], ast.expr]:
    """Return the expressions that may access a variable, field or item, by source position."""
    found: dict[tuple[int | None, ...], ast.expr] = {}
    # Nodes in `assert` messages. We skip them, because a message may mention data that the
    # assertion does not check.
    told: set[ast.AST] = set()
    for node in ast.walk(_parsed(source)):
        asked: Any = getattr(node, _CONTAINER_FIELDS.get(type(node), ""), ())
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") not in {"len", "sum"}:
            asked = ()
        several: list[Any] = [*asked] if isinstance(asked, list | tuple) else [asked]
        for each in several:
            # Code such as `if rows:` depends on a container's items without naming them. Mark the
            # node, so that the function `places` counts it as reading the items.
            each.asks_for_items = True
        if isinstance(node, ast.Assert) and node.msg is not None:
            told |= {*ast.walk(node.msg)}
        if node in told:
            continue
        if isinstance(node, ast.Name | ast.Attribute | ast.Subscript | ast.Compare | ast.Call):
            found[node.lineno, node.end_lineno, node.col_offset, node.end_col_offset] = node
    return found


def places(
    frame: FrameType, node: ast.expr, operation: str, scopes: Scopes
) -> Iterator[MemoryPlace]:
    """Yield the variables, fields and items that an instruction is about to access.

    Raises:
        LookupError: If the expression cannot be evaluated without running user code.
        AttributeError: If the expression names an attribute that does not exist.
    """
    writes = operation.startswith(("STORE", "DELETE"))
    match node:
        case ast.Call(func=ast.Attribute(value=base, attr=method), args=args):
            yield from _items(frame, base, args[:1], writes=method not in _READING_METHODS)
        case ast.Compare(left=key, comparators=[base]):
            yield from _items(frame, base, [key], writes=False)
        case ast.Subscript(value=base, slice=key):
            yield from _items(frame, base, [key], writes=writes)
        case ast.Attribute(value=base, attr=name):
            yield MemoryPlace(_value(frame, base), name, _text(frame, node), writes)
        case ast.Name(id=name) if "GLOBAL" in operation:
            yield MemoryPlace(frame.f_globals, name, name, writes)
        case ast.Name(id=name) if "DEREF" in operation:
            yield MemoryPlace(scopes[frame.f_code, name], name, name, writes)
        case _:
            pass
    if hasattr(node, "asks_for_items") and isinstance(node, ast.Name | ast.Attribute):
        yield from _items(frame, node, [], writes=False)


def _items(
    frame: FrameType, base: ast.expr, keys: list[ast.expr], *, writes: bool
) -> Iterator[MemoryPlace]:
    """Yield the accesses to a container: to a single item, to "all items", or to both.

    Adding a new key counts as both, because it also changes which items there are.
    """
    held = _value(frame, base)
    text = _text(frame, base)
    if keys and type(held) in _KEYED:
        key = _value(frame, keys[0])
        if type(key) not in _KEYS:
            return  # comparing this key might run user code
        yield MemoryPlace(held, (key,), f"{text}[{key!r}]", writes)
        if not writes or key in held:
            return
    if type(held) in _CONTAINERS:
        yield MemoryPlace(held, "all items", text, writes)


def _value(frame: FrameType, node: ast.expr) -> Any:
    """Evaluate a simple expression in *frame*, without running any user code."""
    match node:
        case ast.Constant(value=value):
            return value
        case ast.Name(id=name):
            return (frame.f_locals if name in frame.f_locals else frame.f_globals)[name]
        case ast.Attribute(value=base, attr=name):
            owner = _value(frame, base)
            found: Any = getattr_static(owner, name)
            if isinstance(found, MemberDescriptorType):
                return found.__get__(owner)  # an attribute in `__slots__`
            # Accept only plain attributes. A descriptor, such as a property, would run user code.
            if getattr_static(found, "__get__", None) is None:
                return found
        case ast.Subscript(value=base, slice=key):
            held = _value(frame, base)
            index = _value(frame, key)
            if type(held) is dict and type(index) in _KEYS:
                return cast("Any", held)[index]
        case _:
            pass
    raise LookupError(ast.unparse(node))


def _text(frame: FrameType, node: ast.expr) -> str:
    """Format an expression for a report, so that `self.balance` becomes `Account.balance`."""
    match node:
        case ast.Name(id="self"):
            return type(_value(frame, node)).__name__
        case ast.Attribute(value=base, attr=name):
            return f"{_text(frame, base)}.{name}"
        case ast.Subscript(value=base, slice=key):
            return f"{_text(frame, base)}[{_value(frame, key)!r}]"
        case _:
            return ast.unparse(node)
