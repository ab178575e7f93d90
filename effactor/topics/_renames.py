"""`Renames`: the checked form of `renames=`, and the rules for a field that a class has lost.

Stores and codecs have different formats, so each describes an object as `StoredField`s, and
`FieldChanges.apply` turns those into the fields that the class has today.

Invariants:

* An entry applies if and only if a value has the former field, and no class may have that field
  any more. So nothing is converted twice, and values need no version number.
* Nothing is written differently. A value has the current shape once it is stored again.
* A renamed field keeps its first name in digests, as a renamed class does. So a replay recognizes
  the arguments of its steps, and an actor recognizes a repeated message.
* A field is decoded only if the class or a function needs it. So the classes in a removed field may
  be gone too.

Rejected: the aliases and validators of pydantic (they serve only models, and a store bypasses
them); a hook in the class (it hides the former names, which digests need); versions (a further
stored format, and a number to forget).
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Final, NamedTuple, final, override

from effactor._internal.declared import declared_fields
from effactor._internal.module_names import module_of
from effactor.actors._methods import is_method_message, message_classes

type FieldChange = str | Callable[[Mapping[str, Any]], object] | None
"""A field's new name, a function from the stored fields to new ones, or None if it was removed."""


class FieldEntry(NamedTuple):
    """An entry of `renames=` for a former field of the class `owner`."""

    owner: type[Any]
    former: str
    change: FieldChange

    @property
    def key(self) -> str:
        return key_of_field(self.owner, self.former)


class StoredField(NamedTuple):
    """A field of a stored or received object.

    Attributes:
        origin: The name of the stored field from which its value comes.
        has_data: False if the field can be dropped without a loss, as if it has its default.
        read: Decodes its value.
        is_converted: Whether a function has computed its value, so that no stored data has it.
        may_have_default: True if the format cannot tell whether a former field had its default.
    """

    origin: str
    has_data: bool
    read: Callable[[], object]
    is_converted: bool = False
    may_have_default: bool = False


class RefusedChange(ValueError):
    """An entry does not fit a class or a value. The text has none of the value's data."""


def key_of_field(cls: type[Any], name: str) -> str:
    """Return the key in `renames=` for a former field of *cls*, such as `shop.Order.total`."""
    return f"{module_of(cls)}.{cls.__qualname__}.{name}"


@final
@dataclass(frozen=True)
class Renames:
    """The entries of `renames=`.

    Attributes:
        classes: The renamed classes, by their former dotted names.
        fields: The entries for fields, in the order in which they apply.
    """

    classes: Mapping[str, type[Any]] = field(default_factory=dict[str, type[Any]], hash=False)
    fields: tuple[FieldEntry, ...] = field(default=(), hash=False)

    def __bool__(self) -> bool:
        return bool(self.classes or self.fields)

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return Renames, (self.classes, self.fields)

    @cached_property
    def _changes_by_class(self) -> dict[type[Any], FieldChanges | None]:
        return {}

    def check(self) -> None:
        """Raise `RefusedChange` if an entry does not fit its class, or a subclass of that."""
        classes = [entry.owner for entry in self.fields]
        while classes:
            cls = classes.pop()
            self.changes_of(cls)
            classes += type.__subclasses__(cls)

    def changes_of(self, cls: type[Any]) -> FieldChanges | None:
        """Return the entries for *cls* and its bases, or None if there is none.

        Raises:
            RefusedChange: If they do not fit *cls*, which was then defined after the `check`.
        """
        if not self.fields:
            return None
        if cls not in self._changes_by_class:
            owners = _inherited_from(cls)
            entries = [entry for entry in self.fields if entry.owner in owners]
            self._changes_by_class[cls] = FieldChanges(cls, entries) if entries else None
        return self._changes_by_class[cls]

    def first_name(self, cls: type[Any], name: str) -> str:
        """Return the name that a field of *cls* had before all its renames."""
        changes = self.changes_of(cls)
        return name if changes is None else changes.first_names.get(name, name)


NO_RENAMES: Final = Renames()


def _field_names(cls: Any) -> list[str]:
    return [each.name for each in declared_fields(cls) or ()]


def _inherited_from(cls: Any) -> list[type[Any]]:
    """List the classes whose entries hold for *cls*."""
    if not is_method_message(cls):
        return list(cls.__mro__)
    # The message of an override is no subclass, and may have other parameters than its base's.
    overridden = message_classes(cls.__effactor_owner__, cls.__name__)
    return [cls, *(each for each in overridden if _field_names(each) == _field_names(cls))]


@final
class FieldChanges:
    """The entries that hold for one class.

    Attributes:
        entries: The entries, in the order in which they apply.
        former_names: The fields that they name.
        first_names: The first name of each renamed field, by each of its later names.
    """

    def __init__(self, cls: type[Any], entries: list[FieldEntry]) -> None:
        """Raise `RefusedChange` if the *entries* do not fit *cls*."""
        self.entries: Final = entries
        self.former_names: Final = frozenset(entry.former for entry in entries)
        self.first_names: Final[dict[str, str]] = {}
        self._class_name = cls.__name__
        self._fields = frozenset(_field_names(cls))
        for index, entry in enumerate(entries):
            if entry.former in self._fields:
                raise RefusedChange(
                    f"renames has {entry.key!r}, but {cls.__name__} still has that field; give "
                    "the changed field a new name, or delete the entry"
                )
            if isinstance(entry.change, str):
                if not self._is_target(entry.change, index):
                    raise RefusedChange(
                        f"renames maps {entry.key!r} to {entry.change!r}, which is no field of "
                        f"{cls.__name__}; name a field, or add an entry for {entry.change!r} after "
                        "this one"
                    )
                first = self.first_names.get(entry.former, entry.former)
                self.first_names.setdefault(entry.change, first)

    def present_name(self, name: str) -> str:
        """Return the name that a former field has after its renames. Any other name stays."""
        for entry in self.entries:
            if entry.former == name and isinstance(entry.change, str):
                name = entry.change
        return name

    def _is_target(self, name: object, index: int) -> bool:
        """Return whether the entry at *index* may give a value to the field *name*."""
        later = self.entries[index + 1 :]
        return name in self._fields or any(entry.former == name for entry in later)

    def apply(self, stored: Mapping[str, StoredField]) -> dict[str, StoredField]:
        """Return the fields of an object without the former ones, or raise `RefusedChange`."""
        fields = dict(stored)
        for index, entry in enumerate(self.entries):
            if entry.former not in fields:
                continue
            if isinstance(entry.change, str):
                _rename(entry, entry.change, fields)
            elif entry.change is not None:
                fields |= self._converted(index, entry.change, fields)
            del fields[entry.former]
        return fields

    def _converted(
        self,
        index: int,
        convert: Callable[[Mapping[str, Any]], Any],
        fields: Mapping[str, StoredField],
    ) -> dict[str, StoredField]:
        entry = self.entries[index]
        function = f"the function for {entry.key!r} in renames"
        given = _DecodedFields(fields)
        try:
            result = convert(given)
        except Exception as error:
            if error is given.refusal:
                raise
            # We omit the error's text, which could reveal the value of a hidden field.
            raise RefusedChange(f"{function} has raised {type(error).__name__}") from None
        if not isinstance(result, Mapping):
            raise RefusedChange(
                f"{function} has returned {type(result).__name__}; return a dict of the new "
                'fields, such as {"cents": 500}'
            )
        values: dict[str, object] = dict(result)  # pyright: ignore[reportUnknownArgumentType]
        if not all(self._is_target(name, index) for name in values):
            raise RefusedChange(
                f"{function} has returned a key that is no field of {self._class_name}; return "
                f"only some of {', '.join(sorted(self._fields))}"
            )
        former = fields[entry.former]
        # While a class has both fields, new objects leave the former one at its default.
        may_be_unused = former.may_have_default or not former.has_data
        for name in values:
            if may_be_unused and name in given.unread and fields[name].has_data:
                raise RefusedChange(
                    f"{function} would overwrite the value of {name!r}, although {entry.former!r} "
                    f"may be unused; let it read old.get({name!r}), and decide"
                )
        return {name: _computed(former.origin, value) for name, value in values.items()}


def _computed(origin: str, value: object) -> StoredField:
    return StoredField(origin, has_data=True, read=lambda: value, is_converted=True)


def _rename(entry: FieldEntry, new: str, fields: dict[str, StoredField]) -> None:
    former = fields[entry.former]
    # An object has both names if an earlier version of its class had both fields.
    if new in fields and not former.has_data:
        return
    if new in fields and fields[new].has_data:
        raise RefusedChange(
            f"it has values for both {entry.former!r} and {new!r}; in renames, map {entry.key!r} "
            "to a function that decides"
        )
    fields[new] = former


def updated_spelling(spelling: str, fields: Mapping[str, StoredField]) -> str:
    """Return the `SPELLING` of an `@actormethod`'s message for its *fields* after `apply`.

    A decorated method would otherwise get the default of a renamed parameter.
    """
    words = spelling.split(",")
    updated: list[str] = []
    for name, each in fields.items():
        if each.origin in words:
            updated.append(name)
        elif each.is_converted or f"{each.origin}=" in words:
            updated.append(f"{name}=")
    return ",".join(updated)


@final
class _DecodedFields(Mapping[str, Any]):
    """The argument of a function in `renames=`. It decodes a field when the function reads it.

    Attributes:
        refusal: The error of the last field that could not be decoded, or None.
        unread: The fields that the function has not read.
    """

    def __init__(self, fields: Mapping[str, StoredField]) -> None:
        self.refusal: Exception | None = None
        self.unread: set[str] = set(fields)
        self._fields = fields

    @override
    def __getitem__(self, name: str) -> Any:
        stored = self._fields[name]
        self.unread.discard(name)
        try:
            return stored.read()
        except Exception as error:
            self.refusal = error
            raise

    @override
    def __contains__(self, name: object) -> bool:
        return name in self._fields

    @override
    def __iter__(self) -> Iterator[str]:
        return iter(self._fields)

    @override
    def __len__(self) -> int:
        return len(self._fields)
