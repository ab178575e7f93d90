"""A subtask has the same id in each repetition, and its chunks reach the progress log."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any, ClassVar, override

import pytest
from lives import as_main, process, simulated

from effactor import Actor, ActorSystem, SendOptions, free_ask, free_call, pool, virtual
from effactor.actors import free_ask_stream
from effactor.agents import AgentActor, AgentSystem, Task
from effactor.durable import Durable
from effactor.errors import BranchesFailed, RunStuck
from effactor.flow import Flow, agent, at_least, broadcast, first_success
from effactor.moa import moa_layer, moa_tree
from effactor.programs import checkpoint, step_key
from effactor.testing import crash_sweep
from effactor.topics import free_publish, topic
from effactor_interpreters.runtime.persistence.actor_record import ActorRecord

Way = Callable[[Any], Awaitable[object]]  # takes the context of the sending agent


@dataclass
class Outside:
    """What survives a process. The outages say how often an agent is still going to raise."""

    paid: set[str] = field(default_factory=set[str])
    confirmed: list[str] = field(default_factory=list[str])
    outages_of_booker: int = 0
    outages_of_concierge: int = 0

    def reset(self) -> None:
        vars(self).update(vars(Outside()))


OUTSIDE = Outside()


def confirm() -> None:
    OUTSIDE.confirmed.append(step_key())


class Booker(AgentActor[Any, str]):
    @override
    async def execute(self, input: object, /) -> str:
        OUTSIDE.paid.add(step_key())
        await self.emit_chunk("booked")
        await checkpoint("confirm", confirm)
        if OUTSIDE.outages_of_booker:
            OUTSIDE.outages_of_booker -= 1
            raise ConnectionError("the model is down")
        return "booked"


class SlowBooker(Booker):
    @override
    async def on_started(self) -> None:
        await asyncio.sleep(0.001)


class FarBooker(Booker, dispatcher="process"):
    pass


class Agency(AgentActor[int, str]):
    @override
    async def execute(self, input: int, /) -> str:
        return (await self.context.ask(Booker, Task(input))).output


class FarAgency(Agency, dispatcher="process"):
    pass


class Desk(Actor[Any]):
    """Passes any message on to an agent."""

    @override
    async def on_receive(self, message: object) -> object:
        return await self.context.ask(Agency, Task(1))


class Concierge(AgentActor[int, None]):
    way: ClassVar[Way]
    system: ClassVar[AgentSystem]

    @override
    async def execute(self, input: int, /) -> None:
        await Concierge.way(self.context)
        await Concierge.way(self.context)
        if OUTSIDE.outages_of_concierge:
            OUTSIDE.outages_of_concierge -= 1
            raise ConnectionError("the model is down")


@pytest.fixture(autouse=True)
def _reset(monkeypatch: pytest.MonkeyPatch) -> None:
    OUTSIDE.reset()
    monkeypatch.setattr(Concierge, "retries", None)


TRIP = agent(Concierge).to_program(0)
main = as_main(TRIP)
TASK = Task(1)


async def drained(items: AsyncIterator[object]) -> list[object]:
    return [item async for item in items]


def to_spawned(send: Callable[[Any], Any], actor: object = Booker, **options: object) -> Way:
    async def way(context: Any) -> None:
        ref = await context.spawn(actor, **options)
        sent = send(ref)
        if sent is not None:
            await sent
        await ref.stop()
        await ref.join()

    return way


def in_flow(flow: Flow[Any, Any]) -> Way:
    return lambda context: context.run_free(flow.to_program(1))


async def with_earlier_result(context: Any) -> None:
    await context.ask(Booker, Task(await context.ask(Booker, TASK)))


@dataclass
class Case:
    way: Way
    subtasks: int = 1
    is_stored: bool = True


TWO = [(Booker, TASK), (Booker, TASK)]
MIXTURE: Flow[Any, Any] = moa_tree([moa_layer(proposers=[Booker, Booker], aggregator=Booker)])
CASES = {
    "context.ask": Case(lambda context: context.ask(Booker, TASK)),
    "slow start": Case(lambda context: context.ask(SlowBooker, TASK)),
    "sequence": Case(lambda context: context.sequence(TWO), 2),
    "zip": Case(lambda context: context.zip(*TWO), 2),
    "race": Case(lambda context: context.race([(Booker, TASK)])),
    "traverse": Case(lambda context: context.traverse([1, 1], partial(Booker)), 2),
    "gather": Case(lambda context: asyncio.gather(*(context.ask(*ask) for ask in TWO)), 2),
    "context.stream": Case(lambda context: drained(context.stream(Booker, TASK))),
    "ref.ask": Case(to_spawned(lambda ref: ref.ask(TASK))),
    "ask_nowait": Case(to_spawned(lambda ref: ref.ask_nowait(TASK))),
    "ask_stream": Case(to_spawned(lambda ref: drained(ref.ask_stream(TASK)))),
    "tell": Case(to_spawned(lambda ref: ref.tell(TASK)), is_stored=False),
    "tell_nowait": Case(to_spawned(lambda ref: ref.tell_nowait(TASK), Agency), is_stored=False),
    "tell a pool": Case(to_spawned(lambda ref: ref.tell(TASK), pool(Booker, 2)), is_stored=False),
    "pool": Case(to_spawned(lambda ref: ref.ask(TASK), pool(Agency, 2))),
    "virtual": Case(lambda context: context.ask(virtual(Booker, "ada"), TASK)),
    "free_ask": Case(lambda context: context.run_free(free_ask(Booker, TASK))),
    "flow": Case(in_flow(agent(Booker).flat_map(broadcast(agent(Booker), agent(Booker)))), 3),
    "flow with retry": Case(in_flow(agent(Booker).timeout(60).retry(1))),
    "mixture": Case(in_flow(MIXTURE), 3),
    "grandchild": Case(lambda context: context.ask(Agency, TASK)),
    "plain actor between": Case(lambda context: context.ask(Desk, TASK)),
    "earlier result": Case(with_earlier_result, 2),
    "to a host": Case(lambda context: context.ask(FarBooker, TASK), is_stored=False),
    "on a host": Case(lambda context: context.ask(FarAgency, TASK), is_stored=False),
}


async def logged(durable: Durable) -> list[list[Any]]:
    """Return the values of the last attempt of each key."""
    values: dict[str, list[Any]] = {}
    async for entry in durable.read_progress("r"):
        if entry.is_first:
            values[entry.key] = []
        values[entry.key].append(entry.value)
    return list(values.values())


@pytest.mark.search
@pytest.mark.parametrize("name", CASES)
def test_no_crash_lets_a_subtask_pay_twice(name: str) -> None:
    case = CASES[name]
    Concierge.way = case.way

    def each_has_paid_once() -> None:
        assert len(OUTSIDE.paid) == 2 * case.subtasks
        assert len(set(OUTSIDE.confirmed)) == 2 * case.subtasks

    verdict = crash_sweep(
        main(),
        each_has_paid_once,
        setup=OUTSIDE.reset,
        max_downtime=0,
        cancel=False,
    )
    assert verdict.ok


@pytest.mark.search
@pytest.mark.parametrize("how", ["retries", "retry", "resume"])
@pytest.mark.parametrize("name", CASES)
@simulated
async def test_a_repeated_subtask_pays_once_and_has_one_text(name: str, how: str) -> None:
    OUTSIDE.reset()
    case = CASES[name]
    Concierge.way = case.way
    Concierge.retries = 2 if how == "retries" else None
    OUTSIDE.outages_of_concierge = 2
    workflow = as_main(TRIP.retry(2) if how == "retry" else TRIP)
    async with process(workflow) as durable:
        await durable.start(workflow(), id="r")
        for _ in range(2 if how == "resume" else 0):
            with pytest.raises(RunStuck, match="the model is down"):
                await durable.result("r")
            await durable.resume("r")
        texts = [[value["data"] for value in values] for values in await logged(durable)]
    subtasks = 2 * case.subtasks
    assert len(OUTSIDE.paid) == subtasks
    assert len(OUTSIDE.confirmed) == (subtasks if case.is_stored else 3 * subtasks)
    assert texts == [["booked"]] * subtasks


async def run_trip(way: Way, path: object = "shop.db") -> None:
    Concierge.way = way
    async with AgentSystem() as agents, process(main, path=path) as durable:
        Concierge.system = agents
        await durable.run(main(), id="r")


def ask_in_thread(ref: Any) -> Awaitable[object]:
    return asyncio.to_thread(lambda: ref.ask_threadsafe(TASK).result(60))


async def in_own_system() -> None:
    async with AgentSystem() as system:
        await system.run(Booker, 1)


LIVE = {name: case for name, case in CASES.items() if "host" not in name} | {
    "thread": Case(to_spawned(ask_in_thread)),
    "another loop": Case(lambda _: asyncio.to_thread(asyncio.run, in_own_system())),
    "system.run": Case(lambda _: Concierge.system.run(Booker, 1)),
}


@pytest.mark.parametrize("retries", [None, 1])
@pytest.mark.parametrize("name", LIVE)
def test_no_shortcut_of_a_live_system_skips_the_id(
    name: str, retries: int | None, tmp_path: Any
) -> None:
    Concierge.retries = retries
    OUTSIDE.outages_of_concierge = retries or 0
    asyncio.run(run_trip(LIVE[name].way, tmp_path / "runs.db"))
    assert [key[:2] for key in OUTSIDE.paid] == ["r/"] * 2 * LIVE[name].subtasks


RETRIED: dict[str, Way] = {
    "flow": in_flow(agent(Booker).timeout(60).retry(2)),
    "ask": lambda context: context.run_free(free_ask(virtual(Booker, "ada"), TASK).retry(2)),
    "call": lambda context: context.run_free(
        free_call(context.sequence, [(Booker, TASK)]).retry(2, on=ConnectionError)
    ),
    "retry in a call": lambda context: context.run_free(
        free_call(
            context.run_free, free_call(context.ask, Booker, TASK).retry(1, on=KeyError)
        ).retry(2, on=Exception)
    ),
    "call in a call": lambda context: context.run_free(
        free_call(context.run_free, free_call(context.ask, Booker, TASK)).retry(2, on=Exception)
    ),
}


@pytest.mark.parametrize("name", RETRIED)
@simulated
async def test_a_retry_inside_an_agent_keeps_the_id_of_its_subtask(name: str) -> None:
    OUTSIDE.reset()
    OUTSIDE.outages_of_booker = 2
    await run_trip(RETRIED[name])
    assert len(OUTSIDE.paid) == 2
    assert len(OUTSIDE.confirmed) == 2


@simulated
async def test_a_subtask_whose_result_was_rejected_gets_a_new_id() -> None:
    OUTSIDE.reset()
    await run_trip(in_flow(agent(Booker).filter(lambda _: len(OUTSIDE.paid) > 2).retry(2)))
    assert len(OUTSIDE.confirmed) == 4


@simulated
async def test_the_subtask_of_a_call_whose_result_was_rejected_gets_a_new_id() -> None:
    OUTSIDE.reset()

    def require_three(_: object) -> None:
        if len(OUTSIDE.paid) < 3:
            raise KeyError

    async def way(context: Any) -> None:
        attempt = free_call(context.ask, Booker, TASK).map(require_three)
        await context.run_free(attempt.retry(2, on=KeyError))

    await run_trip(way)
    assert len(OUTSIDE.confirmed) == 4


class Echo(AgentActor[int, int]):
    @override
    async def execute(self, input: int, /) -> int:
        return await checkpoint("echo", lambda: input)


@simulated
async def test_subtasks_that_are_repeated_in_another_order_keep_their_results() -> None:
    OUTSIDE.reset()
    Concierge.retries = 1
    OUTSIDE.outages_of_concierge = 1

    async def way(context: Any) -> None:
        for number in (1, 2) if OUTSIDE.outages_of_concierge else (2, 1):
            assert (await context.ask(Echo, Task(number))).output == number

    await run_trip(way)


@pytest.mark.parametrize("is_flow", [True, False])
@simulated
async def test_a_retry_of_several_subtasks_is_refused(is_flow: bool) -> None:
    OUTSIDE.reset()
    flow = agent(Booker).flat_map(agent(Booker)).retry(1).to_program(1)
    asks = free_ask(Booker, TASK).then(free_ask(Booker, TASK)).retry(1)
    with pytest.raises(RunStuck, match="a retry repeats one"):
        await run_trip(lambda context: context.run_free(flow if is_flow else asks))
    assert len(OUTSIDE.paid) == (0 if is_flow else 1)


@pytest.mark.parametrize("has_checkpoint", [True, False])
@simulated
async def test_a_retried_call_that_cannot_keep_the_id_of_its_subtask_is_refused(
    has_checkpoint: bool,
) -> None:
    OUTSIDE.reset()

    async def way(context: Any) -> None:
        async def book() -> None:
            await context.ask(Booker, TASK)

        async def book_in_checkpoint() -> None:
            await checkpoint("book", book)

        two_steps = free_call(confirm).then(free_call(book))
        attempt = free_call(book_in_checkpoint) if has_checkpoint else two_steps
        await context.run_free(attempt.retry(2, on=Exception))

    with pytest.raises(RunStuck, match="a retry repeats one"):
        await run_trip(way)
    assert not OUTSIDE.paid


@simulated
async def test_a_retry_of_a_streamed_subtask_is_refused() -> None:
    OUTSIDE.reset()
    OUTSIDE.outages_of_booker = 2
    stream = free_ask_stream(virtual(Booker, "ada"), TASK)
    retried = stream.bind(lambda replies: replies.next()).retry(2)
    with pytest.raises(RunStuck, match="cannot repeat a streamed subtask"):
        await run_trip(lambda context: context.run_free(retried))
    assert not OUTSIDE.paid


class PersistentAgency(AgentActor[int, None], persistent="agency"):
    @override
    async def execute(self, input: int, /) -> None:
        await checkpoint("confirm", confirm)
        await self.context.sequence(TWO)

    def save_state(self) -> int:
        return 0

    def load_state(self, state: int) -> None:
        pass


@simulated
async def test_a_persistent_agent_that_loses_its_commit_keeps_its_keys() -> None:
    OUTSIDE.reset()
    save = ActorRecord.save
    wins = iter([False, False, True] * 2)

    async def lose_twice(*arguments: Any) -> bool:
        return next(wins) and await save(*arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ActorRecord, "save", lose_twice)
        await run_trip(lambda context: context.ask(virtual(PersistentAgency, "ada"), TASK))
    assert len(OUTSIDE.paid) == 4
    assert len(OUTSIDE.confirmed) == 6


@pytest.mark.parametrize("is_spawned", [True, False])
def test_behind_a_message_without_an_id_no_key_is_invented(is_spawned: bool, tmp_path: Any) -> None:
    async def ask_child(context: Any) -> None:
        await context.ask(Desk, "book")

    way = to_spawned(lambda ref: ref.ask("book"), Desk) if is_spawned else ask_child
    with pytest.raises(RunStuck, match="through a message without an id"):
        asyncio.run(run_trip(way, tmp_path / "runs.db"))
    assert not OUTSIDE.paid


class Clerk(Actor[Any]):
    """Passes a countdown on by tells, and then asks an agent. It records the agent's error."""

    errors: ClassVar[list[str]] = []

    @override
    async def on_receive(self, message: int) -> None:
        if message > 0:
            await to_spawned(lambda ref: ref.tell(message - 1), Clerk)(self.context)
            return
        try:
            await self.context.ask(Agency, TASK)
        except Exception as error:
            Clerk.errors.append(str(error))


class FarClerk(Clerk, dispatcher="process"):
    pass


class EagerClerk(Clerk):
    @override
    async def on_started(self) -> None:
        await self.on_receive(0)


class LateClerk(Clerk):
    """Asks the agent from an asyncio task, after its handler has returned."""

    task: ClassVar[asyncio.Task[None]]

    @override
    async def on_receive(self, message: int) -> None:
        LateClerk.task = asyncio.create_task(super().on_receive(message))


async def ask_late_clerk(ref: Any) -> None:
    await ref.ask(0)
    await LateClerk.task


WITHOUT_ID: dict[str, Way] = {
    "on_started": to_spawned(lambda _: None, EagerClerk),
    "a later task": to_spawned(ask_late_clerk, LateClerk),
    "tell": to_spawned(lambda ref: ref.tell(0), Clerk),
    "tell_nowait": to_spawned(lambda ref: ref.tell_nowait(0), Clerk),
    "three tells": to_spawned(lambda ref: ref.tell(2), Clerk),
    "pool": to_spawned(lambda ref: ref.tell(1), pool(Clerk, 2)),
    "retry": lambda context: context.run_free(free_ask(Clerk, 0).retry(1)),
    "ask a host": lambda context: context.ask(FarClerk, 0),
    "tell a host": to_spawned(lambda ref: ref.tell(1), FarClerk),
}


async def assert_no_key_is_invented(name: str, path: object = "shop.db") -> None:
    Clerk.errors.clear()
    await run_trip(WITHOUT_ID[name], path)
    assert not OUTSIDE.paid
    assert ["without an id" in error for error in Clerk.errors] == [True, True]


@pytest.mark.parametrize("name", WITHOUT_ID)
@simulated
async def test_behind_tells_and_hosts_no_key_is_invented(name: str) -> None:
    await assert_no_key_is_invented(name)


@pytest.mark.parametrize("name", [name for name in WITHOUT_ID if "host" not in name])
def test_no_shortcut_of_a_live_tell_invents_a_key(name: str, tmp_path: Any) -> None:
    asyncio.run(assert_no_key_is_invented(name, tmp_path / "runs.db"))


@simulated
async def test_an_actor_has_keys_again_for_a_message_from_outside_of_the_run() -> None:
    OUTSIDE.reset()
    async with ActorSystem() as system:
        clerks = [await system.spawn(Clerk)]

        async def way(_context: object) -> None:
            await clerks[0].tell(0)
            clerks.append(await system.spawn(EagerClerk))

        await run_trip(way)
        for clerk in clerks:
            await clerk.ask(0)
    assert len(OUTSIDE.paid) == 3


@simulated
async def test_a_durable_step_cannot_publish_a_task() -> None:
    bookings = topic("bookings", object)
    with pytest.raises(RunStuck, match="cannot publish a Task"):
        await run_trip(lambda context: context.run_free(free_publish(bookings, TASK)))
    async with ActorSystem() as system:
        with pytest.raises(RunStuck, match="cannot publish a Task"):
            await run_trip(lambda _: system.publish(bookings, TASK), "other.db")


class Payer(Booker):
    def __init__(self, customer: str) -> None:
        self.customer = customer


class FarPayer(Payer, dispatcher="process"):
    pass


def paying(first: list[str], repeated: list[str], payer: type[Payer] = Payer) -> Way:
    """Return a way that pays for some customers, and for others when its task is repeated."""
    OUTSIDE.reset()
    Concierge.retries = 1
    OUTSIDE.outages_of_concierge = 1

    async def way(context: Any) -> None:
        for customer in first if OUTSIDE.outages_of_concierge else repeated:
            await context.run_free(free_ask(partial(payer, customer), TASK).retry(1))

    return way


@pytest.mark.parametrize("payer", [Payer, FarPayer])
@simulated
async def test_agents_that_would_swap_their_keys_stop_the_step(payer: type[Payer]) -> None:
    with pytest.raises(RunStuck, match="Payer in another order"):
        await run_trip(paying(["cy", "ada", "bob"], ["cy", "bob", "ada"], payer))


@pytest.mark.parametrize("repeated", [["ada", "ada", "bob"], ["new", "API", "keys"]])
@simulated
async def test_agents_in_the_same_order_keep_their_keys_whatever_their_arguments_are(
    repeated: list[str], caplog: pytest.LogCaptureFixture
) -> None:
    way = paying(["ada", "ada", "bob"], repeated)
    OUTSIDE.outages_of_booker = 1
    await run_trip(way)
    assert len(OUTSIDE.confirmed) == 6
    assert "did not reach" not in caplog.text


@simulated
async def test_a_message_with_the_key_of_a_checkpoint_passes_ids_on() -> None:
    OUTSIDE.reset()

    async def ask_desk(context: Any) -> None:
        await context.ask(Desk, "book", options=SendOptions(id=step_key()))

    Concierge.retries = 2
    OUTSIDE.outages_of_booker = 2
    await run_trip(lambda context: checkpoint("book", lambda: ask_desk(context)))
    assert len(OUTSIDE.paid) == 2


@simulated
async def test_a_caught_exception_is_stored_before_a_subtask_begins() -> None:
    OUTSIDE.reset()
    calls: list[str] = []

    def first_choice() -> None:
        calls.append("first choice")
        raise LookupError

    async def with_fallback(context: Any) -> None:
        with suppress(LookupError):
            await checkpoint("first choice", first_choice)
        await context.ask(Booker, TASK)

    Concierge.retries = 1
    OUTSIDE.outages_of_concierge = 1
    await run_trip(with_fallback)
    assert len(calls) == 2


@simulated
async def test_the_key_of_a_grandchild_is_no_longer_than_that_of_a_child() -> None:
    OUTSIDE.reset()
    await run_trip(lambda context: context.zip((Booker, TASK), (Agency, TASK)))
    assert len({len(key) for key in OUTSIDE.paid}) == 1


async def test_outside_of_a_durable_run_a_retry_begins_its_subtasks_anew() -> None:
    Concierge.way = lambda context: context.ask(Desk, "book")
    Concierge.retries = 1
    OUTSIDE.outages_of_concierge = 1
    async with ActorSystem() as system:
        await system.run_free(TRIP)
    assert len(OUTSIDE.paid) == 4


class Poet(AgentActor[int, list[str]]):
    @override
    async def execute(self, input: int, /) -> AsyncIterator[str]:
        await self.emit_progress(asyncio.Lock())
        await self.emit_progress(50)
        yield "rose"


@simulated
async def test_the_log_skips_what_it_cannot_store(caplog: pytest.LogCaptureFixture) -> None:
    OUTSIDE.reset()
    poem = as_main(agent(Poet).to_program(1))
    async with process(poem) as durable:
        await durable.start(poem(), id="r")
        [values] = await logged(durable)
    assert values == [
        {"type": "task_progress", "agent": "Poet", "data": 50},
        {"type": "task_chunk", "agent": "Poet", "data": "rose"},
    ]
    assert "skips a task_progress of the agent Poet" in caplog.text


# ---------------------------------------------------------------- outages of all branches

GROUPS: dict[str, Flow[Any, Any]] = {
    "mixture": MIXTURE,
    "two of three": moa_layer(proposers=[Booker] * 3, aggregator=Booker, min_success=2, timeout=60),
    "nested": at_least(1, MIXTURE, MIXTURE),
    "retried": at_least(1, agent(Booker).retry(1), agent(Booker).retry(1)),
    "first_success": first_success(agent(Booker), agent(Booker)),
}


@pytest.mark.parametrize("name", GROUPS)
@simulated
async def test_an_outage_of_all_branches_makes_a_run_stuck_until_it_is_resumed(name: str) -> None:
    OUTSIDE.reset()
    workflow = as_main(GROUPS[name].to_program(1))
    OUTSIDE.outages_of_booker = 100
    async with process(workflow) as durable:
        with pytest.raises(RunStuck, match="resume the run"):
            await durable.run(workflow(), id="r")
        await durable.resume("r")
        with pytest.raises(RunStuck, match="the model is down"):
            await durable.result("r")
        OUTSIDE.outages_of_booker = 0
        await durable.resume("r")
        await durable.result("r")


@pytest.mark.parametrize("name", GROUPS)
@simulated
async def test_an_operator_can_fail_a_run_whose_branches_have_all_raised(name: str) -> None:
    OUTSIDE.reset()
    workflow = as_main(GROUPS[name].to_program(1))
    OUTSIDE.outages_of_booker = 100
    async with process(workflow) as durable:
        with pytest.raises(RunStuck):
            await durable.run(workflow(), id="r")
        await durable.fail("r")
        with pytest.raises(BranchesFailed):
            await durable.result("r")


@pytest.mark.parametrize("name", GROUPS)
@simulated
async def test_a_flow_can_recover_from_an_outage_of_all_branches(name: str) -> None:
    OUTSIDE.reset()
    workflow = as_main(GROUPS[name].recover(lambda _: "sorry").to_program(1))
    OUTSIDE.outages_of_booker = 100
    async with process(workflow) as durable:
        assert await durable.run(workflow(), id="r") == "sorry"


class Silent(AgentActor[Any, str]):
    time_limit = 60

    @override
    async def execute(self, input: object, /) -> str:
        return await asyncio.sleep(3600, "late")


SILENT: dict[str, tuple[Flow[Any, Any], type[Exception]]] = {
    "time_limit": (moa_layer(proposers=[Silent, Silent], aggregator=Booker), RunStuck),
    "timeout": (
        moa_layer(proposers=[Silent, Silent], aggregator=Booker, timeout=5),
        BranchesFailed,
    ),
    "one timeout": (first_success(agent(Silent).timeout(5), agent(Silent)), BranchesFailed),
}


@pytest.mark.parametrize("name", SILENT)
@simulated
async def test_a_timeout_of_branches_fails_a_run_and_a_time_limit_makes_it_stuck(name: str) -> None:
    flow, error = SILENT[name]
    workflow = as_main(flow.to_program(1))
    async with process(workflow) as durable:
        with pytest.raises(error):
            await durable.run(workflow(), id="r")
