"""What the threads of brokers, of the runtime and of durable runs have in common."""

import asyncio
from concurrent.futures import Future

import pytest

from effactor_interpreters.thread_basics import is_dropped


@pytest.mark.parametrize("is_settled", [False, True])
def test_a_closed_loop_has_dropped_only_a_future_that_is_not_settled(is_settled: bool) -> None:
    future = Future[None]()
    if is_settled:
        future.set_result(None)
    loop = asyncio.new_event_loop()
    loop.close()
    assert is_dropped(future, loop) is not is_settled
