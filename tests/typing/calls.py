"""Operations on the outside world, and `await` on a program."""

from datetime import datetime
from typing import Any, Literal, assert_type
from uuid import UUID

from returns.future import future, future_safe
from returns.io import IO, IOResult, impure_safe
from returns.maybe import Maybe, maybe
from returns.result import Result, safe
from vocabulary import counter

from effactor import (
    Do,
    Program,
    free_call,
    free_join,
    free_log,
    free_now,
    free_random,
    free_sleep,
    free_stop,
    free_thread,
    free_uuid,
    free_wait_for_signal,
    from_result,
    program,
    pure,
)
from effactor.errors import Timeout
from effactor.programs import checkpoint, from_io_result, from_maybe
from effactor.schedules import Schedule, exponential, recurs


def price(sku: str, quantity: int = 1, *, gift: bool = False) -> float:
    return float(len(sku) * quantity)


async def fetch(url: str) -> bytes:
    return url.encode()


assert_type(free_call(price, "tea"), Program[float])
assert_type(free_call(price, "tea", quantity=2, gift=True), Program[float])
assert_type(free_call(fetch, "http://x"), Program[bytes])
assert_type(free_call(fetch, url="http://x"), Program[bytes])
assert_type(free_call(lambda: 1), Program[int])

assert_type(free_wait_for_signal("paid"), Program[Any])
assert_type(free_wait_for_signal("paid", UUID), Program[UUID])
assert_type(free_wait_for_signal("paid", list[int]), Program[list[int]])
assert_type(free_wait_for_signal("paid", int | None), Program[int | None])
assert_type(free_wait_for_signal("paid", Literal["yes", "no"]), Program[Literal["yes", "no"]])
assert_type(free_call(dict[str, int]), Program[dict[str, int]])
assert_type(free_call(fetch, "http://x").refine(OSError), Program[bytes, OSError])
free_call(price)  # type: ignore[call-overload]  # pyright: ignore[reportCallIssue]
free_call(price, 1)  # type: ignore[call-overload]  # pyright: ignore[reportCallIssue, reportArgumentType]
free_call(price, "tea", colour=1)  # type: ignore[call-arg, arg-type]  # pyright: ignore[reportCallIssue]
free_call(fetch, 1)  # type: ignore[call-overload]  # pyright: ignore[reportCallIssue, reportArgumentType]
free_call(price("tea"))  # type: ignore[call-overload]  # pyright: ignore[reportCallIssue, reportArgumentType]

assert_type(free_thread(price, "tea", quantity=2, gift=True), Program[float])
free_thread(price, 1)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]

by_errno: Schedule[OSError] = recurs(3)
limited = free_thread(price, "tea").timeout(1)
assert_type(free_thread(price, "tea").retry(3, on=ConnectionError), Program[float])
assert_type(limited.retry(exponential(1), on=(Timeout, KeyError)), Program[float, Timeout])
assert_type(limited.retry(by_errno, on=(ConnectionError, PermissionError)), Program[float, Timeout])
limited.retry(3, on=int)  # type: ignore[type-var]  # pyright: ignore[reportArgumentType]


@safe(exceptions=(ValueError,))
def parse(text: str) -> int:
    return int(text)


@future_safe
async def download(url: str) -> bytes:
    return url.encode()


@impure_safe
def read(path: str) -> str:
    return path


@maybe
def find(sku: str) -> int | None:
    return len(sku) or None


@future
async def ping(host: str) -> float:
    return float(len(host))


assert_type(free_call(parse, "1"), Program[Result[int, ValueError]])
assert_type(free_call(parse, "1").bind(from_result), Program[int, ValueError])
assert_type(free_call(download, "x"), Program[IOResult[bytes, Exception]])
assert_type(free_call(download, "x").bind(from_io_result), Program[bytes, Exception])
assert_type(free_call(read, "x"), Program[IOResult[str, Exception]])
assert_type(free_call(find, "x"), Program[Maybe[int]])
assert_type(free_call(find, "x").bind(from_maybe), Program[int, None])
assert_type(free_call(ping, "x"), Program[IO[float]])


def do_is_refused() -> None:
    Program[int].do(number for number in [1])  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


assert_type(free_now(), Program[datetime])
assert_type(free_random(), Program[float])
assert_type(free_uuid(), Program[UUID])
assert_type(free_sleep(1), Program[None])
assert_type(free_log("info", "sold", sku="tea", n=1), Program[None])
assert_type(free_stop(counter, "now"), Program[None])
assert_type(free_join(counter), Program[None])
free_sleep("1")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
free_log("loud", "sold")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]


@program
def block() -> Do[UUID]:
    now = yield from free_now()
    assert_type(now, datetime)
    text = yield from free_call(fetch, "http://x")
    assert_type(text, bytes)
    return (yield from free_uuid())


async def with_checkpoints() -> None:
    assert_type(await checkpoint("price", price, "tea", gift=True), float)
    assert_type(await checkpoint("fetch", fetch, url="http://x"), bytes)
    assert_type(await checkpoint("fetch", lambda: fetch("http://x")), bytes)
    await checkpoint("price", price, 5)  # type: ignore[call-overload]  # pyright: ignore[reportCallIssue, reportArgumentType]


async def awaited() -> Any:
    # Accepted by type checkers, refused when it runs: being awaitable lets mypy's
    # `unused-awaitable` report programs that are made and dropped.
    return await pure(1)
