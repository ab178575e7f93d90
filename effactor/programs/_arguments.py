"""Check the arguments of operations: refs, durations, names, options."""

from __future__ import annotations

from typing import Any

import effactor.programs._structure as structure
from effactor._quoting import quoted


def a_ref(where: str, ref: Any, argument: str = "ref", *, wanted: str = "an ActorRef") -> None:
    """Check that *ref* is an `ActorRef`."""
    # Duck-typed: importing ActorRef here would be a circle, and every operation
    # passes this way.
    if not hasattr(ref, "incarnation"):
        hint = ""
        if isinstance(ref, str):
            hint = f"; write ActorRef.at({quoted('/' + ref.removeprefix('/'))})"
        elif hasattr(ref, "on_receive"):  # an actor, or its class
            hint = "; spawn the actor and use the ref that spawn returns"
        elif structure.is_program(ref):
            hint = "; it is a Program: get its result with yield from first"
        raise TypeError(f"{where}: {argument} must be {wanted}, got {quoted(ref)}{hint}")


def is_callable(target: object) -> bool:
    """Do the same as `callable`, which would make type checkers forget what it is."""
    return callable(target)


def check_options(where: str, options: object) -> None:
    """Check the options of a message.

    Args:
        options: What was given, not None.
    """
    # Duck-typed, as `a_ref` is.
    if not hasattr(options, "correlation_id") or isinstance(options, type):
        raise TypeError(f"{where}: options must be SendOptions(...), got {quoted(options)}")


def check_stop_mode(where: str, mode: object) -> None:
    """Check a stop mode."""
    if mode != "graceful" and mode not in ("current", "now"):  # no set: it may be unhashable
        raise ValueError(
            f'{where}: mode must be "graceful", "current" or "now", got {quoted(mode)}'
        )


def is_name(name: object) -> bool:
    """Return whether an actor can have this name: a text without a slash or `#`, not empty."""
    return isinstance(name, str) and name != "" and "/" not in name and "#" not in name


def check_spawn(
    where: str, actor: object, name: object, argument: str = "actor", named: str = "name"
) -> None:
    """Check the arguments of `spawn`.

    Args:
        name: What should be None or a name.
    """
    # Of a class it is certain already; the other look-up costs as much as the spawn.
    if not isinstance(actor, type) and hasattr(type(actor), "on_receive"):
        raise TypeError(
            f"{where}: {argument} must be an actor class or factory, got the "
            f"instance {quoted(actor)}; write {type(actor).__name__}, or lambda: "
            f"{type(actor).__name__}(...)"
        )
    if not callable(actor):
        raise TypeError(
            f"{where}: {argument} must be an actor class or factory, got {quoted(actor)}"
        )
    if name is None or is_name(name):
        return
    hint = ""
    if isinstance(actor, type) and named == "name":
        hint = f"; for an argument of the actor write lambda: {actor.__name__}({quoted(name)})"
    if not isinstance(name, str):
        raise TypeError(f"{where}: {named} must be a string, got {quoted(name)}{hint}")
    raise ValueError(
        f"{where}: {named} must not be empty nor contain '/' or '#', got {quoted(name)}{hint}"
    )
