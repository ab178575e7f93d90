"""Find unequal values of a generated type that have the same digest."""

import copy
import dataclasses
from collections.abc import Mapping
from enum import Enum
from itertools import combinations

import attrs
import pydantic
from arrivals.oracle import parts_of
from arrivals.routes import Fault

from effactor._steps.work import KeyedWork
from effactor_interpreters.storage.values import Values


def is_sentinel(value):
    return type(value).__name__ == "sentinel"


def is_unlisted(value):
    return isinstance(value, Enum) and "_missing_" in vars(type(value))


def have_other_private_attributes(first, second):
    is_model = isinstance(first, pydantic.BaseModel)
    return is_model and first.__pydantic_private__ != second.__pydantic_private__


def are_twins(first, second):
    """Return whether they are two sentinels with one name, or two members with one value."""
    if is_sentinel(first):
        return first.__name__ == second.__name__
    return is_unlisted(first) and first.value == second.value


def compared_parts_of(value):
    if isinstance(value, Mapping):
        return list(value.items())
    if dataclasses.is_dataclass(value):
        return [getattr(value, field.name) for field in dataclasses.fields(value) if field.compare]
    if attrs.has(type(value)):
        return [getattr(value, field.name) for field in attrs.fields(type(value)) if field.eq]
    return parts_of(value)


def differ_only_in(is_excused, first, second):
    """Return whether the values are equal, but for pairs of parts for which *is_excused* holds."""
    if first == second:
        return True
    # The type arguments of a model take no part in equality.
    if type(first).__name__.partition("[")[0] != type(second).__name__.partition("[")[0]:
        return False
    firsts = compared_parts_of(first)
    seconds = compared_parts_of(second)
    if firsts == seconds:  # they have no parts, or differ in something else
        return is_excused(first, second)
    if len(firsts) != len(seconds):
        return False
    if isinstance(first, Mapping | set | frozenset):
        return all(any(differ_only_in(is_excused, a, b) for b in seconds) for a in firsts)
    return all(differ_only_in(is_excused, *pair) for pair in zip(firsts, seconds, strict=True))


def is_excused_in_checkpoints(first, second):
    return have_other_private_attributes(first, second) or are_twins(first, second)


def is_excused_elsewhere(first, second):
    """These are the exceptions under "Limits" in docs/storage/values.md."""
    return have_other_private_attributes(first, second) or is_sentinel(first) or is_unlisted(first)


def collisions_in(sample):
    """List the faults among the `OTHERS` of a sample."""
    values = Values()
    work = KeyedWork("key", values.key_digest, None)
    # An object that is compared by identity does not even equal its own copy.
    compared = [value for value in sample.module.OTHERS if value == copy.deepcopy(value)]
    faults = []
    for name, digest, is_excused in [
        ("digest", values.digest, is_excused_elsewhere),
        ("digest in a checkpoint", work.exact_digest, is_excused_in_checkpoints),
    ]:
        for first, second in combinations(compared, 2):
            if digest(first) == digest(second) and not differ_only_in(is_excused, first, second):
                faults.append(Fault(sample, f"{first!r} and {second!r} have the same {name}"))
    for first, second in combinations(compared, 2):
        # Otherwise one of two calls would be counted, and could take the other's stored number.
        has_same_key = work.digest(first) == work.digest(second)
        if has_same_key and type(work.key_digest(first)) is not type(work.key_digest(second)):
            faults.append(Fault(sample, f"only one of {first!r} and {second!r} is coarse"))
    return faults
