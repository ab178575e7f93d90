"""The traceback that a stuck run keeps."""

from dataclasses import dataclass, field
from traceback import extract_tb
from typing import override

import pytest

from effactor import free_sleep
from effactor._internal.quoting import error_text
from effactor_interpreters.storage.logged_errors import traceback_of
from effactor_interpreters.storage.values.refusal import refusal_of


@dataclass
class Denied(Exception):
    token: str = field(repr=False)


def test_the_frames_of_effactor_after_the_last_one_of_the_user_are_kept() -> None:
    with pytest.raises(ValueError, match="free_sleep") as raised:
        free_sleep(float("nan"))
    assert "in free_sleep\n" in traceback_of(raised.value)


def test_a_substitute_does_not_show_what_from_none_has_hidden() -> None:
    typed = "hunter2"

    def log_in() -> None:
        try:
            int(typed)
        except ValueError:
            raise Denied(typed) from None

    with pytest.raises(Denied) as raised:
        log_in()
    assert typed not in traceback_of(raised.value)


class Wrapped(Exception):
    @override
    def __str__(self) -> str:
        return f"failed: {self.args[0]}"


NESTED = [
    RuntimeError(Denied("hunter2")),
    RuntimeError(ValueError(Denied("hunter2"))),
    RuntimeError("login", Denied("hunter2")),
    OSError(5, Denied("hunter2")),
]


@pytest.mark.parametrize("error", [*NESTED, Wrapped(Denied("hunter2"))], ids=repr)
@pytest.mark.parametrize("is_cause", [False, True])
def test_a_traceback_hides_the_field_of_an_exception_in_args(
    error: Exception, is_cause: bool
) -> None:
    effect = KeyError()
    effect.__cause__ = error
    text = traceback_of(effect if is_cause else error)
    assert "hunter2" not in text
    assert "Denied()" in text


@pytest.mark.parametrize("error", NESTED, ids=repr)
def test_a_log_line_hides_the_field_of_an_exception_in_args(error: Exception) -> None:
    assert "hunter2" not in error_text(error)


def test_a_log_line_shows_an_exception_whose_args_are_no_tuple() -> None:
    cls = type("ToolFailed", (KeyError,), {"args": None})
    assert error_text(cls("search")) == "ToolFailed: 'search'"


def test_a_substitute_shortens_a_long_message_as_a_log_line_does() -> None:
    error = ValueError("long " * 200)
    error.__cause__ = Denied("hunter2")
    assert traceback_of(error).splitlines()[-1] == error_text(error)


def test_a_substitute_names_its_class_once() -> None:
    error = ValueError("refused")
    error.__cause__ = Denied("hunter2")
    assert traceback_of(error).endswith("\nValueError: refused")


def test_a_refusal_names_the_class_of_its_cause_once() -> None:
    assert refusal_of(ValueError("bad")).text() == "ValueError (bad)"


def noted(*, has_frames: bool) -> KeyError:
    """Make an exception with the note that storing it adds. After a replay it has no frames."""
    try:
        raise KeyError("box")
    except KeyError as error:
        [frame] = extract_tb(error.__traceback__)
        line = f'  File "{frame.filename}", line {frame.lineno}, in noted'
        error.add_note(f"Raised at (most recent call last):\n{line}")
        error.add_note("a note of the user")
        return error if has_frames else error.with_traceback(None)


@pytest.mark.parametrize("has_frames", [True, False])
@pytest.mark.parametrize("role", ["itself", "cause", "member"])
def test_the_place_of_an_exception_is_shown_once(role: str, has_frames: bool) -> None:
    error = noted(has_frames=has_frames)
    effect = RuntimeError()
    effect.__cause__ = error
    outer = {"itself": error, "cause": effect, "member": ExceptionGroup("all", [error])}
    text = traceback_of(outer[role])
    assert text.count(", in noted") == 1
    assert "a note of the user" in text
    assert len(error.__notes__) == 2
