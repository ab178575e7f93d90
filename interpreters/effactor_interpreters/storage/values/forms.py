"""How the builtin types that JSON lacks are stored: one `Form` for each.

Numbers, strings and dicts have a form too, which is used only for values that JSON cannot hold.
"""

import dataclasses
import sys
from base64 import b64decode, b64encode
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache, partial
from pathlib import Path
from types import NoneType
from typing import TYPE_CHECKING, Any, Final, cast
from uuid import UUID
from zoneinfo import ZoneInfo

from returns.maybe import Nothing

from effactor._internal.quoting import class_of, outlined
from effactor._internal.standard_types import (
    FROZENDICT,
    SENTINEL,
    UNWRAP,
    WRITTEN_AS_TEXT,
    is_sentinel,
    is_zone_name,
)
from effactor.actors._ref import ActorRef
from effactor.programs._exits import Died, FailedWith, Interrupted, Succeeded
from effactor_interpreters.storage.values.class_names import ClassNames
from effactor_interpreters.storage.values.omitted import Omission, Omitted, OmittedError
from effactor_interpreters.storage.values.refusal import (
    MissingClass,
    RefusedPart,
    TooNew,
    expect,
    expect_list,
)

if TYPE_CHECKING:
    from effactor_interpreters.storage.values.reading import ValueReader

    Read = Callable[[object, ValueReader], object]


@dataclasses.dataclass(frozen=True, slots=True)
class Form:
    """The encoding of one type."""

    tag: str
    simplify: Callable[[Any], object]  # converts a value to a simpler one, which is stored instead
    read: Read  # rebuilds the value from stored JSON, which must not be trusted


def _from_text(make: Callable[[str], object]) -> Read:
    def read(data: object, reader: ValueReader) -> object:
        return make(data if type(data) is str else expect(reader.for_user_code.read(data), str))

    return read


def _from_numbers(make: Callable[..., object], cls: type[object], count: int) -> Read:
    def read(data: object, reader: ValueReader) -> object:
        parts = expect_list(data, count)
        return make(*(expect(reader.for_user_code.read(part), cls) for part in parts))

    return read


def _from_items(make: Callable[[list[object]], object]) -> Read:
    return lambda data, reader: make(reader.read_list(expect_list(data)))


def _from_keys(make: Callable[[list[object]], object]) -> Read:
    return lambda data, reader: make(reader.for_keys.read_list(expect_list(data)))


def _around(make: Callable[[Any], object]) -> Read:
    return lambda data, reader: make(reader.read(data))


def _constant(tag: str, get: Callable[[], object]) -> Form:
    return Form(tag, lambda _: None, lambda _data, _reader: get())


def _pairs(mapping: Mapping[object, object]) -> list[object]:
    return [[key, value] for key, value in mapping.items()]


def _read_dict(data: object, reader: ValueReader) -> dict[object, object]:
    pairs = (expect_list(pair, 2) for pair in expect_list(data))
    return {reader.for_keys.read(key): reader.read(value) for key, value in pairs}


def _from_pairs(make: Callable[[Any], object]) -> Read:
    return lambda data, reader: make(_read_dict(data, reader))


_FACTORIES: Final[dict[str, Callable[[], object] | None]] = {
    "None": None,
    **{cls.__name__: cls for cls in (int, float, str, list, set, dict, Counter, deque, Decimal)},
}


def _simplify_defaultdict(value: defaultdict[object, object]) -> object:
    for name, factory in _FACTORIES.items():
        if value.default_factory is factory:
            return [name, _pairs(value)]
    raise RefusedPart("its factory is not a builtin type such as list; convert it to a dict")


def _read_defaultdict(data: object, reader: ValueReader) -> object:
    name, items = expect_list(data, 2)
    return defaultdict(_FACTORIES[expect(name, str)], _read_dict(items, reader))


def _read_deque(data: object, reader: ValueReader) -> object:
    items, maxlen = expect_list(data, 2)
    limit = None if maxlen is None else expect(maxlen, int)
    return deque(reader.read_list(expect_list(items)), limit)


def _base64(value: bytes) -> str:
    return b64encode(value).decode()


def _bytes(text: str) -> bytes:
    return b64decode(text, validate=True)


def _simplify_string(value: str) -> str:
    return _base64(value.encode(errors="surrogatepass"))


def _string(text: str) -> str:
    return _bytes(text).decode(errors="surrogatepass")


def simplify_clock(value: datetime | time, *, marks_pydantic: bool = True) -> object:
    """Return an ISO string if that loses nothing, or else `[naive ISO string, zone, fold]`.

    pydantic gives each time that it parses a zone of its own class. We mark that by another ISO
    spelling, which earlier releases read too: a `datetime` gets a space instead of its T, and a
    `time` gets a T in front.
    """
    zone = value.tzinfo
    if (zone is None or zone is UTC) and not value.fold:
        return value.isoformat()
    if marks_pydantic and type(zone) is _zone_class_of_pydantic():
        local = value.replace(tzinfo=None) if value.fold else value
        text = local.isoformat(" ") if isinstance(local, datetime) else f"T{local.isoformat()}"
        return (
            [text, timezone(value.utcoffset() or timedelta()), value.fold] if value.fold else text
        )
    # Convert fixed-offset zones from other libraries, such as dateutil, to `timezone`.
    is_foreign = zone is not None and not isinstance(zone, timezone | ZoneInfo)
    if zone is not None and is_foreign:
        offset = zone.utcoffset(None)
        if offset is not None:
            zone = timezone(offset)
    text = value.isoformat()
    parsed_zone = value.fromisoformat(text).tzinfo
    if not value.fold and repr(parsed_zone) == repr(zone):
        return text
    return [value.replace(tzinfo=None).isoformat(), zone, value.fold]


def _zone_class_of_pydantic() -> Any:
    return getattr(sys.modules.get("pydantic_core"), "TzInfo", None)


@lru_cache(maxsize=256)
def _zone_of_pydantic(zone: Any) -> Any:
    """Return pydantic's zone with the offset of a `timezone`."""
    return sys.modules["pydantic_core"].TzInfo(zone.utcoffset(None).total_seconds())


def _read_clock(cls: type[datetime | time], data: Any, reader: ValueReader) -> object:
    if type(data) is str:
        text = data
        value = cls.fromisoformat(text)
    else:
        text, stored_zone, fold = cast("list[Any]", expect_list(data, 3))
        # The time zone might be a reference to one of the user's `shared=` objects. `inside_object`
        # is the reader for attributes. It allows such references, except inside a dict key or set
        # item.
        zone: Any = reader.inside_object.read(stored_zone)
        # We avoid `isinstance`, which an object can fool by overriding `__class__`.
        if not issubclass(class_of(zone), tzinfo | NoneType):
            raise RefusedPart(f"expected a time zone, got {type(zone).__name__}")
        value = cls.fromisoformat(expect(text, str)).replace(tzinfo=zone, fold=expect(fold, int))
    is_marked = " " in text or text[0] == "T"
    if is_marked and type(value.tzinfo) is timezone and "pydantic_core" in sys.modules:
        return value.replace(tzinfo=_zone_of_pydantic(value.tzinfo))
    return value


def _read_timezone(data: object, reader: ValueReader) -> object:
    offset, *name = reader.for_user_code.read_list(expect_list(data))
    return timezone(expect(offset, timedelta), *(expect(text, str) for text in name))


def _zone(key: str) -> ZoneInfo:
    if not is_zone_name(key):
        raise RefusedPart("expected the name of a time zone", outlined(key))
    return ZoneInfo(key)


def _died(defect: Any) -> Died:
    if not issubclass(class_of(defect), BaseException):
        raise RefusedPart(f"expected an exception, got {type(defect).__name__}")
    return Died(defect)


def _read_omitted(data: object, reader: ValueReader) -> object:
    parts = reader.for_user_code.read_list(expect_list(data, len(Omission._fields)))
    path, type_name, description = (expect(part, str) for part in parts[:3])
    text, class_name = (None if part is None else expect(part, str) for part in parts[3:])
    omission = Omission(path, type_name, description, text, class_name)
    if not class_name:
        return Omitted(omission)
    try:
        return Omitted(omission, reader.vocabulary.classes.find(class_name))
    except MissingClass:
        # The placeholder needs its class only for `isinstance` checks. If the class is not loaded,
        # no code can make such a check.
        return Omitted(omission)


def _since_python_3_15(cls: object, form: Form) -> Form:
    """Return *form*, or one that only reports its tag if this Python lacks the class."""

    def refuse(_data: object, _reader: ValueReader) -> object:
        raise TooNew(f"it has a {form.tag}, which needs Python 3.15 or later; upgrade Python")

    return dataclasses.replace(form, read=refuse) if cls is None else form


def name_of_sentinel(value: Any, classes: ClassNames) -> str:
    name = classes.name_of_variable(value)
    if name is None:
        where = f"the sentinel {value.__name__} is not found in {value.__module__}"
        raise RefusedPart(f"{where}; define it at top level")
    return name


def _read_sentinel(data: object, reader: ValueReader) -> object:
    name = expect(reader.for_user_code.read(data), str)
    found = reader.vocabulary.classes.variable_at(name)
    if not is_sentinel(found):
        raise MissingClass(
            f"no sentinel {name} is loaded; import its module, and keep that name there"
        )
    return found


SENTINEL_FORM: Final = _since_python_3_15(SENTINEL, Form("sentinel", str, _read_sentinel))
"""The form of each sentinel but `dataclasses.MISSING`, whose class has the form "unset". The writer
gives it the result of `name_of_sentinel`.
"""

_FROZENDICT_FORM: Final = _since_python_3_15(
    FROZENDICT, Form("frozendict", _pairs, _from_pairs(FROZENDICT))
)

FORMS: Final[dict[type[Any], Form]] = {
    int: Form("int", hex, _from_text(partial(int, base=16))),
    float: Form("float", repr, _from_text(float)),
    complex: Form(
        "complex", lambda value: [value.real, value.imag], _from_numbers(complex, float, 2)
    ),
    str: Form("str", _simplify_string, _from_text(_string)),
    bytes: Form("bytes", _base64, _from_text(_bytes)),
    bytearray: Form("bytearray", _base64, _from_text(lambda text: bytearray(_bytes(text)))),
    tuple: Form("tuple", list, _from_items(tuple)),
    set: Form("set", list, _from_keys(set)),
    frozenset: Form("frozenset", list, _from_keys(frozenset)),
    dict: Form("dict", _pairs, _read_dict),
    **({} if FROZENDICT is None else {FROZENDICT: _FROZENDICT_FORM}),
    OrderedDict: Form("OrderedDict", _pairs, _from_pairs(OrderedDict)),
    Counter: Form("Counter", _pairs, _from_pairs(Counter)),
    defaultdict: Form("defaultdict", _simplify_defaultdict, _read_defaultdict),
    deque: Form("deque", lambda value: [list(value), value.maxlen], _read_deque),
    range: Form(
        "range", lambda value: [value.start, value.stop, value.step], _from_numbers(range, int, 3)
    ),
    datetime: Form("datetime", simplify_clock, partial(_read_clock, datetime)),
    time: Form("time", simplify_clock, partial(_read_clock, time)),
    date: Form("date", date.isoformat, _from_text(date.fromisoformat)),
    timedelta: Form(
        "timedelta",
        lambda value: [value.days, value.seconds, value.microseconds],
        _from_numbers(timedelta, int, 3),
    ),
    timezone: Form("timezone", lambda value: list(value.__getinitargs__()), _read_timezone),
    ZoneInfo: Form("ZoneInfo", lambda value: value.key, _from_text(_zone)),
    # Normalize the exponent letter, which depends on the thread's decimal context.
    Decimal: Form("Decimal", lambda value: str(value).replace("e", "E"), _from_text(Decimal)),
    Fraction: Form(
        "Fraction",
        lambda value: [value.numerator, value.denominator],
        _from_numbers(Fraction, int, 2),
    ),
    type(Path()): Form("Path", str, _from_text(Path)),
    UUID: Form("UUID", str, _from_text(UUID)),
    **{cls: Form(cls.__name__, str, _from_text(cls)) for cls in WRITTEN_AS_TEXT},
    ActorRef: Form("ActorRef", lambda value: value.path, _from_text(ActorRef[Any].at)),
    Succeeded: Form("ok", lambda value: value.value, _around(Succeeded)),
    FailedWith: Form("failed", lambda value: value.error, _around(FailedWith)),
    Died: Form("died", lambda value: value.defect, _around(_died)),
    Interrupted: _constant("interrupted", Interrupted),
    **{cls: Form(cls.__name__, unwrap, _around(cls)) for cls, unwrap in UNWRAP.items()},
    type(Nothing): _constant("Nothing", lambda: Nothing),
    Omitted: Form("omitted", lambda value: list(value.__omission__), _read_omitted),
    OmittedError: Form("OmittedError", str, _from_text(OmittedError)),
    # Stored for a field that has no value.
    type(dataclasses.MISSING): _constant("unset", lambda: dataclasses.MISSING),
}

# `msgspec.UNSET` is not in `FORMS`, because msgspec is optional and we cannot import its type.
_MSGSPEC_UNSET: Final = _constant("UNSET", lambda: sys.modules["msgspec"].UNSET)

FORMS_BY_KEY: Final = {
    f"${form.tag}": form
    for form in (*FORMS.values(), _MSGSPEC_UNSET, _FROZENDICT_FORM, SENTINEL_FORM)
}


def form_of(cls: type[Any]) -> Form | None:
    """Return the encoding for *cls*, or None. Subclasses do not inherit an encoding."""
    form = FORMS.get(cls)
    if form is None and cls.__name__ == "UnsetType" and cls.__module__ == "msgspec":
        return _MSGSPEC_UNSET
    return form
