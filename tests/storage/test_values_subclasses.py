"""A subclass of a builtin type is stored by the methods of that type, not by its overrides."""

from collections.abc import Iterator
from typing import override

import pytest

from effactor_interpreters.storage.values import Values


class Masked(str):
    __slots__ = ()

    @override
    def __str__(self) -> str:
        return "***"


class Rounded(int):
    @override
    def __int__(self) -> int:
        return 0


class Filtered(list[int]):
    @override
    def __iter__(self) -> Iterator[int]:
        return iter([])


@pytest.mark.parametrize(
    "value", [Masked("text"), Rounded(7), Filtered([1])], ids=["str", "int", "list"]
)
def test_an_overridden_method_does_not_change_what_is_stored(value: object) -> None:
    values = Values()
    assert values.loads(values.dumps(value)) == value
