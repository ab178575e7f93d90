"""`Codec`: encodes messages as JSON, for brokers that connect processes.

An encoded message contains the name of its type. Only declared types are decoded. Received data is
never imported, evaluated or unpickled. The package `_json` writes and reads the JSON of each type.
"""

import typing
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import cached_property
from types import NoneType, UnionType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final, override
from uuid import UUID

from typing_extensions import is_typeddict

from effactor._internal.arguments import import_optional
from effactor._internal.declared import declared_fields
from effactor._internal.module_names import module_of
from effactor._internal.quoting import quoted
from effactor._internal.sizes import why_too_large
from effactor._internal.standard_types import FROZENDICT, is_sentinel
from effactor._internal.type_aliases import unaliased
from effactor.programs._type_hints import format_type
from effactor.topics._details import Changed, Comparison, with_details, written
from effactor.topics._errors import Undecodable, Unencodable
from effactor.topics._metadata import DETAILS
from effactor.topics._reasons import (
    NO_SENTINELS,
    decoding_error,
    explain_change,
    explain_codec_error,
)
from effactor.topics._renames import NO_RENAMES, Renames

if TYPE_CHECKING:
    from effactor.topics._json.formats import Formats, JsonFormat
    from effactor.topics._json.former_fields import FormerKeys
    from effactor.topics._json.shape import Shape


# Faust names the class of a model in this field of its JSON: `"__faust": {"ns": "shop.Order"}`.
_FAUST_FIELD: Final = "__faust"
# `frozendict` is not listed, because stores of format 7 hold it as a registered type.
_CONTAINERS: Final = (list, tuple, dict, set, frozenset)


class Encoded(NamedTuple):
    """An encoded message.

    Attributes:
        type_name: The name of its type. It is empty if another program has written the message,
            which then has the type of its topic.
        data: The message in JSON. Without a name, text and bytes are as they are.
        headers: The names and values of the headers that its sender has given it. The header
            `effactor-details` has what the JSON does not show, such as which fields were set.
    """

    type_name: str
    data: bytes
    headers: Sequence[tuple[str, Any]] = ()

    @property
    def _is_tombstone(self) -> bool:
        """Whether the message is None, which on Kafka is a record without a value."""
        return self.type_name == TOMBSTONE.type_name and self.data == TOMBSTONE.data

    @property
    def _details(self) -> bytes:
        """What the JSON does not show of the message (see `_details`); b"" for nothing."""
        for name, content in self.headers:
            if name == DETAILS and type(content) is bytes:
                return content
        return b""

    @property
    def _other_headers(self) -> Sequence[tuple[str, Any]]:
        """The headers without the details, which belong to the value."""
        return self.headers and [header for header in self.headers if header[0] != DETAILS]

    def _with_headers(self, headers: Sequence[tuple[str, Any]]) -> Encoded:
        """Return the message with the *headers* of its sender, in addition to its details."""
        details = [header for header in self.headers if header[0] == DETAILS]
        return Encoded(self.type_name, self.data, [*headers, *details])


def encoded_from(type_name: str, data: bytes, details: bytes) -> Encoded:
    """Return an encoded message that has its *details*, if there are any, as a header."""
    return Encoded(type_name, data, ((DETAILS, details),) if details else ())


TOMBSTONE: Final = Encoded("NoneType", b"null")
ENVELOPE_NAME: Final = "effactor:Envelope"


@final
@dataclass(frozen=True, slots=True)
class TopicEnvelope:
    """Wraps a request or a reply with the information that is needed to match the two.

    Attributes:
        value: The event, or the agent's reply. It may be `Encoded`.
        correlation_id: The id of the request, which the reply repeats.
        reply_to: Name of the topic for the reply; "" for none.
        error: The exception of the agent, or None.
        dropped: The reason for a missing reply, or "".
        asked_group: The consumer group of the agent that must reply. It is "" in a request of
            another system, such as Faust, to which every agent of the topic replies.
    """

    value: Any = field(compare=False)
    correlation_id: str = ""
    reply_to: str = ""
    error: Exception | None = field(default=None, compare=False)
    dropped: str = ""
    asked_group: str = ""


class Conversion(NamedTuple):
    """The functions that `Codec.with_` was given for a class.

    Attributes:
        name: The encoded name of the class, such as `shop.money:Money`.
        encode: Converts an instance to JSON data.
        decode: Converts that data to an instance.
    """

    name: str
    encode: Callable[[Any], Any]
    decode: Callable[[Any], Any]


class _Form(NamedTuple):
    """One type that a codec supports, with its encoded name and any custom functions.

    With `declares_subclasses`, each subclass of the type counts as declared too.
    """

    type: Any
    name: str
    encode: Callable[[Any], Any] | None = None
    decode: Callable[[Any], Any] | None = None
    declares_subclasses: bool = False

    @property
    def cls(self) -> Any:
        """The class of the messages: `list` for `list[Price]`."""
        return typing.get_origin(self.type) or self.type

    def may_describe(self, cls: type[Any]) -> bool:
        """Return whether this type is no class of its own, and its values can be of *cls*."""
        if is_typeddict(self.cls):
            return cls is dict
        return self.cls.__module__ == "collections.abc" and issubclass(cls, self.cls)

    def format(self, formats: Formats) -> JsonFormat:
        """Return the functions that write and read this type's JSON."""
        if self.encode is None or self.decode is None:
            return formats.declared(self.type)
        return formats.converted(self.cls, Conversion(self.name, self.encode, self.decode))


@final
@dataclass(frozen=True, init=False, repr=False)
class Codec:
    """Encodes and decodes messages of declared types: `Codec(Price, Trade)`.

    The page "Values that can be stored or sent" lists the types that need no code. For other types
    use `with_`. Every codec supports str, bytes, int, float, bool, None, list, dict, tuple,
    frozendict, datetime, date, time, timedelta, UUID and Decimal. A codec that declares
    `list[Price]` supports no other lists.

    Encoding needs the extra `json`, which installs msgspec.

    The entries of `renames=` for fields apply to JSON too, which stores no types:

    * A function gets a former field as plain JSON, such as a `str` for a `Decimal` or a date, and a
      `dict` for a dataclass. It must return values of the new fields' types.
    * JSON does not show whether a former field had its default. So a function must always read a
      field that has data before it may replace that field.
    * The former key of a struct or a model may be in camel, Pascal, kebab or upper case. For any
      other alias, add an entry with that alias as the former field.
    * A named tuple is sent as an array, so you can only rename its fields.
    * Entries do not apply to the keys of topics and tables, or to what a `value_serializer`
      decodes.
    """

    _forms: tuple[_Form, ...]
    _renames: Renames = NO_RENAMES
    _hint: str = field(default="", compare=False)

    def __init__(self, *types: Any) -> None:
        """Declare types.

        Args:
            types: Types, unions of types, or other codecs, whose types are included. The encoded
                name of a type is its module and its name: `shop.prices:Price`.

        Raises:
            ValueError: If two have the same name.
        """
        forms: dict[str, _Form] = {}
        renames = NO_RENAMES
        for declared in types:
            for form in _forms_of(declared):
                _add_form(forms, form)
            if isinstance(declared, Codec):
                renames = declared._renames or renames
        object.__setattr__(self, "_forms", tuple(forms.values()))
        object.__setattr__(self, "_renames", renames)

    def with_[T, Plain](
        self,
        type: type[T],  # noqa: A002 - the same name as in `topic`
        *,
        name: str = "",
        encode: Callable[[T], Plain] | None = None,
        decode: Callable[[Plain], T] | None = None,
    ) -> Codec:
        """Return a codec with an additional type: `codec.with_(Money, encode=str, decode=Money)`.

        If *encode* returns different data in each call, as encryption with a fresh nonce does,
        effactor can store and send the value, but cannot recognize it again:

        * It works as a result, a signal, a state, a message of a topic, or a value of a table.
        * It works as an argument of `start`. A second start with the same id raises a `ValueError`
          that names the codec.
        * It works as an argument of `start=`, or of a persistent actor's `free_start`. The call is
          not compared with an earlier call under that id.
        * It works in a message with an id to a persistent actor. Only the other fields are
          compared. A repetition gets the first reply, and logs a warning.
        * It is refused as an argument of a step, a child run or a checkpoint, and as the input of a
          subtask. The error names the codec, and nothing is called.
        * A codec does not apply to the key of a topic or a table. A `key_serializer` whose output
          varies is refused.

        Args:
            type: The type. Its functions also apply where it is part of other messages.
            name: The encoded name; "" for its module and its name. If a type has several names, its
                messages are sent with the last name and received with every name.
            encode: Converts a message to JSON data: text, numbers, lists, dicts. If its result
                differs between calls, the type cannot be an argument of a step or a checkpoint.
            decode: Converts the JSON data to a message.

        Raises:
            TypeError: If only one of the functions is given.
            ValueError: If another type has the name.
        """
        if (encode is None) is not (decode is None):
            raise TypeError(
                f"codec.with_({format_type(type)}): set both functions, encode and decode, "
                "or neither"
            )
        forms = (_Form(form.type, name or form.name, encode, decode) for form in _forms_of(type))
        return Codec(self, *forms)

    def _with_subclasses_of(self, base: type[Any]) -> Codec:
        """Return a codec that also supports all subclasses of *base*, even those defined later."""
        return Codec(self, *(form._replace(declares_subclasses=True) for form in _forms_of(base)))

    def _with_hint(self, hint: str) -> Codec:
        """Return an equal codec that appends the advice *hint* to its `Unencodable` errors."""
        codec = Codec(self)
        object.__setattr__(codec, "_hint", f"; {hint}")
        return codec

    def _with_renames(self, renames: Renames) -> Codec:
        """Return a codec that also reads the former names and fields of its classes."""
        codec = Codec(self)
        object.__setattr__(codec, "_renames", renames)
        return codec

    def _including(self, registered: Codec) -> Codec:
        """Return this codec extended by the types in *registered*. Ours take precedence."""
        if not registered._forms and not registered._renames:
            return self
        if registered not in self._combined:
            codec = Codec(self, *(form for form in registered._forms if self._should_add(form)))
            object.__setattr__(codec, "_renames", registered._renames)
            object.__setattr__(codec, "_hint", self._hint)
            self._combined[registered] = self if codec == self else codec
        return self._combined[registered]

    def _supports(self, cls: type[Any]) -> bool:
        """Return whether this codec can encode instances of *cls*."""
        return cls in self._forms_by_class or self._form_of_base(cls) is not None

    def _classes_in(self, annotation: Any) -> list[type[Any]]:
        """List all classes that can occur, at any depth, in a value of the type *annotation*.

        The list is empty if the type cannot be encoded; `encode` then says why.
        """
        return [shape.cls for shape in self._shapes_in(annotation)]

    def _former_keys_in(self, annotation: Any) -> list[FormerKeys]:
        """List the former keys of each class in *annotation* whose fields `renames=` changes."""
        if not self._renames.fields:
            return []
        return [shape.former_keys for shape in self._shapes_in(annotation) if shape.former_keys]

    def _shapes_in(self, annotation: Any) -> list[Shape]:
        try:
            from effactor.topics._json.formats import Formats
            from effactor.topics._json.shape import all_shapes

            return list(all_shapes(Formats(self._conversions, self._renames).shape_of(annotation)))
        except Exception:  # msgspec is missing, or an annotation cannot be evaluated
            return []

    def encode(self, message: object) -> Encoded:
        """Encode a message as JSON, and check that decoding returns the same message.

        Raises:
            Unencodable: If this is impossible. The error names the part of the message and the
                reason.
        """
        return self._encode(message, None)

    def _encode(self, message: object, max_bytes: int | None) -> Encoded:
        """Encode a message, unless it is certain to take more than *max_bytes*."""
        form = self._forms_by_class.get(type(message)) or self._form_of_base(type(message))
        if form is None:
            if type(message) is Encoded:  # such as a message that waited in the outbox
                return message
            if isinstance(message, self._open_bases):
                return self._extended_by(type(message))._encode(message, max_bytes)
            if is_sentinel(message):
                raise Unencodable(message, NO_SENTINELS)
            hint = self._hint or f"; write Codec({type(message).__name__})"
            raise Unencodable(message, f"its type is not declared{hint}")
        try:
            return self._encode_as(form.name, message, max_bytes)
        except Unencodable:
            # A message of a `TypedDict` or a `Sequence[Price]` is a plain dict or list.
            names = [other.name for other in self._forms if other.may_describe(type(message))]
            if not names:
                raise
        for name in names[:-1]:
            with suppress(Unencodable):
                return self._encode_as(name, message, max_bytes)
        return self._encode_as(names[-1], message, max_bytes)

    def _encode_as(self, name: str, message: object, max_bytes: int | None) -> Encoded:
        data, details, _ = self._round_trip(name, message, max_bytes)
        return encoded_from(name, data, details) if details else Encoded(name, data)

    def _writes_as(self, name: str, message: object, data: bytes) -> bool:
        """Return whether the first encoder of the type *name* writes *message* as *data*.

        If *message* was decoded from *data*, this proves a round trip without decoding again.
        """
        try:
            return self._formats[name].writers[0](message) == data
        except Exception:  # `round_trip` tries the other encoders, and explains a failure
            return False

    def _round_trip(
        self,
        name: str,
        message: object,
        max_bytes: int | None = None,
        decoded: Mapping[bytes, object] | None = None,
    ) -> tuple[bytes, bytes, Any]:
        """Encode *message* as the type *name*. Return its JSON, its details, and a decoded copy.

        The details are not applied to that copy.

        *decoded* has unchanged copies by their JSON, which we then need not decode again. Without
        *decoded*, the caller needs no copy, and may get None instead.
        """
        writers, read, write_if_small, is_exact = self._formats[name]
        # A value that was written within a small budget need not be measured.
        small = None if write_if_small is None else write_if_small(message)
        if small is not None and max_bytes is not None and len(small) > max_bytes:
            small = None
        if small is not None and is_exact is not None:
            try:
                if is_exact(message):
                    if decoded is None:
                        return small, b"", None
                    return small, b"", decoded[small] if small in decoded else read(small)
            except MemoryError:
                raise
            except Exception:  # noqa: S110 - the loop below explains it
                pass
        is_measured = False
        # If all encoders fail, we report the first one's error. That is usually msgspec's error,
        # which has the most detail. Only a reason that names a way out replaces it.
        first_reason = ""
        cause: Exception | None = None
        for write in writers:
            data = small if write is writers[0] else None
            if data is None and not is_measured:
                self._refuse_too_large(message, max_bytes)
                is_measured = True
            try:
                if data is None:
                    data = write(message)
                copy = decoded[data] if decoded and data in decoded else read(data)
                try:
                    details = self._comparison.details_of(message, copy)
                    return data, written(details) if details else b"", copy
                except Changed as change:
                    reason = explain_change(message, copy, change)
                    if change.way_out:
                        first_reason = reason
            except MemoryError, Unencodable:
                # Pass these errors on unchanged. An `Unencodable` comes from a nested `encode` call
                # for the value inside a `TopicEnvelope`, and already describes the problem.
                raise
            except Exception as error:
                if write is writers[-1]:
                    # The last encoder is effactor's own, and its errors name the part of the
                    # message that failed. So `explain_codec_error` need not search for that part.
                    reason = explain_codec_error(message, error, None)
                else:
                    reason = explain_codec_error(message, error, write)
                cause = cause or error
            first_reason = first_reason or reason
        raise Unencodable(message, first_reason + self._hint) from cause

    def _refuse_too_large(self, message: object, max_bytes: int | None) -> None:
        if reason := why_too_large(
            message, max_bytes, attributes="declared", opaque_classes=self._conversions
        ):
            raise Unencodable(message, reason)

    def decode(self, encoded: Encoded) -> Any:
        """Decode a message.

        A class may have moved to another module since the message was encoded, if no other declared
        class has its name. Unknown fields are ignored, and missing ones get their defaults.
        A message without the name of a type is plain JSON.

        The time is proportional to the size of the message, with one exception: an attacker can
        make sets of numbers or UUIDs, and dicts with such keys, slow by equal hashes.

        Raises:
            Undecodable: If the message is not valid.
        """
        name = encoded.type_name
        json_format = (
            self._formats.get(name) or self._subclass_format(name) or self._former_format(name)
        )
        if json_format is None:
            names = quoted([form.name for form in self._forms])
            reason = f"the codec has no type with this name, only {names}"
            raise Undecodable(name, encoded.data, reason)
        try:
            message = json_format.read(encoded.data)
            if not name and message.__class__ is dict and _FAUST_FIELD in message:
                return self._as_named_by_faust(message, encoded.data)
            if encoded.headers and (details := encoded._details):
                return with_details(message, details, self._renames)
        except MemoryError:  # not the message's fault, so do not report it as undecodable
            raise
        except Exception as error:
            raise decoding_error(name, encoded.data, error)  # noqa: B904 - it chooses the cause
        return message

    def _named_as(self, encoded: Encoded, cls: type[Any]) -> Encoded:
        """Set the type name of *encoded* to that of *cls*, so that it is decoded as *cls*.

        Keep the existing name if it refers to a subclass of *cls*, or to `TopicEnvelope`.
        """
        # The topic has several types, so we must rely on the message's own type name.
        if cls is object:
            return encoded
        if name := encoded.type_name:
            named_class = self._classes.get(name) or self._class_formerly_named(name)
            if named_class is not None and issubclass(named_class, (cls, TopicEnvelope)):
                return encoded
        form = self._forms_by_class.get(cls)
        return encoded if form is None else Encoded(form.name, encoded.data, encoded.headers)

    @cached_property
    def _comparison(self) -> Comparison:
        return Comparison(self._conversions)

    @cached_property
    def _classes(self) -> dict[str, Any]:
        return {form.name: form.cls for form in (*_UNDECLARED, *self._forms)}

    @cached_property
    def _forms_by_class(self) -> dict[Any, _Form]:
        return {form.cls: form for form in (*_UNDECLARED, *self._forms)}

    @cached_property
    def _combined(self) -> dict[Codec, Codec]:
        """A cache for the method `_including`, keyed by its argument."""
        return {}

    @cached_property
    def _formats(self) -> dict[str, JsonFormat]:
        # If msgspec is missing, this raises an error that says how to install it.
        import_optional("Codec", "msgspec", "msgspec", "json")
        from effactor.topics._json.formats import Formats

        formats = Formats(self._conversions, self._renames)
        forms = (_Form(Any, ""), *_UNDECLARED, *self._forms)
        return {form.name: form.format(formats) for form in forms}

    @cached_property
    def _moved(self) -> dict[str, JsonFormat]:
        """The formats by bare class name, for decoding classes that moved to another module.

        Ambiguous names are left out.
        """
        forms_by_short_name: dict[str, list[_Form]] = {}
        for form in self._forms:
            _, colon, short_name = form.name.partition(":")
            if colon:
                forms_by_short_name.setdefault(short_name, []).append(form)
        return {
            short_name: self._formats[forms[-1].name]
            for short_name, forms in forms_by_short_name.items()
            if all(form.type == forms[-1].type for form in forms)
        }

    @cached_property
    def _conversions(self) -> Mapping[type[Any], Conversion]:
        """The custom encode and decode functions, by class. This works without msgspec."""
        return {
            form.cls: Conversion(form.name, form.encode, form.decode)
            for form in self._forms
            # Skip containers: functions registered for `list[Price]` must not apply to all lists.
            if form.encode and form.decode and form.cls not in _CONTAINERS
        }

    @cached_property
    def _open_bases(self) -> tuple[type[Any], ...]:
        """The classes that `_with_subclasses_of` was given."""
        return tuple(form.cls for form in self._forms if form.declares_subclasses)

    @cached_property
    def _extensions(self) -> dict[type[Any], Codec]:
        """A cache for the method `_extended_by`."""
        return {}

    @cached_property
    def _subclass_formats(self) -> dict[str, JsonFormat]:
        """A cache for the method `_subclass_format`."""
        return {}

    def _extended_by(self, cls: type[Any]) -> Codec:
        if cls not in self._extensions:
            self._extensions[cls] = Codec(self, cls)
        return self._extensions[cls]

    def _subclass_format(self, name: str) -> JsonFormat | None:
        """Find the subclass of an open base that is called `shop:Order`, or in Faust `shop.Order`.

        If the class was defined several times, as in a notebook, the last definition counts.
        """
        if name not in self._subclass_formats:
            dotted = name.replace(":", ".")
            named = [cls for cls in _subclasses(self._open_bases) if _is_called(cls, dotted)]
            cls = named[-1] if named else self._renames.classes.get(dotted)
            if cls is None or not issubclass(cls, self._open_bases):
                return None
            codec = self if cls in self._forms_by_class else self._extended_by(cls)
            self._subclass_formats[name] = codec._formats[codec._forms_by_class[cls].name]
        return self._subclass_formats[name]

    def _as_named_by_faust(self, plain: Any, data: bytes) -> Any:
        """Decode *data* as the class that Faust has named in it. Return *plain* if we lack that."""
        match plain[_FAUST_FIELD]:
            case {"ns": str(name)} if json_format := self._subclass_format(name):
                return json_format.read(data)
            case _:
                return plain

    def _class_formerly_named(self, name: str) -> type[Any] | None:
        """Return the declared class whose name used to be *name*, or None."""
        cls = self._renames.classes.get(name.replace(":", "."))
        return cls if cls in self._forms_by_class else None

    def _former_format(self, name: str) -> JsonFormat | None:
        """Return the format of a class that was renamed or moved."""
        cls = self._class_formerly_named(name)
        if cls is not None:
            return self._formats[self._forms_by_class[cls].name]
        _, _, short_name = name.partition(":")
        return self._moved.get(short_name)

    def _form_of_base(self, cls: Any) -> _Form | None:
        """Find a declared base class to encode *cls* with, for example `Path` for `PosixPath`."""
        forms = self._forms_by_class
        if declared_fields(cls) is not None or issubclass(cls, (Enum, list, tuple, dict)):
            # Never encode a class with fields, an enum or a container as its base class. The
            # receiver would get an instance of the base class. `encode` might not notice, because
            # that instance can compare equal to the original.
            return None
        for base in cls.__mro__:
            if base in forms and base is not object:
                return forms[base]
        return None

    def _should_add(self, form: _Form) -> bool:
        """Return whether to copy *form*, another codec's entry for a type, into this codec.

        Return False if its name already stands for a different type here. Otherwise return True if
        the type is new to this codec, or if only the other codec has a custom encoder for it.
        """
        if any(other.name == form.name and other.type != form.type for other in self._forms):
            return False
        if form.encode is None:
            return all(other.cls is not form.cls for other in self._forms)
        return form.cls not in self._conversions

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return Codec, self._forms

    @override
    def __repr__(self) -> str:
        return f"Codec({', '.join(form.name for form in self._forms)})"


def _subclasses(bases: Sequence[type[Any]]) -> Iterator[type[Any]]:
    for base in bases:
        yield from base.__subclasses__()
        yield from _subclasses(base.__subclasses__())


def _is_called(cls: type[Any], dotted: str) -> bool:
    module = dotted.removesuffix(f".{cls.__qualname__}")
    # The two names of the module differ in a script, which Faust calls `__main__`.
    return module != dotted and module in (cls.__module__, module_of(cls))


def _add_form(forms: dict[str, _Form], form: _Form) -> None:
    """Add *form* to *forms*. Raise `ValueError` if another type already has its name."""
    earlier = forms.get(form.name, form)
    if earlier.type != form.type:
        raise ValueError(
            f"Codec: {format_type(earlier.type)} and {format_type(form.type)} are both called "
            f"{form.name!r}; set a name with codec.with_({format_type(form.type)}, name=...)"
        )
    # Store the new form, unless that would replace custom encode and decode functions with the
    # defaults.
    if form.encode is not None or earlier.encode is None:
        forms[form.name] = form


def _forms_of(given: Any) -> Iterator[_Form]:
    """Yield a `_Form` for each type in *given*, which may be a type, a union or a codec."""
    if isinstance(given, _Form):
        yield given
        return
    if isinstance(given, Codec):
        yield from given._forms
        return
    given = NoneType if given is None else unaliased(given)
    cls: Any = typing.get_origin(given) or given
    if cls in (typing.Union, UnionType):
        for member in typing.get_args(given):
            yield from _forms_of(member)
    elif isinstance(cls, type):
        module = "" if cls.__module__ == "builtins" else f"{module_of(cls)}:"
        yield _Form(given, f"{module}{cls.__qualname__}")
    else:
        raise TypeError(
            "Codec: types must be classes, or generic types such as list[Price], "
            f"got {quoted(given)}"
        )


# Every codec supports these types. Sets are left out, because an attacker can make them slow to
# decode with hash collisions.
_BUILT_IN: Final = (str, bytes, int, float, bool, NoneType, list, dict, tuple)
_STANDARD: Final = (datetime, date, time, timedelta, UUID, Decimal)
_NEWER: Final = (FROZENDICT,) if FROZENDICT else ()
_UNDECLARED: Final = tuple(
    form for cls in (*_BUILT_IN, *_STANDARD, *_NEWER) for form in _forms_of(cls)
)
