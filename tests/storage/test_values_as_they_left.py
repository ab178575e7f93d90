"""Stored values that are equal to the original, but would differ from it in another way."""

import dataclasses
import threading
from dataclasses import dataclass
from datetime import datetime, time
from enum import Enum, Flag, IntEnum, IntFlag, StrEnum

import attrs
import msgspec
import pydantic
import pytest

from effactor.errors import Undecodable, Unencodable
from effactor_interpreters.storage.values import Values, shown

HERE = __name__


def arrived(value):
    return Values().loads(Values().dumps(value))


# ---------------------------------------------------------------- members from `_missing_`


def new_member(cls, base, name, value):
    member = object.__new__(cls) if base is object else base.__new__(cls, value)
    member._name_ = name
    member._value_ = value
    return member


class Decline(IntEnum):
    OTHER = 0

    @classmethod
    def _missing_(cls, code):
        return new_member(cls, int, "OTHER", code)


class Country(StrEnum):
    DE = "de"

    @classmethod
    def _missing_(cls, code):
        return new_member(cls, str, f"UNKNOWN_{code}", code)


class Remembered(Enum):
    OTHER = 0

    @classmethod
    def _missing_(cls, code):
        return cls._value2member_map_.setdefault(code, new_member(cls, object, "OTHER", code))


class Forgotten(Enum):
    OTHER = 0

    @classmethod
    def _missing_(cls, code):
        return new_member(cls, object, "OTHER", code)


class Option(Flag):
    NONE = 0
    GIFT = 1

    @classmethod
    def _missing_(cls, bits):
        return cls._value2member_map_.setdefault(bits, new_member(cls, object, "GIFT", bits))


class Mode(IntFlag):
    READ = 1
    WRITE = 2


class NewDecline(IntEnum):
    OTHER = 0
    NOT_PERMITTED = 57


@pytest.mark.parametrize(
    "member", [Decline(57), Country("fr"), Remembered((1, 2)), Option(9), Mode(11), Mode(8)]
)
def test_a_member_that_its_enum_does_not_list_arrives_as_it_left(member):
    [first, second] = arrived([member, member])
    assert first == member
    assert repr(second) == repr(member)


def test_an_unlisted_member_does_not_change_the_member_of_its_name():
    assert arrived([Decline(57), Decline.OTHER, Decline(58)]) == [57, 0, 58]


def test_an_unlisted_member_that_equals_no_other_is_refused():
    with pytest.raises(Unencodable, match=r"code.*Forgotten does not list .* use the value"):
        Values().dumps({"code": Forgotten(57)}, labels={"['code']": "code"})


def test_an_unlisted_member_is_read_by_its_value():
    text = Values().dumps(Decline(57))
    assert text == f'{{"$unlisted {HERE}/Decline":["OTHER",57]}}'
    assert shown(text) == "Decline(57)"
    assert Values({f"{HERE}.Decline": NewDecline}).loads(text) is NewDecline.NOT_PERMITTED
    with pytest.raises(Undecodable, match="keep its _missing_"):
        Values({f"{HERE}.Decline": NewDecline}).loads(text.replace("57", "58"))


def test_an_unlisted_member_with_a_further_attribute_is_refused():
    member = Decline(57)
    member.bank = "north"
    with pytest.raises(Unencodable, match="does not list this member"):
        Values().dumps(member)


def test_an_unlisted_member_calls_no_class_but_an_enum():
    with pytest.raises(Undecodable, match="no longer an enum"):
        Values().loads('{"$unlisted pathlib/Path":["A","a"]}')


# ---------------------------------------------------------------- `__getstate__`


def without_cache(self):
    return {name: content for name, content in vars(self).items() if name != "_cache"}


@dataclass
class Shelf:
    label: str
    __getstate__ = without_cache


class Sku(str):  # noqa: SLOT000 - it needs attributes
    __getstate__ = without_cache


@attrs.define(slots=False)
class Bin:
    label: str
    __getstate__ = without_cache


@dataclass
class Slotted:
    __slots__ = ("_cache", "label", "note")
    label: str

    def __getstate__(self):
        return None, {"label": self.label, "note": self.note}


class Rack(pydantic.BaseModel):
    label: str

    def __getstate__(self):
        return super().__getstate__() | {"__dict__": without_cache(self)}


def with_attributes(value, **attributes):
    for name, content in attributes.items():
        object.__setattr__(value, name, content)
    return value


@pytest.mark.parametrize("value", [Shelf("a"), Sku("a"), Bin("a"), Slotted("a"), Rack(label="a")])
def test_only_the_attributes_that_getstate_leaves_out_are_left_out(value):
    copy = arrived(with_attributes(value, _cache=threading.Lock(), note="kept"))
    assert not hasattr(copy, "_cache")
    assert copy.note == "kept"


@dataclass
class Secretive:
    label: str

    def __getstate__(self):
        return None


def test_a_field_is_stored_although_getstate_leaves_it_out():
    assert vars(arrived(with_attributes(Secretive("a"), note=1))) == {"label": "a"}


@dataclass
class Resetting:
    def __getstate__(self):
        return vars(self) | {"_cache": None}


def test_an_attribute_is_stored_as_getstate_resets_it():
    assert arrived(with_attributes(Resetting(), _cache=5))._cache is None


@dataclass
class Unpicklable:
    def __getstate__(self):
        raise TypeError("do not pickle me")


@dataclass(frozen=True, slots=True)
class Frozen:
    pass


class WithDict(Frozen):
    pass


@pytest.mark.parametrize("value", [Unpicklable(), WithDict()])
def test_a_getstate_that_raises_or_was_generated_leaves_nothing_out(value):
    assert arrived(with_attributes(value, note=1)).note == 1


@dataclass
class Rebuilding:
    label: str
    __getstate__ = without_cache

    def __setstate__(self, state):
        vars(self).update(state, _cache=self.new_cache())

    def new_cache(self):
        return {}


def test_an_attribute_that_setstate_rebuilds_arrives_without_a_call_by_the_reader(monkeypatch):
    value = with_attributes(Rebuilding("a"), _cache={"stale": 1})
    text = Values().dumps(value)
    assert value._cache == {"stale": 1}
    monkeypatch.setattr(Rebuilding, "__setstate__", lambda *_: pytest.fail("it was called"))
    monkeypatch.setattr(Rebuilding, "__reduce__", lambda *_: pytest.fail("it was called"))
    assert Values().loads(text)._cache == {}


class Locking(Rebuilding):
    def new_cache(self):
        return threading.Lock()


class Hashing(Rebuilding):
    def new_cache(self):
        return hash(self.label) | 1 << 40

    def __hash__(self):
        return self._cache


@pytest.mark.parametrize(
    ("cls", "reason"), [(Locking, "_cache .*cannot be stored"), (Hashing, "its hash in _cache")]
)
def test_what_only_setstate_could_give_to_the_reader_is_refused(cls, reason):
    value = cls("a")
    value._cache = value.new_cache()
    with pytest.raises(Unencodable, match=reason):
        Values().dumps(value)


# ---------------------------------------------------------------- others


def parsed(cls, text):
    return pydantic.TypeAdapter(cls).validate_python(text)


@pytest.mark.parametrize(
    ("value", "stored", "digest"),
    [
        (
            parsed(datetime, "2027-07-01T10:00+02:00"),
            "2027-07-01 10:00:00+02:00",
            "8c483dda1bce4e6d",
        ),
        (parsed(datetime, "2027-07-01T10:00Z"), "2027-07-01 10:00:00+00:00", "41da54efecbec5cc"),
        (parsed(time, "10:00-03:30"), "T10:00:00-03:30", "b9db087e6887ab47"),
        (parsed(time, "10:00Z").replace(fold=1), "T10:00:00", "c8c0fcb63e8d8785"),
    ],
)
def test_a_time_keeps_the_zone_that_pydantic_gave_it(value, stored, digest):
    assert repr(arrived(value)) == repr(value)
    assert f'"{stored}"' in Values().dumps(value)
    assert Values().digest(value) == digest  # that of format 7


class Price(msgspec.Struct, omit_defaults=True):
    currency: str = "in euros"
    discount: float = 0.0


@pytest.mark.parametrize("sent", [b"{}", b'{"currency":"in euros"}', b'{"discount":0.0}'])
def test_a_struct_omits_the_same_defaults_as_before(sent):
    price = msgspec.json.decode(sent, type=Price)
    assert msgspec.json.encode(arrived(price)) == sent


def test_a_field_that_would_arrive_unset_is_refused():
    with pytest.raises(Unencodable, match=r"label.*dataclasses\.MISSING .* use None"):
        Values().dumps(Shelf(dataclasses.MISSING))
