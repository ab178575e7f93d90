"""Wrong arguments of `zip_`, `gather` and the like: each message says what to do instead."""

# What a wrong call returns has no type, and neither has the lambda that makes it.
# pyright: reportUnknownLambdaType=false

from collections.abc import Iterator
from typing import Any

import pytest

from effactor import Do, Program, at_least, gather, program, pure, race, traverse, zip_
from effactor.programs import first_success

# Wrong calls, and the type checkers need not say so again: tests/typing does.
p: Any = pure(1)
zip_any: Any = zip_
gather_any: Any = gather
traverse_any: Any = traverse
race_any: Any = race
first_any: Any = first_success
least_any: Any = at_least


@program
def block() -> Do[int]:
    yield from pure(1)
    return 1


def make(item: int) -> Program[int]:
    return pure(item)


VARIADIC = [("zip_", zip_any), ("race", race_any), ("first_success", first_any)]


@pytest.mark.parametrize(("name", "function"), VARIADIC)
def test_programs_given_one_by_one(name: str, function: Any) -> None:
    for arguments, text in (
        ((), f"{name}: expected at least one program"),
        (
            ([p, p],),
            f"{name}: expected programs as separate arguments, got a collection; write *programs",
        ),
        (((p, p),), f"{name}: expected programs as separate"),
        ((p, 3), f"{name}: programs[1] must be a Program, got 3"),
        ((p, [p]), f"{name}: programs[1] must be a Program, got [Pure(value=1)]"),
        ((p, block), f"{name}: programs[1] must be a Program, got <function block> (call it: "),
    ):
        with pytest.raises(TypeError) as caught:
            function(*arguments)
        assert str(caught.value).startswith(text)


WRONG: list[tuple[Any, type[Exception], str]] = [
    # gather
    (lambda: gather_any(3), TypeError, "gather: programs must be an iterable, got 3"),
    (
        lambda: gather_any(p),
        TypeError,
        "gather: programs must be an iterable, got one Program; write gather([p, q])",
    ),
    (
        lambda: gather_any(p, p),
        TypeError,
        "gather: programs must be an iterable, got one Program; write gather([p, q])",
    ),
    (lambda: gather_any("ab"), TypeError, "gather: programs[0] must be a Program, got <str>"),
    (
        lambda: gather_any([p, None]),
        TypeError,
        "gather: programs[1] must be a Program, got None",
    ),
    (
        lambda: gather_any([block]),
        TypeError,
        "gather: programs[0] must be a Program, got <function block>",
    ),
    (
        lambda: gather_any([p], 0),
        ValueError,
        "gather: concurrency must be a whole number >= 1, got 0",
    ),
    (
        lambda: gather_any([p], -2),
        ValueError,
        "gather: concurrency must be a whole number >= 1, got -2",
    ),
    (
        lambda: gather_any([p], 2.0),
        TypeError,
        "gather: concurrency must be a whole number >= 1, got 2.0",
    ),
    (
        lambda: gather_any([p], True),
        TypeError,
        "gather: concurrency must be a whole number >= 1, got True",
    ),
    (
        lambda: gather_any([p], mode="all"),
        ValueError,
        'gather: mode must be "fail_fast" or "collect", got \'all\'',
    ),
    (
        lambda: gather_any([p], mode=["collect"]),
        ValueError,
        'gather: mode must be "fail_fast" or "collect", got [\'collect\']',
    ),
    # traverse
    (lambda: traverse_any(3, make), TypeError, "traverse: items must be an iterable, got 3"),
    (
        lambda: traverse_any(make, [1]),
        TypeError,
        "traverse: items must be an iterable, got <function make>",
    ),
    (
        lambda: traverse_any([1], p),
        TypeError,
        "traverse: function must be a function that returns a program for an item, got Pure(",
    ),
    (
        lambda: traverse_any([1], make, "3"),
        TypeError,
        "traverse: concurrency must be a whole number >= 1, got '3'",
    ),
    (
        lambda: traverse_any([1], make, mode=None),
        ValueError,
        'traverse: mode must be "fail_fast" or "collect", got None',
    ),
    # at_least
    (
        lambda: least_any(p, p),
        TypeError,
        (
            "at_least: min_success must be a whole number from 1 to 1, got Pure(value=1); "
            "write at_least"
        ),
    ),
    (
        lambda: least_any(True, p),
        TypeError,
        "at_least: min_success must be a whole number from 1 to 1, got True",
    ),
    (lambda: least_any(1), TypeError, "at_least: expected at least one program"),
    (lambda: least_any(1, [p]), TypeError, "at_least: expected programs as separate"),
    (lambda: least_any(1, p, 2), TypeError, "at_least: programs[1] must be a Program, got 2"),
    (
        lambda: least_any(0, p),
        ValueError,
        "at_least: min_success must be a whole number from 1 to 1, got 0",
    ),
    (
        lambda: least_any(3, p, p),
        ValueError,
        "at_least: min_success must be a whole number from 1 to 2, got 3",
    ),
    # time
    (
        lambda: p.timeout("1"),
        TypeError,
        "timeout: seconds must be a number of seconds or a timedelta, got '1'",
    ),
    (
        lambda: p.timeout(True),
        TypeError,
        "timeout: seconds must be a number of seconds or a timedelta, got True",
    ),
    (
        lambda: p.timeout(None),
        TypeError,
        "timeout: seconds must be a number of seconds or a timedelta, got None",
    ),
    (
        lambda: p.timeout(float("inf")),
        ValueError,
        "timeout: seconds must be a finite number of seconds, got inf",
    ),
]


@pytest.mark.parametrize(("call", "kind", "text"), WRONG, ids=range(len(WRONG)))
def test_each_message_names_function_argument_and_value(
    call: Any, kind: type[Exception], text: str
) -> None:
    with pytest.raises(kind) as caught:
        call()
    assert str(caught.value).startswith(text)


def test_what_an_iterator_raises_itself_is_not_hidden() -> None:
    def items() -> Iterator[Any]:
        yield p
        raise TypeError("the iterator's own")

    with pytest.raises(TypeError, match=r"^the iterator's own$"):
        gather(items())  # type: ignore[unused-awaitable]
    with pytest.raises(TypeError, match=r"^the iterator's own$"):
        traverse(items(), make)  # type: ignore[unused-awaitable]


def test_an_iterator_is_read_once_and_at_once() -> None:
    programs = iter([pure(1), pure(2)])
    value = gather(programs)
    assert list(programs) == []
    assert value == gather([pure(1), pure(2)])
