"""Support for storing pydantic objects: URLs, secrets, private model state and serializers.

A model is stored field by field, as a dataclass is. Only a field whose type has no other encoding
is left to pydantic's serializer and validators, and only if it comes back equal.

URL types are recognized by the names of their base classes, two of which are private. Not every
release has those two, so we cannot check for them. If they are renamed, URLs are no longer
recognized.

Rejected: `model_dump` and `model_validate` of the whole model. They mask secrets, drop private and
excluded fields, turn a subclass in a field into its base and a tuple in `Any` into a list, and run
validators again, which need not be idempotent.

pydantic is optional, so it is taken from `sys.modules`: if a model exists, pydantic is already
loaded.
"""

import json
import sys
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from effactor._internal.attributes import members_of
from effactor._internal.declared import NO_DEFAULT
from effactor._internal.quoting import class_of
from effactor_interpreters.storage.values.layouts import Layout
from effactor_interpreters.storage.values.refusal import (
    RefusedPart,
    expect,
    expect_dict,
    expect_list,
)

if TYPE_CHECKING:
    from effactor_interpreters.storage.values.reading import ValueReader

# The two private names can be removed once pydantic's URL types have public base classes:
# https://github.com/pydantic/pydantic/blob/v2.14.4/pydantic/networks.py
_URL_BASES: Final = frozenset({"_BaseUrl", "_BaseMultiHostUrl", "Url", "MultiHostUrl"})
_SECRET_BASES: Final = {"SecretStr": str, "SecretBytes": bytes, "Secret": object}
_MODEL_KEYS: Final = ("!set", "!extra", "!private")


@lru_cache(maxsize=1024)
def _bases_in_pydantic(cls: Any) -> dict[str, Any]:
    packages = {"pydantic", "pydantic_core"}
    return {
        base.__name__: base for base in cls.__mro__ if base.__module__.partition(".")[0] in packages
    }


def is_wrapper(cls: Any) -> bool:
    """Return whether *cls* is a pydantic URL or secret type, which wraps a single value."""
    return not _bases_in_pydantic(cls).keys().isdisjoint({*_URL_BASES, *_SECRET_BASES})


def content_of(value: Any) -> object:
    """Return the text of a URL, or the real value of a secret; `NO_DEFAULT` for other values."""
    cls = class_of(value)
    if not is_wrapper(cls):
        return NO_DEFAULT
    is_secret = _URL_BASES.isdisjoint(_bases_in_pydantic(cls))
    if is_secret:
        return value.get_secret_value()
    return str(value)


def wrapper_of(cls: Any, content: object) -> object:
    """Make a URL or a secret from what `content_of` has returned."""
    for name, base in _bases_in_pydantic(cls).items():
        if name in _SECRET_BASES:
            if _SECRET_BASES[name] is not object:
                expect(content, _SECRET_BASES[name])
            secret = object.__new__(cls)
            base.__init__(secret, content)
            return secret
    return cls(expect(content, str))


def model_state(model: Any, layout: Layout) -> dict[str, object]:
    """Return a model's set-field names, extra fields and private attributes, ready to store."""
    state: dict[str, object] = {}
    if model.__pydantic_fields_set__ != layout.fields.keys():
        state["!set"] = sorted(model.__pydantic_fields_set__)
    if model.__pydantic_extra__ is not None:
        state["!extra"] = model.__pydantic_extra__
    if model.__pydantic_private__ is not None:
        state["!private"] = model.__pydantic_private__
    return state


def count_unused_slots(cls: Any) -> int:
    """Count the slots of `BaseModel` that a `RootModel` hides behind None, and so never fills."""
    members = members_of(cls)
    names = ("__pydantic_extra__", "__pydantic_private__")
    return sum(name in members and members[name] is None for name in names)


def model_restorer(
    layout: Layout,
) -> Callable[[object, dict[str, object], frozenset[str], ValueReader], None]:
    """Return a function that sets the internal attributes that a model's constructor would set.

    It takes the model, its stored state, the fields that were read from storage rather than filled
    with defaults, and a reader.
    """
    cls = layout.cls
    field_names = frozenset(layout.fields)
    allows_extra = cls.model_config.get("extra") == "allow"
    has_private = bool(cls.__private_attributes__)
    # A pydantic `RootModel` has no slots for extra fields and private attributes, so we set these
    # only if there is something to store.
    has_slot_for_extra = "__pydantic_extra__" in layout.slots
    has_slot_for_private = "__pydantic_private__" in layout.slots
    set_attribute = object.__setattr__

    def restore(
        model: object, stored: dict[str, object], stored_fields: frozenset[str], reader: ValueReader
    ) -> None:
        state = {key: reader.read_unshared(stored[key]) for key in _MODEL_KEYS if key in stored}
        extra: dict[str, object] | None = None
        if allows_extra or "!extra" in state:
            extra = expect_dict(state.get("!extra", {}))
        if "!set" in state:
            names = expect_list(state["!set"])
            fields_set = {name if type(name) is str else expect(name, str) for name in names}
            fields_set &= field_names.union(extra) if extra else field_names
        else:
            fields_set = set(stored_fields)
        private: dict[str, object] | None = None
        if has_private:
            private = _with_private_defaults(cls, expect_dict(state.get("!private", {})))
        # Set the same internal attributes as `model_construct`. This can be removed once pydantic
        # can build a model, with its private state, without running any user code:
        # https://github.com/pydantic/pydantic/blob/v2.14.4/pydantic/main.py
        set_attribute(model, "__pydantic_fields_set__", fields_set)
        if has_slot_for_extra or extra is not None:
            set_attribute(model, "__pydantic_extra__", extra)
        if has_slot_for_private or private is not None:
            set_attribute(model, "__pydantic_private__", private)

    return restore


def _with_private_defaults(cls: Any, stored: dict[str, object]) -> dict[str, object]:
    private = dict(stored)
    for name, attribute in cls.__private_attributes__.items():
        if name in private:
            continue
        if attribute.default_factory is not None:
            private[name] = attribute.default_factory()
        elif attribute.default is not sys.modules["pydantic_core"].PydanticUndefined:
            private[name] = attribute.get_default()
    return private


def serialized_field(model: Any, name: str, reading_class: Any) -> str | None:
    """Serialize one field with pydantic. Return None if *reading_class* would not get it back."""
    content = getattr(model, name)
    try:
        dumped = model.__pydantic_serializer__.to_python(
            model, mode="json", include={name}, by_alias=False, round_trip=True, warnings="error"
        )
        text = json.dumps(dumped if model.__pydantic_root_model__ else dumped[name])
        restored = validated_field(reading_class, name, text)
        is_equal = type(restored) is type(content) and bool(restored == content)
    except Exception:  # pydantic, or a user's serializer or validator, may raise anything
        return None
    return text if is_equal else None


def validated_field(cls: Any, name: str, text: str) -> object:
    """Parse one field's JSON with that field's validators, which cannot see other fields."""
    try:
        return _validator(cls, name).validate_json(text)
    except RefusedPart:
        raise
    except Exception as error:  # omit the original message, which could reveal stored data
        reason = f"pydantic cannot read the field {name!r} of {cls.__name__}"
        raise RefusedPart(f"{reason}: {type(error).__name__}") from None


@lru_cache(maxsize=1024)
def _validator(cls: Any, name: str) -> Any:
    schema = cls.__pydantic_core_schema__
    definitions = {definition["ref"]: definition for definition in schema.get("definitions", ())}
    while schema["type"] != "model":  # unwrap any model-level validators
        is_reference = schema["type"] == "definition-ref"
        schema = definitions[schema["schema_ref"]] if is_reference else schema["schema"]
    config = schema.get("config")
    if not cls.__pydantic_root_model__:
        while schema["type"] != "model-fields":
            schema = schema["schema"]
        schema = schema["fields"][name]
    schema = {
        "type": "definitions",
        "schema": schema["schema"],
        "definitions": list(definitions.values()),
    }
    if "import_string" in repr(schema):
        raise RefusedPart("an ImportString would import what the store names; use a str")
    return sys.modules["pydantic_core"].SchemaValidator(schema, config)


def is_validation_error(cls: Any) -> bool:
    """Return whether *cls* is pydantic's `ValidationError`.

    It needs special handling, because its state is not kept in attributes. A substitute for the
    class has its name but not its methods, and does not count.
    """
    return "ValidationError" in _bases_in_pydantic(cls) and hasattr(cls, "from_exception_data")


def validation_error_of(cls: Any, settings: list[object], lines: Iterable[object]) -> BaseException:
    """Rebuild a `ValidationError`.

    *settings* is `[title, input_type, hide_input]`, and *lines* is the original result of
    `errors()`.
    """
    title, input_type, hide_input = expect_list(settings, 3)
    details = [_detail(expect_dict(line)) for line in lines]
    error: BaseException = cls.from_exception_data(
        expect(title, str), details, expect(input_type, str), expect(hide_input, bool)
    )
    return error


def _detail(line: dict[str, object]) -> dict[str, object]:
    location: tuple[object, ...] = expect(line["loc"], tuple)  # pyright: ignore[reportUnknownVariableType]
    if not all(type(step) in {str, int} for step in location):
        raise RefusedPart("expected names and indices as the location of an error")
    kind = expect(line["type"], str)
    context = expect_dict(line["ctx"]) if "ctx" in line else None
    detail = {"type": kind, "loc": location, "input": line["input"]}
    if "url" not in line:  # a custom error: only built-in error types have a documentation URL
        custom = sys.modules["pydantic_core"].PydanticCustomError
        detail["type"] = custom(kind, expect(line["msg"], str), context)
    elif context is not None:
        detail["ctx"] = context
    return detail
