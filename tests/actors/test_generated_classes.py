"""A method's message gives what the direct call gives, or its class is refused when it is defined.

The oracle is the same source without effactor, in which `Actor` is an empty class.
"""

import copy
import pickle
import sys
from collections.abc import Callable
from random import Random
from types import ModuleType
from typing import Any, Final

import pytest
from actors.generated_classes import (
    AS_ACTORS,
    AS_PLAIN_CLASSES,
    Module,
    draw_call,
    draw_module,
    result_of,
)
from effort import SEED, scaled

from effactor import ActorSystem
from effactor.topics import Codec
from effactor_interpreters.storage.values import Values


def through_a_store(message: object) -> Any:
    return Values().loads(Values().dumps(message))


def through_a_codec(message: object) -> Any:
    codec = Codec(type(message))
    return codec.decode(codec.encode(message))


ROUTES: Final[list[Callable[[Any], Any]]] = [
    lambda message: message,
    lambda message: pickle.loads(pickle.dumps(message)),
    copy.deepcopy,
    through_a_store,
    through_a_codec,
]


def load(name: str, source: str, monkeypatch: pytest.MonkeyPatch) -> Any:
    module = ModuleType(name)
    monkeypatch.setitem(sys.modules, name, module)
    exec(compile(source, name, "exec", dont_inherit=True), vars(module))  # noqa: S102
    return module


async def compare(
    system: ActorSystem, random: Random, module: Module, actors: Any, plain: Any
) -> int:
    """Send each class the message of each base, and return how many results were compared."""
    names = list(module.parameters)
    compared = 0
    for index, receiver in enumerate(names):
        for sender in names[: index + 1]:
            call = draw_call(random, module.parameters[sender])
            direct = getattr(plain, receiver)()
            direct.calls = []
            try:
                returned = direct.work(*call.args, **call.kwargs)
                expected = await result_of(returned, system.run_free)
            except TypeError:
                continue  # Python's own `super()` fails in some of the classes that are rebuilt
            actor = getattr(actors, receiver)()
            actor.calls = []
            ref = await system.spawn(lambda actor=actor: actor)  # type: ignore[misc]
            message = getattr(actors, sender).work(*call.args, **call.kwargs)
            where = f"{sender}.work{call} to {receiver} of\n{module.source}"
            assert await ref.ask(random.choice(ROUTES)(message)) == expected, where
            assert actor.calls == direct.calls, where
            await ref.stop()
            compared += 1
    return compared


@pytest.mark.thorough
@pytest.mark.parametrize("part", range(4))
async def test_a_message_gives_what_the_direct_call_gives(
    part: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    compared = 0
    async with ActorSystem() as system:
        for number in range(scaled(40)):
            random = Random(f"{SEED} {part} {number}")
            module = draw_module(random)
            try:
                actors = load("generated_actors", AS_ACTORS + module.source, monkeypatch)
            except TypeError as error:
                assert not module.is_valid, f"{error}\n{module.source}"  # noqa: PT017
                continue
            plain = load("generated_plain", AS_PLAIN_CLASSES + module.source, monkeypatch)
            compared += await compare(system, random, module, actors, plain)
    assert compared > scaled(40)
