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
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Final

from effactor._quoting import quoted
from effactor.actors._handler import topics_of
from effactor.actors._spawn_options import DEFAULT
from effactor.programs._program import Program

if TYPE_CHECKING:
    from effactor.topics._topic import Topic


Method = Callable[..., Any]
"""A handler or a guard: it is called with the actor and the message."""
Priorities = Mapping[type[Any], int]

_NAMES = frozenset({"context", "message"})


def reads_envelopes(cls: type[Any]) -> bool:
    """Return whether handlers of a class of actors may read `self.context.message`.

    Returns:
        What its attribute `envelopes` says, if it has one; else whether one of its methods
        uses both names. A class that uses them for something else is only slower.
    """
    stated = getattr(cls, "envelopes", None)
    if stated is not None:
        return bool(stated)
    bases = takewhile(lambda base: "__effactor_root__" not in vars(base), cls.__mro__)
    methods = (value for base in bases for value in vars(base).values())
    return any(names >= _NAMES for method in methods for names in _names(method))


def _names(value: Any) -> Iterator[set[str]]:
    """Yield the names that a method uses, and those of its guard and of what it wraps."""
    function = getattr(value, "__func__", value)
    if isinstance(value, property):
        function = value.fget
    elif isinstance(value, cached_property):
        function = value.func
    while function is not None:
        guard = getattr(getattr(function, "__effactor_handles__", None), "when", None)
        for each in (function, guard):
            if isinstance(code := getattr(each, "__code__", None), types.CodeType):
                yield set(_of_code(code))
        function = getattr(function, "__wrapped__", None)


def _of_code(code: types.CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _of_code(constant)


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


_NEW: Final[Any] = object.__new__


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
        self.topics: tuple[Topic[Any], ...] = topics_of(cls)
        self.subscribes: bool = bool(self.topics) or _overridden(cls, "subscriptions") is not None
        self.is_simple: bool = (
            not self.has_started
            and not self.subscribes
            and not self.needs_configuration
            # What these make is new, and of this class.
            and type(cls) is type
            and cls.__new__ is _NEW
        )
        self.becomings: dict[tuple[Method, ...], Behavior] = {}
        self._fill(rules, priorities, _overridden(cls, "on_receive"))

    def _fill(self, rules: Rules, priorities: Priorities, catch_all: Method | None) -> None:
        self._rules = rules
        self._stated = dict(priorities)
        self._priorities: dict[type[Any], int] = {}
        self.every: dict[type[Any], Method] = {}
        self.plain: dict[type[Any], Method] = {}
        self.coroutine: dict[type[Any], Method] = {}
        self.generators: dict[type[Any], Method] = {}
        self.catch_all: Method | None = catch_all
        self.catch_all_is_coroutine: bool = inspect.iscoroutinefunction(catch_all)
        self.names: tuple[str, ...] = tuple(t.__name__ for t in rules)
        for message_type in rules:
            self.resolve(message_type)

    def replaced(self, rules: Rules, priorities: Priorities) -> Behavior:
        """Make a behaviour with other handlers, and all else the same.

        Args:
            priorities: The priorities that they state; those of this one hold too.
        """
        other = copy.copy(self)
        other.becomings = {}
        other._fill(rules, {**self._stated, **priorities}, None)  # noqa: SLF001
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
            streams = [(r.when, r.function if r.streams else _no_stream) for r in chain]
            self.generators[message_type] = _first(streams)
        function = _first([(r.when, _collected(r)) for r in chain])
        table = self.coroutine if inspect.iscoroutinefunction(function) else self.plain
        table[message_type] = self.every[message_type] = function
        return True

    def priority_of(self, message_type: type[Any]) -> int:
        """Return the priority of a message, for mailboxes that are ordered by it.

        Returns:
            What a handler or `Actor[...]` states for the type, else for the nearest of its
            base classes; 0 if nothing does.
        """
        found = self._priorities.get(message_type)
        if found is None:
            stated = self._stated
            found = next((stated[base] for base in message_type.__mro__ if base in stated), 0)
            self._priorities[message_type] = found
        return found


def _overridden(cls: type[Any], name: str) -> Method | None:
    own = next((vars(base) for base in cls.__mro__ if name in vars(base)), None)
    return None if own is None or "__effactor_root__" in own else own[name]


def _first(choices: list[tuple[Method | None, Method]]) -> Method:
    """Make one function of several: it calls the first whose guard holds."""
    if len(choices) == 1 and choices[0][0] is None:
        return choices[0][1]

    def dispatch(actor: Any, message: Any) -> Any:
        for when, function in choices:
            if when is None or _holds(when(actor, message), when):
                return function(actor, message)
        raise NoGuardHolds

    return dispatch


def _holds(answer: Any, when: Method) -> bool:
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
    async def collected(actor: Any, message: Any) -> list[Any]:
        # Whatever ends this early is raised inside of the generator, which closes it.
        return [item async for item in generate(actor, message)]

    return collected


def _no_stream(_actor: Any, _message: Any) -> Any:
    raise NoGuardHolds
