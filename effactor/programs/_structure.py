"""The structure of programs: how nodes are declared, compared, hashed, pickled and printed.

A node is a `Program`, or a `FunctionValue` that a program holds. Its fields are its slots. The
checks of arguments that must be programs or functions are here, too.

Invariants:

* Nothing recurses along a chain of nodes. A program may be a million nodes deep, so each walk has
  a stack of its own. Only `render` recurses, and it stops at a fixed depth.
* A node may occur many times in a tree. It is hashed and pickled once, and a pair of nodes is
  compared once. Repeating `p = zip_(p, p)` thirty times gives 31 nodes, but a billion paths.
* We look inside plain tuples and keyword dicts, because they may contain programs. Any other value
  is the user's own, and is compared, hashed and pickled in the normal way.
* Nodes do not change after `__init__`. Nothing enforces this.

Rejected:

* Frozen dataclasses. They take three times as long to create, and every step creates nodes.
* Plain dataclasses. Their `==`, `repr` and pickling recurse; and traces and codecs treat a
  dataclass as the user's data. `slotted` generates only the slots and `__init__`.
* A metaclass for the slots. It would slow down `isinstance(value, Program)`.
* Importing `Program`. It needs this module to be defined, so it registers itself here.
"""

import functools
import inspect
import re
import sys
from annotationlib import Format, get_annotations
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from types import CodeType, CoroutineType, FunctionType, MethodType
from typing import (
    TYPE_CHECKING,
    Any,
    Final,
    TypeGuard,
    TypeIs,
    cast,
    dataclass_transform,
    override,
)

from returns.primitives.container import BaseContainer

from effactor._internal.lazy_annotations import annotations_of
from effactor._internal.quoting import outlined, quoted
from effactor._internal.type_aliases import unaliased

if TYPE_CHECKING:
    from effactor.programs._program import Program


# `render` shows at most this many levels and nodes. The rest becomes "...".
_REPR_DEPTH = 6
_REPR_NODES = 60

_EFFACTOR_PACKAGES: Final = ("effactor.", "effactor_interpreters.")

_program_class: list[type[Any]] = []  # `register_program_class` adds `Program` here

on_build: ContextVar[Callable[[object], None] | None] = ContextVar("effactor_build", default=None)
"""A callback that each node's generated `__init__` calls with the new node. Durable, simulated and
dry runs set it to detect programs that are built but never run, as with a forgotten `yield from`.
"""


def register_program_class(cls: type[Any]) -> None:
    """Give this module access to `Program`, which it cannot import without an import cycle."""
    _program_class.append(cls)


@dataclass_transform(eq_default=False)
def slotted[P: type[Any]](cls: P) -> P:
    """Generate `__slots__` and `__init__` from a class's annotations, like a minimal dataclass.

    Inherited fields come first in `__init__`.
    """
    body = dict(vars(cls))
    body.pop("__dict__", None)
    body.pop("__weakref__", None)
    annotations = annotations_of(cls)
    names = (*getattr(cls, "_field_names", ()), *annotations)
    namespace: dict[str, Any] = {}
    exec(_init_code(names), vars(sys.modules[cls.__module__]), namespace)  # noqa: S102 - as dataclasses do
    init = namespace["make_init"](on_build.get)
    init.__qualname__ = f"{cls.__qualname__}.__init__"
    # Move the defaults from the class body to `__init__`, because a class attribute would conflict
    # with the slot of the same name.
    init.__defaults__ = tuple(body.pop(name) for name in names if name in body) or None
    body["__init__"] = init
    body["_field_names"] = names
    # Sort the slots. Their order affects the hashes of traces, so it must not change.
    body["__slots__"] = tuple(sorted(annotations))
    body |= _namespace_cell(cls)
    # `__slots__` cannot be added to an existing class, so we create a new class.
    new = type(cls.__name__, cls.__bases__, body)

    def annotate(form: Format) -> dict[str, Any]:
        return {**get_annotations(new, format=form), "return": None}

    init.__annotate__ = annotate
    return cast("P", new)


def _namespace_cell(cls: type[Any]) -> dict[str, object]:
    """Return the entry of a class body with which the annotations of *cls* move to the new class.

    Annotations read the namespace of their class through a cell, which would keep *cls* alive.
    """
    for owner in (cls, *filter(inspect.isfunction, vars(cls).values())):
        annotate: Any = getattr(owner, "__annotate__", None)
        if annotate and "__classdict__" in annotate.__code__.co_freevars:
            index = annotate.__code__.co_freevars.index("__classdict__")
            return {"__classdictcell__": annotate.__closure__[index]}
    return {}


@functools.cache
def _init_code(names: tuple[str, ...]) -> CodeType:
    lines = [
        "def make_init(observer):",
        f"    def __init__(self, {', '.join(names)}):",
        *(f"        self.{name} = {name}" for name in names),
        "        if observer() is not None:",
        "            observer()(self)",
        "    return __init__",
    ]
    # The name is inside of effactor, so that reports do not take a generated frame for the user's.
    return compile("\n".join(lines), f"{__file__}:generated", "exec")


def is_program(value: object) -> TypeIs[Program[Any, Any, Any]]:
    """Return whether *value* is a program."""
    return isinstance(value, _program_class[0])


def require_program(where: str, argument: str, value: object) -> Program[Any, Any, Any]:
    """Check that *value* is a program, and return it. The error explains common mistakes."""
    if isinstance(value, _program_class[0]):  # not `is_program`, to save a call in each run
        return value  # type: ignore[no-any-return]  # pyright: ignore[reportReturnType]
    hint = ""
    if inspect.iscoroutinefunction(value):
        hint = "; write free_call(function, *arguments) to call a function"
    elif callable(value):
        hint = " (call it: it is a function that returns a program)"
    elif isinstance(value, CoroutineType):
        value.close()  # avoid the warning "coroutine was never awaited"
        hint = (
            "; await a coroutine, and write ref.free_ask(...) and the like for a program, or "
            "free_call(function, *arguments)"
        )
    elif advice := advice_for(value):
        hint = f"; {advice}"
    raise TypeError(f"{where}: {argument} must be a Program, got {outlined(value)}{hint}")


AWAITABLE_ADVICE: Final = (
    "write free_call(function, *arguments) for an async function, free_sleep(seconds) for "
    "asyncio.sleep, and free_ask(ref, message) for an ask"
)
CONTAINER_ADVICE: Final = (
    "convert it with from_result(result), from_maybe(maybe) or from_io_result(io_result)"
)


def advice_for(value: object) -> str | None:
    """Return advice for a user who passed *value* instead of a program, or None if we have none."""
    if inspect.isawaitable(value):
        return AWAITABLE_ADVICE
    if isinstance(value, BaseContainer):
        return CONTAINER_ADVICE
    if inspect.isgenerator(value):
        return "decorate its function with @program"
    # We compare the name, because importing `Again` here would be circular.
    if type(value).__name__ == "Again":
        return 'return it as the result: "return Again(program)", or pure(Again(program))'
    return None


def require_programs(where: str, values: tuple[Any, ...]) -> None:
    """Check that all values are programs."""
    for index, value in enumerate(values):
        # Test first, so that we format the argument's name only if there is an error.
        if not isinstance(value, _program_class[0]):
            _ = require_program(where, f"programs[{index}]", value)


def require_function(where: str, argument: str, value: object, result: str) -> None:
    """Raise `TypeError` unless *value* is callable.

    *result* describes the expected return value in the error message, for example "a program".
    """
    if is_program(value) or not callable(value):
        raise TypeError(
            f"{where}: {argument} must be a function that returns {result}, got {outlined(value)}"
        )


def function_behind(function: Any) -> Any:
    """Return the function behind a bound method, a partial or a callable object."""
    while isinstance(function, functools.partial):
        function = function.func
    if isinstance(function, MethodType):
        return function.__func__
    if callable(function) and not hasattr(function, "__qualname__"):
        return type(function).__call__
    return function


def is_program_function(function: FunctionType) -> bool:
    """Return whether the outermost decorator of *function* is `@program`."""
    # `functools.wraps` copies the mark of `@program` to a further wrapper, which may well run the
    # program. So check that this function wraps the generator function itself.
    body = vars(function).get("__effactor_program__")
    return body is not None and body.function is vars(function).get("__wrapped__")


def refuse_program_function(where: str, function: object, advice: str) -> None:
    """Raise `TypeError` if *function* has `@program`, because *where* would not run its program."""
    source = function_behind(function)
    if type(source) is FunctionType and is_program_function(source):
        raise TypeError(
            f"{where}: {function_name(source)} has @program, so it returns a program, which "
            f"{where} does not run; {advice}"
        )


def exception_classes(where: str, classes: tuple[Any, ...]) -> tuple[type[BaseException], ...]:
    """Check that *classes* is a non-empty tuple of exception classes, and return it."""
    if not classes:
        raise TypeError(f"{where}: expected at least one exception class")
    classes = tuple(map(unaliased, classes))
    for cls in classes:
        if not (isinstance(cls, type) and issubclass(cls, BaseException)):
            advice = "; write a tuple of classes" if isinstance(cls, list | set) else ""
            raise TypeError(f"{where}: {quoted(cls)} is not an exception class{advice}")
    return classes


class ProgramNode:
    """Base class of objects that are compared, hashed, pickled and printed by their fields.

    For speed, `Program` lists this class as its first base. Whenever Python frees an object, it
    follows `__base__` up to `object`, and from this class that path is short.

    This class must not be generic. To test the monad laws, the `returns` library asks Hypothesis
    for instances of its `KindN` type. Hypothesis counts `Program` as a `KindN` only if `Program`
    has a base without type arguments. That holds until Hypothesis changes `try_issubclass`:
    https://github.com/HypothesisWorks/hypothesis/blob/03bbf8fbbcde469b0499cdcc75e93e8f37014906/hypothesis/src/hypothesis/strategies/_internal/types.py
    """

    __slots__ = ()

    @classmethod
    def __effactor_compared__(cls) -> tuple[str, ...]:
        """Name the fields by which traces and digests compare instances."""
        return tuple(slot for base in cls.__mro__ for slot in base.__dict__.get("__slots__", ()))

    @override
    def __eq__(self, other: object) -> bool:
        return equal(self, other) if type(self) is type(other) else NotImplemented

    @override
    def __hash__(self) -> int:
        hashes: dict[int, int] = {}
        for node in _children_first(self):
            inside = (hashes.get(id(leaf), leaf) for leaf in _leaves(node))
            hashes[id(node)] = hash((type(node).__qualname__, *inside))
        return hashes[id(self)]

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        nodes = list(_children_first(self))
        children = {id(node): ChildIndex(index) for index, node in enumerate(nodes)}

        def child_or_leaf(leaf: object) -> object:
            return children.get(id(leaf), leaf)

        def state(node: object) -> dict[str, Any]:
            return {name: _map_field(value, child_or_leaf) for name, value in fields(node)}

        return rebuild, ([(node.__class__, state(node)) for node in nodes],)

    @override
    def __repr__(self) -> str:
        return render(self)

    def _render_with(self, write: Callable[[object], str]) -> str:
        """Return this node's part of `render`. *write* formats a value that the node holds."""
        parts = [
            f"{name}={write(content)}"
            for name, content in fields(self)
            if not _is_omitted(name, content)
        ]
        return f"{type(self).__name__}({', '.join(parts)})"


class FunctionValue(ProgramNode):
    """Base class of callable objects that are compared, hashed and pickled by their fields."""

    __slots__ = ()


# A field may hold programs inside plain tuples, which may be nested, or inside a dict of keyword
# arguments. We do not look inside named tuples or dicts with non-string keys, because those are the
# user's own data.


def _is_tuple(value: object) -> TypeIs[tuple[Any, ...]]:
    return type(value) is tuple


def _is_keywords(value: object) -> TypeGuard[dict[str, Any]]:
    if type(value) is not dict:
        return False
    return all(type(key) is str for key in value)  # pyright: ignore[reportUnknownVariableType, reportUnknownArgumentType]


# Cached, because a node's MRO is long, and most of its classes are interfaces without fields.
@functools.cache
def _slots(cls: type[Any]) -> tuple[str, ...]:
    return tuple(sorted(name for base in cls.__mro__ for name in vars(base).get("__slots__", ())))


def fields(node: object) -> tuple[tuple[str, Any], ...]:
    """List a node's fields as pairs of name and value, sorted by name."""
    # mypy wrongly rejects a class as the argument of a cached function, so we type `cls` as `Any`
    # until this issue is fixed:
    # https://github.com/python/mypy/issues/11470
    cls: Any = type(node)
    return tuple((name, getattr(node, name)) for name in _slots(cls))


def _leaves(node: object) -> list[Any]:
    """Return a node's field values as a flat list, unpacking tuples and keyword dicts.

    Each unpacked container adds a marker tuple that describes its shape, so that `(a, (b,))` and
    `((a,), b)` give different lists. The markers are the only plain tuples in the list.
    """
    leaves: list[Any] = []
    for _, value in fields(node):
        work: list[Any] = [value]
        if _is_keywords(value):
            leaves.append((dict, *sorted(value)))
            work = [value[key] for key in sorted(value)]
        while work:
            part = work.pop()
            if _is_tuple(part):
                work += part
                leaves.append((tuple, len(part)))
            else:
                leaves.append(part)
    return leaves


def _children_first(root: object) -> Iterator[Any]:
    """Yield each node of a tree once, children before their parents."""
    done: set[int] = set()
    work = [root]
    while work:
        node = work.pop()
        if id(node) in done:
            continue
        missing = [
            leaf for leaf in _leaves(node) if isinstance(leaf, ProgramNode) and id(leaf) not in done
        ]
        if missing:
            work += [node, *missing]
        else:
            done.add(id(node))
            yield node


def equal(left: object, right: object) -> bool:
    """Return whether two trees have the same structure and equal fields.

    Functions are compared with `==`, so two lambdas differ even if their source is the same.
    """
    work: list[tuple[Any, Any]] = [(left, right)]
    # A node that occurs many times is compared once, and not once for each path to it.
    compared: set[tuple[int, int]] = set()
    while work:
        a, b = work.pop()
        if a is b or (id(a), id(b)) in compared:
            continue
        if isinstance(a, ProgramNode) and type(a) is type(b):
            compared.add((id(a), id(b)))
            leaves_of_a = _leaves(a)
            leaves_of_b = _leaves(b)
            if len(leaves_of_a) != len(leaves_of_b):
                return False
            work += zip(leaves_of_a, leaves_of_b, strict=True)
        elif isinstance(a, ProgramNode) or isinstance(b, ProgramNode) or a != b:
            return False
    return True


@slotted
class ChildIndex:
    """In a pickled program, a reference to the child node at *index* in the flat list of nodes."""

    index: int


def _map_field(value: Any, replace: Callable[[Any], Any], *, is_field: bool = True) -> Any:
    """Apply *replace* to a field's value, or to each item in its tuples and keyword dicts."""
    if is_field and _is_keywords(value):
        return {key: _map_field(part, replace, is_field=False) for key, part in value.items()}
    if _is_tuple(value):
        return tuple(_map_field(part, replace, is_field=False) for part in value)
    return replace(value)


def with_leaves[N](root: N, replace: Callable[[object, object], object]) -> N:
    """Copy a tree, with `replace(node, leaf)` in place of each value that is no node."""
    copies: dict[int, Any] = {}

    def copy_of(node: object, leaf: object) -> object:
        return copies[id(leaf)] if isinstance(leaf, ProgramNode) else replace(node, leaf)

    for node in _children_first(root):
        state = {
            name: _map_field(value, functools.partial(copy_of, node))
            for name, value in fields(node)
        }
        copies[id(node)] = rebuild([(type(node), state)])
    copy: N = copies[id(root)]
    return copy


def rebuild(entries: list[tuple[Any, dict[str, Any]]]) -> object:
    """Unpickle a program from the flat list of `(class, fields)` pairs that `__reduce__` made."""
    nodes: list[object] = []

    def node_or_leaf(leaf: object) -> object:
        return nodes[leaf.index] if type(leaf) is ChildIndex else leaf

    for cls, state in entries:
        node = cls.__new__(cls)
        for name, value in state.items():
            setattr(node, name, _map_field(value, node_or_leaf))
        nodes.append(node)
    return nodes[-1]


def in_words(cls: type[object], separator: str = " ") -> str:
    """Convert a class name such as `UnstashAll` to lower-case words: `unstash all`."""
    return _split_camel_case(cls.__name__, separator)


@functools.cache
def _split_camel_case(name: str, separator: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", separator, name).lower()


def function_name(function: object) -> str:
    """Return a function's name for use in errors and traces."""
    name = getattr(function, "__qualname__", None)
    if name is None:
        return outlined(function)
    return str(name).replace("<locals>.", "")


def factory_name(factory: object) -> str:
    """Return the name of the class or function that creates an actor, even behind a `partial`.

    A callable object is named by its class, because its fields may be secrets for the actor.
    """
    while isinstance(factory, functools.partial):
        factory = factory.func
    return function_name(factory if hasattr(factory, "__qualname__") else type(factory))


def defined_at(function: object) -> str:
    """Return where a function is defined, as in ` (shop.py:12)`, or "" if it is not the user's."""
    source = inspect.unwrap(function_behind(function))
    if type(source) is not FunctionType or str(source.__module__).startswith(_EFFACTOR_PACKAGES):
        return ""
    file = re.split(r"[/\\]", source.__code__.co_filename)[-1]
    return f" ({file}:{source.__code__.co_firstlineno})"


_DEFAULT_OPTIONS: list[object] = [None]


def omit_from_repr(default: object) -> None:
    """Make `render` leave out an `options` or `props` field whose value is *default*."""
    _DEFAULT_OPTIONS.append(default)


def _is_omitted(name: str, value: object) -> bool:
    if name in {"args", "kwargs", "in_thread", "on"}:
        return not value
    return name in {"options", "props"} and value in _DEFAULT_OPTIONS


def render(root: object) -> str:
    """Write a node as its class and fields, abbreviated with "..." if the tree is deep or large.

    Journals store this text, so it must not change. The repr of a program is in `_spelling`.
    """
    nodes_seen = 0

    def write(value: object, depth: int) -> str:  # the depth is bounded, so recursion is safe here
        nonlocal nodes_seen
        if _is_tuple(value):
            items = ", ".join(write(item, depth) for item in value)
            return f"({items},)" if len(value) == 1 else f"({items})"
        if not isinstance(value, ProgramNode):
            is_function = callable(value) and not isinstance(value, type)
            return function_name(value) if is_function else quoted(value)
        nodes_seen += 1
        if nodes_seen >= _REPR_NODES or depth >= _REPR_DEPTH:
            return "..."
        return value._render_with(lambda content: write(content, depth + 1))

    return write(root, 0)
