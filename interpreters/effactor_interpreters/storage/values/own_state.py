"""The undeclared attributes that we store of an object whose class has its own `__getstate__`.

They are those that a copy of the object would have. So a cache that `__getstate__` leaves out is
not stored, such as a hash, which is wrong in the next process. Reading calls no `__setstate__`,
because the data may be forged. So if that method sets such an attribute again, as to an empty
cache, the writer calls it on a scratch object, and stores what it has set.

The fields are stored in any case, whatever the two methods do with them.
"""

from contextlib import suppress
from types import FunctionType
from typing import Any

from effactor._internal.attributes import attributes_in_state, has_own_method, members_of
from effactor._internal.declared import NO_DEFAULT
from effactor._internal.quoting import class_of
from effactor_interpreters.storage.values.layouts import Layout, instance_maker, other_attributes
from effactor_interpreters.storage.values.refusal import RefusedPart


def has_own_getstate(cls: Any) -> bool:
    """Return whether the author of *cls*, or of one of its bases, has written a `__getstate__`."""
    return has_own_method(cls, "__getstate__")


def attributes_of_copy(value: Any, layout: Layout) -> dict[str, object]:
    """Like `other_attributes`, but follow the `__getstate__` of *value*."""
    attributes = other_attributes(value, layout)
    if not attributes:
        return attributes
    try:
        state = value.__getstate__()
    except Exception:  # that is how a class forbids pickle, which we do not use
        return attributes
    in_state = attributes_in_state(state, is_model=layout.is_model)
    kept = attributes
    if in_state is not None:
        if all(in_state.get(name, NO_DEFAULT) is attributes[name] for name in attributes):
            return attributes
        kept = {name: in_state[name] for name in attributes if name in in_state}
    if has_own_method(layout.cls, "__setstate__"):
        with suppress(Exception):
            kept = other_attributes(_scratch_copy(value, state, layout), layout)
        _refuse_hash(value, kept)
    return kept


def _scratch_copy(value: Any, state: object, layout: Layout) -> object:
    fields: dict[str, object] = {name: getattr(value, name, NO_DEFAULT) for name in layout.fields}
    plain = None if layout.base is None else layout.base.plain(value)
    copy: Any = instance_maker(layout)(fields, plain)
    copy.__setstate__(state)
    return copy


def _refuse_hash(value: object, attributes: dict[str, object]) -> None:
    if type(members_of(class_of(value))["__hash__"]) is not FunctionType:
        return
    for name, content in attributes.items():
        # A small number is its own hash in each process.
        is_large_number = type(content) is int and content.bit_length() > 32  # noqa: PLR2004
        if is_large_number and content == hash(value):
            raise RefusedPart(
                f"its __setstate__ keeps its hash in {name}, but the hash differs in the next "
                "process; let __hash__ compute it on first use"
            )
