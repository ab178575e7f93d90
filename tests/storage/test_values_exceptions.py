"""A stored exception keeps its class, and a part that was not stored cannot be used by mistake."""

import copy
import json
import operator
import pickle
import sqlite3
import struct
import subprocess
import threading
from collections.abc import Callable
from typing import Any, override

import asyncpg  # type: ignore[import-untyped]  # pyright: ignore[reportMissingTypeStubs]
import httpx
import pydantic
import pytest
from pydantic_core import PydanticCustomError, PydanticSerializationError

from effactor import errors
from effactor._internal.exception_parts import put_together, take_apart
from effactor._internal.quoting import error_text, text_for_report
from effactor.errors import NotStored
from effactor.programs import Died, FailedWith
from effactor_interpreters.storage.values import Values, shown

VALUES = Values()


class Declined(Exception):
    pass


class Odd(Exception):
    __slots__ = ("code",)

    def __init__(self, *, code: int, source: Any = None) -> None:
        super().__init__(f"code {code}")
        self.code = code
        self.source = source


class Wordy(Exception):
    subclasses = 0

    def __init_subclass__(cls) -> None:
        Wordy.subclasses += 1

    def __init__(self, source: Any) -> None:
        super().__init__()
        self.source = source

    @override
    def __str__(self) -> str:
        return f"locked: {self.source.locked()}"


Renamed = type("NameThatNoVariableHas", (Declined,), {"__module__": "generated"})


def round_trip(value: object) -> Any:
    return VALUES.loads(VALUES.dumps(value))


@pytest.mark.parametrize(
    "error",
    [
        Odd(code=4),
        Renamed("no"),
        KeyError("a\ud800"),
        OSError("plain"),
        FileNotFoundError(2, "No such file", "a.txt"),
        UnicodeDecodeError("utf-8", b"\xff", 0, 1, "bad"),
        json.JSONDecodeError("bad", "{", 1),
        PydanticSerializationError("no JSON"),
        struct.error("short"),
        sqlite3.IntegrityError("twice"),
        asyncpg.UniqueViolationError("twice"),
        subprocess.CalledProcessError(1, ["ls"]),
        ExceptionGroup("two", [Declined(1), ExceptionGroup("one", [Odd(code=1)])]),
        errors.AskTimeout("/a", (1, 2), 2.0),
        errors.ActorStopped("/a", 1, "stopped", delivered=True),
        errors.BranchesFailed(1, 2, ("no", 3)),
    ],
    ids=lambda error: type(error).__name__,
)
def test_an_exception_keeps_its_class_text_and_attributes(error: Exception) -> None:
    error.add_note("a note")
    restored = round_trip(error)
    assert type(restored) is type(error)
    assert str(restored) == str(error)
    assert vars(restored) == vars(error)
    for name in ("args", "code", "errno", "filename", "exceptions"):
        assert repr(getattr(restored, name, None)) == repr(getattr(error, name, None))


def test_a_variable_that_has_another_class_now_is_not_taken_for_the_stored_one() -> None:
    text = VALUES.dumps(Renamed()).replace("NameThatNoVariableHas", "FormerContent")
    with pytest.raises(errors.Undecodable, match="no class"):
        VALUES.loads(text)


class Order(pydantic.BaseModel):
    count: int = pydantic.Field(gt=0)
    item: str
    note: str
    lock: int

    @pydantic.field_validator("item")
    @classmethod
    def is_sold(cls, item: str) -> str:
        raise ValueError(f"no {item}")

    @pydantic.field_validator("note")
    @classmethod
    def is_polite(cls, note: str) -> str:
        raise PydanticCustomError("rude", "{word} is rude", {"word": note})


def test_a_validation_error_of_pydantic_keeps_its_errors() -> None:
    with pytest.raises(pydantic.ValidationError) as caught:
        Order.model_validate({"count": 0, "item": "tea", "note": "bah", "lock": threading.Lock()})
    restored = round_trip(round_trip(caught.value))
    assert type(restored) is pydantic.ValidationError
    assert restored.json(include_input=False) == caught.value.json(include_input=False)
    assert restored.errors()[0]["input"] == 0
    assert "item: Value error, no tea" in shown(VALUES.dumps(restored))


def test_an_exception_keeps_its_cause_once() -> None:
    error: Exception = Declined("x")
    for _ in range(10):
        error = errors.HandlerFailed("/a", 1, error)
    restored = round_trip(error)
    assert restored.cause is restored.__cause__
    assert restored.cause is restored.args[2]
    assert VALUES.dumps(error).count("Declined") == 1


def test_a_cause_is_only_text_where_its_module_lacks_its_class() -> None:
    error = Declined("x")
    error.__cause__ = httpx.ConnectError("refused")
    assert type(round_trip(error).__cause__) is httpx.ConnectError
    elsewhere = VALUES.loads(VALUES.dumps(error).replace("httpx:", "json:"))
    assert str(elsewhere.__cause__) == "ConnectError('refused')"


def circular() -> Exception:
    error = Odd(code=1)
    error.__cause__ = error
    error.source = [error]
    return error


@pytest.mark.parametrize(
    "error",
    [
        httpx.ConnectError("refused", request=httpx.Request("GET", "http://localhost")),
        errors.AskTimeout("/a", threading.Lock, 1),
        ValueError(range),
        Odd(code=1, source="x" * 2**21),
        subprocess.CalledProcessError(1, "ls", output="x" * 600_000, stderr="y" * 600_000),
        circular(),
    ],
    ids=["httpx", "an argument", "the only argument", "large", "large together", "circular"],
)
def test_an_exception_is_stored_without_the_parts_that_cannot_be(error: Exception) -> None:
    restored = round_trip(error)
    assert type(restored) is type(error)
    assert text_for_report(restored) == text_for_report(error)


def test_the_text_of_our_error_hides_a_message_that_is_omitted() -> None:
    restored = round_trip(errors.AskTimeout("/a", ["a card", threading.Lock()], 1))
    assert str(restored) == "/a did not reply to <list> within 1 s"


def test_a_text_of_megabytes_is_shortened() -> None:
    assert error_text(round_trip(ValueError("x" * 2**21))).startswith("ValueError: ")


def test_a_text_that_needs_an_omitted_part_is_stored() -> None:
    restored = round_trip(round_trip(Wordy(threading.Lock())))
    assert isinstance(restored, Wordy)
    assert str(restored) == "locked: False"
    assert Wordy.subclasses == 0


def unavailable() -> Any:
    request = httpx.Request("POST", "https://example.com/pay")
    with pytest.raises(httpx.HTTPStatusError) as caught:
        httpx.Response(503, request=request).raise_for_status()
    return round_trip(caught.value)


USES: dict[str, Callable[[Any], object]] = {
    "attribute": lambda part: part.status_code,
    "getattr": lambda part: getattr(part, "status_code", None),
    "hasattr": lambda part: hasattr(part, "text"),
    "==": lambda part: operator.eq(503, part),
    "!=": lambda part: part != 503,
    "<": lambda part: part < 503,
    "in": lambda part: "a" in part,
    "index": lambda part: part["a"],
    "call": lambda part: part(),
    "format": lambda part: f"{part}",
    **{use.__name__: use for use in (bool, iter, len, hash, str, int)},
}


@pytest.mark.parametrize("use", USES)
def test_each_use_of_an_omitted_part_says_what_to_do(use: str) -> None:
    text = r"HTTPStatusError.response, a Response, was not stored.*inside the step.*or register"
    with pytest.raises(NotStored, match=text):
        USES[use](unavailable().response)


def test_an_omitted_part_has_the_class_and_the_repr_of_the_real_one() -> None:
    response = unavailable().response
    assert isinstance(response, httpx.Response)
    for part in (response, copy.deepcopy(response), pickle.loads(pickle.dumps(response))):
        assert repr(part) == "<Response [503 Service Unavailable]>"


def local_class() -> type[Exception]:
    class NoFunds(Declined, KeyError):
        @override
        def __str__(self) -> str:
            return "no funds"

    return NoFunds


@pytest.mark.search
def test_a_local_class_is_kept_in_its_process() -> None:
    for cls in (local_class(), local_class()):
        assert type(round_trip(cls())) is cls


@pytest.mark.search
def test_a_local_class_that_does_not_exist_keeps_its_name_bases_and_text() -> None:
    text = VALUES.dumps(local_class()(5)).replace("NoFunds", "Gone")
    restored = round_trip(VALUES.loads(text))
    assert error_text(restored) == "Gone: no funds"
    assert isinstance(restored, Declined)
    assert isinstance(restored, KeyError)
    assert restored.args == (5,)


def raised(error: Exception) -> Exception:
    try:
        raise error
    except Exception:
        return error


def exit_round_trip(outcome: Any) -> Any:
    return VALUES.loads_exit(VALUES.dumps_exit(outcome))


def test_a_defect_notes_where_it_was_raised() -> None:
    error = raised(Declined("x"))
    failed = FailedWith(errors.HandlerFailed("/a", 1, error))
    for restored in (exit_round_trip(Died(error)).defect, exit_round_trip(failed).error.cause):
        assert f'File "{__file__}", line' in restored.__notes__[0]
        assert VALUES.digest(restored) == VALUES.digest(error)
    assert vars(error) == {}
    assert vars(exit_round_trip(FailedWith(error)).error) == {}


def test_a_digest_covers_the_attributes_of_an_exception() -> None:
    assert VALUES.digest(Odd(code=1, source=1)) != VALUES.digest(Odd(code=1, source=2))
    error = Odd(code=1, source=threading.Lock())
    assert VALUES.strict_digest(error) == VALUES.strict_digest(round_trip(error))


def test_an_exception_that_was_put_together_with_a_text_has_the_same_parts_again() -> None:
    parts = take_apart(Odd(code=7))
    assert take_apart(put_together(parts, text="declined")).cls is Odd
