"""Refuses two mistakes in the body of an actor class, which would otherwise pass in silence.

A method with a near miss of a hook's name is never called. We refuse it unless something shows that
it has another purpose: it is private, it handles a message, or the class uses its name.

A list in the class, as in `items = []`, looks like the state `left = 1`, but all actors share it.
The class only tells which lists these may be. A spawn looks whether its actor still has one of them
after the constructor and `on_started`.
"""

import inspect
import sys
import typing
from annotationlib import Format, ForwardRef, call_evaluate_function
from collections import abc
from collections.abc import Iterator
from contextlib import suppress
from types import CodeType, NoneType, UnionType
from typing import Annotated, Any, ClassVar, Final, TypeAliasType, get_args, get_origin

from effactor._internal.attributes import MUTABLE_CONTAINERS, is_special_or_constant, members_of
from effactor._internal.lazy_annotations import annotations_of, signature
from effactor._internal.module_names import is_effactor_module
from effactor._internal.reader.bytecode import codes_in
from effactor.actors._handler import handler_mark_of
from effactor.actors._methods import function_of
from effactor.programs._structure import defined_at

# ---------------------------------------------------------------- near misses of hooks

_HOOKS: Final = (
    *("on_receive", "on_started", "on_stopped", "on_pre_restart", "on_restart"),
    *("subscriptions", "supervisor_strategy", "stop_policy", "keep_children"),
    *("save_state", "load_state"),
)
# Only a persistent actor has these hooks, so others may have a method such as `load_stats`.
_PERSISTENT_HOOKS: Final = frozenset({"save_state", "load_state"})
# No state is called like these, so a value under a near miss is a mistake too.
_SETTINGS: Final = frozenset({"supervisor_strategy", "stop_policy", "keep_children"})
_NEAR_MISSES: Final = {
    # Without its last letter, a name is often another word, such as `subscription`.
    **{hook[:gap] + hook[gap + 1 :]: hook for hook in _HOOKS for gap in range(len(hook) - 1)},
    **dict.fromkeys(("pre_start", "preStart", "on_startup", "onStarted"), "on_started"),
    **dict.fromkeys(("post_stop", "postStop", "onStopped"), "on_stopped"),
    **dict.fromkeys(("pre_restart", "preRestart"), "on_pre_restart"),
    **dict.fromkeys(("post_restart", "on_post_restart", "on_restarted"), "on_restart"),
    **dict.fromkeys(("on_recieve", "onReceive"), "on_receive"),
    **dict.fromkeys(("supervision_strategy", "supervisorStrategy"), "supervisor_strategy"),
    "stopping_policy": "stop_policy",
    "keep_child": "keep_children",
}


def refuse_near_misses(cls: type[Any]) -> None:
    """Raise `TypeError` if an actor class, or its mixin, has a member that was meant as a hook."""
    for base in cls.__mro__:
        if not _is_checked_with(base, cls):
            continue
        for name, member in vars(base).items():
            hook = _NEAR_MISSES.get(name)
            if hook is None or hook in vars(base) or not _could_be(hook, member, cls):
                continue
            if inspect.getattr_static(cls, name) is member and not _is_used(name, cls):
                raise TypeError(
                    f"{cls.__qualname__}.{name}{defined_at(member)} is no hook, so effactor would "
                    f"never use it; call it {hook}, or if it has another purpose, give it a name "
                    "that differs more or begins with an underscore"
                )


def _is_checked_with(base: type[Any], cls: type[Any]) -> bool:
    """Return whether *base* is the new class or a mixin. Other actors have had their own check."""
    is_actor = hasattr(base, "__effactor_root__")
    return base is cls or not (is_actor or base is object or is_effactor_module(base.__module__))


def _could_be(hook: str, member: object, cls: type[Any]) -> bool:
    """Return whether *member* would work, or would be meant, as this hook of *cls*."""
    if hook in _PERSISTENT_HOOKS and cls.__effactor_persistent__ is None:
        return False
    if handler_mark_of(member) is not None or function_of(member) is not member:
        return False
    if isinstance(member, staticmethod | classmethod):
        return True
    if not inspect.isfunction(member):
        return hook in _SETTINGS and member is not None and not isinstance(member, type)
    # It may lack a parameter of the hook, but a method that needs more is something else.
    real = getattr(cls, hook)
    offered = len(signature(real).parameters) if callable(real) else 1
    needed = [
        parameter
        for parameter in signature(member).parameters.values()
        if parameter.default is parameter.empty
        and parameter.kind not in {parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD}
    ]
    return len(needed) <= offered


def _is_used(name: str, cls: type[Any]) -> bool:
    """Return whether another method of *cls* mentions *name*, or may build it for `getattr`."""
    for base in cls.__mro__:
        if is_effactor_module(base.__module__):
            continue
        for other, member in vars(base).items():
            for code in () if other == name else _code_of(member):
                texts = tuple(each for each in code.co_consts if isinstance(each, str) and each)
                if name in code.co_names or ("getattr" in code.co_names and name.startswith(texts)):
                    return True
    return False


def _code_of(member: Any) -> Iterator[CodeType]:
    """Yield the code of a method or property, and of the functions that it defines."""
    function: Any = member.fget if isinstance(member, property) else function_of(member)
    code = getattr(inspect.unwrap(function), "__code__", None)
    if isinstance(code, CodeType):
        yield from codes_in(code)


# ---------------------------------------------------------------- shared containers

_SHARED_ON_PURPOSE: Final[tuple[object, ...]] = (
    *(ClassVar, abc.Mapping, abc.Sequence, abc.Set),
    *(abc.Collection, abc.Container, abc.Iterable, abc.Reversible),
)
# What an annotation means by a name that its module imports only for type checkers.
_NAMES_OF_TYPES: Final = {**vars(typing), **vars(abc), "typing": typing, "abc": abc}


def containers_of(cls: Any) -> tuple[tuple[str, object], ...]:
    """Return the lists, dicts and sets of *cls* that each of its actors must replace."""
    values = members_of(cls)
    for field in values.get("__attrs_attrs__", ()):  # `__init__` assigns a default, but no copy
        values[field.name] = field.default
    return tuple(
        (name, value)
        for name, value in values.items()
        if issubclass(type(value), MUTABLE_CONTAINERS)
        and not (is_special_or_constant(name, cls) or _is_shared_on_purpose(name, cls))
    )


def refuse_shared_containers(actor: object, containers: tuple[tuple[str, object], ...]) -> None:
    """Raise `TypeError` if a started *actor* still has one of the *containers* of its class."""
    for name, container in containers:
        if getattr(actor, name, None) is container:
            cls = type(actor)
            owner = next((base for base in cls.__mro__ if name in vars(base)), cls)
            raise TypeError(
                f"all actors of {cls.__qualname__} would share the {type(container).__name__} "
                f"{owner.__name__}.{name}; to give each actor its own, set self.{name} in "
                f'__init__; to share it, annotate it as "{name}: ClassVar", or with a read-only '
                "type such as Mapping or Sequence"
            )


def _is_shared_on_purpose(name: str, cls: type[Any]) -> bool:
    if any(is_effactor_module(base.__module__) and name in vars(base) for base in cls.__mro__):
        return True  # a setting of the class, such as the `deps` of a `PydanticAgent`
    return any(_allows_sharing(annotations_of(base).get(name), base) for base in cls.__mro__)


def _allows_sharing(annotation: Any, owner: type[Any]) -> bool:
    """Return whether an annotation in the class *owner* is `ClassVar` or a read-only type."""
    if isinstance(annotation, str):
        annotation = ForwardRef(annotation, owner=owner)
    if isinstance(annotation, ForwardRef):
        names = _NAMES_OF_TYPES | getattr(sys.modules.get(owner.__module__), "__dict__", {})
        with suppress(Exception):  # an annotation may be any text
            annotation = annotation.evaluate(globals=names, format=Format.FORWARDREF)
    origin: Any = get_origin(annotation) or annotation
    arguments = [each for each in get_args(annotation) if each is not NoneType]
    if isinstance(origin, TypeAliasType):
        aliased = call_evaluate_function(origin.evaluate_value, Format.FORWARDREF)
        return _allows_sharing(aliased, owner)
    if origin is Final or origin is Annotated:
        return bool(arguments) and _allows_sharing(arguments[0], owner)
    if origin is UnionType:
        return all(_allows_sharing(each, owner) for each in arguments)
    return origin in _SHARED_ON_PURPOSE
