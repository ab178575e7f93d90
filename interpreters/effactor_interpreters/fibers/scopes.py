"""Scopes: the forks and open resources of a program, which are ended with it.

A scope is made when it gets its first fork or resource. It ends as Trio's nurseries and
ZIO's scopes do: the forks are interrupted together and awaited, then the finalisers
run, last registered first.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor.programs._operation import InternalOperation
from effactor.programs._program import Composite, Program, Pure
from effactor.programs._resources import Ensure

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.fibers.fork_and_join import Forked


class Scope:
    """The forks and finalisers of a program, which end with it."""

    __slots__ = ("finalizers", "is_over", "members", "outer", "outer_spawn_scope")

    def __init__(self, outer: Scope | None = None, outer_spawn_scope: Scope | None = None) -> None:
        self.outer: Scope | None = outer  # that a `scoped` program has around it
        self.outer_spawn_scope: Scope | None = outer_spawn_scope  # the next `scoped` further out
        self.members: dict[Forked, None] = {}  # forks that run, or whose result was not read yet
        # In order of registration. Each has a key of its own, so that it can be removed at once.
        self.finalizers: dict[object, Program[Any, Any, Any]] = {}
        self.is_over: bool = False  # whether its forks have ended, and their results are not needed

    def add_finalizer(self, finalizer: Program[Any, Any, Any]) -> Callable[[], object]:
        """Register a finalizer, and return a function that removes it."""
        key = object()
        self.finalizers[key] = finalizer
        return partial(self.finalizers.pop, key, None)

    def closing(self) -> Program[Any, Any, Any]:
        """Make the program that ends it, to be run masked by the scope's own fiber.

        A finaliser that dies does not keep the others from running.
        """
        if not self.members:
            self.is_over = True
            return self.finalizing()
        return Ensure(EndForks(self), RunFinalizers(self))

    def finalizing(self) -> Program[Any, Any, Any]:
        """Make the program that runs the finalisers, last registered first."""
        made: Program[Any, Any, Any] = Pure(None)
        for finalizer in reversed(self.finalizers.values()):
            made = Ensure(made, finalizer)
        self.finalizers = {}
        return made

    def cut_off(self) -> list[Fiber]:
        """Forget what runs and what is open, and return the fibers that end with it."""
        members, self.members, self.finalizers = self.members, {}, {}
        return [member.fiber for member in members]


@final
@dataclass(slots=True, eq=False, repr=False)
class EndForks(InternalOperation[None]):
    """Interrupt what runs in a scope, and wait for its end. The engine's own operation."""

    scope: Scope


@final
@dataclass(slots=True, eq=False, repr=False)
class RunFinalizers(Composite[Any, Any, Any]):
    """Run the finalisers of a scope. The engine's own node.

    Which they are is known when the forks have ended: until then they may spawn actors,
    which the scope has to stop.
    """

    scope: Scope

    @override
    def expand(self) -> Program[Any, Any, Any]:
        return self.scope.finalizing()


@final
@dataclass(slots=True, eq=False, repr=False)
class AmongHandlers(Program[Any, Any, Any]):
    """Run *source* among the handlers of *effects*. The engine's own node.

    A finaliser runs when the scope ends: outside of `handle`, where it was written.
    """

    source: Program[Any, Any, Any]
    effects: Any
    table: Any
