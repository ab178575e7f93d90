"""Applies the entries of `renames=` for fields to the stored state of an object.

`effactor.topics._renames` has the rules, and `objects` describes the state.
"""

import json
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from effactor._internal.declared import declared_fields
from effactor.actors._method_calls import SPELLING
from effactor.topics._renames import RefusedChange, StoredField, updated_spelling
from effactor_interpreters.storage.values import models
from effactor_interpreters.storage.values.layouts import layout_of
from effactor_interpreters.storage.values.refusal import RefusedPart, expect, expect_list

if TYPE_CHECKING:
    from effactor_interpreters.storage.values.reading import ValueReader

_MARKS_OF_FIELDS: Final = "?~"
_MARKS_OF_OTHER_KEYS: Final = (".", "!", "=")
_SPELLING_KEY: Final = f".{SPELLING}"


class Converted(NamedTuple):
    """Stands in a state for a value that a function has returned, and that needs no decoding."""

    value: object


def without_former_fields(
    cls: Any, state: dict[str, object], reader: ValueReader
) -> dict[str, object]:
    """Return *state* as if today's version of *cls* had stored it, or raise `RefusedPart`."""
    keys = {
        key.lstrip(_MARKS_OF_FIELDS): key
        for key in state
        if not key.startswith(_MARKS_OF_OTHER_KEYS)
    }
    try:
        changes = reader.vocabulary.classes.renames.changes_of(cls)
        if changes is None or changes.former_names.isdisjoint(keys):
            return state
        stored = {
            name: StoredField(
                name,
                has_data=not key.startswith("?"),
                read=partial(_read_field, cls, key, state[key], reader.for_user_code),
            )
            for name, key in keys.items()
        }
        fields = changes.apply(stored)
    except RefusedChange as refusal:
        raise RefusedPart(str(refusal)) from None
    updated = {key: data for key, data in state.items() if key.startswith(_MARKS_OF_OTHER_KEYS)}
    # pydantic shows and dumps the fields of a model in the order in which we set them.
    declared = [each.name for each in declared_fields(cls) or () if each.name in fields]
    for name in dict.fromkeys([*declared, *fields]):
        field = fields[name]
        if field.is_converted:
            updated[name] = Converted(field.read())
        else:
            key = keys[field.origin]
            updated[key.removesuffix(field.origin) + name] = state[key]
    if "!set" in state:
        were_set = expect_list(reader.for_user_code.read(state["!set"]))
        extras = [name for name in were_set if name not in keys]
        updated["!set"] = extras + [
            name for name, field in fields.items() if field.is_converted or field.origin in were_set
        ]
    if _SPELLING_KEY in state:
        spelling = expect(reader.for_user_code.read(state[_SPELLING_KEY]), str)
        updated[_SPELLING_KEY] = updated_spelling(spelling, fields)
    return updated


def _read_field(cls: Any, key: str, data: object, reader: ValueReader) -> object:
    name = key.lstrip(_MARKS_OF_FIELDS)
    value = reader.read_part(data, name)
    if "~" not in key:
        return value
    text, _repr = expect_list(value, 2)
    layout = layout_of(cls)
    if layout is not None and layout.is_model and name in layout.fields:
        return models.validated_field(cls, name, expect(text, str))
    # Only its validator could make a value of what pydantic has serialized, and that is gone.
    return json.loads(expect(text, str))
