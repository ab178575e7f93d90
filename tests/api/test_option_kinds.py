"""An option that several functions share is passed in the same way to each."""

from __future__ import annotations

import inspect
from typing import Any

import pytest

from effactor import ActorRef, ActorSystem, MemoryMailbox, ThreadedMailbox
from effactor.agents import AgentSystem
from effactor.moa import MoASystem


@pytest.mark.parametrize(
    ("owner", "method", "option"),
    [
        (MemoryMailbox, "__init__", "order"),
        (ThreadedMailbox, "__init__", "order"),
        (ActorRef, "tell", "options"),
        (ActorRef, "tell_nowait", "options"),
        (ActorRef, "ask_nowait", "options"),
        (ActorSystem, "shutdown", "timeout"),
        (AgentSystem, "shutdown", "timeout"),
        (MoASystem, "shutdown", "timeout"),
    ],
)
def test_an_option_is_keyword_only(owner: type[Any], method: str, option: str) -> None:
    parameter = inspect.signature(getattr(owner, method)).parameters[option]
    assert parameter.kind is parameter.KEYWORD_ONLY
