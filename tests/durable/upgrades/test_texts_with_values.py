"""A stored run continues if it has passed a step the text of an error with the values in it."""

from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass
from typing import Any

import pytest
from durable.every_engine import on_engines
from lives import Engine

from effactor import (
    ActorRef,
    Do,
    at_least,
    fail,
    free_ask,
    free_call,
    free_wait_for_signal,
    program,
)
from effactor._internal.quoting import showing_text, stable_repr
from effactor.errors import RunStuck

SKUS = ["lamp", "desk", "chair", "shelf", "rug", "sofa"]


@dataclass(frozen=True)
class Reserve:
    sku: str


@dataclass(frozen=True)
class Alert:
    text: str
    level: int = 1


def notify(report: object) -> object:
    return report


def version(*, has_values: bool, amount: int = 5) -> Any:
    def text(write: Callable[[object], str], error: object) -> str:
        with showing_text() if has_values else nullcontext():
            return write(error)

    @program
    def order() -> Do[object, Any]:
        texts: list[str] = []
        error: object = None
        for sku in SKUS:
            error = (yield from free_ask(ActorRef.at("/nobody"), Reserve(sku)).attempt()).failure()
            texts.append(text(str, error))
            yield from free_call(notify, [amount, f"no stock: {texts[-1]}"])
        yield from free_call(notify, texts)
        yield from free_call(notify, "\n".join(texts))
        yield from free_call(notify, Alert(texts[0]))
        yield from free_call(notify, {"error": text(repr, error)})
        branches = (yield from at_least(1, fail("sold out"), fail(7)).attempt()).failure()
        written = text(str, branches)
        if has_values:
            written = written.replace("'sold out'; 7", "str: sold out; int: 7")
        yield from free_call(notify, written)
        yield from free_wait_for_signal("go")
        return (yield from free_call(notify, texts[0]))

    return order


@on_engines("simulated", "sqlite", "temporal")
async def test_the_run_continues_and_its_new_steps_get_no_values(engine: Engine) -> None:
    await engine.suspend(version(has_values=True))
    assert "Reserve(sku=<str>)" in await engine.finish(version(has_values=False), signals="go")


@on_engines("simulated")
async def test_another_change_of_the_arguments_is_still_found(engine: Engine) -> None:
    await engine.suspend(version(has_values=True))
    with pytest.raises(RunStuck, match="with other arguments"):
        await engine.finish(version(has_values=False, amount=6), signals="go")


def audited(write: Callable[[object], str], sku: str = "lamp") -> Any:
    @program
    def order() -> Do[object, Any]:
        reserve = free_call(notify, Reserve(sku)).timeout(3)
        yield from free_call(notify, f"about to run {write(reserve)}")
        yield from free_wait_for_signal("go")
        return (yield from free_call(notify, write(reserve)))

    return order


@on_engines("simulated", "sqlite")
async def test_a_run_that_has_passed_the_fields_of_a_program_to_a_step_continues(
    engine: Engine,
) -> None:
    await engine.suspend(audited(stable_repr))
    text = await engine.finish(audited(repr), signals="go")
    assert text == "free_call(notify, Reserve(sku='lamp')).timeout(3)"


@on_engines("simulated")
async def test_the_repr_of_another_program_is_still_found(engine: Engine) -> None:
    await engine.suspend(audited(stable_repr))
    with pytest.raises(RunStuck, match="with other arguments"):
        await engine.finish(audited(repr, "desk"), signals="go")
