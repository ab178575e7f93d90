"""What would differ between the copies of a persistent actor is refused in one process too."""

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from lease_rows import query
from lives import simulated
from replicas.copies import (
    ADA,
    BOB,
    Diary,
    cancel,
    every,
    once,
    read,
    replicas,
)

from effactor.actors import become, schedule_once, stash
from effactor.errors import Unencodable

MISTAKES: list[tuple[Callable[[Diary], object], type[Exception], str]] = [
    (lambda it: it.context.become(it.on_line), RuntimeError, "@handler(when="),
    (lambda it: become(it.on_line), RuntimeError, "@handler(when="),
    (lambda _: stash(), RuntimeError, "self.waiting.append(message)"),
    (lambda it: it.context.every(1, "tick"), TypeError, 'every(seconds, message, name="poll")'),
    (lambda it: it.context.every(1, "tick", BOB, name="a"), ValueError, "await other.tell("),
    (lambda it: it.context.schedule_once(1, "ring", BOB), ValueError, "await other.tell("),
    (lambda _: schedule_once(1, "ring", BOB), ValueError, "await other.tell("),
    (lambda it: it.context.schedule_once(1, "ring").cancel(), RuntimeError, "cancel_timer("),
    (
        lambda _: schedule_once(1, "a", ADA).bind(lambda it: it.cancel()),
        RuntimeError,
        "cancel_timer(",
    ),
    (lambda it: it.context.schedule_once(1, object()), Unencodable, "object"),
    (lambda it: it.context.schedule_once(1, it.on_line), TypeError, "calls no function"),
]


@pytest.mark.parametrize(("mistake", "error", "advice"), MISTAKES)
async def test_a_mistake_in_a_handler_fails_with_the_code_to_write(
    tmp_path: Path, mistake: object, error: type[Exception], advice: str
) -> None:
    async with replicas(1, str(tmp_path / "shop.db")) as [system]:
        with pytest.raises(error, match=re.escape(advice)):
            await system.ask(ADA, mistake)
        assert await query(system, "SELECT id FROM effactor_outbox") == []


@pytest.mark.parametrize(
    "hook", [once(1, "ring"), every(1), cancel("a"), lambda _: schedule_once(1, "ring", ADA)]
)
@simulated
async def test_a_timer_in_on_started_is_refused(monkeypatch: pytest.MonkeyPatch, hook: Any) -> None:
    async with replicas(1) as [system]:
        monkeypatch.setattr(Diary, "on_started", hook)
        with pytest.raises(RuntimeError, match=r"such as on_started.*await ref.ask\(Start"):
            await system.ask(ADA, read)
