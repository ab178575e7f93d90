"""`ChildrenSnapshot`: what `context.children` returns."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Protocol, final

from typing_extensions import override

from effactor.actors._ref import ActorRef


class Child(Protocol):
    """The cell of a child."""

    ref: ActorRef[Any]


@final
class ChildrenSnapshot(Mapping[str, ActorRef[Any]]):
    """The refs of an actor's children by name, as they were when it was made.

    Most snapshots are dropped after one lookup. So a snapshot reads the actor's own dict, and
    copies it only if it is still in use when a child comes or goes.
    """

    def __init__(self, children: Mapping[str, Child]) -> None:
        self._children = children

    def detach(self) -> None:
        """Copy the actor's dict, which is about to change."""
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
        """Let a copy, or a pickled snapshot, be a plain dict."""
        return dict, (dict(self),)
