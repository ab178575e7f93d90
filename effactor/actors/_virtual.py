"""Virtual actors: their ids, and the stores that keep the ids of the active ones."""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import Any, NamedTuple, final

from typing_extensions import override

from effactor._internal.arguments import check_type
from effactor._internal.module_names import module_of
from effactor._internal.quoting import class_of, quoted
from effactor._internal.typevars import M
from effactor.actors._actor import Actor
from effactor.actors._ref import VIRTUAL_ROOT, ActorRef, UnboundVirtual

ROOT = VIRTUAL_ROOT


class VirtualId(NamedTuple):
    """The identity of a virtual actor: its class and its id.

    Attributes:
        kind: The class, with its module: `shop.carts.Cart`; or the name of a persistent class.
        id: The id, as it was given.
    """

    kind: str
    id: str

    @classmethod
    def of(cls, actor: type[Actor[Any]], id: str) -> VirtualId:  # noqa: A002 - the field's word
        """Create the identity from a class and an id.

        Args:
            actor: The class.
            id: The id, a non-empty string.

        Returns:
            Its name.

        Raises:
            ValueError: If *id* is empty.
        """
        return name_of("VirtualId.of", actor, id)

    @classmethod
    def at(cls, path: str) -> VirtualId:
        """Read the name of a virtual actor from its path, such as `self.context.self_ref.path`.

        Args:
            path: The path within the system.

        Returns:
            Its name.

        Raises:
            ValueError: If it is not the path of a virtual actor.
        """
        kind, slash, name = path.removeprefix(ROOT).partition("/")
        if not (path.startswith(ROOT) and kind and slash and name) or "/" in name:
            raise ValueError(
                f"VirtualId.at: path must look like /virtual/<class>/<id>, got {quoted(path)}"
            )
        return cls(kind, name.replace("%2F", "/").replace("%25", "%"))

    @classmethod
    def from_key(cls, key: str) -> VirtualId | None:
        """Read a name from the key that a `RegistryStore` keeps.

        Args:
            key: The key.

        Returns:
            The name; None if the key is something else's.
        """
        kind, _, id_ = key.partition("/")
        return cls(kind, id_) if kind and id_ else None

    @property
    def key(self) -> str:
        """The text that a `RegistryStore` keeps: `shop.carts.Cart/c-17`."""
        # No class has a slash in its name, so the first one ends it.
        return f"{self.kind}/{self.id}"

    @property
    def path(self) -> str:
        """The path within the system, such as `/virtual/shop.carts.Cart/c-17`.

        A path's last segment has no slash: there, an id's `%` and `/` are `%25` and `%2F`.
        """
        escaped_id = self.id.replace("%", "%25").replace("/", "%2F")
        return f"{ROOT}{self.kind}/{escaped_id}"

    @override
    def __str__(self) -> str:
        return self.key


def name_of(where: str, actor: Any, id_: Any) -> VirtualId:
    """Check a class and an id, and return the identity of their virtual actor."""
    if not is_actor_class(actor):
        kind = class_of(actor)
        hint = f"; write {kind.__name__}" if hasattr(kind, "on_receive") else ""
        expected = "an actor class that can be imported by its name"
        raise TypeError(f"{where}: cls must be {expected}, got {quoted(actor)}{hint}")
    check_type(where, "id", id_, str, "a string", "; write str(...)")
    if not id_:
        raise ValueError(f"{where}: id must not be empty")
    return VirtualId(kind_of(actor), id_)


def kind_of(cls: type[Actor[Any]]) -> str:
    """Return the name of a class in the paths of its virtual actors."""
    return cls.__effactor_persistent__ or f"{module_of(cls)}.{cls.__qualname__}"


@final
@dataclass(eq=False, repr=False, slots=True)
class Address(UnboundVirtual):
    """The binding of a ref to a virtual actor: it has the class, which a path does not give."""

    path: str
    cls: type[Actor[Any]]


def virtual(cls: type[Actor[M]], id: str) -> ActorRef[M]:  # noqa: A002 - the field's word
    """Return a ref to the virtual actor of a class and an id. Its first message starts the actor.

    The ref is plain data, and belongs to no system. Its `ask` and `tell` use the system of the
    running handler or step; or else that of the enclosing `async with ActorSystem()`; or else, as
    in a web request, the only one that is open on this event loop. With none or several, they raise
    `UnboundRef`: then write `system.ask(ref, message)`.

    If the constructor has arguments, or the ref has been stored or pickled, the system must know
    the class: `VirtualActorRegistry(system, actors=[partial(Card, gateway)])`.

    Args:
        cls: The actor's class.
        id: The id, a non-empty string.

    Returns:
        A ref that reaches all instances of the actor, one after the other.

    Examples:
        >>> from effactor import Actor, virtual
        >>> class Cart(Actor[str]):
        ...     def on_receive(self, message: str) -> None: ...
        >>> virtual(Cart, "ada") == virtual(Cart, "ada"), virtual(Cart, "ada").name
        (True, 'ada')
    """
    path = name_of("virtual", cls, id).path
    return ActorRef(path, None, Address(path, cls))


def is_actor_class(given: object) -> bool:
    """Tell whether something is a class of actors."""
    return isinstance(given, type) and issubclass(given, Actor)


class RegistryStore(ABC):
    """Stores the keys of active virtual actors, for a `VirtualActorRegistry`.

    You can implement your own store. The registry adds a key before its actor starts, and deletes
    it after the actor has stopped. So a persistent store knows which actors were active when the
    process crashed. The registry may call the store for several keys at the same time, but never
    for the same key.
    """

    @abstractmethod
    async def put(self, key: str) -> None:
        """Add a key. If the key exists, nothing changes.

        Args:
            key: The key.
        """

    @abstractmethod
    async def delete(self, key: str) -> None:
        """Delete a key. If the key does not exist, nothing changes.

        Args:
            key: The key.
        """

    @abstractmethod
    async def list_all(self) -> list[str]:
        """List the keys, in any order.

        Returns:
            The keys.
        """


@final
class MemoryRegistryStore(RegistryStore):
    """A store in memory, for registries in one process or simulation."""

    def __init__(self) -> None:
        self._keys: dict[str, None] = {}

    @override
    async def put(self, key: str) -> None:
        """Add a key."""
        self._keys[key] = None

    @override
    async def delete(self, key: str) -> None:
        """Delete a key."""
        self._keys.pop(key, None)

    @override
    async def list_all(self) -> list[str]:
        """List the keys, the oldest first."""
        return list(self._keys)
