"""Ready-made middleware: retries with keys, and rate limits."""

import asyncio
import itertools
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any

import pytest
from common import Open

from effactor import (
    Actor,
    ActorRef,
    ActorSystem,
    MemoryMailbox,
    Message,
    Program,
    SendOptions,
    exponential,
    free_ask,
    gather,
    handler,
    recurs,
    spaced,
)
from effactor.actors import CancellationToken, stash, unstash_all
from effactor.errors import AskCancelled, AskTimeout, MessageDropped, Unhandled
from effactor.middleware import RateLimitMiddleware, RetryMiddleware

CALLS: list[Any] = []


@dataclass(frozen=True)
class Job(Message[Any, KeyError]):
    """Handled in as many seconds as it says; fails as often as it says."""

    name: str = "job"
    seconds: float = 0.0
    failures: int = 0
    error: type[Exception] = ConnectionError


@dataclass(frozen=True)
class Count(Message[list[int]]):
    pass


class Worker(Actor[Any]):
    is_open = True

    @handler(Job)
    async def job(self, message: Job) -> Any:
        CALLS.append((message.name, asyncio.get_running_loop().time()))
        if message.seconds:
            await asyncio.sleep(message.seconds)
        tried = len([name for name, _ in CALLS if name == message.name])
        if tried <= message.failures:
            raise message.error(message.name)
        return f"{message.name} {tried}"


class Shop(Actor[Any]):
    def __init__(self) -> None:
        self.is_open = False

    @handler(Job)
    def job(self, message: Job) -> Any:
        CALLS.append((message.name, 0.0))
        return f"{message.name} done" if self.is_open else stash()

    @handler(Open)
    def opens(self, message: Open) -> Program[Any]:
        self.is_open = True
        return unstash_all()


@pytest.fixture(autouse=True)
def calls() -> list[Any]:
    CALLS.clear()
    return CALLS


def names() -> list[str]:
    return [name for name, _ in CALLS]


def pauses() -> list[float]:
    """Seconds between the calls."""
    times = [time for _, time in CALLS]
    return [later - before for before, later in itertools.pairwise(times)]


def inside(middleware: Any) -> Any:
    """Look into a middleware."""
    return middleware


def keyed(key: Any) -> SendOptions:
    return SendOptions(headers={"idempotency-key": key})


# ---------------------------------------------------------------- retries


async def test_a_handler_is_called_again_as_its_schedule_says(system: ActorSystem) -> None:
    retry = RetryMiddleware(exponential(1.0) & recurs(3), on=OSError)
    ref = await system.spawn(Worker, middlewares=[retry])
    assert await ref.ask(Job(failures=3)) == "job 4"
    assert pauses() == pytest.approx([1, 2, 4], abs=0.1)
    CALLS.clear()
    with pytest.raises(ConnectionError):
        await ref.ask(Job(failures=9))
    assert len(CALLS) == 4
    CALLS.clear()
    await ref.tell(Job("told", failures=2))
    assert await ref.ask(Job("last")) == "last 1"
    assert sorted(names()) == ["last", "told", "told", "told"]


async def test_only_the_errors_that_it_is_for_are_tried_again(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, middlewares=[RetryMiddleware(recurs(5))])
    with pytest.raises(ValueError, match="job"):
        await ref.ask(Job(failures=1, error=ValueError))
    assert len(CALLS) == 1
    with pytest.raises(KeyError):
        await ref.ask(Job("declared", failures=1, error=KeyError))
    assert len(CALLS) == 2
    every = RetryMiddleware(recurs(5), on=(Exception,))
    ref = await system.spawn(Worker, middlewares=[every])
    with pytest.raises(Unhandled):
        await ref.ask("what?")
    assert await ref.ask(Job("declared", failures=2, error=KeyError)) == "declared 3"


async def test_a_schedule_with_chance_and_time_is_asked_as_in_a_program(
    system: ActorSystem,
) -> None:
    seen: list[BaseException] = []

    def look(error: BaseException) -> bool:
        seen.append(error)
        return True

    schedule = exponential(1.0, jitter=0.5).while_(look).up_to(5)
    ref = await system.spawn(Worker, middlewares=[RetryMiddleware(schedule)])
    with pytest.raises(ConnectionError):
        await ref.ask(Job(failures=99))
    assert 3 <= len(CALLS) <= 5
    assert len(seen) == len(CALLS)
    assert all(isinstance(each, ConnectionError) for each in seen)


async def test_nothing_is_tried_again_after_the_deadline_or_a_cancellation(
    system: ActorSystem,
) -> None:
    ref = await system.spawn(Worker, middlewares=[RetryMiddleware(spaced(2))])
    with pytest.raises(ConnectionError):
        await ref.ask(Job(failures=99), timeout=5)
    assert len(CALLS) == 3
    token = CancellationToken()
    options = SendOptions(cancellation=token)
    asked = asyncio.ensure_future(ref.ask(Job("other", failures=99), options=options))
    await asyncio.sleep(3)
    token.cancel()
    with pytest.raises(AskCancelled):
        await asked
    assert await ref.ask(Job("end")) == "end 1"
    assert names().count("other") == 2


async def test_what_has_succeeded_under_a_key_is_not_done_again(system: ActorSystem) -> None:
    retry = RetryMiddleware(recurs(1))
    for mailbox in (None, MemoryMailbox(5)):
        CALLS.clear()
        ref = await system.spawn(Worker, middlewares=[retry], mailbox=mailbox)
        for _ in range(2):
            assert await ref.ask(Job("a", failures=1), options=keyed("k")) == "a 2"
        ask = free_ask(ref, Job("a", failures=1), options=keyed("k"))
        assert await system.run_free(ask) == "a 2"
        assert await ref.ask(Job("a")) == "a 3"
        assert await ref.ask(Job("a"), options=keyed("l")) == "a 4"
        assert names() == ["a"] * 4


async def test_what_has_failed_under_a_key_may_be_done_again(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, middlewares=[RetryMiddleware(recurs(0))])
    with pytest.raises(ConnectionError):
        await ref.ask(Job("a", failures=1), options=keyed("k"))
    # It was restarted; the memory outlives that.
    assert await ref.ask(Job("a"), options=keyed("k")) == "a 2"
    with pytest.raises(ValueError, match="b"):
        await ref.ask(Job("b", failures=1, error=ValueError))
    assert await ref.ask(Job("a"), options=keyed("k")) == "a 2"


async def test_one_who_asks_again_after_a_timeout_gets_the_reply_of_the_first_time(
    system: ActorSystem,
) -> None:
    ref = await system.spawn(Worker, middlewares=[RetryMiddleware(recurs(1))])
    with pytest.raises(AskTimeout):
        await ref.ask(Job("pay", seconds=5), timeout=1, options=keyed("order 42"))
    assert await ref.ask(Job("pay", seconds=5), options=keyed("order 42")) == "pay 1"
    assert names() == ["pay"]


async def test_a_key_may_be_found_in_the_message(system: ActorSystem) -> None:
    retry = RetryMiddleware(
        recurs(1), key=lambda _, message: message.name if message.name != "any" else None
    )
    ref = await system.spawn(Worker, middlewares=[retry])
    for _ in range(2):
        assert await ref.ask(Job("a")) == "a 1"
    assert await ref.ask(Job("any")) == "any 1"
    assert await ref.ask(Job("any")) == "any 2"


async def test_the_memory_of_keys_has_a_bound_and_ends_with_the_actor(system: ActorSystem) -> None:
    retry = RetryMiddleware(recurs(1), remember=2)
    ref = await system.spawn(Worker, middlewares=[retry])
    for key in ("a", "b", "a", "c"):  # `b` was used least recently
        await ref.ask(Job(key), options=keyed(key))
    for key in ("a", "c", "b"):
        await ref.ask(Job(key), options=keyed(key))
    assert names() == ["a", "b", "c", "b"]
    assert len(inside(retry)._keys_by_actor) == 1
    await ref.stop()
    await ref.join()
    assert not inside(retry)._keys_by_actor
    forgetful = RetryMiddleware(recurs(1), remember=0)
    ref = await system.spawn(Worker, middlewares=[forgetful])
    CALLS.clear()
    for _ in range(2):
        await ref.ask(Job("a"), options=keyed("a"))
    assert names() == ["a", "a"]


async def test_handlers_that_overlap_do_one_key_once(system: ActorSystem) -> None:
    retry = RetryMiddleware(recurs(2))
    ref = await system.spawn(Worker, middlewares=[retry], reentrant=True)
    asks = [free_ask(ref, Job("a", seconds=5), options=keyed("k")) for _ in range(4)]
    assert await system.run_free(gather(asks)) == ["a 1"] * 4
    # The first fails; one of the others takes its place.
    job = Job("b", seconds=5, failures=1, error=ValueError)
    answers = await system.run_free(
        gather([free_ask(ref, job, options=keyed("l")).attempt() for _ in range(3)])
    )
    texts = sorted(str(each) for each in answers)
    assert len([each for each in texts if "b 2" in each]) == 2
    assert names().count("b") == 2


class Flaky(Actor[Any]):
    """Fails twice: before its first item, and after it."""

    def __init__(self) -> None:
        self.tried = 0

    @handler
    async def count(self, message: Count) -> AsyncIterator[int]:
        self.tried += 1
        if self.tried == 1:
            raise ConnectionError("before")
        yield 1
        if self.tried == 2:
            raise ConnectionError("after")
        yield 2


async def test_a_stream_is_tried_again_only_before_its_first_item(system: ActorSystem) -> None:
    ref = await system.spawn(Flaky, middlewares=[RetryMiddleware(recurs(5))])
    items = ref.ask_stream(Count())
    first = await anext(items)
    with pytest.raises(ConnectionError, match="after"):
        await anext(items)
    whole: ActorRef[Any] = await system.spawn(Flaky, middlewares=[RetryMiddleware(recurs(5))])
    assert first == 1
    assert await whole.ask(Count()) == [1, 2]


async def test_a_stream_is_not_remembered(system: ActorSystem) -> None:
    ref = await system.spawn(Flaky, middlewares=[RetryMiddleware(recurs(5))])
    whole = await ref.ask(Count(), options=keyed("k"))
    items = [item async for item in ref.ask_stream(Count(), options=keyed("k"))]
    assert whole == [1, 2]
    assert items == [1, 2]
    assert await ref.ask(Count(), options=keyed("k")) == [1, 2]


async def test_a_message_set_aside_is_not_remembered_as_done(system: ActorSystem) -> None:
    ref = await system.spawn(Shop, "shop", middlewares=[RetryMiddleware(recurs(1))])
    first = asyncio.ensure_future(ref.ask(Job("a"), options=keyed("k")))
    await asyncio.sleep(1)
    await ref.ask(Open())
    assert await first == "a done"
    assert await ref.ask(Job("a"), options=keyed("k")) == "a done"
    assert names() == ["a", "a"]


# ---------------------------------------------------------------- rate limits


async def test_messages_pass_at_their_rate_after_a_burst(system: ActorSystem) -> None:
    limit = RateLimitMiddleware(2, burst=3)
    ref = await system.spawn(Worker, middlewares=[limit])
    for n in range(7):
        await ref.tell(Job(str(n)))
    await ref.ask(Job("end"))
    await ref.stop()
    await ref.join()
    assert pauses() == pytest.approx([0, 0, 0.5, 0.5, 0.5, 0.5, 0.5], abs=0.1)


async def test_a_pause_fills_the_bucket_again_up_to_the_burst(system: ActorSystem) -> None:
    limit = RateLimitMiddleware(1, burst=2)
    ref = await system.spawn(Worker, middlewares=[limit])
    for _ in range(3):
        await ref.ask(Job())
    await asyncio.sleep(100)
    for _ in range(3):
        await ref.ask(Job())
    first, second, _, *rest = pauses()
    assert (first, second) == pytest.approx((0, 1), abs=0.1)
    assert rest == pytest.approx([0, 1], abs=0.1)


async def test_excess_is_dropped_if_so_wished(system: ActorSystem) -> None:
    limit = RateLimitMiddleware(1, burst=2, on_excess="drop")
    ref = await system.spawn(Worker, middlewares=[limit])
    assert await ref.ask(Job("a")) == "a 1"
    assert await ref.ask(Job("b")) == "b 1"
    with pytest.raises(
        MessageDropped, match="the rate limit is exceeded: 1 messages a second, bursts of 2"
    ):
        await ref.ask(Job("c"))
    await ref.tell(Job("d"))
    await asyncio.sleep(1.5)
    assert await ref.ask(Job("e")) == "e 1"
    await ref.stop()
    await ref.join()
    assert names() == ["a", "b", "e"]
    assert [dead_letter.message.name for dead_letter in system.dead_letters] == ["d"]


async def test_one_whose_turn_comes_after_its_deadline_is_dropped_at_once(
    system: ActorSystem,
) -> None:
    ref = await system.spawn(Worker, middlewares=[RateLimitMiddleware(0.1)])
    await ref.ask(Job("a"))
    with pytest.raises(MessageDropped, match="delay it beyond its deadline"):
        await ref.ask(Job("b"), timeout=5)
    assert await ref.ask(Job("c"), timeout=50) == "c 1"
    assert pauses() == pytest.approx([10], abs=0.5)


async def test_the_turn_of_a_cancelled_message_goes_to_another(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, middlewares=[RateLimitMiddleware(0.1)])
    await ref.ask(Job("a"))
    token = CancellationToken()
    asked = asyncio.ensure_future(ref.ask(Job("b"), options=SendOptions(cancellation=token)))
    await asyncio.sleep(5)
    token.cancel()
    with pytest.raises(AskCancelled):
        await asked
    assert await ref.ask(Job("c")) == "c 1"
    assert pauses() == pytest.approx([10], abs=0.5)


async def test_each_actor_has_its_own_rate_unless_it_is_shared(system: ActorSystem) -> None:
    for shared in (False, True):
        CALLS.clear()
        limit = RateLimitMiddleware(1, shared=shared)
        refs = [await system.spawn(Worker, middlewares=[limit]) for _ in range(3)]
        await asyncio.gather(*(ref.ask(Job()) for ref in refs))
        assert pauses() == pytest.approx([1, 1] if shared else [0, 0], abs=0.1)
        for ref in refs:
            await ref.stop()
            await ref.join()
        assert len(inside(limit)._due) == shared


async def test_a_stop_does_not_wait_for_a_turn(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, middlewares=[RateLimitMiddleware(0.001)])
    await ref.ask(Job("a"))
    await ref.tell(Job("b"))
    await asyncio.sleep(1)
    begun = asyncio.get_running_loop().time()
    await ref.stop("now")
    await ref.join()
    assert asyncio.get_running_loop().time() - begun < 1
    assert names() == ["a"]


# ---------------------------------------------------------------- wrong input


@pytest.mark.parametrize(
    ("make", "says"),
    [
        (lambda: RetryMiddleware(3), r"schedule must be a Schedule such as spaced"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: RetryMiddleware(recurs(1), on="x"), "on must be types of Exception, got 'x'"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: RetryMiddleware(recurs(1), on=BaseException), "types of Exception, got"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: RetryMiddleware(recurs(1), key="id"), "key must be a function of the context"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (
            lambda: RetryMiddleware(recurs(1), remember=-1),
            "remember must be a whole number >= 0, got -1",
        ),
        (lambda: RetryMiddleware(recurs(1), remember=1.5), "remember must be a whole number"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: RateLimitMiddleware(0), "rate must be a finite number of .* > 0, got 0"),
        (lambda: RateLimitMiddleware("5"), "rate must be a number of messages a second"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: RateLimitMiddleware(1, 0), "burst must be a whole number >= 1, got 0"),
        (lambda: RateLimitMiddleware(1, 1.5), "burst must be a whole number >= 1, got 1.5"),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
        (lambda: RateLimitMiddleware(1, 1, "queue"), 'on_excess must be "wait" or "drop"'),  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    ],
)
def test_what_makes_no_sense_is_refused_at_once(make: Any, says: str) -> None:
    with pytest.raises((TypeError, ValueError), match=says):
        make()


async def test_a_key_that_cannot_be_remembered_is_its_senders_mistake(system: ActorSystem) -> None:
    ref = await system.spawn(Worker, middlewares=[RetryMiddleware(recurs(1))])
    with pytest.raises(MessageDropped, match=r"must be hashable, got \[<str>\]"):
        await ref.ask(Job(), options=keyed(["k"]))
    assert not CALLS
