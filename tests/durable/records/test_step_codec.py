"""A step on Temporal can name what the programs use, and nothing else."""

import json
import os
import subprocess
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import cache, partial
from subprocess import check_call, getoutput
from typing import Any

import pytest
from forgery import TRIPWIRE, forgeries, touched
from hypothesis import given, settings

from effactor import Actor, ActorRef, Do, SendOptions, free_ask, free_call, free_tell, program
from effactor._internal.quoting import class_of
from effactor.actors import free_join, free_lookup, free_stop
from effactor.errors import Undecodable, Unencodable
from effactor.programs import Effect, Program, perform
from effactor.topics import free_publish, topic
from effactor_interpreters.durable.records.programs import Programs
from effactor_interpreters.durable.step_codec import StepCodec
from effactor_interpreters.storage.values import Values

HERE = __name__
REF = ActorRef[Any].at("/a")
SALES = topic("sales", int, key=lambda sale: sale)


def charge(*_arguments: object, **_keywords: object) -> None:
    getoutput("true")  # noqa: S605, S607
    subprocess.run(["true"], check=True)  # noqa: S607


async def refund(run: Callable[..., object] = check_call) -> None:
    run(os.remove)


def by_card() -> None:
    pass


def in_a_variable() -> None:
    pass


def in_a_helper() -> None:
    pass


def in_a_method() -> None:
    pass


def unused() -> None:
    pass


@cache
def cached() -> None:
    pass


class Gateway:
    def __init__(self) -> None:
        self.run = check_call

    def pay(self) -> None:
        pass

    def _reset(self) -> None:
        pass


class Bank:
    @classmethod
    def open(cls) -> None:
        pass


@dataclass
class Transfer:
    cents: int

    def __call__(self) -> None:
        pass

    def step(self) -> Program[None]:
        return free_call(in_a_method)


@dataclass
class Notify(Effect[None]):
    user: str


class Worker(Actor[int]):
    pass


GATEWAY = Gateway()
HANDLERS: dict[str, Callable[[], object]] = {"card": by_card, "cash": lambda: None}
STEP = free_call(in_a_variable)


def helper() -> Program[None]:
    return free_call(in_a_helper)


def steps(transfer: Any) -> dict[str, Any]:
    return {
        "function": free_call(charge, 1, by=by_card),
        "async function": free_call(refund),
        "attribute of a module": free_call(os.getpid),
        "function in a dict": free_call(HANDLERS["card"]),
        "lambda in a dict": free_call(HANDLERS["cash"]),
        "program in a variable": STEP,
        "helper": helper(),
        "method of an argument": transfer.step(),
        "decorated function": free_call(cached),
        "class method": free_call(Bank.open),
        "shared method": free_call(GATEWAY.pay),
        "callable value": free_call(transfer),
        "ask": free_ask(REF, 1, timeout=2, options=SendOptions(id="a", headers={"b": 1})),
        "ask of a class": free_ask(Worker, 1),
        "tell": free_tell(REF, GATEWAY),
        "perform": perform(Notify("ada")),
        "publish": free_publish(SALES, 1),
        "lookup": free_lookup("/a"),
        "stop": free_stop(REF),
        "join": free_join(REF),
    }


@program
def shop(transfer: Any) -> Do[None]:
    for step in steps(transfer).values():
        yield from step


def new_codec() -> StepCodec:
    values = Values(shared={"gateway": GATEWAY, "wire": TRIPWIRE})
    return StepCodec(Programs("Durable", [shop], values))


CODEC = new_codec()
STEPS = steps(Transfer(5))


@pytest.mark.parametrize("name", STEPS)
def test_what_a_program_uses_reaches_another_worker(name: str) -> None:
    assert new_codec().loads(CODEC.dumps(STEPS[name])) == STEPS[name]


def test_a_partial_is_encoded_as_its_parts() -> None:
    restored = CODEC.loads(CODEC.dumps(free_call(partial(charge, 1, by=GATEWAY.pay)))).function
    assert restored.func is charge
    assert restored.args == (1,)
    assert restored.keywords == {"by": GATEWAY.pay}


@pytest.mark.parametrize(
    "function",
    [unused, lambda: None, Gateway().pay, GATEWAY._reset, partial(unused)],
    ids=["unused", "lambda", "not shared", "private", "partial"],
)
def test_what_is_not_listed_is_refused_with_the_way_out(function: Callable[[], None]) -> None:
    with pytest.raises(Unencodable, match=r"at the top of a module of the programs.*in shared="):
        CODEC.dumps(free_call(function))


def test_the_path_to_a_refused_field_omits_the_kind_of_step() -> None:
    with pytest.raises(Unencodable) as raised:
        CODEC.dumps(free_call(unused))
    assert raised.value.reason.startswith("['function']")


def named(name: str) -> object:
    return {"$extension": [name]}


def call(function: object, **changes: object) -> object:
    content: dict[str, object] = {"function": function, "args": {"$tuple": []}, "kwargs": {}}
    return {"Call": content | {"in_thread": False} | changes}


def tell(**changes: object) -> object:
    return {"Tell": {"ref": {"$ActorRef": "/a"}, "message": 1, "options": None} | changes}


CHARGE = named(f"{HERE}:charge")
WIRE = {"$shared": "wire"}
NOT_LISTED = [
    *(
        f"{HERE}:{name}"
        for name in ("unused", "getoutput", "subprocess.run", "check_call", "helper")
    ),
    *(f"{HERE}:{name}" for name in ("os.remove", "charge.__builtins__", "free_call")),
    *("subprocess:run", "subprocess:check_call", "builtins:eval"),
    *("<gateway>._reset", "<gateway>.__setattr__", "<gateway>.run"),
]
FORGED: dict[str, object] = {
    **{name: call(named(name)) for name in NOT_LISTED},
    "a text as the function": call("eval"),
    "a partial of a value": call(json.loads('{"$extension": [1, {"$tuple": []}, {}]}')),
    "shared arguments": call(CHARGE, args=WIRE),
    "a huge range as arguments": call(CHARGE, args={"$range": [0, 10**12, 1]}),
    "numbers as keywords": call(CHARGE, kwargs={"$dict": [[1, 2]]}),
    "a missing field": {"Call": {"function": CHARGE}},
    "a shared ref": tell(ref=WIRE),
    "shared headers": tell(options={"$effactor:SendOptions": {"headers": WIRE}}),
    "a value as the effect": {"Perform": {"effect": 1}},
    "an unknown mode": {"Stop": {"ref": {"$ActorRef": "/a"}, "mode": "rudely"}},
    "a function as the topic": {"Subscribers": {"topic": CHARGE}},
    "no step": {"Sleep": {"seconds": 1}},
}


def test_the_forgeries_differ_from_genuine_steps_only_as_they_say() -> None:
    assert CODEC.loads(json.dumps(call(CHARGE))) == free_call(charge)
    assert CODEC.loads(json.dumps(tell())) == free_tell(REF, 1)


def test_a_field_that_a_later_release_has_added_is_dropped() -> None:
    assert CODEC.loads(json.dumps(call(CHARGE, more=1))) == free_call(charge)


@pytest.mark.parametrize("name", FORGED)
def test_a_forged_step_is_undecodable(name: str) -> None:
    with pytest.raises(Undecodable):
        CODEC.loads(json.dumps(FORGED[name]))


FORGERIES = forgeries(
    [CODEC.dumps(step) for step in (*STEPS.values(), free_call(partial(charge, 1)))],
    parts=[WIRE, *map(named, NOT_LISTED), *NOT_LISTED],
    keys=["$shared", "$extension", "$set", ".__call__", ".step", "function"],
)


@pytest.mark.search
@settings(max_examples=200)
@given(FORGERIES)
def test_no_forgery_touches_a_shared_object_or_names_another_function(text: str) -> None:
    touched.clear()
    with suppress(Undecodable):
        function: Any = getattr(CODEC.loads(text), "function", None)
        while class_of(function) is partial:
            function = function.func
        assert all(
            function is not forbidden
            for forbidden in (getoutput, check_call, subprocess.run, unused)
        )
    assert touched == []
