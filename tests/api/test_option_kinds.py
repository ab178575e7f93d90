"""An option that several functions share is passed in the same way to each."""

import inspect
import re
from typing import Any

import pytest

from effactor import Actor, ActorRef, ActorSystem, MemoryMailbox, ThreadedMailbox, actors
from effactor.actors import ActorContext
from effactor.agents import AgentSystem
from effactor.interpreters import Simulation
from effactor.moa import MoASystem
from effactor.topics import free_subscribe, free_unsubscribe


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


@pytest.mark.parametrize("owner", [actors, Actor, ActorContext, ActorSystem])
def test_the_receiver_of_an_operation_is_positional_only(owner: object) -> None:
    operation = re.compile(r"(free_)?(ask|ask_stream|stream|traverse|tell|stop|join|watch|unwatch)")
    kinds = {
        name: parameter.kind
        for name in filter(operation.fullmatch, getattr(owner, "__all__", dir(owner)))
        for parameter in inspect.signature(getattr(owner, name)).parameters.values()
        if parameter.name in {"ref", "target"}
    }
    assert set(kinds.values()) == {inspect.Parameter.POSITIONAL_ONLY}, kinds


def test_the_ref_of_other_functions_is_positional_only_too() -> None:
    methods = [
        method
        for owner in (ActorSystem, Simulation)
        for name, method in inspect.getmembers(owner, inspect.isfunction)
        if not name.startswith("_")
    ]
    kinds = {
        function.__qualname__: parameter.kind
        for function in (free_subscribe, free_unsubscribe, *methods)
        for parameter in inspect.signature(function).parameters.values()
        if parameter.name == "ref"
    }
    assert set(kinds.values()) == {inspect.Parameter.POSITIONAL_ONLY}, kinds
