"""Find the variables, fields and items that an instruction of the user's code uses.

Each bytecode instruction tells where it stands in the source. The expression there names the place,
and what it names is looked up in the frame; no code of the user's runs for that. So two tasks that
use one object are known to, whatever each of them calls it.
"""

from __future__ import annotations

import ast
import dis
import linecache
from collections import Counter, OrderedDict, defaultdict, deque
from functools import cache
from inspect import getattr_static
from types import CodeType, FrameType, MemberDescriptorType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias, cast

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping


Scopes: TypeAlias = "Mapping[tuple[CodeType, str], CodeType]"
"""For a function and a variable that it shares with others: the function that it belongs to."""

_KEYED: Final = (dict, defaultdict, OrderedDict, Counter, set)
_CONTAINERS: Final = (*_KEYED, list, deque)
_KEYS: Final = (str, int, float, bytes, bool, type(None))
_LOOKS: Final = ("copy", "count", "get", "index", "items", "keys", "values")  # methods that do

_USES: Final = ("LOAD", "STORE", "DELETE", "BINARY", "CONTAINS", "CALL")
"""How the names of instructions begin that use the place of their expression."""

_ASKING: Final[dict[type, str]] = {
    **dict.fromkeys((ast.If, ast.While, ast.IfExp, ast.Assert), "test"),
    **dict.fromkeys((ast.For, ast.comprehension), "iter"),
    ast.BoolOp: "values",
    ast.UnaryOp: "operand",
    ast.Call: "args",
}
"""Where a construct asks for the items of a container, or whether there are any."""


class MemoryPlace(NamedTuple):
    """A variable, a field of an object, an item of a container, or all of its items.

    Attributes:
        owner: The object, or the function that a variable belongs to.
        key: Which place of the owner's.
        text: The place in words, such as `rows['balance']`.
        writes: Whether it is written.
    """

    owner: Any
    key: Any
    text: str
    writes: bool


def name_in(place: str) -> str:
    """Return the name in a place: `balance` of `Account.balance`, `rows` of `rows['balance']`."""
    return place.partition("[")[0].rpartition(".")[2]


@cache
def instructions(code: CodeType) -> dict[int, tuple[ast.expr, str]]:
    """Find the instructions of a function that use places."""
    nodes = _expressions(_source(code.co_filename))
    found: dict[int, tuple[ast.expr, str]] = {}
    for each in dis.get_instructions(code):
        node = None if each.positions is None else nodes.get(tuple(each.positions))
        # A `return None` at the end of a function stands where its last expression does.
        if node is not None and each.opname.startswith(_USES) and "CONST" not in each.opname:
            found[each.offset] = node, each.opname
    return found


def _source(file: str) -> str:
    return "".join(linecache.getlines(file))


def _parsed(source: str) -> ast.Module:
    """Parse a source file; one that is no Python, such as a page with examples, has nothing."""
    try:
        return ast.parse(source)
    except SyntaxError:
        return ast.Module([], [])


@cache
def _expressions(source: str) -> dict[tuple[int | None, ...], ast.expr]:
    """Find the expressions that name places, by where they stand."""
    found: dict[tuple[int | None, ...], ast.expr] = {}
    told: set[ast.AST] = set()  # what an assertion says need not be what it is about
    for node in ast.walk(_parsed(source)):
        asked: Any = getattr(node, _ASKING.get(type(node), ""), ())
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") not in {"len", "sum"}:
            asked = ()
        several: list[Any] = [*asked] if isinstance(asked, list | tuple) else [asked]
        for each in several:
            # The mark stays on the node, where `places` finds it: `if rows:` reads the items too.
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
    """List the places that an instruction is about to use.

    Raises:
        LookupError: If what the expression means cannot be found out without running it.
        AttributeError: If what it means is not there.
    """
    writes = operation.startswith(("STORE", "DELETE"))
    match node:
        case ast.Call(func=ast.Attribute(value=base, attr=method), args=args):
            yield from _items(frame, base, args[:1], writes=method not in _LOOKS)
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
    """Name an item of a container, or all: these change, too, when one is added."""
    held = _value(frame, base)
    text = _text(frame, base)
    if keys and type(held) in _KEYED:
        key = _value(frame, keys[0])
        if type(key) not in _KEYS:
            return  # to compare it might run code of the user's
        yield MemoryPlace(held, (key,), f"{text}[{key!r}]", writes)
        if not writes or key in held:
            return
    if type(held) in _CONTAINERS:
        yield MemoryPlace(held, "all items", text, writes)


def _value(frame: FrameType, node: ast.expr) -> Any:
    """Look up what a simple expression means now."""
    match node:
        case ast.Constant(value=value):
            return value
        case ast.Name(id=name):
            return (frame.f_locals if name in frame.f_locals else frame.f_globals)[name]
        case ast.Attribute(value=base, attr=name):
            owner = _value(frame, base)
            found: Any = getattr_static(owner, name)
            if isinstance(found, MemberDescriptorType):
                return found.__get__(owner)  # a slot
            # A property or another descriptor would run the user's code.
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
    """Write an expression so that it can be understood elsewhere: `Account.balance`."""
    match node:
        case ast.Name(id="self"):
            return type(_value(frame, node)).__name__
        case ast.Attribute(value=base, attr=name):
            return f"{_text(frame, base)}.{name}"
        case ast.Subscript(value=base, slice=key):
            return f"{_text(frame, base)}[{_value(frame, key)!r}]"
        case _:
            return ast.unparse(node)
