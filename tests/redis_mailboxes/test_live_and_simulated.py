"""What a `RedisMailbox` promises, both on a real server and in a simulation."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, make_dataclass
from functools import partial
from typing import Any, override

import pytest
from mailbox_worker import Declined, Job, NewJob, OldWorker, Worker, new_key
from waiting import eventually, until

from effactor import (
    Actor,
    ActorRef,
    ActorStopped,
    ActorSystem,
    AskLost,
    Do,
    HandlerFailed,
    MailboxFull,
    SendOptions,
    Unhandled,
    free_ask,
    free_lookup,
    free_tell,
    handler,
    pool,
    program,
    virtual,
)
from effactor.actors import stash
from effactor.durable import Durable
from effactor.errors import Undecodable, Unencodable
from effactor.interpreters import Simulation, simulate
from effactor.redis import RedisMailbox
from effactor_interpreters.redis import clients, failed_asks

type Scenario = Callable[[Site], Awaitable[None]]
type Run = Callable[[Scenario], None]


class Private(KeyError):
    """An error that no message declares."""


@dataclass
class Batch:
    numbers: list[int]


@dataclass
class Site:
    """Two systems that stand for processes, and the ref of a new mailbox."""

    web: ActorSystem
    shop: ActorSystem
    mailbox: Callable[..., RedisMailbox]
    ref: ActorRef[Any]

    async def start(self, worker: Worker, **options: Any) -> ActorRef[Any]:
        """Spawn a worker. After a restart, a new one continues its lists."""
        unused = [worker]

        def make() -> Worker:
            made = unused.pop() if unused else Worker(worker.names)
            made.ids = worker.ids
            return made

        return await self.shop.spawn(make, mailbox=self.mailbox(**options))


@pytest.fixture(params=[pytest.param("live", marks=pytest.mark.process), "simulated"])
def run(request: pytest.FixtureRequest) -> Run:
    is_live = request.param == "live"
    url = request.getfixturevalue("redis_server").url if is_live else "redis://localhost"

    async def body(scenario: Scenario) -> None:
        mailbox = partial(RedisMailbox, url, new_key())
        async with ActorSystem("web") as web, ActorSystem("shop") as shop:
            await scenario(Site(web, shop, mailbox, await web.get_actor(mailbox().address)))

    def run_simulated(scenario: Scenario) -> None:
        has_ended: list[bool] = []

        async def to_the_end(_sim: Simulation) -> None:
            await body(scenario)
            has_ended.append(True)

        # After its end, the run may fail because of the dead letters that the scenario expects.
        error = simulate(to_the_end, max_delay=0).error
        if not has_ended:
            assert error is not None
            raise error

    return (lambda scenario: asyncio.run(body(scenario))) if is_live else run_simulated


def test_messages_wait_in_order_while_no_actor_runs(run: Run) -> None:
    async def scenario(site: Site) -> None:
        await site.ref.tell(Job("a"))
        site.ref.tell_nowait(Job("b"))
        reply = site.ref.ask_nowait(Job("c"))
        await site.ref.tell(Job("d"))
        worker = Worker()
        await site.start(worker)
        assert await reply == "C"
        await eventually(lambda: worker.names, ["a", "b", "c", "d"])

    run(scenario)


def test_an_ask_gets_the_error_of_its_handler_and_is_not_repeated(run: Run) -> None:
    async def scenario(site: Site) -> None:
        worker = Worker()
        await site.start(worker)
        with pytest.raises(Declined, match="no funds"):
            await site.ref.ask(Job("decline"))
        with pytest.raises(KeyError, match="sku"):
            await site.ref.ask(Job("raise"))
        with pytest.raises(Unhandled):
            await site.ref.ask("text")
        failure = await site.web.run_free(free_ask(site.ref, Job("raise")).attempt())
        assert isinstance(failure.failure(), HandlerFailed)
        assert worker.names == ["decline", "raise", "raise"]

    run(scenario)


def test_an_ask_is_lost_after_its_timeout_and_handled_later(run: Run) -> None:
    async def scenario(site: Site) -> None:
        worker = Worker()
        local = await site.start(worker)
        await local.tell(Job("wait"))
        for ref in (site.ref, local):
            with pytest.raises(AskLost, match=r"within 0\.3 s"):
                await ref.ask(Job("late"), timeout=0.3)
        worker.may_finish.set()
        await eventually(lambda: worker.names, ["wait", "late", "late"])

    run(scenario)


@pytest.mark.parametrize(
    ("leaves_by", "job"), [("timeout", "raise"), ("cancellation", "raise"), ("timeout", "decline")]
)
def test_only_an_ask_that_fails_after_its_sender_has_left_is_a_dead_letter(
    run: Run, leaves_by: str, job: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(failed_asks, "_TIME_TO_DROP", 1.0)

    async def scenario(site: Site) -> None:
        heard = site.ref.ask_nowait("heard")
        unheard = site.ref.ask_nowait(Job(job), timeout=0.5 if leaves_by == "timeout" else None)
        await site.ref.tell(Job("stored after both"))
        if leaves_by == "cancellation":
            unheard.cancel()
        await asyncio.gather(unheard, return_exceptions=True)
        await site.start(Worker())
        with pytest.raises(Unhandled):
            await heard
        await until(lambda: site.shop.dead_letters)
        assert [each.message for each in site.shop.dead_letters] == [Job(job)]

    run(scenario)


def test_an_ask_that_has_outlived_its_time_to_live_is_not_kept(
    run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(failed_asks, "_TIME_TO_DROP", 0.0)

    async def scenario(site: Site) -> None:
        old = site.ref.ask_nowait(Job("old"), options=SendOptions(time_to_live=1e-6))
        failing = site.ref.ask_nowait(Job("raise"))
        await site.ref.tell(Job("stored after both"))
        for ask in (old, failing):
            ask.cancel()
        await asyncio.sleep(0.01)  # lets the time to live pass, also in a simulation
        await site.start(Worker())

        def kept() -> list[object]:
            return [it.message for it in site.shop.dead_letters if "sender had left" in it.reason]

        await until(kept)
        assert kept() == [Job("raise")]

    run(scenario)


def test_an_ask_without_a_timeout_ends(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(clients, "ASK_TIMEOUT", 0.05)

    async def scenario(site: Site) -> None:
        with pytest.raises(AskLost):
            await site.ref.ask(Job("a"))

    run(scenario)


def test_an_ask_ends_with_the_system_of_its_sender_and_a_tell_is_stored_first(run: Run) -> None:
    async def scenario(site: Site) -> None:
        reply = site.ref.ask_nowait(Job("asked"))
        site.ref.tell_nowait(Job("told"))
        await site.web.shutdown()
        with pytest.raises(AskLost, match="shut down"):
            await reply
        worker = Worker()
        await site.start(worker)
        await until(lambda: "told" in worker.names)

    run(scenario)


def test_actors_share_a_mailbox_and_a_running_handler_keeps_its_claim(run: Run) -> None:
    async def scenario(site: Site) -> None:
        busy = Worker()
        await site.start(busy, lease=1)
        reply = site.ref.ask_nowait(Job("wait"))
        await until(lambda: busy.names)
        other = Worker()
        await site.start(other, lease=1)
        clock = asyncio.get_running_loop().time
        end = clock() + 1.6

        async def has_outlasted_the_lease() -> bool:
            return await site.ref.ask(Job("b")) == "B" and clock() > end

        await until(has_outlasted_the_lease, interval=0.2)
        busy.may_finish.set()
        assert await reply == "WAIT"
        assert set(other.names) == {"b"}

    run(scenario)


def test_the_workers_of_a_pool_handle_messages_at_the_same_time(run: Run) -> None:
    async def scenario(site: Site) -> None:
        names: list[str] = []
        await site.ref.tell(Job("wait"))
        await site.ref.tell(Job("wait"))
        ref = await site.shop.spawn(pool(partial(Worker, names), 2), mailbox=site.mailbox())
        await eventually(lambda: names, ["wait", "wait"])
        await ref.stop("now")
        assert not site.shop.dead_letters

    run(scenario)


def test_an_actor_whose_handlers_overlap_takes_several_messages(run: Run) -> None:
    async def scenario(site: Site) -> None:
        worker = Worker()
        await site.shop.spawn(lambda: worker, mailbox=site.mailbox(), concurrency=2)
        await site.ref.tell(Job("wait"))
        assert await site.ref.ask(Job("b")) == "B"
        worker.may_finish.set()

    run(scenario)


def test_an_actor_that_is_stopped_releases_its_message_before_the_lease_ends(run: Run) -> None:
    async def scenario(site: Site) -> None:
        first = Worker()
        ref = await site.start(first, lease=1000)
        reply = site.ref.ask_nowait(Job("wait"))
        await site.ref.tell(Job("next"))
        await until(lambda: first.names)
        await ref.stop("now")
        second = Worker()
        second.may_finish.set()
        await site.start(second, lease=1000)
        assert await reply == "WAIT"
        await eventually(lambda: second.names, ["wait", "next"])
        assert second.ids[0] == first.ids[0]

    run(scenario)


def test_an_attempt_that_a_stop_has_interrupted_counts(run: Run) -> None:
    async def scenario(site: Site) -> None:
        worker = Worker()
        ref = await site.start(worker, max_attempts=1)
        await site.ref.tell(Job("wait"))
        await until(lambda: worker.names)
        await ref.stop("now")
        second = Worker()
        second.may_finish.set()
        await site.start(second, max_attempts=1)
        await site.ref.ask(Job("next"))
        assert second.names == ["next"]
        assert [each.message for each in site.shop.dead_letters] == [Job("wait")]

    run(scenario)


def test_a_stop_between_two_attempts_keeps_the_message(run: Run) -> None:
    async def scenario(site: Site) -> None:
        first = Worker()
        ref = await site.start(first)
        await site.ref.tell(Job("raise"))
        await until(lambda: len(first.names) > 1)
        await ref.stop()
        await ref.join()
        await site.shop.spawn(OldWorker, mailbox=site.mailbox(max_attempts=1))
        await site.ref.ask(Job("next"))
        assert [each.message for each in site.shop.dead_letters] == [Job("raise")]

    run(scenario)


def test_each_attempt_gets_the_message_as_it_was_sent(run: Run) -> None:
    async def scenario(site: Site) -> None:
        seen: list[int] = []

        class Popper(Actor[Batch]):
            @handler
            def pop(self, message: Batch) -> None:
                seen.append(message.numbers.pop())
                raise KeyError("sku")

        await site.shop.spawn(Popper, mailbox=site.mailbox(max_attempts=2))
        await site.ref.tell(Batch([1, 2]))
        await until(lambda: site.shop.dead_letters)
        assert seen == [2, 2]

    run(scenario)


def test_an_undeclared_error_arrives_as_its_built_in_base_and_stash_is_refused(run: Run) -> None:
    class Odd(Actor[str]):
        @handler
        def act(self, message: str) -> Any:
            if message == "stash":
                return stash()
            raise Private("sku")

    async def scenario(site: Site) -> None:
        await site.shop.spawn(Odd, mailbox=site.mailbox())
        with pytest.raises(KeyError) as caught:
            await site.ref.ask("raise")
        assert caught.type is KeyError
        with pytest.raises(RuntimeError, match="is at a server"):
            await site.ref.ask("stash")

    run(scenario)


def test_each_database_has_its_own_mailboxes(run: Run) -> None:
    async def scenario(site: Site) -> None:
        server, _, key = site.ref.path.rpartition("/")
        await site.web.tell(ActorRef[Job].at(f"{server}/2/{key}"), Job("elsewhere"))
        worker = Worker()
        await site.start(worker)
        await site.ref.ask(Job("here"))
        assert worker.names == ["here"]

    run(scenario)


def test_a_shutdown_finishes_the_current_message_and_leaves_the_others(run: Run) -> None:
    async def scenario(site: Site) -> None:
        first = Worker()
        await site.start(first)
        await site.ref.tell(Job("wait"))
        await site.ref.tell(Job("next"))
        await until(lambda: first.names)
        shutdown = asyncio.create_task(site.shop.shutdown())
        await until(lambda: "closing" in repr(site.shop))
        first.may_finish.set()
        await shutdown
        second = Worker()
        await site.web.spawn(lambda: second, mailbox=site.mailbox())
        await site.ref.ask(Job("last"))
        assert first.names == ["wait"]
        assert second.names == ["next", "last"]

    run(scenario)


def test_a_shutdown_ends_after_a_handler_has_told_an_address(run: Run) -> None:
    async def scenario(site: Site) -> None:
        class Late(Actor[str]):
            @handler
            async def send(self, name: str) -> None:
                await until(lambda: "closing" in repr(site.web))
                await ActorRef[Job].at(site.ref.path).tell(Job(name))

        late = await site.web.spawn(Late)
        late.tell_nowait("late")
        await asyncio.wait_for(site.web.shutdown(timeout=6), 5)
        worker = Worker()
        await site.start(worker)
        await eventually(lambda: worker.names, ["late"])

    run(scenario)


def test_a_tell_that_a_shutdown_refuses_raises(run: Run) -> None:
    async def scenario(site: Site) -> None:
        await site.web.shutdown()
        with pytest.raises(ActorStopped):
            await site.ref.tell(Job("a"))

    run(scenario)


def test_a_told_message_is_a_dead_letter_after_its_attempts(run: Run) -> None:
    async def scenario(site: Site) -> None:
        worker = Worker()
        await site.start(worker, max_attempts=2)
        await site.ref.tell(Job("raise"))
        await site.ref.tell(Job("decline"))
        await site.ref.ask(Job("next"))
        assert worker.names == ["raise", "raise", "decline", "next"]
        assert worker.ids[0] == worker.ids[1]
        [dead_letter] = site.shop.dead_letters
        assert dead_letter.message == Job("raise")
        assert "KeyError" in dead_letter.reason

    run(scenario)


def test_the_declared_error_of_a_told_message_is_logged_also_in_memory(
    run: Run, caplog: pytest.LogCaptureFixture
) -> None:
    async def scenario(site: Site) -> None:
        for ref in await site.start(Worker()), await site.shop.spawn(Worker):
            await ref.tell(Job("decline"))
            with pytest.raises(Declined):
                await ref.ask(Job("decline"))

    run(scenario)
    assert len(caplog.messages) == 2
    for line in caplog.messages:
        assert "has refused Job(name=<str>), which was sent with tell" in line
        assert "no funds" in line


@pytest.mark.usefixtures("serve_without_signals")
@pytest.mark.parametrize("actor", [Worker, pool(Worker, 2)], ids=["one", "pool"])
def test_a_message_that_stops_its_actor_ends_each_service_until_it_is_a_dead_letter(
    run: Run, actor: Any
) -> None:
    async def scenario(site: Site) -> None:
        await site.ref.tell(Job("huge"))
        dead: list[object] = []
        for _ in range(2):
            async with ActorSystem("worker") as system:
                await system.spawn(actor, mailbox=site.mailbox(max_attempts=2))
                with pytest.raises(
                    ActorStopped, match=r"MemoryError.* no longer reads the mailbox"
                ):
                    await system.serve()
            dead += [each.message for each in system.dead_letters]
        assert dead == [Job("huge")]

    run(scenario)


def test_after_a_failed_restart_the_next_message_starts_the_actor(run: Run) -> None:
    async def scenario(site: Site) -> None:
        names: list[str] = []
        starts: list[None] = []

        def make() -> Worker:
            starts.append(None)
            if len(starts) in {2, 3}:
                raise OSError("the database is down")
            return Worker(names)

        await site.shop.spawn(make, mailbox=site.mailbox())
        with pytest.raises(KeyError):
            await site.ref.ask(Job("raise"))
        await until(lambda: len(starts) == 2)
        with pytest.raises(OSError, match="database"):
            await site.ref.ask(Job("refused"))
        assert await site.ref.ask(Job("asked")) == "ASKED"
        assert names == ["raise", "asked"]

    run(scenario)


def test_an_ask_that_cannot_be_decoded_gets_the_reason(run: Run) -> None:
    async def scenario(site: Site) -> None:
        await site.shop.spawn(OldWorker, mailbox=site.mailbox())
        with pytest.raises(Undecodable, match="declare the class in a handler"):
            await site.ref.ask(NewJob("a"))

    run(scenario)


def test_a_message_that_cannot_be_encoded_is_an_error_at_the_call(run: Run) -> None:
    async def scenario(site: Site) -> None:
        for ref in (site.ref, await site.start(Worker())):
            with pytest.raises(Unencodable):
                await ref.tell(object())
            with pytest.raises(Unencodable):
                ref.tell_nowait(object())
            with pytest.raises(Unencodable):
                await ref.ask(object())
            with pytest.raises(RuntimeError, match="no streamed replies"):
                await anext(aiter(ref.ask_stream(Job("a"))))

    run(scenario)


def test_all_senders_wait_in_order_for_room_and_nothing_is_dropped(run: Run) -> None:
    async def scenario(site: Site) -> None:
        worker = Worker()
        await site.start(worker, maxlen=2)
        names = ["wait", "b", "c", "d"]
        tells = [asyncio.create_task(site.ref.tell(Job(name))) for name in names]
        await until(lambda: worker.names and tells[1].done())
        assert not tells[2].done()
        worker.may_finish.set()
        await asyncio.gather(*tells)
        await eventually(lambda: sorted(worker.names), sorted(names))

    run(scenario)


def test_a_sender_fails_if_the_mailbox_stays_full(
    run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(clients, "SEND_TIMEOUT", 0.2)

    async def scenario(site: Site) -> None:
        ref = await site.start(Worker(), maxlen=1)
        await site.ref.tell(Job("wait"))
        with pytest.raises(MailboxFull, match="1 message"):
            await site.ref.tell(Job("b"))
        await ref.stop("now")

    run(scenario)


def test_the_limit_of_a_sender_counts_until_an_actor_has_set_one(
    run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(clients, "SEND_TIMEOUT", 0.2)

    async def scenario(site: Site) -> None:
        ref = site.mailbox(maxlen=1).ref(site.web)
        await ref.tell(Job("wait"))
        with pytest.raises(MailboxFull, match="1 message"):
            await ref.tell(Job("b"))
        actor = await site.start(Worker(), maxlen=2)
        await ref.tell(Job("b"))
        await actor.stop("now")

    run(scenario)


class Reader(Actor[str]):
    @handler
    def read(self, message: str) -> list[Any]:
        envelope = self.context.message
        return [message, envelope.id, envelope.correlation_id, dict(envelope.headers)]


def test_options_travel_and_the_time_at_the_server_counts_against_the_time_to_live(
    run: Run,
) -> None:
    async def scenario(site: Site) -> None:
        await site.ref.tell("old", options=SendOptions(time_to_live=1e-6))
        with pytest.raises(AskLost):
            await site.ref.ask("lets time pass", timeout=0.01)
        await site.shop.spawn(Reader, mailbox=site.mailbox())
        options = SendOptions(id="i", correlation_id="c", headers={"h": 1})
        assert await site.ref.ask("a", options=options) == ["a", "i", "c", {"h": 1}]
        assert [each.message for each in site.shop.dead_letters] == ["old"]

    run(scenario)


def test_the_renames_of_a_system_change_the_fields_of_messages(run: Run) -> None:
    former = make_dataclass("Job", [("title", str)])
    former.__module__ = Job.__module__

    async def scenario(site: Site) -> None:
        async with ActorSystem(renames={f"{Job.__module__}.Job.title": "name"}) as new:
            await new.spawn(Worker, mailbox=site.mailbox())
            assert await site.ref.ask(former("a")) == "A"

    run(scenario)


def test_the_renames_of_a_system_apply_to_its_mailboxes(run: Run) -> None:
    former = make_dataclass("Former", [("name", str)])
    former.__module__ = "old"

    async def scenario(site: Site) -> None:
        async with ActorSystem(renames={"old.Former": Job}) as new:
            await new.spawn(Worker, mailbox=site.mailbox())
            assert await site.ref.ask(former("a")) == "A"

    run(scenario)


@program
def order(address: str) -> Do[str, Any]:
    yield from free_tell(ActorRef[Job].at(address), Job("told"))
    found = yield from free_lookup(address)
    return (yield from free_ask(found, Job("asked")))


def test_an_address_works_in_a_program_and_in_a_durable_run(run: Run, tmp_path: Any) -> None:
    async def scenario(site: Site) -> None:
        worker = Worker()
        await site.start(worker)
        assert await site.web.run_free(order(site.ref.path)) == "ASKED"
        async with Durable(site.web, tmp_path / "runs.db", [order]) as durable:
            assert await durable.run(order(site.ref.path), id="o") == "ASKED"
        assert worker.names == ["told", "asked"] * 2

    run(scenario)


class Sender(Actor[str], persistent="redis-sender"):
    @override
    def save_state(self) -> int:
        return 0

    @override
    def load_state(self, state: int) -> None: ...

    @handler
    async def send(self, address: str) -> None:
        await ActorRef[Job].at(address).tell(Job("committed"))


def test_the_outbox_of_a_persistent_actor_needs_no_running_actor(run: Run, tmp_path: Any) -> None:
    async def scenario(site: Site) -> None:
        async with ActorSystem(store=tmp_path / "bank.db") as bank:
            await bank.ask(virtual(Sender, "s"), site.ref.path)
        worker = Worker()
        await site.start(worker)
        await eventually(lambda: worker.names, ["committed"])

    run(scenario)
