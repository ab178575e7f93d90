"""`ChildrenSnapshot`: what `context.children` returns."""

from collections.abc import Iterator, Mapping
from typing import Any, Protocol, final, override

from effactor.actors._ref import ActorRef


class Child(Protocol):
    """The part of a child actor's `Cell` that a snapshot needs."""

    ref: ActorRef[Any]


@final
class ChildrenSnapshot(Mapping[str, ActorRef[Any]]):
    """The refs of an actor's children by name, as they were when the snapshot was taken.

    Most snapshots are dropped after one lookup. So a snapshot reads the actor's own dict, and
    copies it only when a child is added or removed while the snapshot is still in use.
    """

    def __init__(self, children: Mapping[str, Child]) -> None:
        self._children = children

    def detach(self) -> None:
        """Switch to a private copy of the actor's dict of children, before the actor changes it."""
        self._children = dict(self._children)

    @override
    def __getitem__(self, name: str) -> ActorRef[Any]:
        return self._children[name].ref

    @override
    def __iter__(self) -> Iterator[str]:
        return iter(list(self._children))  # the actor's dict may change during the loop

    @override
    def __len__(self) -> int:
        return len(self._children)

    @override
    def __repr__(self) -> str:
        return repr(dict(self))

    @override
    def __reduce__(self) -> tuple[object, ...]:
        """Copy and pickle the snapshot as a plain dict."""
        return dict, (dict(self),)
