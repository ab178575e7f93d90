"""The five calls that load a default interpreter when the user has not chosen one.

All other imports go one way: from libraries to interpreters to values, and within the interpreters
from the live world to the runtime. These five calls depend on a higher layer, but only at call
time. They therefore load their module by name, so that the import rules need no exception. Do not
add a sixth: let the user name the interpreter instead.

The results are typed `Any`, because their real types belong to the higher layers too.
"""

from functools import cache
from importlib import import_module
from typing import Any


@cache  # for speed: a virtual ref calls this for every message
def _loaded(module: str) -> Any:
    return import_module(f"effactor_interpreters.{module}")


def live_world(*, inline: bool) -> Any:
    """Create the default environment of an `ActorSystem`: real asyncio and the real clock."""
    return _loaded("live.world").LiveWorld(inline=inline)


def start_in_private_system(actor: object, name: str | None, props: object) -> Any:
    """Implement `Actor.start`: return a coroutine that starts the actor in a system of its own."""
    return _loaded("runtime.system.private_system").start(actor, name, props)


def binding_in_current_system(where: str, ref: object) -> Any:
    """Look up an unbound virtual ref in the caller's actor system.

    *where* names the calling function in error messages.
    """
    return _loaded("runtime.system.current_system").resolve_in_current_system(where, ref)


def items_in_current_system(stream: object) -> Any:
    """Implement `async for item in stream`, using the caller's actor system."""
    return _loaded("runtime.system.actor_system").iterate_in_current_system(stream)


def process_hosts() -> Any:
    """Create the `ProcessHosts` that run actors spawned with `dispatcher="process"`."""
    return _loaded("hosts.processes").ProcessHosts()
