"""Scopes: the forks and open resources of a program, which are ended with it.

A scope is made when it gets its first fork or resource. It ends as Trio's nurseries and
ZIO's scopes do: the forks are interrupted together and awaited, then the finalizers
run, last registered first.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, final

from typing_extensions import override

from effactor.programs._operation import InternalOperation
from effactor.programs._program import AnyProgram, Composite, Ensure, Program, Pure

if TYPE_CHECKING:
    from collections.abc import Callable

    from effactor_interpreters.fibers.effects import HandlerLevel
    from effactor_interpreters.fibers.fiber import Fiber
    from effactor_interpreters.fibers.fork_and_join import Forked


class Scope:
    """The forks and finalizers of a program, which end with it."""

    __slots__ = ("finalizers", "is_over", "members", "outer", "outer_spawn_scope")

    def __init__(self, outer: Scope | None = None, outer_spawn_scope: Scope | None = None) -> None:
        self.outer: Scope | None = outer  # the scope around a `scoped` program
        self.outer_spawn_scope: Scope | None = outer_spawn_scope  # the next `scoped` further out
        self.members: dict[Forked, None] = {}  # forks that run, or whose result was not read yet
        # In order of registration. Each has a key of its own, so that it can be removed at once.
        self.finalizers: dict[object, AnyProgram] = {}
        self.is_over: bool = False  # whether its forks have ended, and their results are not needed

    def add_finalizer(self, finalizer: AnyProgram) -> Callable[[], object]:
        """Register a finalizer, and return a function that removes it."""
        key = object()
        self.finalizers[key] = finalizer
        return partial(self.finalizers.pop, key, None)

    def closing(self) -> AnyProgram:
        """Make the program that ends it, to be run masked by the scope's own fiber.

        If a finalizer raises, the others still run.
        """
        if not self.members:
            self.is_over = True
            return self.finalizing()
        return Ensure(EndForks(self), RunFinalizers(self))

    def finalizing(self) -> AnyProgram:
        """Make the program that runs the finalizers, last registered first."""
        chain: AnyProgram = Pure(None)
        for finalizer in reversed(self.finalizers.values()):
            chain = Ensure(chain, finalizer)
        self.finalizers = {}
        return chain

    def cut_off(self) -> list[Fiber]:
        """Forget what runs and what is open, and return the fibers that end with it."""
        fibers = [member.fiber for member in self.members]
        self.members = {}
        self.finalizers = {}
        return fibers


@final
@dataclass(slots=True, eq=False, repr=False)
class EndForks(InternalOperation[None]):
    """Interrupt what runs in a scope, and wait for its end. The engine's own operation."""

    scope: Scope


@final
@dataclass(slots=True, eq=False, repr=False)
class RunFinalizers(Composite[Any, Any, Any]):
    """Run the finalizers of a scope. The engine's own node.

    They are listed only after the forks have ended. Until then the forks may spawn actors, and each
    of these adds a finalizer that stops it.
    """

    scope: Scope

    @override
    def expand(self) -> AnyProgram:
        return self.scope.finalizing()


@final
@dataclass(slots=True, eq=False, repr=False)
class AmongHandlers(Program[Any, Any, Any]):
    """Run *source* among the handlers of *effects*. The engine's own node.

    A finalizer runs when its scope ends. By then the fiber has left the `handle` around it.
    """

    source: AnyProgram
    effects: HandlerLevel | None
    table: dict[type[Any], Any]
