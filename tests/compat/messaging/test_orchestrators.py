"""Orchestrators: each sender gets its response, whatever agents and other senders do."""

import asyncio
from typing import Any, cast

import pytest
from effort import SEED, scaled
from worlds import World, in_one_of_each

from effactor import ActorSystem
from effactor.actors import Priority
from effactor.compat.messaging import (
    AgentMessage,
    AgentResponse,
    AsyncOrchestrator,
    BaseAsyncAgent,
    NotFoundError,
    QueuedOrchestrator,
    handle_with_timeout,
)
from effactor.interpreters import explore

both = pytest.mark.parametrize("kind", [AsyncOrchestrator, QueuedOrchestrator])


class Worker(BaseAsyncAgent):
    """Logs what it has done."""

    def __init__(self, *actions: str) -> None:
        super().__init__(" and ".join(actions) or "worker")
        self.actions = actions or ("wait", "find", "fail", "stop")
        self.orchestrator = AsyncOrchestrator()
        self.log: list[str] = []

    async def handle_message(self, message: AgentMessage) -> AgentResponse:
        if message.action not in self.actions:
            return AgentResponse.error("UNKNOWN_ACTION", f"{self.name} cannot {message.action}")
        match message.action:
            case "find":
                raise NotFoundError("Seat", 7)
            case "fail":
                raise TimeoutError("of the database")
            case "stop":
                await self.orchestrator.shutdown()
            case _:
                await self.wait(**message.payload)
        return AgentResponse.ok(self.name)

    async def wait(self, item: str = "", seconds: float = 0.1) -> None:
        self.log.append(f"{item} begins")
        try:
            await asyncio.sleep(seconds)
        except asyncio.CancelledError:
            self.log.append(f"{item} is cancelled")
            raise
        self.log.append(f"{item} ends")

    async def shutdown(self) -> None:
        await super().shutdown()
        self.log.append("shut down")


def wait(item: str = "", seconds: float = 0.1, priority: int = 0) -> AgentMessage:
    return AgentMessage("wait", {"item": item, "seconds": seconds}, priority=Priority(priority))


async def started[Orchestrator: AsyncOrchestrator](
    orchestrator: Orchestrator, *agents: BaseAsyncAgent, num_workers: int = 3
) -> Orchestrator:
    for agent in agents:
        orchestrator.register(agent)
    await orchestrator.start(num_workers)
    return orchestrator


@both
def test_a_message_goes_to_the_first_agent_that_knows_its_action(
    world: World, kind: type[AsyncOrchestrator]
) -> None:
    """In the guide a reply without a correlation id never arrives."""

    async def body(_: ActorSystem) -> None:
        agents = Worker("find"), Worker("wait"), Worker()
        orchestrator = await started(kind(), *agents)
        assert all(agent.is_running for agent in agents)
        message = wait()
        assert await orchestrator.handle_message(message) == AgentResponse.ok("wait", message.id)
        found = await orchestrator.handle_message(AgentMessage("find", correlation_id="c"))
        assert found.error_code == "NOT_FOUND"
        assert found.correlation_id == "c"
        unknown = await orchestrator.handle_message(AgentMessage("fly"))
        assert unknown.error_code == "UNKNOWN_ACTION"
        assert unknown.error_message == "no agent handles the action 'fly'"
        await orchestrator.shutdown()
        assert not any(agent.is_running for agent in agents)

    world.run(body)


@both
def test_an_agent_that_raises_ends_neither_a_worker_nor_the_shutdown(
    world: World, kind: type[AsyncOrchestrator]
) -> None:
    """In the guide each exception ends a worker, and then the shutdown never ends."""

    async def body(_: ActorSystem) -> None:
        worker = Worker()
        orchestrator = await started(kind(), worker, num_workers=2)
        slow = asyncio.create_task(orchestrator.handle_message(wait("slow", seconds=5)))
        await asyncio.sleep(0.1)
        for _again in range(3):
            with pytest.raises(TimeoutError, match="of the database"):
                await orchestrator.handle_message(AgentMessage("fail"))
        await orchestrator.handle_message(wait("quick"))
        await orchestrator.shutdown()
        assert (await slow).data == "worker"
        assert worker.log[-3:] == ["quick ends", "slow ends", "shut down"]

    world.run(body)


async def test_the_most_urgent_message_is_next_and_equal_ones_keep_their_order(
    world: World,
) -> None:
    worker = Worker()
    orchestrator = await started(QueuedOrchestrator(), worker, num_workers=1)
    sends = [asyncio.create_task(orchestrator.send(wait("first")))]
    await asyncio.sleep(0.01)
    for item in ("a0", "b9", "c0", "d9"):
        message = wait(item, priority=int(item[1]))
        sends.append(asyncio.create_task(orchestrator.send(message)))
        await asyncio.sleep(0.01)
    await asyncio.gather(*sends)
    order = [line.split()[0] for line in worker.log if line.endswith("begins")]
    assert order == ["first", "b9", "d9", "a0", "c0"]
    await orchestrator.shutdown()


@both
def test_what_takes_too_long_is_cancelled_and_its_sender_told_so(
    world: World, kind: type[AsyncOrchestrator]
) -> None:
    async def body(_: ActorSystem) -> None:
        worker = Worker()
        orchestrator = await started(kind(), worker, num_workers=1)
        late = await handle_with_timeout(orchestrator, wait("a", seconds=9), 0.5)
        assert late.error_code == "TIMEOUT"
        running = asyncio.create_task(orchestrator.handle_message(wait("b", seconds=9)))
        await asyncio.sleep(0.1)
        await orchestrator.shutdown(timeout=1)
        assert (await running).error_code == "SHUTTING_DOWN"
        assert (await orchestrator.handle_message(wait("c"))).error_code == "SHUTTING_DOWN"
        assert worker.log[:3] == ["a begins", "a is cancelled", "b begins"]
        assert sorted(worker.log[3:]) == ["b is cancelled", "shut down"]

    world.run(body)


@pytest.mark.search
@both
def test_every_send_beside_a_shutdown_has_a_response(kind: type[AsyncOrchestrator]) -> None:
    """In the guide replies are lost in a shutdown, and later messages wait for 30 seconds."""

    async def body() -> None:
        worker = Worker()
        orchestrator = await started(kind(), worker, num_workers=2)
        async with asyncio.TaskGroup() as group:
            sends = [group.create_task(orchestrator.handle_message(wait(item))) for item in "abcd"]
            for _ in range(2):
                group.create_task(orchestrator.shutdown())
        codes = [send.result().error_code for send in sends]
        assert set(codes) <= {None, "SHUTTING_DOWN"}
        ended = [line[0] for line in worker.log if line.endswith("ends")]
        assert sorted(ended) == [item for item, code in zip("abcd", codes, strict=True) if not code]
        assert worker.log.count("shut down") == 1

    # The delay reaches the deadline, but not also the grace period.
    verdict = explore(body, scaled(150), seed=SEED, max_delay=30)
    assert verdict.ok, str(verdict)


@pytest.mark.search
def test_a_timeout_beside_the_reply_costs_no_worker() -> None:
    async def body() -> None:
        orchestrator = await started(QueuedOrchestrator(), Worker(), num_workers=1)
        sends = (orchestrator.send(wait(seconds=1), timeout=seconds) for seconds in (1, 1, 2))
        for response in await asyncio.gather(*sends):
            assert response.error_code in {None, "TIMEOUT"}
        assert (await orchestrator.handle_message(wait())).data == "worker"
        await orchestrator.shutdown()

    verdict = explore(body, 150, max_delay=100)
    assert verdict.ok, str(verdict)


@pytest.mark.search
@both
def test_cancelled_senders_leave_nothing_behind(kind: type[AsyncOrchestrator]) -> None:
    """In the guide each leaves an entry, and its message is handled all the same."""

    async def body() -> None:
        worker = Worker()
        orchestrator = await started(kind(), worker, num_workers=1)
        sends = [asyncio.create_task(orchestrator.handle_message(wait(item))) for item in "abc"]
        await asyncio.sleep(0.1)
        for send in sends:
            send.cancel()
        await asyncio.gather(*sends, return_exceptions=True)
        assert (await orchestrator.handle_message(wait("d"))).data == "worker"
        begun = {line[0] for line in worker.log if line.endswith("begins")}
        await orchestrator.shutdown()
        over = {line[0] for line in worker.log if line.endswith(("ends", "is cancelled"))}
        assert begun == over

    verdict = explore(body, scaled(150), seed=SEED, max_delay=100)
    assert verdict.ok, str(verdict)


@in_one_of_each
async def test_an_agent_that_does_not_shut_down_holds_up_no_other(world: World) -> None:
    class Stuck(Worker):
        async def shutdown(self) -> None:
            await asyncio.sleep(99)

    class Broken(Worker):
        async def shutdown(self) -> None:
            raise ValueError("broken")

    agents = Worker(), Stuck(), Broken(), Worker()
    await (await started(AsyncOrchestrator(), *agents)).shutdown(timeout=1)
    assert [agent.is_running for agent in agents] == [False, True, True, False]


async def test_if_an_agent_does_not_start_shutdown_ends_those_before_it() -> None:
    class Broken(Worker):
        async def start(self) -> None:
            raise ValueError("no database")

    first = Worker()
    orchestrator = AsyncOrchestrator()
    with pytest.raises(ValueError, match="no database"):
        await started(orchestrator, first, Broken())
    assert first.is_running
    await orchestrator.shutdown()
    assert not first.is_running


@pytest.mark.parametrize("agents", [0, 1])
async def test_an_orchestrator_starts_once(agents: int) -> None:
    orchestrator = await started(AsyncOrchestrator(), *(Worker() for _ in range(agents)))
    for _ in range(2):
        with pytest.raises(RuntimeError, match="can start only once; create a new one"):
            await orchestrator.start()
        await orchestrator.shutdown()


async def test_wrong_use_is_refused() -> None:
    orchestrator = QueuedOrchestrator()
    for other in (Worker, "worker"):
        with pytest.raises(TypeError, match="agent must be an object with handle_message"):
            orchestrator.register(cast("Any", other))
    with pytest.raises(RuntimeError, match=r"await start\(\) first"):
        await orchestrator.send(wait())
    worker = Worker()
    worker.orchestrator = await started(orchestrator, worker)
    with pytest.raises(RuntimeError, match=r"register all agents before start\(\)"):
        orchestrator.register(Worker())
    with pytest.raises(RuntimeError, match="shutdown"):  # it would wait for itself
        await orchestrator.send(AgentMessage("stop"))
    message: Any = {"action": "wait"}
    with pytest.raises(TypeError, match="message must be an AgentMessage, got"):
        await orchestrator.handle_message(message)
    with pytest.raises(ValueError, match="timeout must be a finite number of seconds"):
        await orchestrator.send(wait(), timeout=-1)
    await orchestrator.shutdown()
