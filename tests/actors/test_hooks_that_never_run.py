"""A hook whose code would never run is refused when its class is created."""

from collections.abc import AsyncIterator, Iterator
from typing import Any

import pytest

from effactor import Actor, ActorSystem, Do, free_call, handler, program
from effactor.agents import AgentActor

HOOKS = ["on_started", "on_stopped", "on_pre_restart", "on_restart", "save_state", "load_state"]
PLACE = r"\(test_hooks_that_never_run.py:\d+\)"

of_each_base = pytest.mark.parametrize("base", [Actor, AgentActor])
also_from_a_mixin = pytest.mark.parametrize("is_mixed_in", [False, True])


def define(base: type, name: str, method: object, *, is_mixed_in: bool = False) -> type:
    if is_mixed_in:
        return type("Session", (type("Mixin", (), {name: method}), base), {})
    return type("Session", (base,), {name: method})


def generator(*_arguments: object) -> Iterator[None]:
    yield


async def async_generator(*_arguments: object) -> AsyncIterator[None]:
    yield


def plain(_self: object) -> None: ...


@program
def workflow(_self: object) -> Do[None]:
    yield from free_call(print)


async def asynchronous(_self: object, _reason: str = "") -> None: ...


METHODS: list[object] = [plain, asynchronous, workflow, classmethod(plain)]


@of_each_base
@also_from_a_mixin
@pytest.mark.parametrize("name", HOOKS)
@pytest.mark.parametrize(
    ("method", "advice"), [(generator, "put @program above it"), (async_generator, "remove its")]
)
def test_a_hook_that_is_a_generator_function_is_refused(
    base: type, is_mixed_in: bool, name: str, method: object, advice: str
) -> None:
    with pytest.raises(TypeError, match=f"Session.{name} {PLACE} is a generator .*; {advice}"):
        define(base, name, method, is_mixed_in=is_mixed_in)


def test_an_on_receive_of_a_mixin_that_is_a_generator_function_is_refused() -> None:
    with pytest.raises(TypeError, match=r"Session\.on_receive is a generator function"):
        define(Actor, "on_receive", generator, is_mixed_in=True)


@of_each_base
@also_from_a_mixin
@pytest.mark.parametrize(("name", "ours"), [("on_start", "on_started"), ("on_stop", "on_stopped")])
@pytest.mark.parametrize("method", METHODS)
def test_the_name_of_a_hook_in_another_library_is_refused(
    base: type, is_mixed_in: bool, name: str, ours: str, method: object
) -> None:
    with pytest.raises(TypeError, match=rf"Session.{name} \(.*\) is no hook.*write def {ours}\("):
        define(base, name, method, is_mixed_in=is_mixed_in)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("on_start", None),
        ("on_stop", property(plain)),
        ("on_failure", plain),
        ("subscriptions", generator),
    ],
)
def test_nothing_else_is_reserved(name: str, value: object) -> None:
    assert issubclass(define(Actor, name, value), Actor)


async def test_handlers_may_have_these_names_and_a_hook_may_be_a_program(
    system: ActorSystem,
) -> None:
    calls: list[str] = []

    class Player(Actor):
        @program
        def on_started(self) -> Do[None]:
            yield from free_call(calls.append, "hook")

        @handler
        def on_start(self, message: str = "") -> None:
            calls.append(message)
            self.context.become(self.on_stop)

        def on_stop(self, message: Any) -> None:
            calls.append(message)

    player = await system.spawn(Player)
    await player.ask("start")
    await player.ask("stop")
    assert calls == ["hook", "start", "stop"]
