"""`Accesses`: trace which variables, fields and items the user's code uses, and for whom.

Each bytecode instruction tells where it stands in the source. The expression there names the place,
and what it names is looked up in the frame; no code of the user's runs for that. So two tasks that
use one object are known to, whatever each of them calls it.
"""

from __future__ import annotations

import ast
import dis
import linecache
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass
from functools import cache
from inspect import getattr_static
from traceback import walk_tb
from types import CodeType, FrameType, MemberDescriptorType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, TypeAlias, cast

from typing_extensions import override

from effactor_interpreters.fibers.source_lines import is_users, line_of
from effactor_interpreters.simulation.events.events import MessageArrival, TakingFromInbox, short
from effactor_interpreters.simulation.events.in_flight import EventsInFlight
from effactor_interpreters.simulation.stepping.simulated_world import current_world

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


def tested_lines(file: str) -> frozenset[int]:
    """List the lines of a source file that hold the condition of an `if` or `while`."""
    return _tested(_source(file))


@cache
def _tested(source: str) -> frozenset[int]:
    tests = [
        node.test for node in ast.walk(_parsed(source)) if isinstance(node, ast.If | ast.While)
    ]
    return frozenset(n for test in tests for n in range(test.lineno, (test.end_lineno or 0) + 1))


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


_MOST: Final = 5000  # accesses: to trace them takes 0.1 s

_SIMULATOR: Final = __file__.rpartition("reports")[0]  # the folder `simulation`
_SENDS: Final = EventsInFlight.send.__code__
_ARRIVES: Final = (MessageArrival.happen.__code__, TakingFromInbox.happen.__code__)


class TracedCall(NamedTuple):
    """A call of a function, as it was at some moment.

    Attributes:
        number: Names the call.
        who: The task, program or handler that it is a part of, in words.
        line: The line that it was in, such as `bank.py:12`.
        tests: Whether that decides what to do next.
    """

    number: int
    who: str
    line: str
    tests: bool

    @override
    def __str__(self) -> str:
        return f"{self.who} at {self.line}"


class Access(NamedTuple):
    """Somebody reads or writes a place.

    Attributes:
        place: The place.
        node: The expression that names it.
        calls: The calls that this is a part of, innermost first. In the handler of an ask,
            the calls of the sender come last.
        choices: How many choices the run had made.
    """

    place: MemoryPlace
    node: ast.expr
    calls: tuple[TracedCall, ...]
    choices: int


class Accesses:
    """Traces what runs in its `with` block; another tracer, as of a debugger, pauses meanwhile.

    Attributes:
        is_complete: Whether there were not too many.
    """

    def __init__(self) -> None:
        self.is_complete: bool = True
        self._found: list[Access] = []  # keeps the owners alive, so that each `id` is one's only
        self._calls: Counter[Any] = Counter()
        self._scopes: dict[tuple[CodeType, str], CodeType] = {}
        self._asked: dict[Any, tuple[TracedCall, ...]] = {}  # by message: who asked
        self._arrival: tuple[int, Any] = (0, None)  # the latest step in which one came, and it

    def __enter__(self) -> Self:
        """Begin."""
        self._before = sys.gettrace()
        # Python 3.12 looks at this when the tracer is set.
        sys._getframe().f_trace_opcodes = True  # noqa: SLF001  # pyright: ignore[reportPrivateUsage]
        sys.settrace(self._called)
        return self

    def __exit__(self, *_error: object) -> None:
        """Let the tracer from before resume."""
        sys.settrace(self._before)

    def by_place(self) -> list[list[Access]]:
        """List the accesses to each place, in order."""
        found: dict[Any, list[Access]] = {}
        for access in self._found:
            owner = access.place.owner
            # Two calls of one function do not share its variables, and look here as if they did.
            if not isinstance(owner, CodeType) or self._calls[owner] == 1:
                found.setdefault((id(owner), access.place.key), []).append(access)
        return list(found.values())

    def add(self, frame: FrameType, node: ast.expr, operation: str) -> None:
        """Note what an instruction is about to use."""
        world = current_world.get()
        choices = 0 if world is None else len(world.tape.choices)
        try:
            for place in places(frame, node, operation, self._scopes):
                self._found.append(Access(place, node, _active_calls(frame), choices))
        except (AttributeError, LookupError):
            return  # the place of the expression is unknown
        if len(self._found) > _MOST:
            self.is_complete = False
            sys.settrace(None)

    def _called(self, frame: FrameType, _event: str, _arg: object) -> Any:
        """Trace the user's functions, and learn who asks whom."""
        code = frame.f_code
        world = current_world.get()
        # While the system is made, the generated methods of its dataclasses look like user code.
        if world is None or world.participants.system is None:
            return None
        if code is _SENDS:
            event = frame.f_locals["event"]
            if event.reply is not None:
                self._asked[event.key] = self._asking(frame, short(world.participants.sender()))
        elif code in _ARRIVES:
            self._arrival = world.counters.steps, frame.f_locals["self"]
        if not is_users(code.co_filename):
            return None
        if isinstance(getattr(frame.f_trace, "__self__", None), _Traced):
            return frame.f_trace  # a coroutine resumes
        self._calls[code] += 1
        # A variable of a closure has no object that owns it, so the function that defines it stands
        # for the owner, also in the functions nested in that one.
        self._scopes.update(((code, name), code) for name in code.co_cellvars)
        for inner in code.co_consts:
            for name in getattr(inner, "co_freevars", ()):
                if (code, name) in self._scopes:
                    self._scopes[inner, name] = self._scopes[code, name]
        outer = _active_calls(frame.f_back)
        path = world.participants.sender()
        call = _Traced(self, self._calls.total(), outer[0].who if outer else short(path))
        step, event = self._arrival
        if (
            not outer
            and step == world.counters.steps
            and event is not None
            and event.target == path
        ):
            call.who = f"{short(path)} for {event.what}"
            call.asked = self._asked.get(event.key, ())
        frame.f_trace_lines = False
        frame.f_trace = call.happened
        frame.f_trace_opcodes = True
        return frame.f_trace

    def _asking(self, frame: FrameType | None, who: str) -> tuple[TracedCall, ...]:
        """List the calls that send a message."""
        while frame is not None and frame.f_code.co_filename.startswith(_SIMULATOR):
            frame = frame.f_back
        # A program that asks is not among the frames any more. Its latest access was just now.
        latest = self._found[-1].calls if self._found else ()
        return _active_calls(frame) or (latest if latest and latest[0].who == who else ())


@dataclass(slots=True)
class _Traced:
    """One call of a function of the user's, until it returns: a coroutine waits in between."""

    accesses: Accesses
    number: int
    who: str
    asked: tuple[TracedCall, ...] = ()

    def happened(self, frame: FrameType, event: str, _arg: object) -> Any:
        if event == "opcode":
            found = instructions(frame.f_code).get(frame.f_lasti)
            if found is not None:
                self.accesses.add(frame, *found)
        return self.happened


def calls_in(error: BaseException) -> set[int]:
    """Number the calls that an exception has passed while they were traced."""
    calls = (getattr(f.f_trace, "__self__", None) for f, _ in walk_tb(error.__traceback__))
    return {call.number for call in calls if isinstance(call, _Traced)}


def _active_calls(frame: FrameType | None) -> tuple[TracedCall, ...]:
    """List the user's calls that a frame is in, up to what the simulator has called."""
    found: list[TracedCall] = []
    asked: tuple[TracedCall, ...] = ()
    while frame is not None and not frame.f_code.co_filename.startswith(_SIMULATOR):
        traced = getattr(frame.f_trace, "__self__", None)
        if isinstance(traced, _Traced):
            tests = frame.f_lineno in tested_lines(frame.f_code.co_filename)
            found.append(TracedCall(traced.number, traced.who, line_of(frame), tests))
            asked = traced.asked
        frame = frame.f_back
    return (*found, *asked)
