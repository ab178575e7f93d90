"""`Copier`: pickles the values that are exchanged with a host process.

* A ref is sent as its path and incarnation, and the receiver binds it to a local actor or a proxy.
* An exception is pickled in parts, so that one unpicklable part does not lose the rest: see
  `copied_errors`.
* A class defined in a script is sent in full until the receiver confirms that it has the class.
  After that only its number is sent. This is faster, and it keeps cloudpickle from replacing the
  original class's methods with copies each time the class is sent back.
* Ray's `ObjectRef` is refused. A plain pickle of it lacks the owner, and never resolves. Ray's own
  pickler adds the owner, but then keeps the object in memory until the sender's process ends.

Sending classes by number is required for as long as cloudpickle's `_class_setstate` overwrites the
attributes of an existing class:
https://github.com/cloudpipe/cloudpickle/blob/v3.1.3/cloudpickle/cloudpickle.py
"""

import sys
from collections.abc import Callable
from contextvars import ContextVar
from decimal import Decimal
from functools import partial
from operator import getitem
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.arguments import import_optional
from effactor._internal.declared import NO_DEFAULT, declared_fields
from effactor._internal.quoting import class_of, quoted
from effactor.actors._ref import ActorRef, Unbound
from effactor.actors._virtual import Address
from effactor.topics._errors import unencodable_as
from effactor.topics._reasons import failing_part
from effactor_interpreters.hosts.copied_errors import CopiedError, copy_error, rebuild_error
from effactor_interpreters.hosts.packets import PROTOCOL, PacketWriter, unpack
from effactor_interpreters.runtime.asking.streamed_reply import END
from effactor_interpreters.runtime.state.hosts import HostPacket

if TYPE_CHECKING:
    from effactor_interpreters.hosts.calls import CallConnection

type ClassTable = dict[int, object]
"""The non-importable classes that have been exchanged with the other process, keyed by number."""

_CLOUDPICKLE: Final = import_optional(
    "a dispatcher of hosts", "cloudpickle", "cloudpickle", "processes"
)
_CURRENT_COPIER: Final[ContextVar[Copier]] = ContextVar("effactor_copier")
"""The `Copier` that is currently unpickling, set by `Copier.load`. The functions that rebuild refs,
classes and errors read it, because pickle cannot pass them any context.
"""


class Copier:
    """Pickles and unpickles values for one connection to another process."""

    def __init__(self, connection: CallConnection) -> None:
        self.connection: CallConnection = connection
        self.classes: ClassTable = {}
        # Whether both ends use the same `classes` dict, as they do in the simulator.
        self.shares_classes: bool = False
        # Maps `id(cls)` to the class's number, for each class that the other process already has.
        self.confirmed: dict[int, int] = {}
        self.open_errors: list[BaseException] = []  # the exceptions being pickled, to detect cycles

    def dump(
        self, value: object, *, borrows: bool = False, whole: BaseException | None = None
    ) -> HostPacket:
        """Pickle a value, or raise `Unencodable`.

        Args:
            borrows: If true, large mutable buffers are not copied now, but read while being sent.
            whole: An exception in *value* to pickle with its own `__reduce__`, instead of in parts.
        """
        try:
            return self._pickled(value, borrows=borrows, whole=whole)
        except Exception as why:
            error = why
        name, part = failing_part(value, error, partial(self._pickled, borrows=True, whole=whole))
        raise unencodable_as(
            name,
            name,
            f"{part} cannot be sent to another process: {quoted(error)}; send plain data, and "
            "create locks, files and connections in on_started",
        )

    def _pickled(self, value: object, *, borrows: bool, whole: BaseException | None) -> HostPacket:
        writer = PacketWriter(borrows=borrows)
        pickler = _Pickler(self, writer, whole)
        # While the pickler writes `value`, it adds the classes that it meets to `new_classes`.
        # So `new_classes` must come after `value` in the tuple.
        pickler.dump((value, pickler.new_classes, pickler.generic_models))
        return writer.packet()

    def load(self, packet: HostPacket) -> Any:
        """Unpickle a value, or raise a TypeError."""
        outer = _CURRENT_COPIER.set(self)
        try:
            value, new_classes, generic_models = unpack(packet)
            if new_classes:
                # A copied `Folder` with a field of `Page[Folder]` had no fields yet when pydantic
                # made that class.
                for model in reversed(generic_models):
                    model.model_rebuild(force=True)
        except Exception as why:
            raise TypeError(
                f"a value from another process cannot be rebuilt: {quoted(why)}; its class must be "
                "installed on both ends, and work with pickle"
            ) from None
        finally:
            _CURRENT_COPIER.reset(outer)
        if new_classes:
            self.classes.update(new_classes)
            self.confirm(list(new_classes))
            self.connection.post("confirm", list(new_classes))
        return value

    def confirm(self, numbers: list[int]) -> None:
        """Record that the other process has these classes, so we can refer to them by number."""
        for number in numbers:
            self.confirmed[id(self.classes[number])] = number


def is_unimportable_class(value: object) -> bool:
    """Return whether *value* is a class that another process cannot import."""
    return isinstance(value, type) and (value.__module__ == "__main__" or "<" in value.__qualname__)


class _Pickler(_CLOUDPICKLE.Pickler):  # type: ignore[misc, name-defined]  # cloudpickle has no types
    def __init__(self, copier: Copier, writer: PacketWriter, whole: BaseException | None) -> None:
        super().__init__(writer, PROTOCOL, buffer_callback=writer.buffer_callback)  # pyright: ignore[reportUnknownMemberType]
        self._copier = copier
        self._whole = whole
        self.new_classes: ClassTable = {}
        self.generic_models: list[object] = []

    def reducer_override(self, value: Any) -> Any:
        copier = self._copier
        if type(value) is ActorRef:
            return _reduced_ref(copier, value)
        if value is END:
            return _end, ()
        if isinstance(value, BaseException) and value is not self._whole:
            return _error, (copy_error(value, copier),)
        if not isinstance(value, type):
            reducer = reducer_of(class_of(value))
            if reducer is not None:
                return reducer(value)
        elif reduction := of_generic_model(value):
            self.generic_models.append(value)
            return reduction
        if is_unimportable_class(value):
            # Hosts use negative class numbers, so the numbers chosen by the two processes never
            # collide.
            own_number = -id(value) if copier.connection.is_on_host else id(value)
            number = copier.confirmed.get(id(value), own_number)
            copier.classes[number] = value
            if copier.shares_classes or id(value) in copier.confirmed:
                return _class, (number,)
            self.new_classes[number] = value
        return super().reducer_override(value)  # pyright: ignore[reportUnknownMemberType, reportUnknownVariableType]


def _reduced_ref(copier: Copier, ref: ActorRef[Any]) -> object:
    binding = ref._binding
    system = copier.connection.system
    if type(binding) is Address:
        return ActorRef, (ref.path, None, binding)
    if getattr(binding, "system", system) is not system:
        raise TypeError(f"{ref!r} belongs to another system")
    if isinstance(binding, Unbound):
        return NotImplemented
    return _ref, (ref.path, ref.incarnation)


def _error(copied: CopiedError) -> BaseException:
    return rebuild_error(copied, _CURRENT_COPIER.get())


def _ref(path: str, incarnation: int | None) -> ActorRef[Any]:
    return _CURRENT_COPIER.get().connection.bind(ActorRef(path, incarnation, Unbound(path)))


def _class(number: int) -> object:
    return _CURRENT_COPIER.get().classes[number]


def _end() -> object:
    return END


# ------------------------------------------------------------ reductions

type Reduction = tuple[object, ...]
"""What `__reduce__` returns."""


def reducer_of(cls: Any) -> Callable[[Any], Reduction] | None:
    """Return the function that reduces the instances of *cls*, or None if their own is right."""
    msgspec = sys.modules.get("msgspec")
    if msgspec is not None and cls.__reduce__ is msgspec.Struct.__reduce__:
        config = cls.__struct_config__
        return _of_struct if config.omit_defaults or config.repr_omit_defaults else None
    if cls.__reduce__ is Decimal.__reduce__ and cls is not Decimal:
        return _of_decimal
    if issubclass(cls, getattr(sys.modules.get("ray"), "ObjectRef", ())):
        return _refuse_object_ref
    return None


def _refuse_object_ref(_ref: object) -> Reduction:
    raise TypeError("await this ObjectRef of Ray, and send its value")


def _of_decimal(number: Decimal) -> Reduction:
    """Add the attributes of a subclass, which `Decimal` leaves out."""
    return *number.__reduce__(), number.__getstate__()


def of_generic_model(cls: type[Any]) -> Reduction | None:
    """Let the receiver evaluate `Page[Item]`, which is a class if `Page` is a model of pydantic.

    No module has that name, unless it has evaluated it at its top level. So the receiver would
    find no such class, or get a copy that is not its own. See `create_generic_submodel`:
    https://github.com/pydantic/pydantic/blob/v2.14.4/pydantic/_internal/_generics.py
    """
    generic = vars(cls).get("__pydantic_generic_metadata__")
    if generic is None or generic["origin"] is None:
        return None
    return getitem, (generic["origin"], generic["args"])


def _of_struct(struct: object) -> Reduction:
    """Leave out the fields with their default, which `omit_defaults` recognizes by identity.

    With a copy of its default, such a field would appear in the struct's JSON.
    """
    cls: Any = type(struct)
    given = {
        field.name: getattr(struct, field.name)
        for field in declared_fields(cls) or ()
        if field.default is NO_DEFAULT or getattr(struct, field.name) is not field.default
    }
    return _struct, (cls, given)


def _struct(cls: type[Any], fields: dict[str, object]) -> object:
    return cls(**fields)
