"""`Behavior`: the dispatch table of an actor, which finds the handler of each message.

An entry of the table is called with the actor and the message. If a type has one handler and no
guard, the entry is that handler itself, so guards cost nothing where they are not used.

The behaviour also says whether the actor's messages need envelopes. It looks for the names
`context` and `message` in the methods of the class. If only functions outside the class read
`context.message`, the class must say `envelopes = True`.
"""

from __future__ import annotations

import copy
import inspect
import types
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property, wraps
from typing import TYPE_CHECKING, Any, Final, Never

from effactor._internal.quoting import quoted
from effactor.actors._handler import topics_of
from effactor.actors._spawn_options import DEFAULT
from effactor.programs._program import Program

if TYPE_CHECKING:
    from effactor.actors._subscribed import TopicLike


Method = Callable[..., Any]
"""A handler or a guard: it is called with the actor and the message."""
Priorities = Mapping[type[Any], int]

_ENVELOPE_NAMES: Final = frozenset({"context", "message"})


def reads_envelopes(cls: type[Any]) -> bool:
    """Return whether handlers of a class of actors may read `self.context.message`.

    Returns:
        What its attribute `envelopes` says, if it has one; else whether one of its methods
        uses both names. A class that uses them for something else is only slower.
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
    """Yield the names that a method uses, and those of its guard and of what it wraps."""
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
                yield set(_names_in(code))
        function = getattr(function, "__wrapped__", None)


def _names_in(code: types.CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _names_in(constant)


class NoGuardHolds(Exception):
    """No guard of the handlers for a message holds, and nothing else takes it.

    The runtime converts it to `Unhandled`.
    """


@dataclass(frozen=True, slots=True)
class Rule:
    """One handler of one message type.

    Attributes:
        function: Takes the actor and the message.
        when: Its guard, which takes the same; None if it takes every message.
        streams: Whether it is an async generator function.
    """

    function: Method
    when: Method | None = None
    streams: bool = False

    @classmethod
    def of(cls, function: Method, when: Method | None) -> Rule:
        """Make the rule of a method."""
        return cls(function, when, inspect.isasyncgenfunction(function))


Rules = dict[type[Any], tuple[Rule, ...]]
"""The handlers of each type in the order they are tried; only the last may lack a guard."""


_OBJECT_NEW: Final[object] = object.__new__


class Behavior:
    """The dispatch table of a class of actors.

    Attributes:
        every: All handlers, by exact message type.
        plain: Those that are `def`, or several with guards.
        coroutine: Those that are `async def`; of an async generator, one that returns
            the list of its items.
        generators: Those that are async generators themselves, by exact message type.
            Called with the actor and the message, each returns the generator, or raises
            `NoGuardHolds`.
        annotation: The messages that the class declares, as in `Actor[...]`.
        declared: Their classes.
        incomplete: The error of a spawn, if the class has no methods and lacks a handler.
        catch_all: The class's own `on_receive`, or None.
        catch_all_is_coroutine: Whether that is `async def`.
        names: Names of the message types with a handler, for errors.
        has_started: Whether the class overrides `on_started`, or has a state to load.
        has_stopped: Whether the class overrides `on_stopped`.
        reads_envelopes: Whether a method of the class reads `self.context.message`.
        needs_configuration: Whether its actors are configured cells, whatever `spawn` is given.
        is_simple: Whether all that a spawn has to do is to call the class.
        topics: Topics that its handlers name.
        subscribes: Whether its actors subscribe to topics when they start.
        becomings: Behaviours that actors of the class have become, by their handlers.
    """

    def __init__(
        self, rules: Rules, cls: type[Any], annotation: Any, priorities: Priorities
    ) -> None:
        """Sort the handlers of *cls* by how they run."""
        self.annotation: Any = annotation
        self.declared: tuple[type[Any], ...] = ()
        self.incomplete: str = ""
        is_persistent = getattr(cls, "__effactor_persistent__", None) is not None
        self.has_started: bool = is_persistent or _overridden(cls, "on_started") is not None
        self.has_stopped: bool = _overridden(cls, "on_stopped") is not None
        self.reads_envelopes: bool = reads_envelopes(cls)
        # An actor with a stop policy, or whose handlers look at their envelopes or overlap.
        self.needs_configuration: bool = (
            _overridden(cls, "stop_policy") is not None
            or self.reads_envelopes
            or is_persistent
            or getattr(cls, "__effactor_props__", DEFAULT) is not DEFAULT
        )
        self.topics: tuple[TopicLike[Any], ...] = topics_of(cls)
        self.subscribes: bool = bool(self.topics) or _overridden(cls, "subscriptions") is not None
        self.is_simple: bool = (
            not self.has_started
            and not self.subscribes
            and not self.needs_configuration
            # A metaclass or a `__new__` could return an old instance, or one of another class.
            and type(cls) is type
            and cls.__new__ is _OBJECT_NEW
        )
        self.becomings: dict[tuple[Method, ...], Behavior] = {}
        self._fill(rules, priorities, _overridden(cls, "on_receive"))

    def _fill(self, rules: Rules, priorities: Priorities, catch_all: Method | None) -> None:
        self._rules = rules
        self._stated_priorities = dict(priorities)
        self._priorities: dict[type[Any], int] = {}  # the results of `priority_of`
        self.every: dict[type[Any], Method] = {}
        self.plain: dict[type[Any], Method] = {}
        self.coroutine: dict[type[Any], Method] = {}
        self.generators: dict[type[Any], Method] = {}
        self.catch_all: Method | None = catch_all
        self.catch_all_is_coroutine: bool = inspect.iscoroutinefunction(catch_all)
        self.names: tuple[str, ...] = tuple(message_type.__name__ for message_type in rules)
        for message_type in rules:
            self.resolve(message_type)

    def replaced(self, rules: Rules, priorities: Priorities) -> Behavior:
        """Make a behaviour with other handlers, and all else the same.

        Args:
            priorities: The priorities that they state; those of this one hold too.
        """
        other = copy.copy(self)
        other.becomings = {}
        other._fill(rules, {**self._stated_priorities, **priorities}, None)  # noqa: SLF001
        return other

    @property
    def message_types(self) -> tuple[type[Any], ...]:
        """The classes of messages that its handlers name, or that `Actor[...]` does."""
        return *self._rules, *self.declared

    def resolve(self, message_type: type[Any]) -> bool:
        """Find the handlers of a type met for the first time, by its MRO, and remember them.

        Handlers with guards are followed by those of the type's base classes, up to the
        first without a guard, and in the end by the catch-all.
        """
        chain: list[Rule] = []
        for base in message_type.__mro__:
            chain += self._rules.get(base, ())
            if chain and chain[-1].when is None:
                break
        else:
            if self.catch_all is not None:
                chain.append(Rule.of(self.catch_all, None))
        if not chain:
            return False
        if any(rule.streams for rule in chain):
            streaming = [rule if rule.streams else Rule(_no_stream, rule.when) for rule in chain]
            self.generators[message_type] = _dispatching(streaming)
        function = _dispatching([Rule(_collected(rule), rule.when) for rule in chain])
        self.every[message_type] = function
        if inspect.iscoroutinefunction(function):
            self.coroutine[message_type] = function
        else:
            self.plain[message_type] = function
        return True

    def priority_of(self, message_type: type[Any]) -> int:
        """Return the priority of a message, for mailboxes that are ordered by it.

        Returns:
            What a handler or `Actor[...]` states for the type, else for the nearest of its
            base classes; 0 if nothing does.
        """
        priority = self._priorities.get(message_type)
        if priority is None:
            stated = self._stated_priorities
            priority = next((stated[base] for base in message_type.__mro__ if base in stated), 0)
            self._priorities[message_type] = priority
        return priority


def _overridden(cls: type[Any], name: str) -> Method | None:
    """Return a hook of a class of actors; None if it has only that of `Actor`."""
    for base in cls.__mro__:
        attributes = vars(base)
        if name in attributes:
            return None if "__effactor_root__" in attributes else attributes[name]
    return None


def _dispatching(rules: list[Rule]) -> Method:
    """Return one function that calls the first of the handlers whose guard holds."""
    if len(rules) == 1 and rules[0].when is None:
        return rules[0].function

    def dispatch(actor: object, message: object) -> object:
        for rule in rules:
            if rule.when is None or _holds(rule.when(actor, message), rule.when):
                return rule.function(actor, message)
        raise NoGuardHolds

    return dispatch


def _holds(answer: object, when: Method) -> bool:
    if answer is True or answer is False:
        return answer
    if isinstance(answer, types.CoroutineType):
        answer.close()  # closed, because it is never awaited
    if isinstance(answer, Program | Awaitable):
        name = getattr(when, "__qualname__", None) or quoted(when)
        raise TypeError(
            f"@handler: the guard {name} must be a plain function that returns True or False, "
            f"returned {quoted(answer)}; ask and await in the handler"
        )
    return bool(answer)


def _collected(rule: Rule) -> Method:
    """Make a coroutine function of an async generator function: it returns all items."""
    if not rule.streams:
        return rule.function
    generate = rule.function

    @wraps(generate)
    async def collected(actor: object, message: object) -> list[object]:
        # Whatever ends this early is raised inside of the generator, which closes it.
        return [item async for item in generate(actor, message)]

    return collected


def _no_stream(_actor: object, _message: object) -> Never:
    raise NoGuardHolds
