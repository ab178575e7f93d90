"""`ValueWriter` turns a value into JSON data.

It counts a lower bound of the JSON's size, and stops when that passes the limit. So a value that is
far too large costs no more than one that just fits. `Values.dumps` then checks the exact size.

Each class has one function that writes its instances. The writer checks again for each value that
this function still applies, because a class may be redefined, or mapped by an ORM, in between.

The writer also collects what `is_readable` must decode to know that all data can be read. Lists,
tuples, dicts, exits and the fields of an object only hold their parts: decoding does not look at
what is in them. So it is enough to decode one empty *sample* of each class, and each other part.

Rejected: a list of the types whose decoding cannot fail. Only the reader knows that.
"""

import gc
import json
import math
import re
from collections.abc import Callable
from enum import Enum
from functools import lru_cache, partial
from types import CoroutineType, FunctionType, ModuleType
from typing import TYPE_CHECKING, Any, Final, final

from effactor._internal.declared import NO_DEFAULT
from effactor._internal.quoting import class_of, outlined, quoted
from effactor._internal.sizes import over_limit
from effactor._internal.standard_types import FROZENDICT
from effactor._internal.subclasses import as_builtin_value
from effactor.actors._run_inbox import INBOX_REFUSAL, RunInbox
from effactor.programs._exits import FailedWith, Succeeded
from effactor.programs._program import Program
from effactor.topics._codecs import Conversion
from effactor_interpreters.storage.django_databases import (
    is_lazy_text,
    is_model_or_queryset,
    unless_django_app,
)
from effactor_interpreters.storage.values import models
from effactor_interpreters.storage.values.exceptions import ExceptionWriter
from effactor_interpreters.storage.values.forms import (
    FORMS,
    SENTINEL_FORM,
    Form,
    form_of,
    name_of_sentinel,
)
from effactor_interpreters.storage.values.layouts import Layout, constant_defaults, layout_of
from effactor_interpreters.storage.values.members import member_writer
from effactor_interpreters.storage.values.objects import is_same_data, object_writer
from effactor_interpreters.storage.values.omitted import Omitted, OmittedError
from effactor_interpreters.storage.values.reading import ValueReader
from effactor_interpreters.storage.values.refusal import (
    RefusedPart,
    TooLarge,
    expect_list,
    refusal_of,
)
from effactor_interpreters.storage.values.type_arguments import has_type_arguments
from effactor_interpreters.storage.values.vocabulary import MAX_BYTES, MAX_DEPTH, Vocabulary

if TYPE_CHECKING:
    Write = Callable[["ValueWriter", Any], object]

to_json: Final = json.JSONEncoder(
    ensure_ascii=False, check_circular=False, separators=(",", ":")
).encode

_SURROGATE: Final = re.compile("[\ud800-\udfff]")
_LARGEST_JSON_INTEGER: Final = (1 << 64) - 1
# The maximum encoded size of an exception's parts: 90% of the overall limit. The rest is reserved
# for error messages, and for the placeholders of parts that do not fit.
_MAX_BYTES_OF_EXCEPTION_PARTS: Final = MAX_BYTES * 9 // 10
# The form of these types begins with a copy, so we compare their length with the limit first.
_COPIED: Final = frozenset({str, bytes, bytearray, tuple, set, frozenset, dict})
# The reader of these forms puts the decoded parts into a container, whatever they are.
_HOLDERS: Final = frozenset({tuple, Succeeded, FailedWith})


@final
class ValueWriter:
    """Encodes one value. Its methods raise `RefusedPart` for anything that cannot be stored.

    Attributes:
        room: The limit, less the bytes that were certainly written.
        checks: The data that must be decoded. A part replaces the entries of the parts inside it.
        samples: Data that stands for many parts, by its tag and the name of its enum member, or "".
    """

    def __init__(
        self, reader: ValueReader, defect: object = None, max_bytes: int = MAX_BYTES
    ) -> None:
        """Create a writer.

        If the value contains the exception *defect*, that exception is stored with a note on where
        it was raised.
        """
        self.reader = reader
        self.vocabulary: Vocabulary = reader.vocabulary
        self.defect = defect
        self.omitted_count: int = 0
        self._shared_names = reader.vocabulary.shared.names_by_id
        self._enclosing: set[int] = set()  # ids of the containers we are inside, to detect cycles
        self._free_bytes: int = _MAX_BYTES_OF_EXCEPTION_PARTS
        self._max_bytes = max_bytes
        self.room: int = max_bytes
        self.checks: list[object] = []
        self.samples: dict[tuple[str, str], object] = {}
        self._writers: dict[type[Any], Write] = {}

    def write(self, value: Any) -> object:
        """Convert a value to JSON-compatible data."""
        cls: Any = type(value)  # pyright: ignore[reportUnknownVariableType]
        if cls is str:
            is_json = value.isascii() or not _SURROGATE.search(value)
            if is_json and id(value) not in self._shared_names:
                self.room -= len(value)
                if self.room < 0:
                    raise TooLarge(over_limit(self._max_bytes))
                return value
        elif cls is int:
            if abs(value) <= _LARGEST_JSON_INTEGER:
                return value
        elif value is None or cls is bool or (cls is float and math.isfinite(value)):
            return value
        identity = id(value)
        if identity in self._shared_names:
            return {"$shared": self._shared_names[identity]}
        enclosing = self._enclosing
        if identity in enclosing or len(enclosing) > MAX_DEPTH:
            raise RefusedPart(f"it contains itself, or has over {MAX_DEPTH} levels; flatten it")
        enclosing.add(identity)
        try:
            write = _WRITERS_OF_BUILTINS.get(cls, ValueWriter._write_instance)
            return write(self, value)
        except Exception as error:
            raise refusal_of(error).about(value) from None
        finally:
            enclosing.remove(identity)

    def is_readable(self) -> bool:
        """Return whether all that was written can certainly be decoded."""
        try:
            self.reader.read_list([*self.samples.values(), *self.checks])
        except Exception:
            return False
        return True

    def _count(self, size: int) -> None:
        self.room -= size
        if self.room < 0:
            raise TooLarge(over_limit(self._max_bytes))

    def write_part(self, part: object, step: str, *, is_hidden: bool) -> object:
        """Encode one part of an object. *step* is its path for error messages, such as `.total`."""
        room = self.room
        self.room -= len(step)  # the key of the part is longer than that
        try:
            data = self.write(part)
        except RefusedPart as refusal:
            self.room = room  # the caller may write the part in another way
            if is_hidden:
                refusal.hidden()
            raise refusal.within(step) from None
        return {"$hidden": data} if is_hidden else data

    def try_to_write(self, part: object, reader: ValueReader) -> object:
        """Encode a part of an exception.

        Return `NO_DEFAULT` if the part cannot be encoded, is too large, or cannot be read back by
        *reader*.
        """
        free_bytes = self._free_bytes
        room = self.room
        # A nested exception omits its own oversized parts, so we never drop it for its size. If it
        # passes the limit all the same, the whole value is too large.
        is_exception = issubclass(class_of(part), BaseException)
        if not is_exception:
            self.room = free_bytes
        try:
            data = self.write(part)
            reader.read(data)
            size = len(to_json(data).encode())
        except Exception as error:
            if is_exception and isinstance(error, TooLarge):
                raise
            self.room = room
            self._free_bytes = free_bytes
            return NO_DEFAULT
        if not is_exception:
            self.room = room
            if size > free_bytes:
                self._free_bytes = free_bytes
                return NO_DEFAULT
        self._free_bytes = free_bytes - size
        return data

    def is_default(self, layout: Layout, name: str, data: object) -> bool:
        """Return whether a field's encoded *data* equals its encoded constant default."""
        field = layout.fields[name]
        if field.default is NO_DEFAULT and field.factory is None:
            return False
        return is_same_data(data, _written_defaults(self.reader, layout.cls).get(name, NO_DEFAULT))

    def holds_shared(self, value: object) -> bool:
        """Return whether any shared object is reachable from *value*, at any depth."""
        pending = [value] if self._shared_names else []
        seen: set[int] = set()
        while pending:
            part = pending.pop()
            if id(part) in self._shared_names:
                return True
            is_code = issubclass(type(part), type | ModuleType | FunctionType)
            if not is_code and id(part) not in seen:
                seen.add(id(part))
                pending += gc.get_referents(part)
        return False

    def _write_instance(self, value: Any) -> object:
        cls = class_of(value)
        extension = self.vocabulary.extension
        if extension is not None and form_of(cls) is None:
            parts = extension.to_parts(value)
            if parts is not None:
                return self._checked(ValueWriter._write_extended, parts)
        write = self._writers.get(cls)
        if write is None:
            write = self._writers[cls] = self._writer_of(cls)
        return write(self, value)

    def _writer_of(self, cls: Any) -> Write:
        form = form_of(cls)
        if form is not None:
            return _form_writer(cls, form)
        conversion = self.vocabulary.conversion_of(cls)
        if conversion is not None:
            return _checking(partial(ValueWriter._write_registered, conversion=conversion))
        if issubclass(cls, Enum):
            return member_writer(cls, self._key_of(cls))
        if is_mapped(cls):
            raise RefusedPart(orm_object_message(cls))
        layout = layout_of(cls)
        if layout is None:
            return _checking(ValueWriter._write_without_layout)
        if issubclass(cls, BaseException):
            return _checking(lambda writer, error: ExceptionWriter(error, layout, writer).write())
        key = self._key_of(cls)
        if layout.is_model and has_type_arguments(cls):
            key = f"${self.vocabulary.generics.tag_of(cls)}"
        return _object_writer(self.reader, cls, key)

    def _checked(self, write: Write, value: object) -> object:
        """Encode *value* with *write*, and let `is_readable` decode all of its data."""
        checks_before = len(self.checks)
        data = write(self, value)
        self.checks[checks_before:] = [data]
        return data

    def _write_extended(self, parts: list[object]) -> object:
        return {"$extension": self._write_items(parts)}

    def _write_frozendict(self, entries: object) -> object:
        # For format 7 a user had to register this type, and the digests depend on that.
        conversion = self.vocabulary.conversion_of(FROZENDICT)
        if conversion is not None:
            return self._write_registered(entries, conversion)
        return self._write_form(entries, FORMS[FROZENDICT])

    def _write_sentinel(self, value: object) -> object:
        if value is NO_DEFAULT:
            return self._write_form(value, FORMS[type(value)])
        return self._write_form(name_of_sentinel(value, self.vocabulary.classes), SENTINEL_FORM)

    def _write_items(self, items: list[object]) -> list[object]:
        self._count(2 * len(items))  # each item has a character, and a comma or a bracket
        written: list[object] = []
        try:
            for item in items:
                written.append(self.write(item))  # noqa: PERF401 - its length is the failing index
        except RefusedPart as refusal:
            raise refusal.within(f"[{len(written)}]") from None
        return written

    def _write_dict(self, entries: dict[Any, object]) -> object:
        for key in entries:
            is_json = (
                type(key) is str
                and key[:1] != "$"
                and id(key) not in self._shared_names
                and (key.isascii() or not _SURROGATE.search(key))
            )
            if not is_json:
                return self._write_pairs(entries)
        return self._write_entries(entries)

    def _write_pairs(self, entries: dict[Any, object]) -> object:
        data: dict[str, Any] = self._write_form(entries, FORMS[dict])
        # Decoding hashes the keys, and only holds the values.
        self.checks.append({tag: [[key, None] for key, _ in pairs] for tag, pairs in data.items()})
        return data

    def _write_entries(self, entries: dict[str, object]) -> dict[str, object]:
        self._count(sum(map(len, entries)) + len('"":0,') * len(entries))
        written: dict[str, object] = {}
        for key, item in entries.items():
            try:
                written[key] = self.write(item)
            except RefusedPart as refusal:
                raise refusal.within_key(key) from None
        return written

    def _write_form(self, value: Any, form: Form) -> dict[str, object]:
        if type(value) in _COPIED and len(value) > self.room:
            raise TooLarge(over_limit(self._max_bytes))
        return {f"${form.tag}": self.write(form.simplify(value))}

    def _write_set(self, items: set[object] | frozenset[object]) -> object:
        data = self._write_form(items, FORMS[type(items)])
        [written] = data.values()
        expect_list(written).sort(key=to_json)  # make the order independent of PYTHONHASHSEED
        return data

    def _write_omitted(self, value: Omitted | OmittedError) -> object:
        if type(value) is Omitted and value.__unloaded__ is not None:
            return {f"${value.__unloaded__.class_name}": value.__unloaded__.data}
        data = self._write_form(value, FORMS[type(value)])
        self.omitted_count += 1
        return data

    def _write_registered(self, value: object, conversion: Conversion) -> object:
        room = self.room

        def write_encoded(instance: object) -> object:
            self.room = room  # only one of the encodings that we compare is stored
            return self.write(conversion.encode(instance))

        data = write_encoded(value)
        restored = self.reader.read_registered(conversion, data)
        if class_of(value).__eq__ is object.__eq__:
            is_same = write_encoded(restored) == data
            # The decoded value encodes differently than the original. That proves nothing if
            # `encode` is nondeterministic, as with encryption. So encode the original again, and
            # accept the value if that result differs too.
            if not is_same:
                is_same = write_encoded(value) != data
        else:
            is_same = bool(restored == value)
        if type(restored) is not type(value) or not is_same:
            reason = f"the encode and decode of {conversion.name} change it; fix them"
            raise RefusedPart(reason, f"it would come back as {outlined(restored)}")
        return {"$registered": [conversion.name, data, self.write(quoted(value))]}

    def _write_without_layout(self, value: Any) -> object:
        cls = class_of(value)
        content = models.content_of(value)
        if content is not NO_DEFAULT:
            data = self.write_part(content, "", is_hidden=True)
            return {self._key_of(cls): {"!value": data, "!repr": self.write(quoted(value))}}
        plain = as_builtin_value(value)
        if plain is None:
            raise RefusedPart(unsupported_type_message(cls))
        return self.write(plain)

    def _key_of(self, cls: type[Any]) -> str:
        name = self.vocabulary.classes.stored_name(cls)
        if name is None:
            raise RefusedPart(self.vocabulary.classes.why_unnamed(cls))
        return f"${name}"


def _checking(write: Write) -> Write:
    return lambda writer, value: writer._checked(write, value)


def _form_writer(cls: type[Any], form: Form) -> Write:
    def write(writer: ValueWriter, value: object) -> object:
        return writer._write_form(value, form)

    return write if cls in _HOLDERS else _checking(write)


_WRITERS_OF_BUILTINS: Final[dict[type[Any], Write]] = {
    **{cls: _form_writer(cls, form) for cls, form in FORMS.items()},
    list: ValueWriter._write_items,
    dict: ValueWriter._write_dict,
    **({} if FROZENDICT is None else {FROZENDICT: _checking(ValueWriter._write_frozendict)}),
    type(NO_DEFAULT): ValueWriter._write_sentinel,
    **dict.fromkeys([set, frozenset], _checking(ValueWriter._write_set)),
    **dict.fromkeys([Omitted, OmittedError], _checking(ValueWriter._write_omitted)),
}


@lru_cache(maxsize=1024)
def _object_writer(reader: ValueReader, cls: Any, key: str) -> Write:
    layout = layout_of(cls)
    assert layout is not None  # our caller already has this class's layout
    return object_writer(key, layout, _written_defaults(reader, cls))


def is_mapped(cls: type[Any]) -> bool:
    """Return whether *cls* is a SQLAlchemy or Django ORM class, even if it is a dataclass too."""
    return "__mapper__" in vars(cls) or is_model_or_queryset(cls)


def orm_object_message(cls: type[Any]) -> str:
    """Return the error message for an attempt to store an ORM object."""
    if is_model_or_queryset(cls):
        what = "belongs to Django's ORM, so its rows may change"
    else:
        what = "is mapped by SQLAlchemy, so its objects belong to a session"
    return (
        f"{cls.__name__} {what}; use the primary key, or copy the fields that you need into a "
        "plain dataclass"
    )


def unsupported_type_message(cls: type[Any]) -> str:
    """Return the error message for an attempt to store an unsupported type."""
    if issubclass(cls, Program):
        return (
            'a program cannot be stored; to get its result, write "yield from" before it, also '
            'in "return (yield from ...)"'
        )
    if cls is RunInbox:
        return INBOX_REFUSAL
    if cls is CoroutineType:
        return 'a coroutine has not run yet; write "await" before the call that returns it'
    if is_lazy_text(cls):
        return (
            "a lazy value of Django, such as that of gettext_lazy, cannot be stored; write "
            "str(...) around it, which translates it into the language that is active now"
        )
    name = cls.__name__
    registration = f"ActorSystem(codec=Codec().with_({name}, encode=..., decode=...))"
    option = unless_django_app(f", or register it with {registration}")
    return f"the type {name} cannot be stored; convert it to builtin types or a dataclass{option}"


@lru_cache(maxsize=1024)
def _written_defaults(reader: ValueReader, cls: Any) -> dict[str, object]:
    layout = layout_of(cls)
    assert layout is not None  # our caller already has this class's layout
    written: dict[str, object] = {}
    for name, default in constant_defaults(cls).items():
        try:
            written[name] = ValueWriter(reader).write_part(
                default, "", is_hidden=name in layout.hidden_fields
            )
        except RefusedPart:
            # Skip a default that cannot be encoded, because no stored value can equal it.
            continue
    return written
