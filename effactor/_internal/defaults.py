"""The five places where code gets an interpreter that the user has not named.

All other imports go one way: from libraries to interpreters to values, and inside of the
interpreters from the live world to the runtime. These five calls depend in the other direction,
but only at the time of the call. So they load their module by its name, which keeps the order of
imports without an exception. Do not add a sixth: let the user name the interpreter instead.

The results have the type `Any`, because their types belong to the higher layers, too.
"""

from __future__ import annotations

from functools import cache
from importlib import import_module
from typing import Any


@cache  # a virtual ref comes here for each message
def _loaded(module: str) -> Any:
    return import_module(f"effactor_interpreters.{module}")


def live_world(*, inline: bool) -> Any:
    """Make the world of `ActorSystem()`: asyncio, and the clock of the machine."""
    return _loaded("live.world").LiveWorld(inline=inline)


def start_in_private_system(actor: object, name: str | None, props: object) -> Any:
    """Return the coroutine of `actor.start()`, which makes a system for this actor alone."""
    return _loaded("runtime.system.private_system").start(actor, name, props)


def binding_in_current_system(where: str, ref: object) -> Any:
    """Find the actor of a virtual ref that has no system; *where* is the call, for errors."""
    return _loaded("runtime.system.current_system").binding_here(where, ref)


def items_in_current_system(stream: object) -> Any:
    """Return the async iterable of `async for item in stream`."""
    return _loaded("runtime.system.actor_system").items_here(stream)


def process_hosts() -> Any:
    """Make the hosts of `dispatcher="process"`."""
    return _loaded("hosts.processes").ProcessHosts()
