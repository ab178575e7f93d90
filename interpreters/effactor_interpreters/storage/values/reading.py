"""`ValueReader` decodes stored JSON data, which may have been tampered with, into a value."""

import builtins
import json
from collections.abc import Callable
from enum import Enum, auto
from functools import cached_property, lru_cache, partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final

from effactor._internal.declared import declared_fields
from effactor._internal.quoting import class_of, quoted
from effactor.actors._method_calls import SPELLING
from effactor.topics._codecs import Conversion
from effactor.topics._renames import RefusedChange, StoredField, updated_spelling
from effactor_interpreters.storage.django_databases import where_to_set_option
from effactor_interpreters.storage.values import models
from effactor_interpreters.storage.values.class_names import GENERIC, UNLISTED
from effactor_interpreters.storage.values.exceptions import (
    read_exception,
    read_substitute,
    read_unnamed_exception,
)
from effactor_interpreters.storage.values.forms import FORMS_BY_KEY
from effactor_interpreters.storage.values.layouts import layout_of
from effactor_interpreters.storage.values.members import member_of, read_unlisted
from effactor_interpreters.storage.values.objects import object_reader
from effactor_interpreters.storage.values.refusal import (
    RefusedPart,
    UnknownTag,
    expect,
    expect_list,
    refusal_of,
)
from effactor_interpreters.storage.values.vocabulary import Vocabulary

if TYPE_CHECKING:
    from effactor_interpreters.storage.values.forms import Read

    ReadState = Callable[[dict[str, object], "ValueReader"], object]

_NESTED: Final = frozenset({list, dict})  # all other JSON values need no decoding
_REFERENCES: Final = ("$shared", "$extension")


class References(Enum):
    """Which references to live objects (`$shared`, `$extension`) the data may contain."""

    ALL = auto()
    # Allow only objects that are hashed and compared by identity. This is used for dict keys, so
    # that decoding does not call a live object's `__hash__` or `__eq__`.
    BY_IDENTITY = auto()
    # Allow no live objects. This is used for data that we pass to user code, because forged data
    # could otherwise trick that code into calling such an object.
    NONE = auto()


@final
class ValueReader:
    """Decodes values. Invalid data raises `RefusedPart`, or the error of a type's own parser."""

    def __init__(self, vocabulary: Vocabulary, references: References = References.ALL) -> None:
        self.vocabulary = vocabulary
        self._references = references
        self._readers: dict[str, Read] = {}  # for each class that we have found, by its tag

    @cached_property
    def for_user_code(self) -> ValueReader:
        """A reader for data that will be passed to user or library code.

        It rejects references to live objects, such as those registered with `shared=`.
        """
        if self._references is References.NONE:
            return self
        return ValueReader(self.vocabulary, References.NONE)

    @cached_property
    def for_keys(self) -> ValueReader:
        """A stricter reader for dict keys and set items, which will be hashed."""
        if self._references is not References.ALL:
            return self
        return ValueReader(self.vocabulary, References.BY_IDENTITY)

    @cached_property
    def inside_object(self) -> ValueReader:
        """The reader that decodes an object's attributes.

        If the object is part of a dict key, this reader rejects references to the user's `shared=`
        objects, because hashing the key would use those objects.
        """
        if self._references is References.ALL:
            return self
        return self.for_user_code

    def read(self, data: Any) -> object:
        """Decode parsed JSON into a value."""
        cls = type(data)  # pyright: ignore[reportUnknownVariableType]
        if cls is not dict:
            return self.read_list(data) if cls is list else data
        if len(data) == 1:
            [key] = data
            read_tagged = self._readers.get(key)
            if read_tagged is not None:
                return read_tagged(data[key], self)
            form = FORMS_BY_KEY.get(key)
            if form is not None:
                return form.read(data[key], self)
            if key.startswith("$"):
                return self._read_tagged(key, data[key])
        return {
            key: self.read(item) if type(item) in _NESTED else item for key, item in data.items()
        }

    def read_list(self, items: list[object]) -> list[object]:
        """Decode each item of a parsed JSON list."""
        return [self.read(item) if type(item) in _NESTED else item for item in items]

    def read_part(self, data: object, name: str) -> object:
        """Decode an attribute, and add its *name* to the path in any error."""
        if type(data) not in _NESTED:
            return data.value if type(data) is Converted else data
        try:
            return self.read(data)
        except Exception as error:
            raise refusal_of(error).within(f".{name}") from None

    def read_unshared(self, data: Any) -> object:
        """Decode a container that the caller will unpack.

        Its items may be shared objects, but the container itself must not be one.
        """
        if type(data) is list:
            return self.read_list(data)  # pyright: ignore[reportUnknownArgumentType]
        inner = data
        while class_of(inner) is dict and inner.keys() == {"$hidden"}:
            inner = inner["$hidden"]
        is_reference = class_of(inner) is dict and any(key in inner for key in _REFERENCES)
        if is_reference:
            return self.for_user_code.read(data)
        return self.read(data)

    def read_registered(self, conversion: Conversion, data: object) -> object:
        """Decode a value of a registered type with the user's `decode` function."""
        plain = self.for_user_code.read(data)
        try:
            return conversion.decode(plain)
        except Exception as error:  # omit the original message, which could reveal secret data
            reason = f"the decode of {conversion.name} has raised {type(error).__name__}"
            raise RefusedPart(reason) from None

    def _read_tagged(self, key: str, content: object) -> object:
        if key == "$hidden":
            return self._read_hidden(content)
        if key == "$shared":
            return self._checked_reference(self._shared_object(expect(content, str)))
        if key == "$registered":
            name, data, _repr = expect_list(content, 3)
            return self.read_registered(self._conversion(expect(name, str)), data)
        if key == "$extension":
            if self.vocabulary.extension is None:
                raise RefusedPart("only a step can refer to a function, a class or a topic")
            parts = self.read_list(expect_list(content))
            return self._checked_reference(self.vocabulary.extension.from_parts(parts))
        name = key[1:]
        if name.startswith(UNLISTED):
            return read_unlisted(name, content, self)
        if not _names_a_class(name, content):
            raise UnknownTag(key)
        return self._read_instance(name, content)

    def _read_hidden(self, data: object) -> object:
        try:
            return self.read(data)
        except Exception as error:
            raise refusal_of(error).hidden() from None

    def _shared_object(self, name: str) -> object:
        shared = self.vocabulary.shared.by_name
        if name not in shared:
            raise RefusedPart(f"add {quoted(name)} to Durable(shared=...){where_to_set_option()}")
        return shared[name]

    def _checked_reference(self, value: object) -> object:
        cls = class_of(value)
        if self._references is References.ALL or cls is str or cls is bytes:
            return value
        has_only_identity = cls.__hash__ is object.__hash__ and cls.__eq__ is object.__eq__
        if self._references is References.BY_IDENTITY and has_only_identity:
            return value
        raise RefusedPart(
            "a shared object cannot be part of a key, of an item of a set, or of a registered "
            "type, nor of a field that a function in renames reads; use its name there"
        )

    def _conversion(self, name: str) -> Conversion:
        conversions = self.vocabulary.conversions_by_name
        if name not in conversions:
            way_out = f"add it with ActorSystem(codec=Codec().with_(..., name={quoted(name)}))"
            way_out += where_to_set_option()
            raise RefusedPart(f"the type {quoted(name)} is not registered; {way_out}")
        return conversions[name]

    def _read_instance(self, name: str, content: Any) -> object:
        inside = self.inside_object
        if class_of(content) is dict and "!unnamed" in content:
            return read_unnamed_exception(name, content, inside)
        classes = self.vocabulary.classes
        has_bases = class_of(content) is dict and "!class" in content
        if has_bases and classes.find_if_loaded(name) is None:
            return read_substitute(name, content, inside)
        is_generic = name.startswith(GENERIC)
        find = self.vocabulary.generics.find if is_generic else classes.find
        cls = find(name)
        if Enum in cls.__mro__:
            return member_of(cls, expect(self.for_user_code.read(content), str))
        expect(content, dict)
        read = _reader_of(cls)
        if classes.renames.fields:
            read = partial(_read_with_renames, cls, read)
        # Otherwise only the content tells a class from a tag of a later release.
        if is_generic or ":" in name:
            self._readers[f"${name}"] = _reader_of_tag(name, cls, read, find)
        return read(content, inside)


def _reader_of_tag(
    name: str, cls: type[Any], read: ReadState, find: Callable[[str], object]
) -> Read:
    """Return a function that takes an ordinary state straight to *read*, while *name* is *cls*."""

    def read_tagged(content: Any, reader: ValueReader) -> object:
        state: dict[str, object] = content
        is_ordinary = type(state) is dict and "!unnamed" not in state
        # A notebook may have redefined the class.
        if is_ordinary and find(name) is cls:
            return read(state, reader.inside_object)
        return reader._read_instance(name, content)

    return read_tagged


@lru_cache(maxsize=1024)
def _reader_of(cls: Any) -> ReadState:
    """Return the function that decodes the instances of *cls*, which is no enum."""
    if BaseException in cls.__mro__:
        return partial(read_exception, cls)
    layout = layout_of(cls)
    return partial(_read_wrapper, cls) if layout is None else object_reader(layout)


def _read_with_renames(
    cls: type[Any], read: ReadState, state: dict[str, object], reader: ValueReader
) -> object:
    return read(without_former_fields(cls, state, reader), reader)


def _read_wrapper(cls: type[Any], state: dict[str, object], reader: ValueReader) -> object:
    if not models.is_wrapper(cls):
        raise RefusedPart(f"the type {cls.__name__} cannot be stored")
    try:
        return models.wrapper_of(cls, reader.read(state["!value"]))
    except Exception as error:
        raise refusal_of(error).hidden() from None


def _names_a_class(name: str, content: Any) -> bool:
    """Tell the name of a class from a tag of `forms`, which a later release may have added.

    A class is stored with its module, unless it is a builtin exception. So a tag such as `$slice`
    is no class, although a builtin has that name.
    """
    if ":" in name or name.startswith(GENERIC):
        return True
    # A later Python has more builtin exceptions, so we also recognize an exception by its state.
    if class_of(content) is dict and ("!args" in content or "!exceptions" in content):
        return True
    builtin: object = vars(builtins).get(name)
    return isinstance(builtin, type) and issubclass(builtin, BaseException)


# ------------------------------------------------------------ former fields
#
# Applies the entries of `renames=` for fields to the stored state of an object.
#
# `effactor.topics._renames` has the rules, and `objects` describes the state.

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
