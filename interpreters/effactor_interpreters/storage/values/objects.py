"""Encodes an object's fields and attributes as a JSON object, and decodes them.

The first character of a key says what it holds:

- `"total"`: a declared field. If it is missing, it gets its default. If the class no longer has
  it, the value is undecodable unless `renames=` has the field: only the user knows whether its
  data matters.
- `"?total"`: a declared field that has its constant default. Code that lacks the field ignores it,
  so a rollback can read it. It is stored all the same, so a changed default does not change it.
- `"~total"`, also after `?`: a field that pydantic has serialized, with its repr.
- `".name"`: another attribute, such as `__post_init__` sets. See `attributes_of_copy` for those
  that a class leaves out.
- `"!repr"`: the repr, if the class has its own. Only that is shown, as it may hide any field.
- `"!value"`: the builtin value of a subclass of `str` or the like, a URL, or a secret.
- `"!set"`, `"!extra"` and `"!private"`: the rest of a pydantic model.
"""

from collections.abc import Callable
from contextlib import suppress
from types import FunctionType, NoneType
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.attributes import (
    attributes_in_state,
    can_be_attribute,
    has_own_method,
    members_of,
)
from effactor._internal.declared import NO_DEFAULT
from effactor._internal.quoting import class_of, quoted
from effactor.topics._renames import key_of_field
from effactor_interpreters.storage.values import models
from effactor_interpreters.storage.values.class_names import advice_to_add, origin_of
from effactor_interpreters.storage.values.forms import form_of
from effactor_interpreters.storage.values.layouts import (
    Layout,
    default_of,
    has_undeclared_slots,
    instance_maker,
    other_attributes,
)
from effactor_interpreters.storage.values.refusal import (
    RefusedPart,
    TooLarge,
    expect,
    expect_list,
)

if TYPE_CHECKING:
    from effactor_interpreters.storage.values.reading import ValueReader
    from effactor_interpreters.storage.values.writing import ValueWriter

SCALARS: Final = frozenset({str, int, float, bool, NoneType})
"""The types of JSON data that need no decoding."""


def object_writer(
    tag: str, layout: Layout, defaults: dict[str, object]
) -> Callable[[ValueWriter, Any], object]:
    """Return the function that encodes the instances of a class, which is not an exception.

    They are stored under the key *tag*. *defaults* has the encoded constant defaults, by field.
    """
    fields = [
        (name, name in layout.hidden_fields, defaults.get(name, NO_DEFAULT), f"?{name}")
        for name in layout.fields
    ]
    size_of_keys = sum(len(name) + 1 for name in layout.fields)
    are_fields = frozenset(layout.fields).issuperset
    has_dict = bool(layout.cls.__dictoffset__)
    has_other_slots = has_undeclared_slots(layout)
    base = layout.base
    is_model = layout.is_model
    has_own_repr = layout.has_own_repr
    find_attributes = attributes_of_copy if has_own_getstate(layout.cls) else other_attributes
    identical_defaults = _identical_defaults(layout)
    # The reader only stores the value of a field, so one instance shows that it can read them all.
    # But it does look at any other part of the state, and at an unusual name.
    has_only_fields = base is None and all(name.isidentifier() for name in layout.fields)
    sample = {tag: dict.fromkeys(layout.fields)}

    def write(writer: ValueWriter, value: Any) -> object:
        checks_before = len(writer.checks)
        is_like_sample = has_only_fields
        state: dict[str, object] = {}
        if base is not None:
            state["!value"] = writer.write_part(base.plain(value), "", is_hidden=has_own_repr)
        writer.room -= size_of_keys
        for name, is_hidden, default, key_of_default in fields:
            content = getattr(value, name, NO_DEFAULT)
            if content is NO_DEFAULT:
                _refuse_missing(value, name, layout)
            room = writer.room
            try:
                data = {"$hidden": writer.write(content)} if is_hidden else writer.write(content)
            except RefusedPart as refusal:
                writer.room = room
                state |= _serialized_field(value, name, content, layout, writer, refusal)
                is_like_sample = False
                continue
            if default is not NO_DEFAULT and is_same_data(data, default):
                state[key_of_default] = data
            else:
                state[name] = data
        for name, default in identical_defaults:
            if f"?{name}" in state and getattr(value, name) is not default:
                state[name] = state.pop(f"?{name}")
        if has_other_slots or (has_dict and not are_fields(value.__dict__)):
            # Hide undeclared attributes from display, because the object's repr does not show them.
            for name, content in find_attributes(value, layout).items():
                state[f".{name}"] = writer.write_part(content, f".{name}", is_hidden=True)
                is_like_sample = False
        if is_model:
            for key, content in models.model_state(value, layout).items():
                is_private = key == "!private"
                state[key] = writer.write_part(content, f".<{key[1:]}>", is_hidden=is_private)
                is_like_sample &= key == "!set" and _are_texts(state[key])
        if has_own_repr:
            state["!repr"] = writer.write(quoted(value))
        written = {tag: state}
        if is_like_sample:
            writer.samples[tag, ""] = sample
        else:
            writer.checks[checks_before:] = [written]
        return written

    return write


def _refuse_missing(value: object, name: str, layout: Layout) -> None:
    """Refuse a field that holds `dataclasses.MISSING`, if we would read it as not set."""
    is_kept = layout.is_struct or tuple in layout.cls.__mro__
    if is_kept or not hasattr(value, name) or members_of(layout.cls).get(name) is NO_DEFAULT:
        return
    reason = "dataclasses.MISSING stands for a field that is not set; use None, or an enum's member"
    raise RefusedPart(reason).within(f".{name}")


def _identical_defaults(layout: Layout) -> list[tuple[str, object]]:
    """List the fields, with their defaults, in which an equal value is not as good as the default.

    msgspec's `omit_defaults` dumps a field unless it holds the very object that is its default:
    https://jcristharif.com/msgspec/structs.html#omitting-default-values
    """
    config = layout.cls.__struct_config__ if layout.is_struct else None
    if config is None or not (config.omit_defaults or config.repr_omit_defaults):
        return []
    defaults = [(name, field.default) for name, field in layout.fields.items()]
    return [
        (name, default)
        for name, default in defaults
        if default is not NO_DEFAULT and form_of(class_of(default)) is not None
    ]


def _are_texts(data: Any) -> bool:
    """Return whether *data* lists only plain strings. A `StrEnum` can name a model's field too."""
    return set(map(type, data)) <= {str}


def is_same_data(data: object, other: object) -> bool:
    """Return whether two pieces of JSON data, or two builtin values, have the same text."""
    # Compare the reprs too, because `==` treats 1, True and 1.0 as equal.
    return data is other or (data == other and repr(data) == repr(other))


def _serialized_field(
    value: object,
    name: str,
    content: object,
    layout: Layout,
    writer: ValueWriter,
    refusal: RefusedPart,
) -> dict[str, object]:
    """Let pydantic's serializer encode a field that *writer* has refused, or raise *refusal*."""
    is_hidden = name in layout.hidden_fields
    # A shared object must be stored by name, but pydantic would write out its contents.
    can_serialize = (
        layout.is_model and not isinstance(refusal, TooLarge) and not writer.holds_shared(content)
    )
    text = models.serialized_field(value, name, layout.cls) if can_serialize else None
    if text is None:
        if is_hidden:
            refusal.hidden()
        raise refusal.within(f".{name}") from None
    serialized = writer.write_part([text, quoted(content)], "", is_hidden=is_hidden)
    is_default = content is layout.fields[name].default
    return {f"?~{name}" if is_default else f"~{name}": serialized}


def object_reader(layout: Layout) -> Callable[[dict[str, object], ValueReader], object]:
    """Return the function that decodes the instances of a class, which is not an exception."""
    field_names = frozenset(layout.fields)
    base = layout.base
    make = instance_maker(layout)
    restore_model = models.model_restorer(layout) if layout.is_model else None
    identical_defaults = _identical_defaults(layout)

    def read(state: dict[str, object], reader: ValueReader) -> object:
        attributes = read_attributes(layout, state, reader)
        stored_fields = field_names
        if not attributes.keys() >= field_names:
            stored_fields = field_names.intersection(attributes)
            fill_in_defaults(layout, attributes)
        for name, default in identical_defaults:
            if f"?{name}" in state and is_same_data(attributes[name], default):
                attributes[name] = default
        plain = None if base is None else expect(reader.read_unshared(state["!value"]), base.cls)
        instance = make(attributes, plain)
        if restore_model is not None:
            restore_model(instance, state, stored_fields, reader)
        return instance

    return read


def read_attributes(
    layout: Layout, state: dict[str, object], reader: ValueReader
) -> dict[str, object]:
    """Decode the fields and other attributes in *state*, and return them keyed by name."""
    attributes: dict[str, object] = {}
    names_by_key = layout.names_by_key
    for key, data in state.items():
        if key in names_by_key:
            name = names_by_key[key]
            attributes[name] = data if type(data) in SCALARS else reader.read_part(data, name)
        elif key.startswith(("!", "=")):
            continue
        elif key.startswith("."):
            name = checked_attribute(key[1:], layout)
            attributes[name] = reader.read_part(data, name)
        else:
            name = key.lstrip("?~")
            if name not in layout.fields:
                if key.startswith("?"):
                    continue
                entry = f"{{{key_of_field(origin_of(layout.cls), name)!r}: 'new_name' or None}}"
                raise RefusedPart(
                    f"{layout.cls.__name__} has no field {name!r} any more; keep it, "
                    f"{advice_to_add(entry)}, or finish the deploy if newer code has added it"
                )
            if "~" in key:
                attributes[name] = _read_serialized(layout, name, data, reader)
            else:
                attributes[name] = reader.read_part(data, name)
    return attributes


def checked_attribute(name: str, layout: Layout) -> str:
    """Return *name*, or raise `RefusedPart` if it is a special name or would shadow a method."""
    if name not in layout.fields and not can_be_attribute(name, layout.cls):
        what = f"the attribute {name!r} of {layout.cls.__name__}"
        raise RefusedPart(f"{what} is special, or has the name of a method; rename it")
    return name


def fill_in_defaults(layout: Layout, attributes: dict[str, object]) -> None:
    """Fill in defaults for fields that were added to the class after the object was stored."""
    for name, field in layout.fields.items():
        if name not in attributes:
            attributes[name] = default_of(field, layout)


def _read_serialized(layout: Layout, name: str, data: object, reader: ValueReader) -> object:
    if not layout.is_model:
        raise RefusedPart(f"{layout.cls.__name__} is no longer a pydantic model; change it back")
    text, _repr = expect_list(reader.for_user_code.read(data), 2)
    return models.validated_field(layout.cls, name, expect(text, str))


# ------------------------------------------------------------ own state
#
# The undeclared attributes that we store of an object whose class has its own `__getstate__`.
#
# They are those that a copy of the object would have. So a cache that `__getstate__` leaves out is
# not stored, such as a hash, which is wrong in the next process. Reading calls no `__setstate__`,
# because the data may be forged. So if that method sets such an attribute again, as to an empty
# cache, the writer calls it on a scratch object, and stores what it has set.
#
# The fields are stored in any case, whatever the two methods do with them.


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
