"""Refs and systems in the tests of users: `unittest.mock` and `help` find their methods."""

import pydoc
import re
from typing import Any
from unittest.mock import AsyncMock, create_autospec, patch

import pytest

from effactor import Actor, ActorRef, ActorSystem

MOCKS = [
    pytest.param(lambda: create_autospec(ActorRef), id="create_autospec"),
    pytest.param(lambda: create_autospec(ActorRef, instance=True), id="of an instance"),
    pytest.param(lambda: AsyncMock(spec=ActorRef), id="AsyncMock"),
]


@pytest.mark.parametrize("make", MOCKS)
async def test_a_mock_of_a_ref_can_be_awaited_where_a_ref_can(make: Any) -> None:
    ref = make()
    ref.ask.return_value = 3
    ref.tell.return_value = None
    ref.stop.return_value = None
    ref.join.return_value = None
    assert await ref.ask("tea", timeout=1) == 3
    assert await ref.tell("tea") is None
    assert await ref.stop() is None
    assert await ref.join() is None
    ref.tell_nowait("tea")
    ref.ask.assert_awaited_once_with("tea", timeout=1)
    with pytest.raises(AttributeError, match="has no attribute 'aks'"):
        ref.aks("tea")


async def test_a_mock_of_a_ref_refuses_wrong_arguments() -> None:
    ref = create_autospec(ActorRef, instance=True)
    with pytest.raises(TypeError, match="unexpected keyword argument 'within'"):
        await ref.ask("tea", within=1)
    with pytest.raises(TypeError, match="too many positional arguments"):
        ref.tell_nowait("tea", None)


def test_help_shows_how_to_send_messages() -> None:
    text = pydoc.plain(pydoc.render_doc(ActorRef))
    for method in ("async ask", "async tell", "tell_nowait"):
        assert re.search(rf" \|  {method}\([\s|]*self,[\s|]*message", text)


@pytest.mark.parametrize("name", ["ask", "tell", "tell_nowait"])
async def test_the_methods_of_the_class_are_those_that_run(system: ActorSystem, name: str) -> None:
    ref: ActorRef[Any] = await system.spawn(Actor)
    assert getattr(ref, name).__func__ is vars(ActorRef)[name]


async def test_a_mock_of_a_system_has_the_methods_for_users() -> None:
    system = create_autospec(ActorSystem, instance=True)
    system.spawn.return_value = create_autospec(ActorRef, instance=True)
    system.spawn.return_value.ask.return_value = 3
    async with system:
        clerk = await system.spawn(Actor, "clerk")
        assert await clerk.ask("tea") == 3
    with pytest.raises(AttributeError):
        system.forget_run(None)


def test_a_method_of_a_system_can_be_patched() -> None:
    system = ActorSystem()
    with patch.object(system, "waiting_messages", return_value={"/a": 3}):
        assert system.waiting_messages() == {"/a": 3}
