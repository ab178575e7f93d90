"""`ValueCodec`: encodes table values as plain JSON, and checks that no data would be lost.

If a value has details that JSON does not show, they follow its JSON after `DETAILS_FOLLOW`. The
other modules of tables treat both together as the JSON of the value.
"""

import json
import pickle
from datetime import date, datetime, timedelta
from decimal import Decimal
from io import BytesIO
from typing import TYPE_CHECKING, Any, Final, final, get_origin, override

from effactor._internal.attributes import slots_of, variables_of
from effactor._internal.declared import declared_fields
from effactor._internal.quoting import class_of
from effactor.stream_agents._tables.class_attributes import unannotated_attribute
from effactor.topics._changelog import DETAILS_FOLLOW
from effactor.topics._codecs import Codec, encoded_from
from effactor.topics._details import Changed, with_details
from effactor.topics._errors import Undecodable, Unencodable

if TYPE_CHECKING:
    from effactor.topics._json.former_fields import FormerKeys

SCALARS: Final = {int, str, float, bool, type(None), bytes, Decimal, datetime, date, timedelta}

_NO_CONTENT: Final[tuple[object, ...]] = (None, "", [], {})
"""The JSON values that count as empty.

Suppose that a stored object has a field that its class no longer declares. Overwriting the object
would lose that field, so we allow it only if the field is empty. 0 and False do not count, because
they may differ from the field's former default.
"""


def may_be_mutable(value: Any) -> bool:
    """Return whether *value* may be mutable. Unknown types are assumed to be mutable."""
    if type(value) in SCALARS:
        return False
    if value.__hash__ is None:  # as for lists, dicts and most records
        return True
    if isinstance(value, tuple | frozenset):
        return any(may_be_mutable(part) for part in value)  # pyright: ignore[reportUnknownVariableType]
    settings = getattr(value, "__dataclass_params__", None)
    if settings is None or not settings.frozen:
        return True
    cls = class_of(value)
    fields = declared_fields(cls) or ()
    if len(variables_of(value)) + len(slots_of(cls)) > len(fields):
        return True  # its `__post_init__` has set further attributes, such as a set of ids
    return any(may_be_mutable(getattr(value, each.name)) for each in fields)


@final
class ValueCodec:
    """Encodes and decodes the values of one table."""

    def __init__(self, table: str, value_type: Any) -> None:
        self._where = f"table {table!r}"
        self._class = get_origin(value_type) or value_type
        # Accept floats in an `int` table, because users add floats to counters that start at 0.
        accepted: Any = int | float if value_type is int else value_type
        hint = f"declare the type of its values, as in app.Table({table!r}, type=list[Order])"
        # `Codec` accepts only classes at the top level. Wrapping each value in a one-item list lets
        # us support any type annotation.
        self._declared = Codec(list[accepted])._with_hint(hint)
        self._codec = self._declared
        self._type = value_type
        self._has_registered_parts = False
        self._former_keys: list[FormerKeys] = []

    def include(self, registered: Codec) -> None:
        """Also use the custom types and the renames in *registered*, the system's codec.

        Raises:
            TypeError: If a dataclass in the values has a class attribute that looks like a field.
        """
        self._codec = self._declared._including(registered)
        if self._class is int:  # return early, so that a table of counters does not import msgspec
            return
        self._former_keys = self._codec._former_keys_in(self._type)
        for cls in self._codec._classes_in(self._type):
            if cls in self._codec._conversions:
                self._has_registered_parts = True
            elif (name := unannotated_attribute(cls)) is not None:
                raise TypeError(
                    f"{self._where}: {cls.__name__} has no field {name!r}, so that would not be "
                    "stored; declare the field with an annotation, or make it a property or a "
                    "ClassVar"
                )

    def is_unchanged(self, value: object, old: bytes, new: bytes) -> bool:
        """Return whether *value* is unchanged, although its JSON went from *old* to *new*.

        That can happen if a custom encoder is not deterministic, for example because it encrypts.
        """
        if not self._has_registered_parts:
            return False
        try:
            # Encode the value again. If we get the same JSON, the encoding is deterministic, so the
            # value has really changed.
            if self.json_of(value) == new:
                return False
            before = self.decode(old)
            after = self.decode(new)
            # Use both comparisons. A custom `__getstate__` can hide a change from pickle, and a
            # custom `__eq__` can hide it from the comparison, which raises for a change.
            is_pickled_alike = _pickled(before) == _pickled(after)
            return is_pickled_alike and not self._codec._comparison.details_of(before, after)
        except Exception:
            # The user's classes may raise anything. Assume a change, because storing the value
            # again is harmless.
            return False

    def differs_from_copy(self, value: object, copy: object) -> bool:
        """Return whether a *value* that cannot be encoded has changed since its deep *copy*."""
        if value != copy:
            return True
        try:  # `==` may ignore a field, and a dataclass ignores its other attributes
            return bool(self._codec._comparison.details_of(value, copy))
        except Changed:
            return True
        except AttributeError, KeyError:  # a field has no value yet
            return False

    def json_of(self, value: Any) -> bytes:
        """Encode *value* as JSON, or raise `Unencodable`."""
        data, _ = self.round_trip(value)
        return data

    def round_trip(
        self, value: Any, spare: tuple[bytes, object] | None = None
    ) -> tuple[bytes, Any]:
        """Return `json_of(value)`, and an object that was decoded from that JSON.

        That object is new, unless the JSON is that of *spare*, an earlier result of this method.
        """
        decoded = {} if spare is None else {b"[%b]" % spare[0]: [spare[1]]}
        try:
            data, details, copies = self._codec._round_trip("list", [value], None, decoded)
        except Unencodable as error:
            raise Unencodable(value, f"{self._where}: {error.reason}") from error
        if not details:
            return data[1:-1], copies[0]
        [copy] = with_details(copies, details, self._codec._renames)
        return data[1:-1] + DETAILS_FOLLOW + details, copy

    def writes_as(self, value: Any, data: bytes, *, is_spare: bool) -> bool:
        """Return whether *value*, just decoded from *data*, is known to have that JSON again.

        The details in *data* may not fit, as those of another version of the class. Those of a
        spare do, because `round_trip` has made them in this process.
        """
        if is_spare:
            data, _, _ = data.partition(DETAILS_FOLLOW)
        return self._codec._writes_as("list", [value], b"[%b]" % data)

    def encode(self, value: Any, known: bytes | None = None) -> bytes:
        """Return the JSON to store for *value*.

        A caller that already has `json_of(value)` can pass it as *known*.

        Raises:
            Unencodable: If the value would be different when it is read back after a restart.
        """
        if type(value) is int and self._class is int:
            return b"%d" % value
        return self.json_of(value) if known is None else known

    def decode(self, data: bytes) -> Any:
        """Decode a value's JSON into a new object.

        Raises:
            Undecodable: If the JSON does not match the table's type.
        """
        if self._class is int and data.isdigit():
            return int(data)
        plain, _, details = data.partition(DETAILS_FOLLOW)
        try:
            values = self._codec.decode(encoded_from("list", b"[%b]" % plain, details))
        except Undecodable as error:
            raise self._undecodable(data, error.reason) from None
        if len(values) != 1:
            raise self._undecodable(data, "it is not one value")
        return values[0]

    def check_replaceable(self, data: bytes) -> None:
        """Check that overwriting the stored value *data* loses no field that is unknown to us.

        Raises:
            Undecodable: If *data* cannot be decoded, or has a non-empty field that its class lacks.
        """
        value = self.decode(data)
        if type(value) in SCALARS or b"{" not in data:  # only a JSON object has fields
            return
        try:
            known = self.json_of(value)
        except Unencodable:
            # We find lost fields by encoding the decoded value again, and comparing the JSON. This
            # value cannot be encoded again, so skip the check.
            return
        if known == data:
            return
        field = _lost_field(_parsed(data), _parsed(known), self._former_keys)
        if field is not None:
            raise self._undecodable(data, f"its class has no field {field!r}, which would be lost")

    def _undecodable(self, data: bytes, reason: str) -> Undecodable:
        hint = (
            "run the version of the code that has stored it, let type= accept it, name a changed "
            "field in App(renames=...), or give the table a new name"
        )
        return Undecodable("JSON", data, f"{self._where}: {reason}; {hint}")


class _ComparingPickler(pickle.Pickler):
    """A pickler whose output is only compared, never loaded.

    It writes classes by `id()`, so it also accepts classes that are defined inside functions.
    """

    @override
    def persistent_id(self, obj: object, /) -> int | None:
        return id(obj) if isinstance(obj, type) else None


def _pickled(value: object) -> bytes:
    buffer = BytesIO()
    _ComparingPickler(buffer).dump(value)
    return buffer.getvalue()


def _parsed(data: bytes) -> Any:
    plain, _, _ = data.partition(DETAILS_FOLLOW)
    return json.loads(plain)


def _lost_field(stored: Any, known: Any, former_keys: list[FormerKeys]) -> str | None:
    """Return the name of a non-empty field in the JSON *stored* that is missing from *known*.

    A field does not count if `renames=` says what becomes of it.
    """
    inner: list[tuple[Any, Any]] = []
    classes = {class_of(stored), class_of(known)}
    if classes == {list}:
        inner += zip(stored, known, strict=False)
    elif classes == {dict}:
        successors: dict[str, str | None] = {}
        for each in former_keys:
            successors |= each.successors(known)
        for name, content in stored.items():
            if name in known:
                inner.append((content, known[name]))
            elif name in successors:
                inner.append((content, known.get(successors[name])))
            elif content not in _NO_CONTENT:
                return str(name)
    for stored_part, known_part in inner:
        field = _lost_field(stored_part, known_part, former_keys)
        if field is not None:
            return field
    return None
