"""Encodes and decodes the members of enums.

A member is stored as its name, and so are combined flags. A member that `_missing_` has made may
have any name, even that of another member. It is stored as `{"$unlisted shop/Code":[name, value]}`,
and reading gives the value to the enum again.
"""

from collections.abc import Callable
from enum import Enum, Flag
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from effactor._internal.quoting import quoted
from effactor_interpreters.storage.values.class_names import UNLISTED, name_from_tag, name_in_tag
from effactor_interpreters.storage.values.refusal import RefusedPart, expect_list

if TYPE_CHECKING:
    from effactor_interpreters.storage.values.reading import ValueReader
    from effactor_interpreters.storage.values.writing import ValueWriter


@lru_cache(maxsize=1024)
def member_writer(cls: Any, key: str) -> Callable[[ValueWriter, Any], object]:
    """Return the function that encodes the members of *cls*, whose stored name is in *key*."""
    found_by_name: dict[str, object] = dict(cls.__members__)

    def write(writer: ValueWriter, member: Enum) -> object:
        name = member_name(member)
        if found_by_name.get(name) is not member:
            if not _is_found_by_name(cls, member, name):
                return _write_unlisted(writer, member, key.removeprefix("$"))
            found_by_name[name] = member
        data = writer.samples[key, name] = {key: writer.write(name)}
        return data

    return write


def _is_found_by_name(cls: Any, member: Enum, name: str) -> bool:
    try:
        return member_of(cls, name) is member
    except RefusedPart, ValueError:
        return False


def _write_unlisted(writer: ValueWriter, member: Enum, class_name: str) -> object:
    cls = type(member)
    data = {f"${UNLISTED}{name_in_tag(class_name)}": writer.write([member._name_, member._value_])}
    try:
        restored = writer.reader.read(data)
    except RefusedPart:
        restored = None
    is_same = type(restored) is cls and restored == member and repr(restored) == repr(member)
    if not is_same or vars(restored) != vars(member):
        raise RefusedPart(
            f"{cls.__name__} does not list this member, and does not return an equal one for its "
            "value; use the value instead, or let _missing_ return one member for each value"
        )
    return data


def read_unlisted(tag: str, content: object, reader: ValueReader) -> object:
    """Decode a member that `_missing_` has made. The enum may have come to list it."""
    cls = reader.vocabulary.classes.find(name_from_tag(tag.removeprefix(UNLISTED)))
    _name, value = reader.for_user_code.read_list(expect_list(content, 2))
    if Enum not in cls.__mro__:
        raise RefusedPart(f"{cls.__name__} is no longer an enum; change it back")
    try:
        return cls(value)
    except Exception:  # omit the original message, which has the value
        raise RefusedPart(f"{cls.__name__} refuses a stored value; keep its _missing_") from None


def member_name(member: Enum) -> str:
    """Return the stored name of an enum member.

    Combined flags look like `A|B`, and a flag without a name is stored as its number.
    """
    return str(member._name_ or member._value_)


def member_of(cls: Any, name: str) -> object:
    """Look up an enum member by the name that `member_name` returned."""
    members = cls.__members__
    if name in members:
        return members[name]
    if not issubclass(cls, Flag) or name.isidentifier():
        raise RefusedPart(f"{cls.__name__} lacks a member; keep it, as an alias", quoted(name))
    bits = 0
    for flag in name.split("|"):
        bits |= members[flag].value if flag in members else int(flag, 0)
    return cls(bits)
