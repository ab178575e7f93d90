"""The traceback that a stuck run keeps."""

from __future__ import annotations

from dataclasses import dataclass, field

import pytest

from effactor import free_sleep
from effactor_interpreters.durable.logged_errors import traceback_of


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
