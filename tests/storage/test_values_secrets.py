"""No text has a hidden field, or more of a shared object than its name."""

import asyncio
import re
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any, override

import attrs
import pydantic
import pytest

from effactor._internal.quoting import error_text, quoted
from effactor.errors import Undecodable, Unencodable
from effactor.programs import Died
from effactor_interpreters.storage.values import Values, shown

SECRET = "hunter2"  # noqa: S105


@dataclass
class Login:
    user: object
    password: Any = field(repr=False)


@attrs.define
class Attrs:
    password: str = attrs.field(repr=False)


class Model(pydantic.BaseModel):
    password: str = pydantic.Field(repr=False)


@dataclass(repr=False)
class Masked:
    password: Any

    @override
    def __repr__(self) -> str:
        return "Masked(***)"


class Password(str):
    __slots__ = ()

    @override
    def __repr__(self) -> str:
        return "***"


@dataclass
class Denied(Exception):
    user: str
    password: str = field(repr=False)


HIDING = [
    *(Login("ada", SECRET), Attrs(SECRET), Model(password=SECRET), Masked(SECRET)),
    *(Password(SECRET), Denied("ada", SECRET), pydantic.SecretStr(SECRET)),
    pydantic.PostgresDsn(f"postgres://ada:{SECRET}@host/db"),
]


@pytest.mark.parametrize("value", HIDING, ids=lambda value: type(value).__name__)
def test_a_hidden_field_is_stored_but_in_no_text(value: object) -> None:
    text = Values().dumps([value])
    assert Values().loads(text) == [value]
    assert SECRET not in shown(text)
    for damaged in (text[:-2], text.replace(":", ":Gone", 1)):
        with pytest.raises(Undecodable) as caught:
            Values().loads(damaged)
        assert SECRET not in f"{caught.value} {caught.value!r} {caught.value.__context__}"


def test_the_text_of_an_exception_lacks_its_hidden_field() -> None:
    assert error_text(Denied("ada", SECRET)) == "Denied(user='ada')"


def test_the_arguments_of_a_partial_are_not_quoted() -> None:
    assert quoted([partial(print, SECRET, sep=SECRET)]) == (
        "[functools.partial(<built-in function print>, ...)]"
    )


def test_what_is_not_hidden_is_shown() -> None:
    text = Values().dumps([Login("ada", SECRET), Masked(SECRET)])
    assert shown(text) == "[Login(user='ada', password=<hidden>), Masked(***)]"


def test_a_hidden_field_that_cannot_be_read_is_not_quoted() -> None:
    text = Values().dumps(Login("ada", b"")).replace('"$bytes":""', f'"$date":"{SECRET}"')
    with pytest.raises(Undecodable, match="password: ValueError") as caught:
        Values().loads(text)
    assert SECRET not in str(caught.value)


@pytest.mark.parametrize("make", [partial(Login, "ada"), Masked])
def test_a_hidden_field_that_cannot_be_stored_is_not_quoted(make: Callable[[Any], object]) -> None:
    value = make({SECRET: SimpleNamespace(password=SECRET)})
    with pytest.raises(Unencodable, match="password is <hidden>: the type SimpleN") as caught:
        Values().dumps(value)
    assert SECRET not in str(caught.value)


@dataclass
class Gateway:
    key: str

    def charge(self) -> None:
        pass


GATEWAY = Gateway(SECRET)
TOKEN = f"token-{SECRET}"
SHARING = Values().with_shared({"gateway": GATEWAY, "token": TOKEN, "retries": 3})

HOLDERS: dict[str, object] = {
    "itself": GATEWAY,
    "containers": {"a": [(GATEWAY,)]},
    "dataclass": Login(GATEWAY, ""),
    "method": GATEWAY.charge,
    "partial": partial(GATEWAY.charge),
    "own repr": SimpleNamespace(gateway=GATEWAY),
    "exception": ValueError("down", GATEWAY),
    "own text": KeyError(GATEWAY),
    "formatted": RuntimeError(f"{GATEWAY} is down"),
}


@pytest.mark.parametrize("holder", HOLDERS)
def test_a_shared_object_is_quoted_by_its_name(holder: str) -> None:
    with SHARING.naming_shared():
        texts = [quoted(HOLDERS[holder]), error_text(HOLDERS[holder])]
    for text in texts:
        assert "<gateway>" in text
        assert SECRET not in text


@pytest.mark.parametrize("holder", HOLDERS)
def test_only_the_name_of_a_shared_object_is_stored_with_an_exception(holder: str) -> None:
    assert SECRET not in SHARING.dumps_exit(Died(ValueError(HOLDERS[holder])))


@pytest.mark.search
def test_the_text_of_an_exception_lacks_the_str_of_a_shared_object() -> None:
    class Local(OSError):
        pass

    directory = Path(SECRET)
    assert SECRET not in Values(shared={"directory": directory}).dumps(Local(directory))


@pytest.mark.parametrize("refuse", [SHARING.dumps, SHARING.strict_digest])
def test_a_refusal_has_only_the_name_of_a_shared_object(refuse: Callable[[object], str]) -> None:
    with pytest.raises(Unencodable) as caught:
        refuse([SimpleNamespace(gateway=GATEWAY), threading.Lock()])
    assert "<gateway>" in repr(caught.value.message)
    assert SECRET not in f"{caught.value} {caught.value!r}"


def test_a_shared_string_is_stored_as_its_name_and_a_number_as_itself() -> None:
    text = SHARING.dumps({TOKEN: [TOKEN, 3]})
    assert shown(text) == "{<token>: [<token>, 3]}"
    assert SHARING.loads(text) == {TOKEN: [TOKEN, 3]}


class Plan(pydantic.BaseModel):
    gateway: Gateway | None = None
    # Only pydantic can store a pattern.
    route: tuple[Gateway, re.Pattern[str]] | None = None


def test_a_model_has_the_name_of_a_shared_object() -> None:
    assert SHARING.loads(SHARING.dumps(Plan(gateway=GATEWAY))).gateway is GATEWAY


def test_pydantic_does_not_serialize_a_shared_object() -> None:
    with pytest.raises(Unencodable, match="the type Pattern cannot be stored"):
        SHARING.dumps(Plan(route=(GATEWAY, re.compile("a"))))


async def test_a_task_inherits_the_names() -> None:
    async def describe() -> str:
        return quoted(GATEWAY)

    with SHARING.naming_shared():
        task = asyncio.create_task(describe())
    assert await task == "<gateway>"
