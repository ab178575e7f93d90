"""A class is refused for a near miss of a hook, and a spawn for a container of the class."""

import collections
import dataclasses
import re
import typing
from functools import partial
from typing import Any

import attrs
import pytest

from effactor import Actor, ActorSystem, OneForOneStrategy, actormethod, free_spawn, handler
from effactor.agents import PydanticAgent
from effactor.interpreters import simulate

NAMES = {
    **vars(typing),
    "Actor": Actor,
    "actormethod": actormethod,
    "handler": handler,
    "attrs": attrs,
    "collections": collections,
    "dataclass": dataclasses.dataclass,
    "field": dataclasses.field,
    "PydanticAgent": PydanticAgent,
    "strategy": OneForOneStrategy(),
    "__name__": __name__,
}
SHARED = r"all actors of A would share .* set self\.items in"
PERSISTENT = """
class Stored(Actor, persistent="stored"):
 def save_state(self): ...
 def load_state(self, state): ...
"""


def define(source: str) -> Any:
    """Run *source*, and return its class `A`."""
    names = dict(NAMES)
    exec(source, names)  # noqa: S102
    return names["A"]


# ---------------------------------------------------------------- near misses


@pytest.mark.parametrize("is_mixed_in", [False, True])
@pytest.mark.parametrize(
    ("member", "hook"),
    [
        ("def supervision_strategy(self): ...", "supervisor_strategy"),
        ("def supervisorStrategy(self): ...", "supervisor_strategy"),
        ("def supervisor_stratgy(self): ...", "supervisor_strategy"),
        ("supervision_strategy = strategy", "supervisor_strategy"),
        ("@property\n def stopping_policy(self): ...", "stop_policy"),
        ("async def on_startd(self): ...", "on_started"),
        ("def on_startup(self): ...", "on_started"),
        ("def pre_start(self): ...", "on_started"),
        ("def on_stoped(self): super().on_stoped()", "on_stopped"),
        ("def on_restarted(self, error): ...", "on_restart"),
        ("def on_prerestart(self, error, message): ...", "on_pre_restart"),
        ("def on_recieve(self, message): ...", "on_receive"),
        ("@classmethod\n def subsciptions(cls): ...", "subscriptions"),
        ("keep_child = True", "keep_children"),
    ],
)
def test_a_near_miss_of_a_hook_is_refused(member: str, hook: str, *, is_mixed_in: bool) -> None:
    mixed_in = f"class M:\n {member}\nclass A(M, Actor): ..."
    with pytest.raises(TypeError, match=rf"A\.\w+.* is no hook.*; call it {hook},"):
        define(mixed_in if is_mixed_in else f"class A(Actor):\n {member}")


def test_a_near_miss_of_save_state_is_refused_in_a_persistent_actor() -> None:
    with pytest.raises(TypeError, match="call it save_state"):
        define(f"{PERSISTENT}class A(Stored):\n def save_sate(self): ...")


@pytest.mark.parametrize(
    "members",
    [
        "def _on_startd(self): ...",
        "def load_stats(self): ...",
        "def on_starred(self): ...",
        "def on_starting(self): ...",
        "def subscription(self): ...",
        "@actormethod\n def on_stared(self): ...",
        "def on_receipt(self, receipt): ...",
        "def stop_polling(self): ...",
        "def subscription(self, customer): ...",
        "subscription = 'monthly'",
        "STOP_POLICY = 1",
        "class StopPolicy: ...",
        "@actormethod\n def subscription(self): ...",
        "@handler\n def on_received(self, message: int): ...",
        "def on_restarted(self, error): ...\n def on_restart(self, error): ...",
        "def on_startup(self): ...\n def f(self): return lambda: self.on_startup",
        "def on_startup(self): ...\n def f(self, kind): getattr(self, f'on_{kind}')()",
    ],
)
def test_a_similar_name_with_another_purpose_is_accepted(members: str) -> None:
    define(f"class A(Actor):\n {members}\nclass B(A): ...")


# ---------------------------------------------------------------- shared containers


@pytest.mark.parametrize(
    "source",
    [
        "class A(Actor):\n items = []",
        "class A(Actor):\n items: dict[str, int] = {'tea': 1}",
        "class A(Actor):\n items: 'Final' = set()",
        "class A(Actor):\n items = collections.defaultdict(int)",
        "class A(Actor):\n items = collections.deque()",
        "class M:\n items = []\nclass A(M, Actor): ...",
        "@attrs.define\nclass A(Actor):\n items: list = []",
        "@attrs.define\nclass A(Actor):\n items: list = attrs.field(default=[])",
        "class A(Actor):\n items = []\n def __init__(self): self.other = []",
        "class A(Actor):\n items: Final[list[int]] = []",
        "class A(Actor):\n items: Set[int] = set()",
        "class A(Actor):\n items: MutableMapping[str, Sequence[int]] = {}",
        "class A(Actor):\n items: Sequence[int] | list[int] = []",
        "class A(Actor):\n items = []\n def __init__(self): self.items += [1]",
        "class A(Actor):\n items = []\n def __init__(self):\n  if not self: self.items = []",
        "class A(Actor):\n items = []\n async def on_started(self): ...",
        "class A(Actor, reentrant=True):\n items = []",
    ],
)
async def test_a_container_that_all_actors_would_share_is_refused(source: str) -> None:
    actor = define(source)
    async with ActorSystem() as system:
        for factory in actor, partial(actor):
            with pytest.raises(TypeError, match=SHARED):
                await system.spawn(factory, "a")


@pytest.mark.parametrize(
    "source",
    [
        "class A(Actor):\n items: ClassVar[list[str]] = []",
        "class A(Actor):\n items: 'typing.ClassVar[list[Later]]' = []",
        "class B(Actor):\n items: ClassVar[list[str]]\nclass A(B):\n items = []",
        "class M:\n items = []\nclass A(M, Actor):\n items: ClassVar[list[str]]",
        "class M:\n items = []\nclass A(M, Actor):\n items = ()",
        "class A(Actor):\n ITEMS = []\n _ITEMS = []\n __ITEMS = []\n items = frozenset()",
        "class A(Actor):\n __slots__ = []\n __all__ = []",
        "class A(Actor):\n _items: ClassVar = []\n __items: Mapping[str, int] = {}",
        "class A(Actor):\n _a = []\n __b = []\n def __init__(self): self._a = []; self.__b = []",
        "@attrs.define\nclass A(Actor):\n items: list = attrs.Factory(list)",
        "@attrs.define\nclass A(Actor):\n items: list = attrs.field(default=[], converter=list)",
        "@dataclass\nclass A(Actor):\n items: list = field(default_factory=list)",
        "class A(Actor):\n items: Final[Mapping[str, int]] = {}",
        "class A(Actor):\n items: 'Final[Mapping[str, Later]]' = {}",
        "class A(Actor):\n items: Annotated[Sequence[Later] | None, 1] = []",
        "class A(Actor):\n items: collections.abc.Set[int] = set()",
        "del Mapping\nclass A(Actor):\n items: Mapping[str, int] = {}",
        "type Table[T] = Mapping[str, T]\nclass A(Actor):\n items: Table[int] = {}",
        "class A(Actor):\n items = []\n def __init__(self): vars(self).update(items=[])",
        "class A(Actor):\n items = []\n async def on_started(self): self.items = []",
    ],
)
async def test_a_container_that_is_shared_on_purpose_or_replaced_is_accepted(source: str) -> None:
    async with ActorSystem() as system:
        await system.spawn(define(source))


@pytest.mark.parametrize(
    ("source", "name"),
    [
        ("class A(Actor):\n _items = []", "A._items"),
        ("class A(Actor):\n __items = {}", "A._A__items"),
        ("class M:\n _items = set()\nclass A(M, Actor):\n def on_started(self): ...", "M._items"),
    ],
)
async def test_a_private_container_is_refused_too(source: str, name: str) -> None:
    async with ActorSystem() as system:
        with pytest.raises(TypeError, match=rf"all actors of A would share the \w+ {name};"):
            await system.spawn(define(source))


def test_a_setting_of_a_base_class_of_effactor_may_be_shared() -> None:
    agent = define("class A(PydanticAgent):\n deps = {'region': 'eu'}")
    assert agent.__effactor_behavior__.containers == ()


def test_the_simulator_refuses_a_shared_container_too() -> None:
    run = simulate(free_spawn(define("class A(Actor):\n items = []")))
    assert re.search(SHARED, str(run.error))
