"""Compare a value that has arrived with the copy that `copy.deepcopy` makes."""

import copy
import dataclasses
import re
import warnings
from collections import deque
from collections.abc import Mapping
from datetime import datetime, time, timedelta, timezone
from enum import Enum

import attrs
import msgspec
import pydantic


def parts_of(value):
    if isinstance(value, Mapping):
        return [part for entry in value.items() for part in entry]
    if isinstance(value, list | tuple | set | frozenset | deque):
        return list(value)
    if isinstance(value, pydantic.BaseModel):
        names = [*type(value).model_fields, *(value.model_extra or ())]
    elif dataclasses.is_dataclass(value):
        names = [field.name for field in dataclasses.fields(value)]
    elif attrs.has(type(value)):
        names = [field.name for field in attrs.fields(type(value))]
    else:
        names = getattr(value, "__struct_fields__", ())
    return [getattr(value, name, "(no such attribute)") for name in names]


def views_of(value):
    """Name the functions that show what a program can see of a value, besides its parts."""
    views = {"repr": repr}
    if isinstance(value, datetime | time):
        views["zone and fold"] = lambda moment: (moment.tzinfo, moment.utcoffset(), moment.fold)
    if isinstance(value, Enum):
        views["name and value"] = lambda member: (member.name, member.value)
    if isinstance(value, pydantic.SecretStr):
        views["secret"] = pydantic.SecretStr.get_secret_value
    if isinstance(value, pydantic.BaseModel):
        views["fields set"] = lambda model: sorted(model.model_fields_set)
        views["model_dump"] = lambda model: model.model_dump()
        views["exclude_unset"] = lambda model: model.model_dump(exclude_unset=True)
        views["model_dump_json"] = lambda model: model.model_dump_json(by_alias=True)
    if isinstance(value, msgspec.Struct):
        views["to_builtins"] = msgspec.to_builtins
    if hasattr(value, "to_dict"):
        views["to_dict"] = lambda value: value.to_dict()
    if type(value).__hash__ not in (None, object.__hash__) and hashes_by_value(value):
        views["hash"] = hash
    return views


def hashes_by_value(value):
    return shown(hash, value) == shown(hash, copy.deepcopy(value))


def shown(view, value):
    try:
        with warnings.catch_warnings(action="ignore"):
            return re.sub(r" at 0x\w+", "", repr(view(value)))
    except Exception as error:
        return f"raises {type(error).__name__}"


def with_plain_offsets(text):
    """Write pydantic's class for a fixed offset as the class of the standard library."""
    return re.sub(
        r"TzInfo\((-?\d+)\)", lambda zone: repr(timezone(timedelta(seconds=int(zone[1])))), text
    )


def difference(expected, arrived, *, is_plain_json):
    """Describe the innermost difference between two values. Return "" if there is none."""
    if type(expected) is not type(arrived):
        return f"class: {type(expected).__name__} arrives as {type(arrived).__name__}"
    for pair in zip(parts_of(expected), parts_of(arrived), strict=False):
        if found := difference(*pair, is_plain_json=is_plain_json):
            return found
    for name, view in views_of(expected).items():
        texts = [shown(view, expected), shown(view, arrived)]
        if is_plain_json:  # there the decoder chooses the class of a fixed offset
            texts = [with_plain_offsets(text) for text in texts]
        if texts[0] != texts[1]:
            return f"{name}: {texts[0]} arrives as {texts[1]}"
    if isinstance(expected, Mapping) and not all(copy.deepcopy(key) in arrived for key in arrived):
        return f"keys: {arrived!r} does not find its keys"
    return ""
