"""A timeout never takes the result of a step that has already ended, and few steps begin after it.

Steps take items and locks while the event loop is blocked across their deadlines. The oracle is
that each step delivers what it has taken by then, and that no other step delivers anything. It
also knows exactly which further steps begin after the deadline.
"""

import asyncio
import queue
import random
import time
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import pytest
from effort import sample, seeds
from waiting import TIMEOUT, block_until
from worlds import Live, LiveQueued

from effactor import (
    Actor,
    AskTimeout,
    FailedWith,
    Succeeded,
    Timeout,
    actormethod,
    bracket,
    free_ask,
    free_call,
    free_sleep,
    free_tell,
    free_thread,
    gather,
    program,
    pure,
    race,
)
from effactor.coordination import Queue
from effactor.interpreters import explore
from effactor.programs import never, scoped
from effactor.streams import stream_of
from effactor_interpreters.fibers import timeouts

DEADLINE = 1000  # seconds of a fake clock


class Taker(Actor):
    @actormethod
    async def take(self, slot: Slot) -> str:
        return await slot.items.get()


class BlockingTaker(Actor, dispatcher="thread"):
    @actormethod
    def take(self, slot: Slot) -> str:
        return slot.take_in_thread()

    @actormethod
    def ping(self) -> None:
        pass


class Slot:
    """The source of one step. If it *is_fed*, it gets its item while the loop is blocked."""

    def __init__(self, *, is_fed):
        self.is_fed = is_fed
        self.items = asyncio.Queue()
        self.lock = asyncio.Lock()
        self.items_of_thread = queue.SimpleQueue()
        self.has_thread = False
        self.has_thread_begun = False
        self.is_delivered = False
        self.can_end = is_fed
        self.late_steps = []
        self.allowed_late_steps = []

    def take_in_thread(self):
        self.has_thread_begun = True
        return self.items_of_thread.get(timeout=TIMEOUT)

    def deliver(self, _item):
        self.is_delivered = True

    def feed(self):
        if not self.has_thread:
            self.items.put_nowait("item")
            if self.lock.locked():
                self.lock.release()
            return
        callbacks = asyncio.get_running_loop()._ready
        before = len(callbacks)
        self.items_of_thread.put("item")
        block_until(lambda: len(callbacks) > before, "the thread has reported its end")


async def call(system, slot):
    return free_call(slot.items.get)


async def lock(system, slot):
    await slot.lock.acquire()
    acquire = free_call(slot.lock.acquire).timeout(DEADLINE)
    return bracket(acquire, pure, lambda _: free_call(slot.lock.release))


async def ask(system, slot):
    return free_ask(await system.spawn(Taker), Taker.take(slot))


async def ephemeral_ask(system, slot):
    return free_ask(Taker, Taker.take(slot))


async def thread(system, slot):
    slot.has_thread = True
    return free_thread(slot.take_in_thread)


async def to_thread(system, slot):
    slot.has_thread = True
    return free_call(asyncio.to_thread, slot.take_in_thread)


async def blocking_ask(system, slot, timeout=None):
    slot.has_thread = True
    return free_ask(await system.spawn(BlockingTaker), BlockingTaker.take(slot), timeout=timeout)


async def blocking_ask_with_its_own_timeout(system, slot):
    return await blocking_ask(system, slot, DEADLINE)


async def ask_of_a_busy_thread(system, slot):
    slot.has_thread = True
    ref = await system.spawn(BlockingTaker)
    ref.tell_nowait(BlockingTaker.ping())  # with two messages, the thread takes them by itself
    return free_ask(ref, BlockingTaker.take(slot))


ON_THE_LOOP = [call, lock, ask, ephemeral_ask]
IN_THREADS = [
    thread,
    to_thread,
    blocking_ask,
    blocking_ask_with_its_own_timeout,
    ask_of_a_busy_thread,
]
STEPS = [*ON_THE_LOOP, *IN_THREADS]

SURROUNDINGS = {
    "nothing": lambda inner: inner,
    "a timeout": lambda inner: inner.timeout(DEADLINE),
    "a later timeout": lambda inner: inner.timeout(100 * DEADLINE),
    "a gather": lambda inner: gather([inner, pure(None)]),
    "a fork": lambda inner: inner.fork().bind(lambda fork: fork.join()),
    "a scope": lambda inner: scoped(inner.fork().bind(lambda fork: fork.join())),
    "a cleanup": lambda inner: inner.ensure(free_call(list)),
    "a race with never": lambda inner: race(inner, never()),
    "further branches": lambda inner: inner.then(gather([pure(1), pure(2).timeout(1)])),
}


def when_threads_have_begun(slots, callback):
    """Call *callback* before the deadline. Until then, keep the fake clock from jumping."""
    loop = asyncio.get_running_loop()
    if all(slot.has_thread_begun for slot in slots if slot.has_thread):
        loop.call_later(DEADLINE / 2, callback)
    else:
        time.sleep(0)
        loop.call_soon(when_threads_have_begun, slots, callback)


async def outcome_after_a_block(system, workflow, slots):
    """Run *workflow*. Before its deadline, block the loop, feed *slots*, and pass the deadline."""
    loop = asyncio.get_running_loop()

    def block():
        for slot in slots:
            if slot.is_fed:
                slot.feed()
        loop._now += 2 * DEADLINE

    when_threads_have_begun(slots, block)
    return await system.run_free(workflow.exit())


async def try_step(system, step, surround=lambda inner: inner):
    slot = Slot(is_fed=True)
    workflow = surround(await step(system, slot)).timeout(DEADLINE)
    return await outcome_after_a_block(system, workflow, [slot])


@pytest.mark.parametrize("step", STEPS)
def test_the_result_of_an_ended_step_survives_its_timeout(step):
    assert Live().run(partial(try_step, step=step)) in [Succeeded("item"), Succeeded(True)]


@pytest.mark.parametrize("step", IN_THREADS)
def test_a_thread_may_end_in_the_very_turn_of_the_loop_that_handles_its_timeout(step):
    async def body(system):
        loop = asyncio.get_running_loop()
        slot = Slot(is_fed=True)
        workflow = (await step(system, slot)).timeout(DEADLINE)

        def pass_deadline():
            loop._now += 2 * DEADLINE
            loop.call_soon(slot.feed)  # it runs just before the timers

        when_threads_have_begun([slot], pass_deadline)
        return await system.run_free(workflow)

    assert Live().run(body) == "item"


@pytest.mark.parametrize("step", [call, thread, ask])
def test_the_winner_of_a_race_keeps_its_result_while_the_loser_is_cancelled(step):
    def surround(inner):
        return race(inner, free_call(asyncio.Event().wait))

    assert Live().run(partial(try_step, step=step, surround=surround)) == Succeeded("item")


def test_a_program_that_waits_again_is_interrupted_there():
    seen = []

    def surround(inner):
        return inner.map(seen.append).then(free_sleep(1)).map(seen.append)

    outcome = Live().run(partial(try_step, step=call, surround=surround))
    assert seen == ["item"]
    assert type(outcome.error) is Timeout


@pytest.mark.parametrize("iteration", [pure(None), pure(None).timeout(1)])
def test_a_program_that_never_waits_again_is_interrupted(iteration):
    @program
    def spin():
        while True:
            yield from iteration

    outcome = Live().run(partial(try_step, step=call, surround=lambda inner: inner.then(spin())))
    assert type(outcome.error) is Timeout


def test_a_step_that_ends_one_turn_of_the_loop_later_is_cancelled():
    async def take_late(slot):
        await slot.items.get()
        await asyncio.sleep(0)

    async def step(system, slot):
        return free_call(take_late, slot)

    assert type(Live().run(partial(try_step, step=step)).error) is Timeout


@pytest.mark.parametrize("is_fed", [True, False])
def test_a_plain_ask_times_out_only_if_its_thread_still_runs(is_fed):
    async def body(system):
        slot = Slot(is_fed=is_fed)
        slot.has_thread = True
        ref = await system.spawn(BlockingTaker)
        asking = free_call(ref.ask, BlockingTaker.take(slot), timeout=DEADLINE).refine(AskTimeout)
        outcome = await outcome_after_a_block(system, asking, [slot])
        slot.items_of_thread.put("late")
        return outcome

    assert type(Live().run(body)) is (Succeeded if is_fed else FailedWith)


class Recorder(Actor):
    def on_receive(self, note):
        note()


@program
def forever(iteration):
    while True:
        yield from iteration


@program
def with_finally(body, cleanup):
    try:
        yield from body
    finally:
        yield from cleanup


@program
def after_a_join(step):
    fork = yield from pure(None).fork()
    yield from fork.join()
    yield from step


class Sequel(NamedTuple):
    """What follows a step that has its result at the deadline. *build* gets a further step."""

    build: Callable
    late_steps: int
    can_end: bool = False


SEQUELS = {
    "nothing": Sequel(lambda step: pure(None), 0, can_end=True),
    "a step": Sequel(lambda step: step, 1, can_end=True),
    "two steps": Sequel(lambda step: step.then(step), 2, can_end=True),
    "a finally": Sequel(lambda step: with_finally(pure(None), step), 1, can_end=True),
    "a finally after a sleep": Sequel(lambda step: with_finally(free_sleep(0), step), 1),
    "a cleanup": Sequel(lambda step: never().ensure(step.then(step)), 2),
    "a cleanup with branches": Sequel(lambda step: never().ensure(gather([step, step])), 2),
    "a cleanup of a new branch": Sequel(lambda step: gather([step.ensure(step)]), 1),
    "a gather": Sequel(lambda step: gather([step, step]), 0),
    "a timeout": Sequel(lambda step: step.timeout(DEADLINE), 0),
    "a step after a gather": Sequel(lambda step: gather([pure(None)]).then(step), 0),
    "a step after a timeout": Sequel(lambda step: pure(None).timeout(1).then(step), 0),
    "a step after a new fork": Sequel(after_a_join, 0),
    "a loop of timeouts": Sequel(lambda step: forever(step.timeout(DEADLINE)), 0),
    "a loop": Sequel(lambda step: forever(step.then(gather([pure(None)]))), 1),
    "an uninterruptible step": Sequel(lambda step: gather([step.uninterruptible()]), 0),
    "a resource": Sequel(lambda step: gather([bracket(step, pure, lambda _: step)]), 0),
    "a stream": Sequel(lambda step: stream_of(range(9)).traverse(lambda _: step, 4).to_list(), 0),
    "nested streams": Sequel(
        lambda step: (
            stream_of(range(3))
            .traverse(lambda _: stream_of(range(3)).traverse(lambda _: step, 2).to_list(), 2)
            .to_list()
        ),
        0,
    ),
}


async def late_call(system, slot):
    return free_call(slot.late_steps.append, "late")


async def late_tell(system, slot):
    return free_tell(await system.spawn(Recorder), partial(slot.late_steps.append, "late"))


async def with_sequel(system, slot, workflow, sequel, late_step):
    slot.can_end = slot.is_fed and sequel.can_end
    slot.allowed_late_steps = ["late"] * sequel.late_steps * slot.is_fed
    return workflow.then(sequel.build(await late_step(system, slot)))


@pytest.mark.parametrize("late_step", [late_call, late_tell])
@pytest.mark.parametrize("sequel", SEQUELS.values(), ids=SEQUELS)
def test_a_branch_begins_steps_until_it_next_waits_and_then_only_cleanups_do(sequel, late_step):
    slot = Slot(is_fed=True)

    async def body(system):
        workflow = await with_sequel(system, slot, await call(system, slot), sequel, late_step)
        return await outcome_after_a_block(system, workflow.timeout(DEADLINE), [slot])

    outcome = Live().run(body)
    assert slot.late_steps == slot.allowed_late_steps
    assert isinstance(outcome, Succeeded) == sequel.can_end


async def random_workflow(system, draw, slots, depth, sequels):
    surroundings = draw.choices(list(SURROUNDINGS), k=draw.randrange(3))
    if "a fork" in surroundings:
        # A fork outlives the timeout, and would then rightly begin the steps that were held.
        sequels = [sequel for sequel in sequels if sequel.can_end]
    if depth and draw.random() < 0.5:
        parts = [await random_workflow(system, draw, slots, depth - 1, sequels) for _ in range(2)]
        workflow = gather([part.attempt() for part in parts])
    else:
        slot = Slot(is_fed=draw.random() < 0.7)
        slots.append(slot)
        # A timeout would wait for ever for a thread without an item.
        step = draw.choice(STEPS if slot.is_fed else ON_THE_LOOP)
        workflow = (await step(system, slot)).map(slot.deliver)
        sequel = draw.choice([SEQUELS["nothing"], draw.choice(sequels)])
        late_step = draw.choice([late_call, late_tell])
        workflow = await with_sequel(system, slot, workflow, sequel, late_step)
    for name in surroundings:
        workflow = SURROUNDINGS[name](workflow)
    return workflow


async def check_random_workflow(system, seed, slots):
    workflow = await random_workflow(system, random.Random(seed), slots, 3, [*SEQUELS.values()])
    outcome = await outcome_after_a_block(system, workflow.timeout(DEADLINE), slots)
    fed = [slot.is_fed for slot in slots]
    assert [slot.is_delivered for slot in slots] == fed, seed
    assert not any(slot.lock.locked() for slot in slots if slot.is_fed), seed
    assert isinstance(outcome, Succeeded) or not all(slot.can_end for slot in slots), seed
    for slot in slots:
        slot.items.put_nowait("late")  # lets the handlers end


@pytest.mark.search
def test_each_step_delivers_what_it_has_taken_by_its_deadline():
    for seed in seeds(sample(gate=60, campaign=400)):
        slots = []
        Live().run(partial(check_random_workflow, seed=seed, slots=slots))
        begun = [slot.late_steps for slot in slots]
        assert begun == [slot.allowed_late_steps for slot in slots], seed


def test_the_finally_around_a_late_ask_hands_the_job_on_although_the_reply_is_ready():
    handed_on = []

    async def body(system):
        ref = await system.spawn(Recorder)
        # The earlier tell keeps the ask from being answered at once.
        asking = free_tell(await system.spawn(Recorder), list).then(free_ask(ref, list))
        sequel = with_finally(asking, free_tell(ref, partial(handed_on.append, "job")))
        await try_step(system, call, lambda inner: inner.then(sequel))

    LiveQueued().run(body)
    assert handed_on == ["job"]


def test_a_branch_hands_on_the_results_of_two_forks_that_have_them_at_the_deadline():
    slots = [Slot(is_fed=True), Slot(is_fed=True)]
    handed_on = []

    @program
    def workflow():
        first = yield from free_call(slots[0].items.get).fork()
        second = yield from free_call(slots[1].items.get).fork()
        for fork in (first, second):
            yield from free_call(handed_on.append, (yield from fork.join()))

    Live().run(lambda system: outcome_after_a_block(system, workflow().timeout(DEADLINE), slots))
    assert handed_on == ["item", "item"]


def test_a_late_call_delivers_its_item_if_it_ends_while_a_sibling_gets_its_result():
    first, sibling, late = (Slot(is_fed=True) for _ in range(3))

    async def body(system):
        late.feed()
        taking = (await ask(system, first)).then(await call(system, late)).map(late.deliver)
        workflow = gather([taking, await call(system, sibling)]).timeout(DEADLINE)
        await outcome_after_a_block(system, workflow, [first, sibling])

    Live().run(body)
    assert late.items.empty()
    assert late.is_delivered


def test_a_new_branch_leaves_the_item_of_a_queue():
    async def body(system):
        jobs = Queue()
        await system.run_free(jobs.put("job"))
        await try_step(system, call, lambda inner: inner.then(gather([jobs.get(), never()])))
        return await system.run_free(jobs.size())

    assert Live().run(body) == 1


def test_a_fork_that_outlives_the_timeout_begins_its_held_step_afterwards():
    slot = Slot(is_fed=True)
    forks = []

    async def body(system):
        forking = free_call(str, "done").fork().map(forks.append).then(never())
        timed = free_call(slot.items.get).then(forking).timeout(DEADLINE).attempt()
        return await outcome_after_a_block(system, timed.bind(lambda _: forks[0].join()), [slot])

    assert Live().run(body) == Succeeded("done")


def test_a_forked_tell_of_a_new_fork_is_sent_although_the_timeout_ends_its_scope():
    slot = Slot(is_fed=True)

    async def body(system):
        sequel = scoped((await late_tell(system, slot)).fork().then(never()))
        workflow = free_call(slot.items.get).then(sequel).timeout(DEADLINE)
        await outcome_after_a_block(system, workflow, [slot])

    Live().run(body)
    assert slot.late_steps == ["late"]


def take_at_the_deadline(sim):
    taken = []

    async def take():
        await asyncio.sleep(DEADLINE)
        taken.append("item")
        return "item"

    outcome = sim.run(gather([free_call(take)]).timeout(DEADLINE).exit())
    assert isinstance(outcome, Succeeded) == bool(taken)


def test_no_order_of_the_simulator_loses_a_result():
    assert explore(take_at_the_deadline, strategy="exhaustive").ok


@pytest.mark.search
def test_the_simulator_lets_a_timeout_expire_between_a_step_and_its_program(monkeypatch):
    monkeypatch.setattr(timeouts, "has_ended_step", lambda _: False)
    assert not explore(take_at_the_deadline, strategy="exhaustive").ok
