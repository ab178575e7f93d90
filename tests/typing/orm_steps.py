"""`@atomic` keeps the parameters and the result, and `DurableClient.run` that of its program."""

from typing import assert_type

from effactor import Do, Program, program
from effactor.django import atomic, durable
from effactor.durable import DurableClient, RunStatus


@atomic
def book(order: str, *, cents: int = 0) -> int:
    return cents


@program
def sell(order: str) -> Do[int]:
    return (yield from book(order, cents=5))


def calls() -> None:
    assert_type(book("order-7"), Program[int])
    book(7)  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    assert_type(DurableClient("runs.db", [sell]).run(sell("order-7"), id="order-7"), int)
    assert_type(durable.runs("stuck"), list[RunStatus])
    durable.start(sell("order-7"))  # type: ignore[call-arg]  # pyright: ignore[reportCallIssue]
