"""Which actors the program has stopped. A dry run takes it that all others exist.

Invariants:

* A stop takes effect at once, in each mode, also for all descendants. No message waits in a dry
  run, so the modes do not differ.
* A ref from a spawn or a lookup means one actor, and not a later one under the same name.

Rejected: incarnations in those refs. They would no longer equal `ActorRef.at(path)`, with which the
user writes the keys of `answers`. So the binding of a ref names its actor.
"""

from __future__ import annotations

from typing import Any

from effactor.actors._ref import ActorRef, Unbound, UnboundVirtual, binding_of


class _Actor(Unbound):
    """An actor that does not run, and the binding of its refs."""

    __slots__ = ("children", "is_stopped")

    def __init__(self, path: str, *, is_stopped: bool = False) -> None:
        super().__init__(path)
        self.is_stopped = is_stopped
        self.children: dict[str, _Actor] = {}  # by path, those that the program has named

    def child(self, path: str) -> _Actor:
        if path not in self.children:
            self.children[path] = _Actor(path, is_stopped=self.is_stopped)
        return self.children[path]

    def mark_stopped(self) -> None:
        self.is_stopped = True
        for child in self.children.values():
            child.mark_stopped()


class StoppedActors:
    """The actors of one dry run, as a tree."""

    def __init__(self) -> None:
        self._root = _Actor("")
        # A ref with an incarnation comes from a real system. It means the actor of its first use.
        self._of_foreign_refs: dict[ActorRef[Any], _Actor] = {}
        self._bindings: set[_Actor] = set()  # of the refs that this run has made

    def ref_at(self, path: str) -> ActorRef[Any]:
        """Make a ref to the actor that has this path now."""
        ref: ActorRef[Any] = ActorRef.at(path)
        if _outlives_stops(ref):
            return ref
        actor = self._at(path)
        self._bindings.add(actor)
        return ActorRef(path, None, actor)

    def start(self, path: str) -> None:
        """Put a new actor at a path."""
        parent = self._at(path.rpartition("/")[0])
        parent.children[path] = _Actor(path)

    def stop(self, ref: ActorRef[Any]) -> None:
        """Stop an actor and its descendants."""
        if ref.path.startswith("/"):  # a mailbox on Redis takes messages, whoever reads it
            self._of(ref).mark_stopped()

    def is_stopped(self, ref: ActorRef[Any]) -> bool:
        """Tell whether the program has stopped an actor."""
        return ref.path.startswith("/") and self._of(ref).is_stopped

    def receives(self, ref: ActorRef[Any]) -> bool:
        """Tell whether a message reaches an actor. It starts a virtual actor that has stopped."""
        if _outlives_stops(ref) and self.is_stopped(ref):
            self.start(ref.path)
        return not self.is_stopped(ref)

    def _of(self, ref: ActorRef[Any]) -> _Actor:
        binding = binding_of(ref)
        if isinstance(binding, _Actor) and binding in self._bindings:
            return binding
        if ref.incarnation is None:
            return self._at(ref.path)
        return self._of_foreign_refs.setdefault(ref, self._at(ref.path))

    def _at(self, path: str) -> _Actor:
        actor = self._root
        for name in path.split("/")[1:]:
            actor = actor.child(f"{actor.path}/{name}")
        return actor


def _outlives_stops(ref: ActorRef[Any]) -> bool:
    """Tell whether a ref is that of a virtual actor, or an address."""
    return ref.incarnation is None and isinstance(binding_of(ActorRef.at(ref.path)), UnboundVirtual)
