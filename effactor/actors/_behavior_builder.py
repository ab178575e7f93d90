"""Build the dispatch table for an actor class or a `become` call, and check the handlers.

Both are done when the class is created, so that a handler that can never work is an
error at import and not at the first message.
"""

import inspect
import types
import typing
from collections.abc import Callable, Iterable
from typing import Any

from effactor._internal.lazy_annotations import signature
from effactor._internal.module_names import is_effactor_module
from effactor._internal.quoting import class_of, quoted
from effactor._internal.type_aliases import substitute
from effactor.actors._annotations import (
    MessageType,
    MessageTypes,
    annotated_types,
    check_reply,
    evaluate,
    message_parameter,
    text,
    with_priorities,
)
from effactor.actors._behavior import Behavior, Rule, Rules
from effactor.actors._generators import returns_generator
from effactor.actors._handler import (
    HandlerMark,
    handler_mark_of,
    refuse_generator,
    resolve_handler_mark,
)
from effactor.actors._message import Terminated
from effactor.actors._method_calls import handler_for
from effactor.actors._methods import (
    ActorMethod,
    MessageTo,
    check_parameters,
    function_of,
    implementation_of,
    is_method_message,
    message_classes,
    misplaced_decorator_error,
    name_of_message,
)
from effactor.programs._structure import defined_at, function_behind

_BEHAVIOR = "__effactor_behavior__"

# The hooks that may return a program. `subscriptions` is missing, because it may be a generator.
_HOOKS = ("on_started", "on_stopped", "on_pre_restart", "on_restart", "save_state", "load_state")
# The names of hooks in Pykka and Faust, and our names for them.
_FOREIGN_HOOKS = {"on_start": "on_started", "on_stop": "on_stopped"}
# The methods of `Actor` that only users call, and that an `@actormethod` may therefore hide.
_CONVENIENCES = frozenset({"start", "ask", "tell", "spawn", "stop_self"})


def behavior_of(cls: type[Any]) -> Behavior:
    """Check an actor class's handlers, and build its dispatch table.

    These mistakes raise `TypeError`:

    * A handler has no annotation, or cannot be called with a message.
    * Two unguarded handlers in one class take the same message type.
    * A type in `Actor[...]` has no handler, or a handled type is missing from `Actor[...]`.
    * A handler's return annotation does not match its message's declared reply type.
    * One message type has two different priorities.
    * A hook would never run, because it is a generator function or has another library's name.
    * An `@actormethod` is a hook, is below another decorator, or has an override that does not fit.
    """
    _check_hooks(cls)
    rules: Rules = {}
    annotation = _message_annotation(cls)
    is_open = annotation is Any or isinstance(annotation, typing.TypeVar)
    where = f"{cls.__qualname__}: Actor[...]"
    declared: MessageTypes = () if is_open else tuple(with_priorities(where, annotation))
    priorities = {message: priority for message, priority in declared if priority is not None}
    for base in reversed(cls.__mro__):
        rules.update(_rules_of_actor_methods(base, cls))
        for message_type, handlers in _own_handlers(base).items():
            base_rules: list[Rule] = []
            for name, mark in handlers.items():
                # A subclass may override this handler. Without `@handler`, the override handles the
                # same messages as the original. With `@handler` or `@actormethod`, it declares its
                # own messages, so we skip the base class's declaration.
                owner = next(ancestor for ancestor in cls.__mro__ if name in vars(ancestor))
                method = owner.__dict__[name]
                declares_own = handler_mark_of(method) is not None or type(method) is ActorMethod
                if owner is not base and (method is None or declares_own):
                    continue
                if owner is cls or not hasattr(owner, _BEHAVIOR):
                    _check_method(owner, name, method)
                    check_reply(owner, name, method, message_type)
                base_rules.append(Rule.of(getattr(cls, name), mark.when))
                priority = mark.priority_of(message_type)
                if priority is not None:
                    priorities[message_type] = priority
            if base_rules:
                # Try the guarded handlers first. Then fall back to this class's unguarded handler
                # or, if it has none, to the inherited handlers.
                guarded = [rule for rule in base_rules if rule.when is not None]
                unguarded = [rule for rule in base_rules if rule.when is None]
                fallbacks = unguarded or rules.get(message_type, ())
                rules[message_type] = (*guarded, *fallbacks)
    if "on_receive" in cls.__dict__:
        _check_method(cls, "on_receive", cls.__dict__["on_receive"])
    else:
        refuse_generator(f"{cls.__qualname__}.on_receive", cls.on_receive)  # it may be a mixin's
    behavior = Behavior(rules, cls, annotation, priorities)
    if not is_open:
        behavior.declared = tuple(dict(declared))
        _check_declared(cls, behavior.declared, behavior, rules)
    return behavior


def _rules_of_actor_methods(base: type[Any], cls: type[Any]) -> Rules:
    """Return the rules for the `@actormethod`s that *base* defines, with the overrides of *cls*."""
    rules: Rules = {}
    for name, member in vars(base).items():
        _refuse_outer_decorator(member)
        if type(member) is not ActorMethod:
            continue
        _check_name(cls, name, member.message_class)
        method = implementation_of(cls, name)
        if method is not None:  # as with `@handler`, a subclass removes it with `name = None`
            _check_override(cls, name, method, member.message_class)
            rules[member.message_class] = (
                Rule.of(handler_for(member.message_class, method), None),
            )
    return rules


def _refuse_outer_decorator(member: Any) -> None:
    """Raise `TypeError` if a class's *member* is an `@actormethod` below another decorator."""
    is_wrapper = type(member) in {types.FunctionType, staticmethod, classmethod}
    inner = getattr(member, "__wrapped__", None) if is_wrapper else member
    if type(inner) is ActorMethod and (is_wrapper or handler_mark_of(member) is not None):
        raise misplaced_decorator_error(inner.message_class)


def _check_name(cls: type[Any], name: str, message_class: type[Any]) -> None:
    """Check the name under which an actor has an `@actormethod`."""
    where = f"@actormethod: {cls.__qualname__}.{name}"
    # Pickles, stored messages, overrides and `become` all find the method by its function's name.
    if name != message_class.__name__:
        raise TypeError(
            f"{where} is a function with another name, {message_class.__name__}; define it with "
            "def in the class, without an alias or two leading underscores, and use "
            "functools.wraps in its decorators"
        )
    for base in cls.__mro__:
        if is_effactor_module(base.__module__) and name in vars(base).keys() - _CONVENIENCES:
            raise TypeError(
                f"{where} is a hook or a setting of {base.__name__}, which effactor uses itself; "
                "leave out @actormethod, or give the method another name"
            )


def _check_override(cls: type[Any], name: str, method: object, message_class: type[Any]) -> None:
    """Check that what *cls* has under the name of an `@actormethod` can handle its message."""
    where = f"{cls.__qualname__}.{name} overrides the @actormethod {name_of_message(message_class)}"
    if not inspect.isfunction(method) or handler_mark_of(method) is not None:
        raise TypeError(
            f"{where}, so it must be an ordinary method without @handler, got {quoted(method)}; "
            "give it another name"
        )
    if returns_generator(method):
        raise TypeError(f"{where}, but is a generator function; put @program above it")
    check_parameters(method, message_class)


def _check_hooks(cls: type[Any]) -> None:
    """Raise `TypeError` for a hook whose code would never run, also if it comes from a mixin."""
    for name in _HOOKS:
        hook = getattr(cls, name)
        if returns_generator(hook):
            advice = 'put @program above it, or remove its "yield"'
        elif inspect.isasyncgenfunction(hook):
            advice = 'remove its "yield", and put cleanup into on_stopped'
        else:
            continue
        raise TypeError(
            f"{cls.__qualname__}.{name}{defined_at(hook)} is a generator function, so its code "
            f"would never run; {advice}"
        )
    for name, our_name in _FOREIGN_HOOKS.items():
        method = getattr(cls, name, None)
        if inspect.isfunction(function_behind(method)) and not _takes_message(cls, name):
            raise TypeError(
                f"{cls.__qualname__}.{name}{defined_at(method)} is no hook, so effactor would "
                f"never call it; write def {our_name}(self), or give the method another name"
            )


def _takes_message(cls: type[Any], name: str) -> bool:
    """Return whether a method has `@handler`, or requires a message, as a handler of `become`."""
    method = getattr(cls, name)
    if handler_mark_of(method) is not None:
        return True
    parameter = message_parameter(method)
    if parameter is None or parameter.kind is parameter.VAR_POSITIONAL:
        return False
    return parameter.default is parameter.empty


def _own_handlers(cls: type[Any]) -> dict[type[Any], dict[str, HandlerMark]]:
    """Return the handlers defined directly in *cls*, keyed by message type, then by method name."""
    handlers: dict[type[Any], dict[str, HandlerMark]] = {}
    for name, function in cls.__dict__.items():
        if handler_mark_of(function) is None:
            continue
        _check_method(cls, name, function)
        mark = resolve_handler_mark(cls, name, function)
        for message_type, priority in mark.messages:
            others = handlers.setdefault(message_type, {})
            for other, other_mark in others.items():
                if mark.when is None and other_mark.when is None:
                    raise TypeError(
                        f"{cls.__qualname__}: {other} and {name} both handle "
                        f"{message_type.__name__}; a second handler for a message type needs a "
                        "guard, @handler(when=...)"
                    )
                stated = other_mark.priority_of(message_type)
                if None not in {priority, stated} and priority != stated:
                    raise TypeError(
                        f"{cls.__qualname__}: {other} and {name} state the priorities {stated} "
                        f"and {priority} of {message_type.__name__}; a type has one priority"
                    )
            others[name] = mark
    return handlers


def _check_method(cls: type[Any], name: str, function: Any) -> None:
    """Check that a handler can be called with a message."""
    where = f"{cls.__qualname__}.{name}"
    if isinstance(function, staticmethod | classmethod):
        raise TypeError(f"@handler: {where} must be an ordinary method, def {name}(self, message)")
    refuse_generator(where, function)
    parameter = message_parameter(function)
    if parameter is None:
        raise TypeError(f"@handler: {where} takes no message; write def {name}(self, message: M)")
    parameters = list(signature(function).parameters.values())
    reject_extra_parameters(f"@handler: {where}", parameters[1:], parameter)


def reject_extra_parameters(
    where: str, parameters: list[inspect.Parameter], message: inspect.Parameter
) -> None:
    """Raise `TypeError` if a handler has required parameters besides the message."""
    variadic = {inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD}
    more = [
        parameter.name
        for parameter in parameters
        if parameter.name != message.name
        and parameter.default is parameter.empty
        and parameter.kind not in variadic
    ]
    if more:
        raise TypeError(
            f"{where}: a handler gets only the message, but this one also requires "
            f"{', '.join(more)}; add a default, or a field of the message"
        )


def _message_annotation(cls: type[Any]) -> Any:
    """Return the `M` in the class's `Actor[M]` base, with type variables substituted."""
    for base in cls.__dict__.get("__orig_bases__", ()):
        origin: Any = typing.get_origin(base)
        if not hasattr(origin, _BEHAVIOR):
            continue
        given = typing.get_args(base)
        if "__effactor_root__" not in vars(origin):
            inherited: Behavior = getattr(origin, _BEHAVIOR)
            values = dict(zip(origin.__parameters__, given, strict=False))
            return substitute(inherited.annotation, values)
        try:
            return evaluate(cls, None, given[0])
        except NameError as error:
            raise TypeError(
                f"{cls.__qualname__}: cannot evaluate Actor[{text(given[0])}] ({error}); define "
                "the messages before the actor, and import them at run time"
            ) from None
    for base in cls.__mro__[1:]:
        if _BEHAVIOR in vars(base):
            return vars(base)[_BEHAVIOR].annotation
    return Any


def _check_declared(
    cls: type[Any], messages: Iterable[type[Any]], behavior: Behavior, rules: Rules
) -> None:
    """Check that the handlers and the messages in `Actor[...]` match."""
    names = [message.__name__ for message in messages]
    for message_type, type_rules in rules.items():
        if issubclass(message_type, Terminated):
            continue  # the runtime sends `Terminated` itself, so actors need not declare it
        if not any(_related(message_type, message) for message in messages):
            function = type_rules[0].function
            name = getattr(function, "__name__", None) or quoted(function)
            present = " | ".join(names) or "Never"
            missing = message_type.__name__
            if is_method_message(message_type):
                missing = f'MessageTo["{cls.__name__}"]'
            needed = " | ".join([*names, missing])
            raise TypeError(
                f"{cls.__qualname__}.{name} handles {name_of_message(message_type)}, which "
                f"Actor[{present}] does not declare; write Actor[{needed}]"
            )
    if behavior.catch_all is not None:
        return
    for message in messages:
        # It is enough if a subclass or a base class of the declared message has a handler.
        if not any(_related(message, message_type) for message_type in rules):
            behavior.is_simple = False
            behavior.incomplete = (
                f"{cls.__qualname__} declares {message.__name__} but has no handler for it; "
                "put @handler above a method that takes it, or add an on_receive"
            )
            if message is MessageTo:
                behavior.incomplete = (
                    f"{cls.__qualname__} declares MessageTo[...] but has no such message; put "
                    "@actormethod above a method"
                )
            # If the class has no methods, defer the error to `spawn`. We need this for as long as
            # cloudpickle restores a class by creating it empty and adding the methods later; see
            # `_make_skeleton_class`:
            # https://github.com/cloudpipe/cloudpickle/blob/v3.1.3/cloudpickle/cloudpickle.py
            if any(map(callable, vars(cls).values())):
                raise TypeError(behavior.incomplete)
            return


def _related(one: type[Any], other: type[Any]) -> bool:
    return issubclass(one, other) or issubclass(other, one)


_HANDLED_TYPES_ATTRIBUTE = "__effactor_takes__"
"""The name of the function attribute in which `handled_types` caches its result for a method."""


def check_become(handlers: tuple[Callable[[Any], Any], ...]) -> None:
    """Check the handlers that were passed to `become`.

    Raises:
        TypeError: If there are no handlers, if a handler cannot be called with a message or has the
            wrong return type, or if two unguarded handlers take the same message type.
    """
    if not handlers:
        raise TypeError(
            "become: needs at least one handler, such as self.locked; unbecome() goes back to "
            "the handlers of the class"
        )
    unguarded: dict[type[Any], str] = {}  # message type -> name of its unguarded handler
    for handler in handlers:
        name = _name(handler)
        messages = handled_types(handler)
        if _guard(handler) is not None:
            continue
        for message_type, _ in messages:
            other = unguarded.get(message_type)
            if other is not None:
                which = (
                    "all other messages"
                    if message_type is object
                    else name_of_message(message_type)
                )
                raise TypeError(f"become: {other} and {name} both handle {which}; leave one out")
            unguarded[message_type] = name


def handled_types(handler: Callable[[Any], Any]) -> MessageTypes:
    """Return the message types that a handler accepts, with their priorities.

    The types come from the `@handler` decorator, or else from the parameter's annotation. A handler
    with neither accepts `object`.
    """
    source = function_behind(handler)
    cached: MessageTypes | None = getattr(source, _HANDLED_TYPES_ATTRIBUTE, None)
    if cached is not None and isinstance(handler, types.MethodType):
        return cached
    messages = _read_handled_types(handler, source)
    if isinstance(source, types.FunctionType) and isinstance(handler, types.MethodType):
        # Cache the result. Evaluating an annotation is slow, and it may refer to local variables
        # that no longer exist at the next call.
        setattr(source, _HANDLED_TYPES_ATTRIBUTE, messages)
    return messages


def _read_handled_types(handler: Any, source: Any) -> MessageTypes:
    if not callable(handler):
        raise TypeError(f"become: expected a handler such as self.locked, got {quoted(handler)}")
    name = _name(handler)
    owner = _owner(handler)
    if isinstance(handler, type):
        raise TypeError(f"become: expected a handler such as self.locked, got the class {name}")
    refuse_generator(name, source)
    if classes := _classes_of_actor_method(handler):
        return tuple(MessageType(message_class, None) for message_class in classes)
    if handler_mark_of(source) is not None:
        messages = resolve_handler_mark(owner, source.__name__, source).messages
    else:
        try:
            parameters = list(signature(handler).parameters.values())
        except ValueError:  # some builtins have no signature
            raise TypeError(
                f"become: {name} has no readable signature; write lambda message: {name}(...)"
            ) from None
        keyword_kinds = {inspect.Parameter.KEYWORD_ONLY, inspect.Parameter.VAR_KEYWORD}
        message = next(
            (parameter for parameter in parameters if parameter.kind not in keyword_kinds), None
        )
        if message is None:
            [short] = names_of((handler,))
            raise TypeError(f"become: {name} takes no message; write def {short}(self, message: M)")
        reject_extra_parameters(f"become: {name}", parameters, message)
        if message.annotation is message.empty:
            messages = (MessageType(object, None),)
        else:
            messages = annotated_types(name, owner, source, message)
    for message_type, _ in messages:
        check_reply(owner, getattr(source, "__name__", name), source, message_type)
    return messages


def _classes_of_actor_method(handler: object) -> list[type[Any]]:
    """Return the message classes of a bound `@actormethod` or its override; otherwise none."""
    if not isinstance(handler, types.MethodType):
        return []
    return message_classes(class_of(handler.__self__), getattr(handler, "__name__", ""))


def behavior_for_become(
    own: Behavior, actor: object, handlers: tuple[Callable[[Any], Any], ...]
) -> Behavior:
    """Return the dispatch table that *actor* uses after `become(*handlers)`.

    If all handlers are the actor's own methods, the table is cached and shared by all actors of the
    class.
    """
    sources = tuple(function_behind(handler) for handler in handlers)
    is_shared = all(
        isinstance(handler, types.MethodType)
        and handler.__self__ is actor
        and hasattr(class_of(actor), source.__name__)
        and getattr(getattr(actor, source.__name__), "__func__", None) is source
        for handler, source in zip(handlers, sources, strict=True)
    )
    if is_shared and sources in own.become_cache:
        return own.become_cache[sources]
    guarded: Rules = {}
    unguarded: Rules = {}
    priorities: dict[type[Any], int] = {}
    for handler, source in zip(handlers, sources, strict=True):
        when = _guard(handler)
        rules = unguarded if when is None else guarded
        for message_type, priority in handled_types(handler):
            rule = Rule.of(_with_self(_taking(message_type, handler), actor), when, source)
            rules[message_type] = (*rules.get(message_type, ()), rule)
            if priority is not None:
                priorities[message_type] = priority
    joined = dict(guarded)
    for message_type, last_rules in unguarded.items():
        joined[message_type] = (*guarded.get(message_type, ()), *last_rules)
    behavior = own.with_handlers(joined, priorities)
    if is_shared:
        own.become_cache[sources] = behavior
    return behavior


def _taking(message_type: type[Any], handler: Callable[..., Any]) -> Callable[[Any], Any]:
    """Adapt a bound `@actormethod`, so that it takes its message. Other handlers already do."""
    if isinstance(handler, types.MethodType) and message_type in _classes_of_actor_method(handler):
        return types.MethodType(handler_for(message_type, handler.__func__), handler.__self__)
    return handler


def _with_self(handler: Callable[[Any], Any], actor: object) -> Callable[[Any, Any], Any]:
    """Adapt *handler* to the signature `(actor, message)` that dispatch tables use."""
    if isinstance(handler, types.MethodType) and handler.__self__ is actor:
        return handler.__func__

    def call(_actor: object, message: object) -> object:
        return handler(message)

    return call


def _guard(handler: object) -> Callable[..., Any] | None:
    if not isinstance(handler, types.MethodType):
        return None
    mark = handler_mark_of(function_behind(handler))
    return None if mark is None else mark.when


def _owner(handler: object) -> type[Any]:
    """Return the class that defines *handler*. Its annotations may use names from that class."""
    source = function_behind(handler)
    cls: type[Any] = class_of(getattr(handler, "__self__", handler))
    for base in cls.__mro__:
        if any(function_of(value) is source for value in vars(base).values()):
            return base
    return cls


def _name(handler: object) -> str:
    return str(getattr(function_behind(handler), "__qualname__", None) or quoted(handler))


def names_of(handlers: tuple[Callable[[Any], Any], ...]) -> tuple[str, ...]:
    """Return the handlers' names, for errors and logs."""
    return tuple(_name(handler).rpartition(".")[2] for handler in handlers)
