"""Pickling for hosts: `Copier` pickles what travels over one link.

* A ref travels as its path and incarnation, and the link of the other end binds it.
* An error is pickled in parts, so that one which cannot travel spoils nothing else: see
  `copied_errors`.
* A class of a script travels whole only until the other end has confirmed it. That is quicker, and
  cloudpickle would replace the methods of the original with copies each time that it comes back.
"""

from __future__ import annotations

from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from effactor._internal.arguments import imported
from effactor._internal.quoting import quoted
from effactor.actors._ref import ActorRef, Unbound, binding_of
from effactor.actors._virtual import Address
from effactor_interpreters.hosts.copied_errors import CopiedError, copy_error, rebuild_error
from effactor_interpreters.runtime.asking.streamed_reply import END
from effactor_interpreters.runtime.state.packets import PROTOCOL, PacketWriter, unpack

if TYPE_CHECKING:
    from effactor_interpreters.hosts.calls import CallLink
    from effactor_interpreters.runtime.state.hosts import LinkPacket

ClassTable: TypeAlias = dict[int, object]
"""The classes of a script that have travelled over a link, by their numbers."""

_CLOUDPICKLE: Final = imported("a dispatcher of hosts", "cloudpickle", "cloudpickle", "processes")
_LOADING: Final[ContextVar[Copier]] = ContextVar("effactor_copier")
"""The copier that unpickles now. `Copier.load` sets it. The functions that rebuild refs,
classes and errors read it, because pickle passes them no context."""


class Copier:
    """Pickles and unpickles for one end of a link."""

    def __init__(self, link: CallLink) -> None:
        self.link: CallLink = link
        self.classes: ClassTable = {}
        self.shares_classes: bool = False  # whether both ends have one table, as in the simulator
        self.confirmed: dict[int, int] = {}  # the numbers that the other end knows, by `id`
        self.open_errors: list[BaseException] = []  # those whose parts are being pickled

    def dump(
        self, value: object, *, borrows: bool = False, whole: BaseException | None = None
    ) -> LinkPacket:
        """Pickle a value, or raise a TypeError.

        Args:
            value: The value.
            borrows: Whether large mutable buffers are read while they are sent, and not copied now.
            whole: An error in the value that is pickled by its own `__reduce__`.
        """
        writer = PacketWriter(borrows=borrows)
        pickler = _Pickler(self, writer, whole)
        try:
            pickler.dump((value, pickler.new_classes))  # which is filled by then
        except Exception as why:
            raise TypeError(
                f"a value cannot be sent to another process: {quoted(why)}; send plain data, and "
                "create locks, files and connections in on_started"
            ) from None
        return writer.packet()

    def load(self, packet: LinkPacket) -> Any:
        """Unpickle a value, or raise a TypeError."""
        outer = _LOADING.set(self)
        try:
            value, new_classes = unpack(packet)
        except Exception as why:
            raise TypeError(
                f"a value from another process cannot be rebuilt: {quoted(why)}; its class must be "
                "installed on both ends, and work with pickle"
            ) from None
        finally:
            _LOADING.reset(outer)
        if new_classes:
            self.classes.update(new_classes)
            self.confirm(list(new_classes))
            self.link.post("confirm", list(new_classes))
        return value

    def confirm(self, numbers: list[int]) -> None:
        """Learn that the other end has these classes."""
        for number in numbers:
            self.confirmed[id(self.classes[number])] = number


def is_local_code(value: object) -> bool:
    """Tell whether a value is a class that another process cannot import."""
    return isinstance(value, type) and (value.__module__ == "__main__" or "<" in value.__qualname__)


class _Pickler(_CLOUDPICKLE.Pickler):  # type: ignore[misc, name-defined]  # cloudpickle has no types
    def __init__(self, copier: Copier, writer: PacketWriter, whole: BaseException | None) -> None:
        super().__init__(writer, PROTOCOL, buffer_callback=writer.buffer_callback)  # pyright: ignore[reportUnknownMemberType]
        self._copier = copier
        self._whole = whole
        self.new_classes: ClassTable = {}

    def reducer_override(self, value: Any) -> Any:
        copier = self._copier
        if type(value) is ActorRef:
            return _reduced_ref(copier, value)
        if value is END:
            return _end, ()
        if isinstance(value, BaseException) and value is not self._whole:
            return _error, (copy_error(value, copier),)
        if is_local_code(value):
            # The sign keeps the numbers of the two ends apart.
            own_number = -id(value) if copier.link.is_on_host else id(value)
            number = copier.confirmed.get(id(value), own_number)
            copier.classes[number] = value
            if copier.shares_classes or id(value) in copier.confirmed:
                return _class, (number,)
            self.new_classes[number] = value
        return super().reducer_override(value)  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]


def _reduced_ref(copier: Copier, ref: ActorRef[Any]) -> object:
    binding = binding_of(ref)
    system = copier.link.system
    if type(binding) is Address:
        return ActorRef, (ref.path, None, binding)
    if getattr(binding, "system", system) is not system:
        raise TypeError(f"{ref!r} belongs to another system")
    if isinstance(binding, Unbound):
        return NotImplemented
    return _ref, (ref.path, ref.incarnation)


def _error(copied: CopiedError) -> BaseException:
    return rebuild_error(copied, _LOADING.get())


def _ref(path: str, incarnation: int | None) -> ActorRef[Any]:
    return _LOADING.get().link.bind(ActorRef(path, incarnation, Unbound(path)))


def _class(number: int) -> object:
    return _LOADING.get().classes[number]


def _end() -> object:
    return END
