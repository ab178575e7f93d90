"""What the simulator keeps from step to step is what a walk over all pending events would find."""

import asyncio
import cProfile
from collections import Counter
from contextlib import suppress

import pytest
from effort import SEED, scaled
from simulation.generated import generated
from simulation.runtime import campaign

from effactor import Actor, MemoryMailbox, actormethod, free_ask, free_tell, gather, program, race
from effactor.actors import Pool
from effactor.faults import Faults
from effactor.interpreters import explore, simulate
from effactor_interpreters.simulation.choices.conditions import Conditions
from effactor_interpreters.simulation.choices.ranking import RankedOptions
from effactor_interpreters.simulation.events.events import Return
from effactor_interpreters.simulation.events.in_flight import EventsInFlight
from effactor_interpreters.simulation.exploration.search_loop import search
from effactor_interpreters.simulation.exploration.trials import Trials
from effactor_interpreters.simulation.faults.offers import FaultOffers
from effactor_interpreters.simulation.scenario.arguments import as_test
from effactor_interpreters.simulation.stepping.simulated_world import running_world

FAULTS = Faults(3, restart=True, pause=True, drop=True, duplicate=True, reorder=True, lasting=1)
CONDITIONS = [{}, {"faults": FAULTS}, {"delivery": "network", "max_delay": 5}]


def found_by_walk(under_way):
    found = [e for e in under_way.kept.unordered if type(e) is not Return or not e.reply.done()]
    for line in under_way._queues.lines.values():
        first = next((each for each in line if not each.is_cancelled()), None)
        if first and first.enabled() and (first.urgent or first.cell not in under_way._unstashed):
            found.append(first)
    return sorted(found, key=lambda event: event.order)


def items_and_workers(takings):
    return [(each.item, each.worker) for each in takings]


def are_takings_right(under_way):
    return all(
        cell not in under_way._unstashed
        and items_and_workers(kept) == items_and_workers(under_way.takings_of(cell, None))
        for cell, kept in under_way.kept.takings.items()
    )


@pytest.fixture
def agreements(monkeypatch):
    """Counts the steps at which the kept events were right (True) and wrong (False)."""
    counts = Counter()
    ready = EventsInFlight.ready

    def compared(self, faults):
        events = ready(self, faults)
        turns = running_world().turns
        firsts = sorted((line[0] for line in turns.lines.values()), key=lambda turn: turn.order[1])
        counts[self.kept.events == found_by_walk(self) and turns.firsts == firsts] += 1
        counts[faults is not None or are_takings_right(self)] += 1
        return events

    monkeypatch.setattr(EventsInFlight, "ready", compared)
    return counts


@pytest.mark.search
def test_no_notice_is_missing_in_generated_scenarios(agreements):
    for seed in range(SEED, SEED + scaled(18)):
        test = as_test("explore", generated(seed, set(), clients=8))
        conditions = Conditions(**CONDITIONS[seed % 3]).checked("explore")
        trials = Trials(test, seed, 10_000, conditions, 0)
        # Not `explore`, which would analyze the runs in which a stashed message waits for ever.
        search(trials.plan("portfolio"), trials, 4)
    assert set(agreements) == {True}


@pytest.mark.search
@pytest.mark.parametrize("scenario", campaign.SCENARIOS, ids=lambda each: each.__name__)
def test_no_notice_is_missing_in_the_scenarios_of_the_runtime(agreements, scenario):
    report = campaign.campaign(scenario, min(scaled(2), 100), SEED)
    assert set(agreements) == {True}
    assert report.failure is None, report.explain()


class Shop(Actor):
    @actormethod
    def count(self) -> int:
        return 1

    @actormethod
    async def nap(self) -> None:
        await asyncio.sleep(0.01)


@program
def asking(shop):
    yield from free_ask(shop, Shop.count())
    yield from free_ask(shop, Shop.count())


@program
def telling(shop):
    yield from free_tell(shop, Shop.count())
    yield from free_ask(shop, Shop.count())


def branching(shop):
    return gather([telling(shop), asking(shop)])


def crowd(workflow, size):
    def scenario(sim):
        shops = [sim.spawn(Shop) for _ in range(size // 5)]
        sim.run_all([workflow(shops[number % len(shops)]) for number in range(size)])

    return scenario


@pytest.mark.search
def test_no_notice_is_missing_if_tasks_give_up_their_asks(agreements):
    async def scenario(sim):
        shop = await sim.system.spawn(Shop)

        async def client(seconds):
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await shop.ask(Shop.nap())

        await asyncio.gather(*map(client, [1, 0.005, 0.01, 0.015, 0.02]))

    assert explore(scenario, 20).ok
    assert set(agreements) == {True}


MAILBOXES = [
    None,
    MemoryMailbox(1),
    MemoryMailbox(2, overflow="drop_oldest"),
    MemoryMailbox(2, order="priority"),
]


@pytest.mark.search
@pytest.mark.parametrize("mailbox", MAILBOXES, ids=["plain", "block", "drop", "priority"])
@pytest.mark.parametrize("conditions", [{}, {"delivery": "network"}], ids=str)
def test_no_notice_is_missing_if_an_ask_ends_before_its_idle_actor_takes_it(
    agreements, mailbox, conditions
):
    @program
    def impatient(shop):
        yield from race(asking(shop), asking(shop), asking(shop)).attempt()

    async def scenario(sim):
        shop = await sim.system.spawn(Shop, mailbox=mailbox)
        asks = [asyncio.create_task(shop.ask(Shop.count())) for _ in range(3)]
        await asyncio.sleep(0)
        asks[0].cancel()
        await asyncio.gather(*asks, sim.system.run_free(impatient(shop)), return_exceptions=True)

    assert explore(scenario, 12, **conditions).ok
    assert set(agreements) == {True}


@pytest.mark.search
@pytest.mark.parametrize("conditions", [{}, {"delivery": "network"}], ids=str)
def test_no_notice_is_missing_if_the_workers_of_a_pool_become_busy_and_idle(agreements, conditions):
    async def scenario(sim):
        pools = [await sim.system.spawn(Pool(Shop, size=size)) for size in (2, 3)]

        async def client(pool, seconds):
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await pool.ask(Shop.nap())
                    await pool.ask(Shop.count())

        timeouts = [1, 0.005, 1, 0.015, 1]
        await asyncio.gather(*[client(pool, each) for pool in pools for each in timeouts])

    assert explore(scenario, 12, **conditions).ok
    assert set(agreements) == {True}


def test_no_notice_is_missing_if_a_router_takes_a_message_from_its_inbox(agreements):
    async def scenario(sim):
        pools = [await sim.system.spawn(Pool(Shop, size=2)) for _ in range(2)]
        for pool in pools * 2:
            pool.tell_nowait(Shop.nap())
        under_way = running_world().under_way
        cell = under_way.ready(None)[0].cell
        # This is what the router does for the handlers that a restart waits for.
        for item in cell.queue.take_matching(lambda _: True, 1):
            cell.own_router.dispatch(item)
        await asyncio.sleep(1)

    assert simulate(scenario).error is None
    assert set(agreements) == {True}


@pytest.mark.parametrize("mailbox", [None, MemoryMailbox(5)], ids=["plain", "bounded"])
def test_no_notice_is_missing_if_an_idle_actor_gets_a_message_back(agreements, mailbox):
    async def scenario(sim):
        shop = await sim.system.spawn(Shop, mailbox=mailbox)
        answer = shop.ask_nowait(Shop.count())
        world = running_world()
        [ask] = world.under_way.ready(None)
        world.put_back(ask.cell, [Shop.count()])
        assert await answer == 1

    assert simulate(scenario).error is None
    assert set(agreements) == {True}


def test_no_notice_is_missing_if_an_ask_is_answered_while_it_waits_in_its_queue(agreements):
    async def scenario(sim):
        shop = await sim.system.spawn(Shop)
        answer = shop.ask_nowait(Shop.count())
        [ask] = running_world().under_way.ready(None)
        ask.reply.set_result(2)
        assert await answer == 2

    assert simulate(scenario).error is None
    assert set(agreements) == {True}


def chosen_events(monkeypatch, scenario, conditions):
    """Return the key of each step's event in a short default search."""
    keys = []
    remove = EventsInFlight.remove

    def recording(self, event):
        keys.append(event.key)
        remove(self, event)

    with monkeypatch.context() as patches:
        patches.setattr(EventsInFlight, "remove", recording)
        assert explore(scenario, 12, SEED, **conditions).ok
    return keys


@pytest.mark.search
@pytest.mark.parametrize("conditions", [{}, {"delivery": "network"}], ids=str)
@pytest.mark.parametrize("workflow", [telling, branching])
def test_a_search_tries_the_same_orders_if_it_keeps_no_ranks(monkeypatch, workflow, conditions):
    with_ranks = chosen_events(monkeypatch, crowd(workflow, 15), conditions)
    monkeypatch.setattr(RankedOptions, "keep", lambda *_: None)
    assert chosen_events(monkeypatch, crowd(workflow, 15), conditions) == with_ranks


def offered_faults(monkeypatch, faults, *, keeps):
    """Return the faults that each step of a short search was offered."""
    offered = []
    now = FaultOffers.now

    def recording(self, options):
        if not keeps:
            self._exhausted = None
            self._budget._allowed.clear()
        offers = now(self, options)
        offered.append([each.fault for each in offers])
        return offers

    def scenario(sim):
        shops = [sim.spawn(Shop) for _ in range(3)]
        sim.run_all([branching(shop).attempt() for shop in shops * 2])

    with monkeypatch.context() as patches:
        patches.setattr(FaultOffers, "now", recording)
        assert explore(scenario, 12, SEED, strategy="random", faults=faults).ok
    return offered


@pytest.mark.search
def test_a_search_is_offered_the_same_faults_if_it_keeps_nothing_about_them(monkeypatch):
    faults = Faults(6, partition=True, pause=2, slow=1, delay=1, lasting=0.01)
    from_kept = offered_faults(monkeypatch, faults, keeps=True)
    assert offered_faults(monkeypatch, faults, keeps=False) == from_kept


def test_an_actor_can_be_isolated_once_its_pause_ends_although_no_message_has_changed():
    async def scenario(sim):
        shop = await sim.system.spawn(Shop)
        shop.tell_nowait(Shop.count())
        world = running_world()
        options = world.under_way.ready(None)
        options[0].source = shop.path  # only a message to itself shows that it is cut off
        world.injector.state.paused[shop.path] = None
        assert not world.injector.offers(options)
        world.injector.state.paused.clear()
        assert {each.target for each in world.injector.offers(options)} == {shop.path}

    assert explore(scenario, 1, faults=Faults(1, partition=True)).ok


def calls_of_a_step(scenario):
    with cProfile.Profile() as profile:
        verdict = explore(scenario, 4)  # one run of each member of the portfolio
    assert verdict.ok
    return sum(entry.callcount for entry in profile.getstats()) / verdict.steps


@pytest.mark.search
@pytest.mark.parametrize("workflow", [asking, telling])
def test_a_step_among_150_programs_takes_hardly_more_calls_than_among_15(workflow):
    calls_of_a_step(crowd(workflow, 5))  # imports modules
    assert calls_of_a_step(crowd(workflow, 150)) < 1.3 * calls_of_a_step(crowd(workflow, 15))


def waiting_inboxes(size):
    def scenario(sim):
        shops = [sim.spawn(Shop, mailbox=MemoryMailbox(5)) for _ in range(size)]
        sim.run(gather([free_tell(shop, Shop.count()) for shop in shops]))
        sim.settle()

    return scenario


@pytest.mark.search
def test_a_step_among_150_inboxes_takes_hardly_more_calls_than_among_15():
    calls_of_a_step(waiting_inboxes(5))  # imports modules
    assert calls_of_a_step(waiting_inboxes(150)) < 1.5 * calls_of_a_step(waiting_inboxes(15))
