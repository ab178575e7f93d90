"""`Codec`: encodes messages as JSON, for brokers that connect processes.

An encoded message contains the name of its type. Only declared types are decoded. Received data is
never imported, evaluated or unpickled.
"""

from __future__ import annotations

import re
import typing
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import cached_property
from types import NoneType, UnionType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, final
from uuid import UUID

from typing_extensions import TypeVar, override

from effactor._arguments import imported
from effactor._fields import fields, hidden_names_of
from effactor._quoting import class_of, error_text, one_line, quoted
from effactor._type_hints import module_of, named, unaliased
from effactor.errors import Undecodable, Unencodable
from effactor.programs._typevars import T
from effactor.traces._canonical import canonical

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

Plain = TypeVar("Plain")

_DEEPEST: Final = 50
_STEP: Final = re.compile(r"\.(\w+)|\[(\d+)\]")


def why_not(message: object, error: Exception, encode: Callable[[Any], object]) -> str:
    """Return the reason why a message cannot be encoded or decoded."""
    text = error_text(error)
    # When msgspec decodes, it says where: "Expected `float`, got `str` - at `$.lines[0].price`".
    where = text.partition(" - at `")[2].partition("[...]")[0]
    path: list[Any] = [name or int(index) for name, index in _STEP.findall(where)]
    part = message
    while not where and len(path) < _DEEPEST and not isinstance(error, RecursionError):
        failing = [step for step, inner in _parts(part).items() if _fails(encode, inner)]
        if not failing:
            break
        path.append(failing[0])
        part = _parts(part)[failing[0]]
    place, value = _found(message, path)
    return f"{place} is {value}: {text}" if place else text


def why_changed(message: object, arrived: object) -> str:
    """Return which part of a message changes by encoding and decoding; "" if it is equal."""
    path = _change(message, arrived)
    if path is None:
        return ""
    place, value = _found(message, path)
    return f"{place or 'it'} is {value}, and would arrive as {_found(arrived, path)[1]}"


def _fails(function: Callable[[Any], object], value: Any) -> bool:
    try:
        function(value)
    except Exception:
        return True
    return False


def _parts(value: Any) -> dict[Any, Any]:
    """Return the fields of an object, or the items of a container."""
    found = fields(value)
    if found is not None:
        return dict(found)
    cls, items = class_of(value), value
    if issubclass(cls, list | tuple):
        items = enumerate(value)
    return dict(items) if issubclass(cls, list | tuple | dict) else {}


def _change(one: Any, other: Any) -> list[Any] | None:
    """Return the way to the first part that is not equal; None if all are."""
    if _is_equal(one, other):
        return None
    parts, others = _parts(one), _parts(other)
    if type(one) is not type(other) or parts.keys() != others.keys():
        return []
    # Equal text have NaN and NaN, and objects whose class does not say when they are equal.
    if not parts and canonical(one) != canonical(other):
        return []
    for step, part in parts.items():
        path = _change(part, others[step])
        if path is not None:
            return [step, *path]
    return None


def _is_equal(one: Any, other: Any) -> bool:
    try:
        return bool(one == other)
    except Exception:  # such as arrays, whose parts are compared one by one
        return False


def _found(message: object, path: list[Any]) -> tuple[str, str]:
    """Write where a part of a message is, and the part, unless its class hides it."""
    place, part, is_hidden = "", message, False
    for step in path:
        parts = _parts(part)
        if step not in parts:  # a field that has another name in JSON
            break
        if fields(part) is None:
            place += f"[{quoted(step, 50)}]"
        else:
            is_hidden |= step in hidden_names_of(class_of(part))
            place += f".{step}"
        part = parts[step]
    value = f"<{type(part).__name__}>" if is_hidden else quoted(part)
    return one_line(place.removeprefix("."), 200), value


class Encoded(NamedTuple):
    """An encoded message.

    Attributes:
        type_name: The name of its type. It is empty if another program has written the message,
            which then has the type of its topic.
        data: The message in JSON. Without a name, text and bytes are as they are.
        headers: The names and values of the headers that another program has given it.
    """

    type_name: str
    data: bytes
    headers: Sequence[tuple[str, Any]] = ()


@final
@dataclass(frozen=True, slots=True)
class Envelope:
    """An event that expects a reply or was forwarded, or a reply.

    Attributes:
        value: The event, or the agent's reply. It may be `Encoded`.
        correlation_id: The id of the request, which the reply repeats.
        reply_to: Name of the topic for the reply; "" for none.
        error: The exception of the agent, or None.
        dropped: The reason for a missing reply, or "".
        source: Which partition of which topic has forwarded the event, or "".
    """

    value: Any = field(compare=False)
    correlation_id: str = ""
    reply_to: str = ""
    error: Exception | None = field(default=None, compare=False)
    dropped: str = ""
    source: str = ""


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
    """The encoding of one type."""

    type: Any
    name: str
    encode: Callable[[Any], Any] | None = None
    decode: Callable[[Any], Any] | None = None

    @property
    def cls(self) -> Any:
        """The class of the messages: `list` for `list[Price]`."""
        return typing.get_origin(self.type) or self.type


@final
@dataclass(frozen=True, init=False, repr=False)
class Codec:
    """Encodes and decodes messages of declared types: `Codec(Price, Trade)`.

    Types may be dataclasses, pydantic models, attrs classes, msgspec structs, enums, named tuples,
    and containers such as `list[Price]`. For other types use `with_`. Every codec supports str,
    bytes, int, float, bool, None, list, dict, tuple, datetime, date, time, timedelta, UUID and
    Decimal. A codec that declares `list[Price]` supports no other lists.

    Encoding requires msgspec: `pip install 'effactor[topics]'`.
    """

    _forms: tuple[_Form, ...]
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
        for form in (form for each in types for form in _forms_of(each)):
            other = forms.get(form.name, form)
            if other.type != form.type:
                both = f"{named(other.type)} and {named(form.type)} are both called {form.name!r}"
                raise ValueError(
                    f"Codec: {both}; set a name with codec.with_({named(form.type)}, name=...)"
                )
            forms[form.name] = form
        object.__setattr__(self, "_forms", tuple(forms.values()))

    def with_(
        self,
        type: type[T],  # noqa: A002 - the field's word
        *,
        name: str = "",
        encode: Callable[[T], Plain] | None = None,
        decode: Callable[[Plain], T] | None = None,
    ) -> Codec:
        """Return a codec with an additional type: `codec.with_(Path, encode=str, decode=Path)`.

        Args:
            type: The type. If msgspec does not support it, it may also be part of other messages.
            name: The encoded name; "" for its module and its name. If a type has several names, its
                messages are sent with the last name and received with every name.
            encode: Converts a message to JSON data: text, numbers, lists, dicts.
            decode: Converts the JSON data to a message.

        Raises:
            TypeError: If only one of the functions is given.
            ValueError: If another type has the name.
        """
        if (encode is None) is not (decode is None):
            raise TypeError(
                f"codec.with_({named(type)}): set both functions, encode and decode, or neither"
            )
        forms = (_Form(form.type, name or form.name, encode, decode) for form in _forms_of(type))
        return Codec(*self._forms, *forms)

    def with_hint(self, hint: str) -> Codec:
        """Return an equal codec whose `Unencodable` errors end with this way out.

        :meta private:
        """
        codec = Codec(self)
        object.__setattr__(codec, "_hint", f"; {hint}")
        return codec

    def encode(self, message: object) -> Encoded:
        """Encode a message as JSON, and check that decoding returns an equal message.

        Raises:
            Unencodable: If this is impossible. The error names the part of the message and the
                reason.
        """
        form = self._writers.get(type(message))
        if form is None:
            hint = self._hint or f"; write Codec({type(message).__name__})"
            raise Unencodable(message, f"its type is not declared{hint}")
        name, write = form
        try:
            data = write(message)
            why = why_changed(message, self._readers[name](data))
        except (MemoryError, Unencodable):  # the second is of the value in an envelope
            raise
        except Exception as error:
            why = why_not(message, error, self._encoder.encode)
            raise Unencodable(message, why + self._hint) from error
        if why:
            raise Unencodable(message, why + self._hint)
        return Encoded(name, data)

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
        read = self._readers.get(name) or self._moved.get(name.partition(":")[2])
        if read is None:
            names = quoted([form.name for form in self._forms])
            raise Undecodable(*encoded[:2], f"the codec has no type with this name, only {names}")
        try:
            return read(encoded.data)
        except MemoryError:  # no fault of the message
            raise
        except Exception as error:
            raise Undecodable(*encoded[:2], error_text(error)) from error

    def named_as(self, encoded: Encoded, cls: type[Any]) -> Encoded:
        """Give a message the name of a class, unless it names a subclass or is an envelope.

        :meta private:
        """
        is_its = issubclass(self._classes.get(encoded.type_name, object), (cls, Envelope))
        form = None if is_its else self._writers.get(cls)
        return encoded if form is None else Encoded(form[0], encoded.data)

    @cached_property
    def _classes(self) -> dict[str, Any]:
        return {form.name: form.cls for form in (*_UNDECLARED, *self._forms)}

    @cached_property
    def _readers(self) -> dict[str, Callable[[bytes], Any]]:
        forms = (_Form(Any, ""), *_UNDECLARED, *self._forms)
        return {form.name: self._reader(form) for form in forms}

    @cached_property
    def _moved(self) -> dict[str, Callable[[bytes], Any]]:
        """The readers by the names without their modules, where only one type has such a name."""
        forms = [(form.name.partition(":")[2], form) for form in self._forms if ":" in form.name]
        return {
            short: self._readers[form.name]
            for short, form in forms
            if all(other.type == form.type for its, other in forms if its == short)
        }

    @cached_property
    def _writers(self) -> dict[Any, tuple[str, Callable[[Any], bytes]]]:
        forms = (*_UNDECLARED, *self._forms)
        return {form.cls: (form.name, self._writer(form.encode)) for form in forms}

    @cached_property
    def _encoder(self) -> Any:
        return _msgspec().json.Encoder(enc_hook=self._encode_part)

    @cached_property
    def conversions(self) -> Mapping[type[Any], Conversion]:
        """The classes that have functions. Reading this does not need msgspec.

        :meta private:
        """
        return {
            form.cls: Conversion(form.name, form.encode, form.decode)
            for form in self._forms
            # The functions of `list[Price]` are not those of every list.
            if form.encode and form.decode and form.cls not in (list, tuple, dict, set, frozenset)
        }

    def _writer(self, encode: Callable[[Any], Any] | None) -> Callable[[Any], bytes]:
        write: Callable[[Any], bytes] = self._encoder.encode
        return write if encode is None else lambda message: write(encode(message))

    def _reader(self, form: _Form) -> Callable[[bytes], Any]:
        json, decode = _msgspec().json, form.decode
        if decode is not None:
            return lambda data: decode(json.decode(data))
        read: Callable[[bytes], Any] | None = getattr(form.type, "model_validate_json", None)
        try:
            return read or json.Decoder(form.type, dec_hook=self._decode_part).decode
        except Exception as error:
            raise TypeError(f"{_needs_functions(form.type)}; {error}") from error

    def _encode_part(self, value: Any) -> Any:
        """Return what JSON can hold instead of a value that msgspec does not know."""
        for base in type(value).__mro__:
            if base in self.conversions:
                return self.conversions[base].encode(value)
        if hasattr(value, "model_dump_json"):  # pydantic's
            return _msgspec().Raw(value.model_dump_json(by_alias=True, round_trip=True).encode())
        raise TypeError(_needs_functions(type(value)))

    def _decode_part(self, kind: Any, plain: Any) -> Any:
        """Return the value again."""
        kind = typing.get_origin(kind) or kind
        if kind in self.conversions:
            return self.conversions[kind].decode(plain)
        if issubclass(kind, datetime):  # what the name stands for in a simulation
            return _msgspec().convert(plain, datetime)
        if not hasattr(kind, "model_validate_json"):
            raise TypeError(_needs_functions(kind))
        return kind.model_validate_json(_msgspec().json.encode(plain))

    @override
    def __reduce__(self) -> tuple[Any, ...]:
        return Codec, self._forms

    @override
    def __repr__(self) -> str:
        return f"Codec({', '.join(form.name for form in self._forms)})"


def renamed(codec: Codec, encoded: Encoded, renames: Mapping[str, type[Any]]) -> Encoded:
    """Replace a former name of a type that the codec declares by its present name."""
    cls = renames.get(encoded.type_name.replace(":", "."))
    names = codec._classes  # noqa: SLF001 # pyright: ignore[reportPrivateUsage] - of this module
    present = [name for name in names if names[name] is cls and encoded.type_name not in names]
    return Encoded(present[-1], encoded.data) if present else encoded


def _needs_functions(kind: Any) -> str:
    return f"{named(kind)} needs functions: codec.with_({named(kind)}, encode=..., decode=...)"


def _forms_of(given: Any) -> Iterator[_Form]:
    """Yield how the messages travel of a type, or of each in a union."""
    if isinstance(given, _Form):
        yield given
        return
    if isinstance(given, Codec):
        yield from given._forms  # noqa: SLF001 # pyright: ignore[reportPrivateUsage] - of this module
        return
    given = NoneType if given is None else unaliased(given)
    cls: Any = typing.get_origin(given) or given
    if cls in (typing.Union, UnionType):
        for each in typing.get_args(given):
            yield from _forms_of(each)
    elif isinstance(cls, type):
        module = "" if cls.__module__ == "builtins" else f"{module_of(cls)}:"
        yield _Form(given, f"{module}{cls.__qualname__}")
    else:
        raise TypeError(
            f"Codec: types must be classes, or such as list[Price], got {quoted(given)}"
        )


_KNOWN: Final = (
    *(str, bytes, int, float, bool, NoneType, list, dict, tuple),  # no sets: see `Codec.decode`
    *(datetime, date, time, timedelta, UUID, Decimal),
)
_UNDECLARED: Final = tuple(form for each in _KNOWN for form in _forms_of(each))


def _msgspec() -> Any:
    return imported("Codec", "msgspec", "msgspec", "topics")
