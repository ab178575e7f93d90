"""Track which actors the program has stopped. A dry run assumes that all other actors exist.

Invariants:

* A stop takes effect immediately, for the actor and all its descendants. No message is ever queued
  in a dry run, so all stop modes behave the same.
* A ref from a spawn or a lookup refers to one actor, and never to a later actor with the same name.

Rejected: giving those refs an incarnation. They would no longer equal `ActorRef.at(path)`, which
users write in the keys of `answers`. So a ref's binding identifies its actor instead.
"""

from typing import Any

from effactor.actors._ref import ActorRef, Unbound, UnboundVirtual


class _Actor(Unbound):
    """A placeholder for an actor in a dry run. The actor's refs point to this object."""

    __slots__ = ("children", "is_stopped")

    def __init__(self, path: str, *, is_stopped: bool = False) -> None:
        super().__init__(path)
        self.is_stopped = is_stopped
        # The children that the program has referred to, by path.
        self.children: dict[str, _Actor] = {}

    def child(self, path: str) -> _Actor:
        if path not in self.children:
            self.children[path] = _Actor(path, is_stopped=self.is_stopped)
        return self.children[path]

    def mark_stopped(self) -> None:
        self.is_stopped = True
        for child in self.children.values():
            child.mark_stopped()


class StoppedActors:
    """Tracks which actors are stopped in one dry run, using a tree of parents and children."""

    def __init__(self) -> None:
        self._root = _Actor("")
        # The program may use refs that were created by a real actor system. We tie each of these
        # refs to whichever actor has the ref's path when the ref is first used.
        self._of_foreign_refs: dict[ActorRef[Any], _Actor] = {}
        self._bindings: set[_Actor] = set()  # the actors for which this dry run has created refs

    def ref_at(self, path: str) -> ActorRef[Any]:
        """Make a ref to the actor that has this path now."""
        ref: ActorRef[Any] = ActorRef.at(path)
        if _outlives_stops(ref):
            return ref
        actor = self._at(path)
        self._bindings.add(actor)
        return ActorRef(path, None, actor)

    def start(self, path: str) -> None:
        """Record that a new actor has started at *path*."""
        parent = self._at(path.rpartition("/")[0])
        parent.children[path] = _Actor(path)

    def stop(self, ref: ActorRef[Any]) -> None:
        """Stop an actor and its descendants."""
        # Only local actors, whose paths start with "/", are marked as stopped. Any other path names
        # a mailbox on Redis, which accepts messages even if no actor reads them.
        if ref.path.startswith("/"):
            self._of(ref).mark_stopped()

    def is_stopped(self, ref: ActorRef[Any]) -> bool:
        return ref.path.startswith("/") and self._of(ref).is_stopped

    def receives(self, ref: ActorRef[Any]) -> bool:
        """Return whether a message to *ref* is delivered. This restarts a stopped virtual actor."""
        if _outlives_stops(ref) and self.is_stopped(ref):
            self.start(ref.path)
        return not self.is_stopped(ref)

    def _of(self, ref: ActorRef[Any]) -> _Actor:
        binding = ref._binding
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
    """Return whether *ref* still works after a stop, as virtual actors' refs and addresses do."""
    return ref.incarnation is None and isinstance(ActorRef.at(ref.path)._binding, UnboundVirtual)
