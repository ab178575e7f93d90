"""Checks the argument `renames=`, and finds the class that each entry for a field names."""

import re
from collections.abc import Mapping
from typing import Any, Final, NoReturn, cast

from effactor._internal.arguments import check_type
from effactor._internal.declared import declared_fields
from effactor._internal.quoting import class_of, quoted
from effactor.topics._renames import FieldEntry, RefusedChange, Renames
from effactor_interpreters.storage.lazy_user_imports import load_lazy_imports
from effactor_interpreters.storage.values.class_names import classes_at
from effactor_interpreters.storage.values.forms import FORMS

_KEY: Final = re.compile(r"[\w.-]+[.:][\w.]+")
_EXAMPLE: Final = 'a mapping such as {"shop.old.Order": Order, "shop.Order.total": "cents"}'
_BUILTIN_VALUES: Final = frozenset({bool, int, float, str, list, dict, *FORMS})


def checked_renames(where: str, given: Mapping[str, object] | None) -> Renames:
    """Return the entries of *given*, which is an argument of *where*.

    Raises:
        TypeError: If it is no mapping from dotted names to classes and changes of fields.
        ValueError: If an entry for a field names no class, or does not fit its class.
    """
    check_type(where, "renames", given, Mapping | None, _EXAMPLE)
    classes: dict[str, type[Any]] = {}
    fields: list[FieldEntry] = []
    entries: Mapping[Any, Any] = given or {}
    for key, new in entries.items():
        if not (isinstance(key, str) and _KEY.fullmatch(key)):
            _refuse_entry(where, key, new)
        dotted = key.replace(":", ".")
        if issubclass(class_of(new), type):
            _refuse_type_as_conversion(where, dotted, new)
            classes[dotted] = new
        elif new is None or callable(new) or (isinstance(new, str) and new.isidentifier()):
            former = dotted.rpartition(".")[2]
            fields += [FieldEntry(owner, former, new) for owner in _owners_of(where, dotted)]
        else:
            _refuse_entry(where, key, new)
    renames = Renames(classes, tuple(fields))
    try:
        renames.check()
    except RefusedChange as refusal:
        raise ValueError(f"{where}: {refusal}") from None
    return renames


def _refuse_entry(where: str, key: object, new: object) -> NoReturn:
    raise TypeError(f"{where}: renames must be {_EXAMPLE}, got {quoted({key: new})}")


def _refuse_type_as_conversion(where: str, key: str, new: type[Any]) -> None:
    """Refuse `{"shop.Order.total": int}`, which would count as the rename of a nested class."""
    owner, _, former = key.rpartition(".")
    if new in _BUILTIN_VALUES and classes_at(owner):
        raise TypeError(
            f"{where}: renames maps {key!r} to the class {new.__name__}; to convert the field, "
            f'write lambda old: {{"new_name": {new.__name__}(old["{former}"])}}'
        )


def _owners_of(where: str, key: str) -> list[type[Any]]:
    load_lazy_imports()
    name = key.rpartition(".")[0]
    owners = classes_at(name)
    if not owners:
        raise ValueError(
            f"{where}: renames has {key!r}, but no class {name} is loaded; write the module, the "
            "current name of the class and the former field, and import that module first; to "
            "rename a class, map its former name to the class itself"
        )
    owner = owners[0]
    if declared_fields(cast("Any", owner)) is None:  # mypy takes no class for a `Hashable`
        raise ValueError(
            f"{where}: renames has {key!r}, but {owner.__name__} declares no fields; name a "
            "dataclass, a model or the like, or an @actormethod, as in 'shop.Cart.add.item'"
        )
    return owners
