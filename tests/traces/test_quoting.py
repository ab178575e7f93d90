"""What errors, log lines and reports quote: short, without secrets, whatever a repr does."""

from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import attrs
import pytest
from common import Point
from pydantic import BaseModel, Field

from effactor import free_sleep
from effactor._internal.canonical import canonical
from effactor._internal.quoting import error_text, quoted, text_of
from effactor.interpreters import dry_run, simulate
from effactor.programs._names import brief


@dataclass
class Login:
    user: object
    card: str = field(default="4000", repr=False)


@attrs.define
class Attrs:
    user: str
    card: str = attrs.field(default="4000", repr=False)


@attrs.define
class Masked:
    card: str = attrs.field(default="4000", repr=lambda _: "***")


class Model(BaseModel):
    user: str
    card: str = Field(default="4000", repr=False)


@dataclass(repr=False)
class Own:
    card: str = "4000"

    def __repr__(self) -> str:
        return "Own(***)"


@dataclass(repr=False)
class Silent:
    card: str = "4000"


@dataclass(repr=False)
class Heir(Login):
    """Its repr is that of its base, which knows nothing of its own fields."""

    pin: str = "4000"


class Texts(list[str]):
    """Has the repr of a list."""


class Raises:
    """Its repr raises what a repr of a proxy may raise."""

    def __init__(self, error: BaseException) -> None:
        self.error = error

    def __repr__(self) -> str:
        raise self.error


class Counted:
    """Counts how often it is written out."""

    written = 0

    def __repr__(self) -> str:
        Counted.written += 1
        return "Counted"


@pytest.mark.parametrize(
    "value",
    [
        *(None, True, 1, 1.5, "a\n'", b"\xff", bytearray(b"x"), len, int, ...),
        *([], (), {}, set[int](), frozenset[int](), [1, "a"], (1,), (1, 2), {1: "a"}, {1}),
        *(frozenset({1}), deque([1]), Counter("aab"), Point(1, 2), Login(["me"]), Attrs("me")),
        *(Masked(), Model(user="me"), Own(), Heir("me"), ValueError("x"), ValueError("x", 1)),
        [{"a": (Login("me"), [ValueError()])}],
    ],
    ids=repr,
)
def test_what_is_short_is_quoted_as_its_repr(value: object) -> None:
    assert quoted(value) == repr(value)


def test_a_value_without_a_repr_of_its_own_has_no_address() -> None:
    assert quoted([Silent()]) == f"[<{__name__}.Silent object>]"


def test_a_container_of_another_class_says_which() -> None:
    assert quoted(Texts(["a"])) == "Texts(['a'])"
    assert quoted(OrderedDict(a=1)) == "OrderedDict({'a': 1})"
    assert quoted(defaultdict(int, a=1)) == "defaultdict({'a': 1})"


@pytest.mark.parametrize(
    "value",
    [Login("me"), Attrs("me"), Masked(), Model(user="me"), Own(), Silent(), Heir("me")],
    ids=lambda value: type(value).__name__,
)
def test_what_a_class_hides_stands_in_no_text(value: Any) -> None:
    for text in (quoted(value), quoted([value]), brief(value), error_text(ValueError(value))):
        assert "4000" not in text


@pytest.mark.parametrize("interpret", [dry_run, lambda program: simulate(program).trace])
def test_a_label_stays_text_in_the_first_line_of_a_trace(interpret: Any) -> None:
    text = str(interpret(free_sleep(1).named("order of \x1b[2Jeve\nreturns")))
    assert "\x1b" not in text
    assert text.startswith("/order of  [2Jeve returns#1\n")


def test_a_fingerprint_tells_hidden_values_apart() -> None:
    one, again, other = (canonical(Login("me", card)) for card in ("4000", "4000", "5000"))
    assert one == again != other
    assert "4000" not in one


def a_ring() -> Any:
    ring = Login(None)
    ring.user = ring
    return ring


@pytest.mark.parametrize(
    ("value", "beginning"),
    [
        (bytes(1_000_000), r"b'\x00\x00"),
        ("x" * 1_000_000, "'xxx"),
        (Login("x" * 1_000_000), "Login(user='xxx"),
        ([["x" * 1_000] * 1_000] * 1_000, "[['xxx"),
        (ValueError("x" * 1_000_000), "ValueError('xxx"),
        (a_ring(), "Login(user=Login(user=Login("),
    ],
    ids=lambda value: str(value)[:20] if isinstance(value, str) else type(value).__name__,
)
def test_what_is_long_is_cut(value: object, beginning: str) -> None:
    text = quoted(value, 100)
    assert len(text) == 100
    assert text.startswith(beginning)
    assert text.endswith("...")


KINDS: list[Any] = [list, tuple, deque, dict.fromkeys]


@pytest.mark.parametrize("kind", KINDS)
def test_only_the_beginning_of_a_container_is_written_out(kind: Any) -> None:
    Counted.written = 0
    items = kind([Counted() for _ in range(10_000)])
    assert "..." in quoted({"items": items})
    assert 0 < Counted.written <= 20


def test_a_number_too_large_for_python_to_write_has_a_text() -> None:
    assert quoted([10**5_000]) == "[<int of 16610 bits>]"


@pytest.mark.parametrize("error", [RuntimeError(), SystemExit(), RecursionError()])
def test_a_repr_that_raises_hides_nothing_else(error: BaseException) -> None:
    assert quoted([1, Login(Raises(error))]) == "[1, Login(user=<Raises>)]"
    assert brief(Login(Raises(error))) == "Login(<Raises>)"


def test_an_interrupt_by_the_keyboard_is_for_the_process() -> None:
    with pytest.raises(KeyboardInterrupt):
        quoted(Raises(KeyboardInterrupt()))


class Odd(Exception):
    def __str__(self) -> str:
        raise RuntimeError


@pytest.mark.parametrize(
    ("error", "text"),
    [
        (ValueError("no\nitem"), "ValueError: no item"),
        (ValueError(), "ValueError"),
        (ValueError("a", 1), "ValueError: ('a', 1)"),
        (ValueError(Login("me")), "ValueError: Login(user='me')"),
        (KeyError("a"), "KeyError: 'a'"),
        (OSError(2, "no file"), "FileNotFoundError: [Errno 2] no file"),
        (Odd(), "Odd: <Odd>"),
        ("sold out", "str: sold out"),
        (Login("me"), "Login: Login(user='me')"),
    ],
)
def test_an_error_is_written_as_in_a_traceback(error: object, text: str) -> None:
    assert error_text(error) == text


@dataclass
class Client:
    key: str

    def send(self) -> None: ...


class CallableClient(Client):
    def __call__(self) -> None: ...


WITH_KEY = partial(print, "key-4000")


@pytest.mark.parametrize(
    "argument",
    [
        [1, [WITH_KEY]],
        {"a": WITH_KEY},
        {WITH_KEY: 1},
        {WITH_KEY},
        Login(WITH_KEY),
        [OSError(WITH_KEY)],
        [Client("key-4000").send],
        [CallableClient("key-4000")],
    ],
)
def test_an_error_hides_the_settings_of_a_callable_inside_its_argument(argument: object) -> None:
    assert "4000" not in text_of(ValueError(argument))


def test_a_text_that_only_looks_like_a_callable_does_not_change_an_error() -> None:
    error = ValueError(["write retry(...)"])
    assert text_of(error) == str(error)


def test_an_argument_that_contains_itself_has_no_settings() -> None:
    login = Login(None)
    login.user = login
    assert text_of(ValueError(login)) == str(login)
