"""`Behavior`: the dispatch table of an actor, which finds the handler of each message.

An entry of the table is called with the actor and the message. If a type has one handler and no
guard, the entry is that handler itself, so guards cost nothing where they are not used.

The behaviour also says whether the actor's messages need envelopes. It looks for the names
`context` and `message` in the methods of the class. If only functions outside the class read
`context.message`, the class must say `envelopes = True`.
"""

import copy
import inspect
import types
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, Never

from effactor._internal.quoting import outlined, quoted
from effactor._internal.reader.bytecode import codes_in
from effactor.actors._generators import as_list, as_stream, refusing_generators, streams
from effactor.actors._handler import topics_of
from effactor.actors._spawn_options import DEFAULT
from effactor.actors._subscribed import TopicLike
from effactor.programs._program import Program

Method = Callable[..., Any]
"""A handler, or its `when=` guard. Both are called with the actor and the message."""
Priorities = Mapping[type[Any], int]

_ENVELOPE_NAMES: Final = frozenset({"context", "message"})


def reads_envelopes(cls: type[Any]) -> bool:
    """Return whether an actor class's handlers might read `self.context.message`.

    The class attribute `envelopes` decides, if it is set. Otherwise we look for a method that uses
    both of the names `context` and `message`. A false positive only makes the actor slower.
    """
    stated = getattr(cls, "envelopes", None)
    if stated is not None:
        return bool(stated)
    for base in cls.__mro__:
        if "__effactor_root__" in vars(base):
            break
        for method in vars(base).values():
            if any(names >= _ENVELOPE_NAMES for names in _names(method)):
                return True
    return False


def _names(value: Any) -> Iterator[set[str]]:
    """Yield one set of names for each function that makes up the method *value*.

    These functions are the method itself, the functions that its decorators wrap, and its `when=`
    guard. Each set has the names that the function's bytecode uses.
    """
    function = getattr(value, "__func__", value)
    if isinstance(value, property):
        function = value.fget
    elif isinstance(value, cached_property):
        function = value.func
    while function is not None:
        mark = getattr(function, "__effactor_handles__", None)
        guard = getattr(mark, "when", None)
        for inspected in (function, guard):
            code = getattr(inspected, "__code__", None)
            if isinstance(code, types.CodeType):
                yield {name for each in codes_in(code) for name in each.co_names}
        function = getattr(function, "__wrapped__", None)


class NoGuardHolds(Exception):
    """Raised when every handler's `when=` guard rejects a message, and there is no fallback.

    The runtime converts it to `Unhandled`.
    """


@dataclass(frozen=True, slots=True)
class Rule:
    """A handler for one message type, with its guard.

    Attributes:
        function: The handler, called as `function(actor, message)`.
        when: The guard, called with the same arguments, or None to accept every message.
        streams: Whether the handler is an async generator function, or a decorator around one.
    """

    function: Method
    when: Method | None = None
    streams: bool = False

    @classmethod
    def of(cls, function: Method, when: Method | None, definition: object = None) -> Rule:
        """Make the rule for *function*, which may be an adapter of the user's *definition*."""
        definition = definition or function
        return cls(refusing_generators(function, definition), when, streams(definition))


Rules = dict[type[Any], tuple[Rule, ...]]
"""Maps each message type to its handlers, in the order in which they are tried. Every handler but
the last has a `when=` guard.
"""


_OBJECT_NEW: Final[object] = object.__new__


class Behavior:
    """The dispatch table of an actor class.

    Attributes:
        every: Maps each exact message type to its handler.
        plain: The part of `every` with plain functions. If a type has guards, its entry is a plain
            function that selects and calls the handler.
        coroutine: The part of `every` with coroutine functions. An async generator is wrapped in a
            coroutine that returns its items as a list.
        generators: The async generator handlers without that wrapper, by exact message type. Each
            returns the generator, or raises `NoGuardHolds`.
        annotation: The type argument in `Actor[...]`.
        declared: The message classes in `annotation`.
        incomplete: The error text for `spawn` to raise, if the class lacks a handler because it has
            no methods at all. Otherwise empty.
        containers: The lists, dicts and sets of the class that each actor must replace, with names.
        catch_all: The class's `on_receive` override, or None.
        catch_all_is_coroutine: Whether `catch_all` is an `async def`.
        handled: The handled message types, for error messages.
        has_started: Whether the class overrides `on_started`, or has a state to load.
        has_stopped: Whether the class overrides `on_stopped`.
        reads_envelopes: Whether a method of the class reads `self.context.message`.
        needs_configuration: Whether the class uses optional runtime features, such as a stop
            policy, even if `spawn` gets no options.
        is_simple: Whether `spawn` only needs to instantiate the class.
        topics: The topics named in `@handler(topic=...)`.
        subscribes: Whether the actors subscribe to topics when they start.
        become_cache: The cached tables that `become` has built, keyed by their handlers.
    """

    def __init__(
        self, rules: Rules, cls: type[Any], annotation: Any, priorities: Priorities
    ) -> None:
        self.annotation: Any = annotation
        self.declared: tuple[type[Any], ...] = ()
        self.incomplete: str = ""
        self.containers: tuple[tuple[str, object], ...] = ()
        is_persistent = getattr(cls, "__effactor_persistent__", None) is not None
        self.has_started: bool = is_persistent or _overridden_hook(cls, "on_started") is not None
        self.has_stopped: bool = _overridden_hook(cls, "on_stopped") is not None
        self.reads_envelopes: bool = reads_envelopes(cls)
        self.needs_configuration: bool = (
            _overridden_hook(cls, "stop_policy") is not None
            or self.reads_envelopes
            or is_persistent
            or getattr(cls, "__effactor_props__", DEFAULT) is not DEFAULT
        )
        self.topics: tuple[TopicLike[Any], ...] = topics_of(cls)
        self.subscribes: bool = (
            bool(self.topics) or _overridden_hook(cls, "subscriptions") is not None
        )
        self.is_simple: bool = (
            not self.has_started
            and not self.subscribes
            and not self.needs_configuration
            # `spawn` has a fast path that assumes that `cls()` returns a new instance of `cls`. A
            # custom metaclass or `__new__` could return something else.
            and type(cls) is type
            and cls.__new__ is _OBJECT_NEW
        )
        self.become_cache: dict[tuple[Method, ...], Behavior] = {}
        self._fill(rules, priorities, _overridden_hook(cls, "on_receive"))

    def _fill(self, rules: Rules, priorities: Priorities, catch_all: Method | None) -> None:
        self._rules = rules
        self._stated_priorities = dict(priorities)
        self._priorities: dict[type[Any], int] = {}  # the cache of `priority_of`
        self.every: dict[type[Any], Method] = {}
        self.plain: dict[type[Any], Method] = {}
        self.coroutine: dict[type[Any], Method] = {}
        self.generators: dict[type[Any], Method] = {}
        self.catch_all: Method | None = catch_all
        self.catch_all_is_coroutine: bool = inspect.iscoroutinefunction(catch_all)
        self.handled: tuple[type[Any], ...] = tuple(rules)
        for message_type in rules:
            self.resolve(message_type)

    def with_handlers(self, rules: Rules, priorities: Priorities) -> Behavior:
        """Return a copy of this table with different handlers, for `become`.

        *priorities* are added to the existing priorities, and override them.
        """
        other = copy.copy(self)
        other.become_cache = {}
        other._fill(rules, {**self._stated_priorities, **priorities}, None)
        return other

    @property
    def message_types(self) -> tuple[type[Any], ...]:
        """The message classes that have a handler or are declared in `Actor[...]`."""
        return *self._rules, *self.declared

    def resolve(self, message_type: type[Any]) -> bool:
        """Add a table entry for a new message type, and return whether it has any handler.

        The entry tries the handlers along the type's MRO, up to the first handler without a guard.
        If all handlers have guards, it falls back to `on_receive`.
        """
        chain = self._chain_of(message_type)
        if not chain:
            return False
        if any(rule.streams for rule in chain):
            streaming = [Rule(_as_stream_handler(rule), rule.when) for rule in chain]
            self.generators[message_type] = _make_guard_dispatcher(streaming)
        function = _make_guard_dispatcher(
            [Rule(_as_list_handler(rule), rule.when) for rule in chain]
        )
        self.every[message_type] = function
        if inspect.iscoroutinefunction(function):
            self.coroutine[message_type] = function
        else:
            self.plain[message_type] = function
        return True

    def _chain_of(self, message_type: type[Any]) -> list[Rule]:
        chain: list[Rule] = []
        for base in message_type.__mro__:
            chain += self._rules.get(base, ())
            if chain and chain[-1].when is None:
                return chain
        if self.catch_all is not None:
            chain.append(Rule.of(self.catch_all, None))
        return chain

    def handlers_of(self, message_type: type[Any]) -> list[Method]:
        """Return the user's functions that may handle a message type, for error messages."""
        return [rule.function for rule in self._chain_of(message_type)]

    def priority_of(self, message_type: type[Any]) -> int:
        """Return a message type's priority, for priority mailboxes.

        A handler or `Actor[...]` may declare the priority. Otherwise it is inherited from the
        nearest base class that has one. The default is 0.
        """
        priority = self._priorities.get(message_type)
        if priority is None:
            stated = self._stated_priorities
            priority = next((stated[base] for base in message_type.__mro__ if base in stated), 0)
            self._priorities[message_type] = priority
        return priority


def _overridden_hook(cls: type[Any], name: str) -> Method | None:
    """Return the hook *name* of an actor class, or None if it does not override the default."""
    for base in cls.__mro__:
        attributes = vars(base)
        if name in attributes:
            return None if "__effactor_root__" in attributes else attributes[name]
    return None


def _make_guard_dispatcher(rules: list[Rule]) -> Method:
    """Return a function that calls the first handler whose guard accepts the message."""
    if len(rules) == 1 and rules[0].when is None:
        return rules[0].function

    def dispatch(actor: object, message: object) -> object:
        for rule in rules:
            if rule.when is None or _guard_accepts(rule.when(actor, message), rule.when):
                return rule.function(actor, message)
        raise NoGuardHolds

    return dispatch


def _guard_accepts(answer: object, when: Method) -> bool:
    if answer is True or answer is False:
        return answer
    if isinstance(answer, types.CoroutineType):
        answer.close()  # avoid the warning "coroutine was never awaited"
    if isinstance(answer, Program | Awaitable):
        name = getattr(when, "__qualname__", None) or quoted(when)
        raise TypeError(
            f"@handler: the guard {name} must be a plain function that returns True or False, "
            f"returned {outlined(answer)}; ask and await in the handler"
        )
    return bool(answer)


def _as_list_handler(rule: Rule) -> Method:
    """Wrap an async generator handler in a coroutine that returns all its items as a list.

    Any other handler is returned unchanged.
    """
    return as_list(rule.function) if rule.streams else rule.function


def _as_stream_handler(rule: Rule) -> Method:
    return as_stream(rule.function) if rule.streams else _no_stream


def _no_stream(_actor: object, _message: object) -> Never:
    raise NoGuardHolds
