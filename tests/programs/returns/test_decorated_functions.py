"""`free_call` returns the container of a function with a decorator of `returns`."""

import asyncio
import threading
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

import pytest
from every_interpreter import Interpreter, dry, durable, in_every_interpreter, live, simulation
from lives import SUSPENDED, life, simulated
from returns.future import Future, FutureResult, future, future_safe
from returns.io import IO, IOFailure, IOResult, IOSuccess, impure, impure_safe
from returns.maybe import Maybe, Nothing, Some, maybe
from returns.result import Result, ResultE, Success, safe

from effactor import Program, free_call, free_sleep, from_result, zip_
from effactor.errors import MissingAnswer
from effactor.interpreters import Simulation, dry_run, explore, simulate
from effactor.programs import from_io_result
from effactor.topics import Codec


@dataclass
class Outcome:
    container: IOResult[int, str] | IO[float]


calls: list[str] = []


@pytest.fixture(autouse=True)
def _no_calls() -> None:
    calls.clear()


def parse(text: str) -> int:
    calls.append(text)
    return int(text)


async def parse_later(text: str) -> int:
    await asyncio.sleep(1)
    return parse(text)


DECORATED: Final[dict[str, Callable[[str], object]]] = {
    "safe": safe(parse),
    "safe with classes": safe((ValueError,))(parse),
    "impure_safe": impure_safe(parse),
    "future_safe": future_safe(parse_later),
    "maybe": maybe(parse),
    "impure": impure(parse),
    "future": future(parse_later),
}
CONTAINERS: Final[dict[str, Callable[[int], object]]] = {
    "safe": Success,
    "safe with classes": Success,
    "impure_safe": IOSuccess,
    "future_safe": IOSuccess,
    "maybe": Some,
    "impure": IO,
    "future": IO,
}
CONVERSIONS: Final[dict[str, Callable[[Any], Program[int, Exception]]]] = {
    "safe": from_result,
    "impure_safe": from_io_result,
    "future_safe": from_io_result,
}


@in_every_interpreter
@pytest.mark.parametrize("name", DECORATED)
def test_the_result_is_the_container(interpreter: Interpreter, name: str) -> None:
    function = DECORATED[name]
    expected = CONTAINERS[name](7)
    assert interpreter(free_call(function, "7"), answers={function: expected}) == expected


@pytest.mark.parametrize("interpreter", [live, simulation, durable])
@pytest.mark.parametrize("name", CONVERSIONS)
def test_a_converted_failure_is_retried(interpreter: Interpreter, name: str) -> None:
    call = free_call(DECORATED[name], "seven").bind(CONVERSIONS[name])
    assert interpreter(call.retry(2).swap().map(lambda error: type(error).__name__)) == "ValueError"
    assert calls == ["seven"] * 3


@pytest.mark.parametrize("name", DECORATED)
def test_a_dry_run_returns_the_zero_value_in_the_container(name: str) -> None:
    expected = Nothing if name == "maybe" else CONTAINERS[name](0)
    assert dry(free_call(DECORATED[name], "7")) == expected
    assert dry(free_call(partial(DECORATED[name], "7"))) == expected
    assert calls == []


def test_a_dry_run_knows_methods_and_annotated_containers() -> None:
    class Parser:
        @safe
        def parse(self) -> int:
            raise NotImplementedError

    def as_result() -> ResultE[str]:
        raise NotImplementedError

    def as_maybe() -> Maybe[int]:
        raise NotImplementedError

    def as_future() -> Future[int]:
        raise NotImplementedError

    def as_future_result() -> FutureResult[int, str]:
        raise NotImplementedError

    def without_zero() -> Result[Any, str]:
        raise NotImplementedError

    assert dry(free_call(Parser().parse)) == Success(0)
    assert dry(free_call(as_result)) == Success("")
    assert dry(free_call(as_maybe)) == Nothing
    assert dry(free_call(as_future)) == IO(0)
    assert dry(free_call(as_future_result)) == IOSuccess(0)
    with pytest.raises(MissingAnswer):
        dry(free_call(without_zero))


@pytest.mark.parametrize("name", DECORATED)
def test_traces_show_the_name_of_the_decorated_function(name: str) -> None:
    call = free_call(DECORATED[name], "7")
    expected = "call parse_later('7')" if "future" in name else "call parse('7')"
    assert expected in str(dry_run(call))
    assert expected in str(simulate(call).trace)


@pytest.mark.search
@pytest.mark.parametrize("name", DECORATED)
@simulated
async def test_a_resumed_run_gets_the_stored_container_without_a_second_call(name: str) -> None:
    calls.clear()  # the scenario runs more than once
    body = free_call(DECORATED[name], "7").tap(lambda _: free_sleep(100))
    assert await life(body, seconds=10) == SUSPENDED
    assert await life(body) == CONTAINERS[name](7)
    assert calls == ["7"]


@pytest.mark.search
@pytest.mark.parametrize("name", CONVERSIONS)
@simulated
async def test_a_resumed_run_gets_the_stored_failure(name: str) -> None:
    calls.clear()  # the scenario runs more than once
    body = free_call(DECORATED[name], "x").tap(lambda _: free_sleep(100)).bind(CONVERSIONS[name])
    assert await life(body, seconds=10) == SUSPENDED
    with pytest.raises(ValueError, match="invalid literal"):
        await life(body)
    assert calls == ["x"]


class GatewayError(Exception):
    def __init__(self) -> None:
        super().__init__("the gateway is down")
        self.connection = threading.Lock()


def test_a_failure_is_stored_although_a_part_of_its_exception_cannot_be() -> None:
    @future_safe
    async def charge() -> int:
        raise GatewayError

    result: IOResult[int, Exception] = durable(free_call(charge))
    with pytest.raises(GatewayError, match="the gateway is down"):
        live(from_io_result(result))


@pytest.mark.search
@pytest.mark.parametrize("decorator", [future, future_safe])
def test_the_search_finds_a_race_inside_of_decorated_async_functions(decorator: Any) -> None:
    def scenario(sim: Simulation) -> None:
        order: list[str] = []

        async def append(name: str) -> None:
            order.append(name)
            await asyncio.sleep(0)
            order.append(name)

        sim.run(zip_(free_call(decorator(append), "a"), free_call(decorator(append), "b")))
        assert order != ["a", "b", "b", "a"]

    assert not explore(scenario, strategy="deviations").ok


@pytest.mark.parametrize("container", [IOSuccess(1), IOFailure("no"), IO(1.5)])
def test_a_message_on_a_topic_may_hold_these_containers(container: Any) -> None:
    codec = Codec().with_(Outcome)
    message = Outcome(container)
    assert codec.decode(codec.encode(message)) == message
