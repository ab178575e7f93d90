"""The ids of virtual actors, and the stores that record which virtual actors are active."""

import re
from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import Any, Final, NamedTuple, final, override

from effactor._internal.arguments import check_type
from effactor._internal.input_limits import check_key
from effactor._internal.module_names import module_of
from effactor._internal.quoting import class_of, quoted
from effactor.actors._actor import Actor
from effactor.actors._ref import VIRTUAL_ROOT, ActorRef, UnboundVirtual

ROOT = VIRTUAL_ROOT
# An id often comes from a client, and logs show the path. So we also escape what could forge a line
# or control a terminal. Paths are stored, so we cannot use `isprintable`, which varies with Python.
_ESCAPED_IN_PATH: Final = re.compile(r"[%/\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")
_ESCAPES: Final = re.compile(r"(?:%[0-9A-F]{2})+")


def _escaped(found: re.Match[str]) -> str:
    return "".join(f"%{byte:02X}" for byte in found[0].encode())


def _unescaped(found: re.Match[str]) -> str:
    return bytes.fromhex(found[0].replace("%", "")).decode(errors="replace")


class VirtualId(NamedTuple):
    """The identity of a virtual actor: its class and its id.

    Attributes:
        kind: The class, with its module: `shop.carts.Cart`; or the name of a persistent class.
        id: The id, as it was given.
    """

    kind: str
    id: str

    @classmethod
    def of(cls, actor: type[Actor[Any]], id: str) -> VirtualId:  # noqa: A002 - the standard term
        """Create the identity from a class and an id.

        Args:
            actor: The class.
            id: The id, a string of 1 to 10,000 characters.

        Returns:
            The virtual actor's identity.

        Raises:
            ValueError: If *id* is empty.
        """
        return checked_virtual_id("VirtualId.of", actor, id)

    @classmethod
    def at(cls, path: str) -> VirtualId:
        """Parse a virtual actor's path, such as `self.context.self_ref.path`.

        Args:
            path: The path within the system.

        Returns:
            The virtual actor's identity.

        Raises:
            ValueError: If it is not the path of a virtual actor.
        """
        kind, slash, name = path.removeprefix(ROOT).partition("/")
        if not (path.startswith(ROOT) and kind and slash and name) or "/" in name:
            raise ValueError(
                f"VirtualId.at: path must look like /virtual/<class>/<id>, got {quoted(path)}"
            )
        return cls(kind, _ESCAPES.sub(_unescaped, name))

    @classmethod
    def _from_key(cls, key: str) -> VirtualId | None:
        """Parse a key from a `RegistryStore`.

        Args:
            key: The key.

        Returns:
            The virtual actor's identity, or None if the key is not of the form `<class>/<id>`.
        """
        kind, _, id_ = key.partition("/")
        return cls(kind, id_) if kind and id_ else None

    @property
    def key(self) -> str:
        """The text that a `RegistryStore` keeps: `shop.carts.Cart/c-17`."""
        # The id needs no escaping: a class name has no slash, so the first slash is the separator.
        return f"{self.kind}/{self.id}"

    @property
    def path(self) -> str:
        """The path within the system, such as `/virtual/shop.carts.Cart/c-17`.

        The id must be a single path segment, so its `%` and `/` are escaped as `%25` and `%2F`.
        Control characters are escaped likewise.
        """
        escaped_id = _ESCAPED_IN_PATH.sub(_escaped, self.id)
        return f"{ROOT}{self.kind}/{escaped_id}"

    @override
    def __str__(self) -> str:
        return self.key


def checked_virtual_id(where: str, actor: Any, id_: Any) -> VirtualId:
    """Validate an actor class and an id, and combine them into a `VirtualId`."""
    if not is_actor_class(actor):
        kind = class_of(actor)
        hint = f"; write {kind.__name__}" if hasattr(kind, "on_receive") else ""
        expected = "an actor class that can be imported by its name"
        raise TypeError(f"{where}: cls must be {expected}, got {quoted(actor)}{hint}")
    check_type(where, "id", id_, str, "a string", "; write str(...)")
    if not id_:
        raise ValueError(f"{where}: id must not be empty")
    check_key(where, "id", id_)
    return VirtualId(kind_of(actor), id_)


def kind_of(cls: type[Actor[Any]]) -> str:
    """Return the `<class>` part of the path `/virtual/<class>/<id>` for *cls*."""
    return cls.__effactor_persistent__ or f"{module_of(cls)}.{cls.__qualname__}"


@final
@dataclass(eq=False, repr=False, slots=True)
class Address(UnboundVirtual):
    """The path and class behind a ref from `virtual()`.

    A system needs the class to start the actor.
    """

    path: str
    cls: type[Actor[Any]]


def virtual[M](cls: type[Actor[M]], id: str) -> ActorRef[M]:  # noqa: A002 - the standard term
    """Return a ref to the virtual actor of a class and an id. Its first message starts the actor.

    The ref is plain data, and belongs to no system. Its `ask` and `tell` use the system of the
    running handler or step; or else the system of the enclosing `async with ActorSystem()`; or
    else, as in a web request, the only system that is open on this event loop. If none or several
    are open, they raise `UnboundRef`: then write `system.ask(ref, message)`. `ask_threadsafe` and
    `tell_threadsafe` do the same, and in any other thread they use the process's only open system.

    If the constructor has arguments, or the ref has been stored or pickled, the system must know
    the class: `VirtualActorRegistry(system, actors=[partial(Card, gateway)])`.

    Args:
        cls: The actor's class.
        id: The id, a string of 1 to 10,000 characters.

    Returns:
        A ref that reaches all instances of the actor, one after the other.

    Examples:
        >>> from effactor import Actor, virtual
        >>> class Cart(Actor[str]):
        ...     def on_receive(self, message: str) -> None: ...
        >>> virtual(Cart, "ada") == virtual(Cart, "ada"), virtual(Cart, "eu/ada").name
        (True, 'eu/ada')
    """
    path = checked_virtual_id("virtual", cls, id).path
    return ActorRef(path, None, Address(path, cls))


def is_actor_class(given: object) -> bool:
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
