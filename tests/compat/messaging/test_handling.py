"""Messages in limited time, and several at once."""

import asyncio

import pytest
from worlds import World, in_one_of_each

from effactor.compat.messaging import (
    AgentMessage,
    AgentResponse,
    BaseAsyncAgent,
    handle_with_timeout,
    process_batch,
    process_with_limit,
)
from effactor.interpreters import explore


class Doubles(BaseAsyncAgent):
    """Takes longer for small numbers; knows how many messages it handles, and did at most."""

    def __init__(self) -> None:
        super().__init__("doubles")
        self.now = 0
        self.most = 0

    async def handle_message(self, message: AgentMessage) -> AgentResponse:
        self.now += 1
        self.most = max(self.most, self.now)
        try:
            number = message.payload["number"]
            await asyncio.sleep(1 / (1 + number))
            if number == 4:
                raise ValueError("four")
            return AgentResponse.ok(2 * number)
        finally:
            self.now -= 1


def numbers(*given: int) -> list[AgentMessage]:
    return [AgentMessage("double", {"number": number}) for number in given]


async def test_responses_come_in_the_order_of_the_messages(world: World) -> None:
    agent = Doubles()
    responses = await process_batch(agent, numbers(0, 1, 2, 3))
    assert [response.data for response in responses] == [0, 2, 4, 6]
    assert agent.most == 4
    agent = Doubles()
    responses = await process_with_limit(agent, numbers(0, 1, 2, 3), max_concurrent=2)
    assert [response.data for response in responses] == [0, 2, 4, 6]
    assert agent.most == 2
    assert await process_batch(agent, []) == []


@pytest.mark.search
def test_the_first_failure_of_a_batch_leaves_nothing_running() -> None:
    """In the guide the others continue, and nobody waits for them."""

    async def body() -> None:
        agent = Doubles()
        with pytest.raises(ValueError, match="four"):
            await process_batch(agent, numbers(0, 4, 1))
        assert agent.now == 0

    verdict = explore(body, 200, max_delay=100)
    assert verdict.ok, str(verdict)


@in_one_of_each
async def test_a_handler_that_takes_too_long_is_cancelled(world: World) -> None:
    agent = Doubles()
    (message,) = numbers(0)
    late = await handle_with_timeout(agent, message, 0.5)
    assert late.error_code == "TIMEOUT"
    assert late.correlation_id == message.id
    assert late.error_message == "'double' did not end within 0.5 s"
    assert agent.now == 0
    assert (await handle_with_timeout(agent, message)).data == 0


async def test_a_wrong_limit_is_refused() -> None:
    with pytest.raises(ValueError, match="timeout must be a finite number of seconds"):
        await handle_with_timeout(Doubles(), numbers(1)[0], -1)
    with pytest.raises(ValueError, match="concurrency must be a whole number >= 1, got 0"):
        await process_with_limit(Doubles(), numbers(1), 0)
