"""Epochs and changelogs on Redis, when connections are lost and the server loses data.

What all brokers promise is in test_changelogs.py.
"""

from __future__ import annotations

import asyncio
import copy
from typing import TYPE_CHECKING, Any, Final

import pytest
from redis_servers import RedisServer, VirtualTime, new_prefix
from worlds import FakeClockLoop

from effactor.interpreters import RedisBroker, RedisModel
from effactor.topics import Changelog, ChangelogPage, Output, Subscription, topic

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Mapping

    from effactor.topics import Batch

ORDERS: Final = topic("orders", int)
RESULTS: Final = topic("results", int)
GROUP: Final = Subscription(ORDERS, group="counters", lease=30)
TOTALS: Final = Changelog("totals", 1, is_followed=True)
HASH: Final = "effactor:changelog:totals:0"
MANY: Final = {f"key-{number}": b"1" for number in range(300)}


def run(main: Coroutine[Any, Any, None]) -> None:
    with asyncio.Runner(loop_factory=FakeClockLoop) as runner:
        runner.run(asyncio.wait_for(main, 600))


def save(model: RedisModel) -> Callable[[], None]:
    """Return a function that restarts the server with the data that it has now."""
    on_disk = copy.deepcopy(model._keys)  # pyright: ignore[reportPrivateUsage]

    def restart() -> None:
        model.stop()
        model._keys = on_disk  # pyright: ignore[reportPrivateUsage]
        model.start()

    return restart


def roll_back_unnoticed(model: RedisModel) -> Callable[[], None]:
    """As `save`, but the connections stay, as they do behind some proxies."""
    on_disk = copy.deepcopy(model._keys)  # pyright: ignore[reportPrivateUsage]
    return lambda: setattr(model, "_keys", on_disk)


class Receiver:
    """Builds a table from pages."""

    def __init__(self) -> None:
        self.entries: dict[str, bytes] = {}
        self.pages: list[ChangelogPage] = []
        self.after_first_page: Callable[[], object] = lambda: None
        self.following: asyncio.Task[None] | None = None

    def __call__(self, page: ChangelogPage) -> bool:
        self.pages.append(page)
        if page.is_first:
            self.entries.clear()
        for key, data in page.entries.items():
            if data is None:
                self.entries.pop(key, None)
            else:
                self.entries[key] = data
        if len(self.pages) == 1:
            self.after_first_page()
        return True

    @property
    def beginnings(self) -> int:
        return sum(page.is_first for page in self.pages)


class Worker:
    """A member of the group in a process of its own, with the only partition of a table."""

    def __init__(
        self, server: object, prefix: str = "effactor:", group: Subscription[Any] = GROUP
    ) -> None:
        self.broker = RedisBroker(server, prefix=prefix)
        self.woken = asyncio.Event()
        self.member = self.broker.join(group, self.woken.set)
        self.table = Receiver()
        self.position: object = None
        self.epoch = 0

    async def _wait(self) -> None:
        await self.woken.wait()
        self.woken.clear()

    async def restore(self) -> None:
        """Wait for the partition, and read its table."""
        while not (assignment := self.member.assignment()):
            if assignment is not None:
                assert self.member.take() is None
            await self._wait()
        self.epoch = assignment[0]
        await self.broker.open_changelog(TOTALS)
        self.position = (await self.broker.restore(TOTALS, {0: self.position}, self.table))[0]

    async def take(self, *, ahead: bool = False) -> Batch:
        while (batch := self.member.take(ahead=ahead)) is None:
            await self._wait()
        return batch

    async def send(self, *numbers: int) -> None:
        for number in numbers:
            await self.broker.publish(ORDERS, number, None, None)

    def entries(self, changes: Mapping[str, bytes | None], of: Changelog = TOTALS) -> list[object]:
        return [self.broker.prepare_entry(of, 0, self.position, *each) for each in changes.items()]

    def result(self) -> list[object]:
        return [self.broker.prepare(RESULTS, 1, None)]

    async def store(self, publications: list[object], batch: Batch | None = None) -> bool:
        """Commit, or acknowledge the first message of a batch; return whether that is stored."""
        is_stored: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        outputs = [Output(each) for each in publications[:-1]]
        outputs.append(Output(publications[-1], is_stored.set_result))
        if batch is None:
            self.member.commit(0, self.epoch, outputs)
        else:
            self.member.acknowledge(batch, 1, outputs)
        return await is_stored


async def worker_with(model: RedisModel, entries: Mapping[str, bytes]) -> Worker:
    worker = Worker(model)
    await worker.restore()
    assert await worker.store(worker.entries(entries))
    return worker


async def stored_table(server: object, prefix: str = "effactor:") -> dict[str, bytes]:
    broker = RedisBroker(server, prefix=prefix)
    table = Receiver()
    await broker.restore(TOTALS, {0: None}, table)
    await broker.finish()
    return table.entries


# ---------------------------------------------------------------- leases


def test_an_output_is_stored_once_if_the_answer_to_its_acknowledgement_is_lost() -> None:
    async def main() -> None:
        model = RedisModel()
        worker = Worker(model)
        worker.broker.begin(Subscription(RESULTS, group="readers"))
        await worker.send(1, 2)
        batch = await worker.take()
        assert len(batch.messages) == 2  # so the lease outlasts the acknowledgement
        await asyncio.sleep(0.1)
        model.lose_next(done=True)
        assert await worker.store(worker.result(), batch)
        (readers,) = await worker.broker.groups("results")
        assert readers.behind == (1,)

    run(main())


def test_no_message_is_acknowledged_before_one_whose_acknowledgement_the_server_has_lost() -> None:
    async def main() -> None:
        model = RedisModel()
        worker = Worker(model)
        await worker.send(1)
        first = await worker.take()
        await worker.send(2)
        second = await worker.take(ahead=True)
        restart = save(model)
        assert await worker.store(worker.result(), first)
        restart()
        assert not await worker.store(worker.result(), second)
        again = await worker.take()
        assert again.offset_of(0) == first.offset_of(0)
        assert again.attempts == 0

    run(main())


# ---------------------------------------------------------------- epochs


def test_a_partition_that_comes_back_has_a_new_epoch_and_what_others_have_written() -> None:
    async def main() -> None:
        model = RedisModel()
        first = await worker_with(model, {"ada": b"1"})
        former_epoch = first.epoch
        await first.send(1)
        await first.take()
        second = Worker(model)
        await second.restore()  # after the lease of the first, which is stuck
        batch = await second.take()
        assert batch.attempts == 1
        assert await second.store(second.entries({"ada": b"2"}), batch)
        second.member.leave()
        await asyncio.sleep(5)
        await first.restore()
        assert first.epoch != former_epoch
        assert first.table.entries == {"ada": b"2"}

    run(main())


def test_a_new_owner_waits_for_the_lease_of_the_former_one() -> None:
    two = topic("two", int, partitions=2)
    shared = Subscription(two, group="counters", lease=30)

    async def main() -> None:
        model = RedisModel()
        first = Worker(model, group=shared)
        await first.restore()
        await first.broker.publish(two, 1, None, None, 1)
        batch = await first.take()
        second = Worker(model, group=shared)
        second.member.assignment()
        await asyncio.sleep(5)
        assert second.member.assignment() == {}
        assert await first.store(first.result(), batch)
        await asyncio.sleep(5)
        assert second.member.assignment() == {1: 1}
        assert first.member.assignment() == {0: 1}

    run(main())


def test_a_member_claims_no_partition_outside_its_share() -> None:
    async def main() -> None:
        worker = await worker_with(RedisModel(), {"ada": b"1"})
        claim = ("claim_partition", "orders", 0, "counters", "former/1/30000", "token")
        await worker.broker.session.call(claim)
        assert await worker.store(worker.result())

    run(main())


def test_a_new_owner_is_woken_at_once_and_is_given_no_messages_while_it_restores() -> None:
    async def main() -> None:
        model = RedisModel()
        first = await worker_with(model, {"ada": b"1"})
        second = Worker(model)
        restoring = asyncio.create_task(second.restore())
        await asyncio.sleep(0.1)
        (group,) = await first.broker.groups()
        assert group.members == 2  # also the one without a partition
        first.member.leave()
        await asyncio.wait_for(restoring, 0.1)
        await first.send(1)
        await asyncio.sleep(1)
        await second.broker.finish()  # as a crash, which would count as an attempt
        assert (await Worker(model).take()).attempts == 0

    run(main())


@pytest.mark.parametrize("next_step", ["commit", "take", "heartbeat"])
def test_an_epoch_ends_if_the_server_has_lost_a_commit(next_step: str) -> None:
    async def main() -> None:
        model = RedisModel()
        worker = await worker_with(model, {"ada": b"1"})
        roll_back = roll_back_unnoticed(model)
        assert await worker.store(worker.entries({"ada": b"2"}))
        roll_back()
        if next_step == "commit":
            assert not await worker.store(worker.result())  # which changes no table
        elif next_step == "take":
            await worker.send(1)
            assert (await worker.take()).epoch != worker.epoch
        else:
            await asyncio.sleep(4)
            assert worker.member.assignment() == {0: worker.epoch + 1}
        await worker.restore()
        assert worker.table.entries == {"ada": b"1"}

    run(main())


def test_a_new_connection_begins_an_epoch_and_an_unchanged_hash_is_not_read_again() -> None:
    async def main() -> None:
        model = RedisModel()
        worker = await worker_with(model, {"ada": b"1"})
        former_epoch = worker.epoch
        await worker.send(1, 2)
        batch = await worker.take()
        save(model)()
        await asyncio.sleep(1)
        assert await worker.store(worker.entries({"ada": b"2"}), batch)
        again = await worker.take()
        assert again.epoch != former_epoch
        assert again.offset_of(0) == batch.offset_of(1)
        assert again.attempts == 0
        await worker.restore()
        assert worker.table.pages[-1] == ChangelogPage(0, {}, is_last=True)

    run(main())


def test_a_server_that_has_lost_a_delivery_repeats_no_message_within_an_epoch() -> None:
    async def main() -> None:
        model = RedisModel()
        worker = await worker_with(model, {"ada": b"1"})
        await worker.send(1)
        await worker.take()
        await worker.send(2)
        restart = save(model)
        await worker.take(ahead=True)
        await worker.send(3)
        await asyncio.sleep(0.1)
        restart()
        for _ in range(2):
            assert worker.member.take(ahead=True) is None
            await asyncio.sleep(1)

    run(main())


def test_a_member_that_the_server_may_have_removed_has_no_assignment() -> None:
    async def main() -> None:
        model = RedisModel()
        worker = await worker_with(model, {"ada": b"1"})
        model.stop()
        await asyncio.sleep(11)
        assert worker.member.assignment() is None
        model.start()
        await worker.restore()

    run(main())


def test_a_restore_that_takes_longer_than_a_lease_does_not_cost_the_partition() -> None:
    async def main() -> None:
        model = RedisModel(delay=lambda: 0.25)
        worker = await worker_with(model, {"ada": b"1"})
        wide = Changelog("wide", 100)
        await worker.broker.open_changelog(wide)
        await worker.broker.restore(wide, dict.fromkeys(range(100)), Receiver())
        assert worker.member.assignment() == {0: worker.epoch}

    run(main())


# ---------------------------------------------------------------- hashes


def test_a_commit_is_refused_if_the_hash_has_another_version() -> None:
    async def main() -> None:
        model = RedisModel()
        worker = await worker_with(model, {"ada": b"1"})
        model.do(("HSET", HASH, "ada", "5", b"\xffversion", "1-1"))  # as from a backup
        assert not await worker.store(worker.entries({"ada": b"2"}))
        assert not await worker.store(worker.result())  # its epoch has ended
        await worker.restore()
        assert worker.table.entries == {"ada": b"5"}

    run(main())


def test_a_commit_whose_output_fails_changes_no_table(
    redis_server: RedisServer, caplog: pytest.LogCaptureFixture
) -> None:
    prefix = new_prefix()
    redis_server.do("SET", f"{prefix}subscribers:results", "no set")

    async def main() -> None:
        server = VirtualTime(redis_server)
        worker = Worker(server, prefix)
        await worker.restore()
        outputs = [Output(each) for each in worker.entries({"ada": b"1"}) + worker.result()]
        worker.member.commit(0, worker.epoch, outputs)
        await asyncio.sleep(1)
        assert await stored_table(server, prefix) == {}
        await worker.broker.finish()

    run(main())
    assert "WRONGTYPE" in caplog.text


@pytest.mark.parametrize("also_lost", ["effactor:nothing", "effactor:changelog:totals:partitions"])
def test_a_lost_hash_is_never_taken_for_an_empty_partition(also_lost: str) -> None:
    async def main() -> None:
        model = RedisModel()
        broker = RedisBroker(model)
        await broker.open_changelog(Changelog("totals", 2))
        model.do(("DEL", HASH, also_lost))
        assert await broker.open_changelog(Changelog("totals", 3)) == 2
        with pytest.raises(LookupError, match=f"the key {HASH} was evicted or deleted"):
            await stored_table(model)

    run(main())


@pytest.mark.parametrize("fault", ["new connection", "new changelog"])
def test_a_scan_begins_again_if_its_cursor_may_be_wrong(fault: str) -> None:
    async def main() -> None:
        model = RedisModel()
        worker = await worker_with(model, MANY)
        table = Receiver()
        table.after_first_page = save(model)
        if fault == "new changelog":
            table.after_first_page = lambda: model.do(("HSET", HASH, b"\xffcreation", "0-1"))
        await worker.broker.restore(TOTALS, {0: None}, table)
        assert table.beginnings == 2
        assert table.entries == MANY

    run(main())


@pytest.mark.search
def test_a_real_server_gives_pages_that_are_small_also_if_the_values_are_large(
    redis_server: RedisServer,
) -> None:
    small = {f"\ud800{number}": b"\xff" for number in range(5000)}
    large = {f"key-{number}": 50_000 * b"x" for number in range(200)}

    async def main() -> None:
        worker = Worker(VirtualTime(redis_server), new_prefix())
        await worker.restore()
        for before, after in ((dict[str, bytes](), small), (small, large)):
            assert await worker.store(worker.entries({**dict.fromkeys(before), **after}))
            table = Receiver()
            await worker.broker.restore(TOTALS, {0: None}, table)
            assert table.entries == after
            assert len(table.pages) >= 5
        await worker.broker.finish()

    run(main())


def test_the_latest_messages_of_a_topic_are_read_in_pages(monkeypatch: pytest.MonkeyPatch) -> None:
    stock = topic("stock", int, compact=True)
    replies: list[str] = []
    do = RedisModel.do

    def record(model: RedisModel, command: Any) -> Any:
        reply = do(model, command)
        replies.append(repr(reply))
        return reply

    async def main() -> None:
        broker = RedisBroker(RedisModel())
        await asyncio.gather(*(broker.publish(stock, 1, key, None) for key in MANY))
        monkeypatch.setattr(RedisModel, "do", record)
        assert set(await broker.latest(stock)) == set(MANY)

    run(main())
    assert max(reply.count("key-") for reply in replies) < len(MANY)


# ---------------------------------------------------------------- replicas


async def follow(model: RedisModel, replica: Receiver) -> None:
    replica.following = asyncio.create_task(RedisBroker(model).follow(TOTALS, replica))
    await asyncio.sleep(0.1)


def test_a_replica_gets_commits_at_once_and_also_during_its_scan() -> None:
    async def main() -> None:
        model = RedisModel()
        worker = await worker_with(model, MANY)
        replica = Receiver()
        doubled = dict.fromkeys(MANY, b"2")
        outputs = [Output(each) for each in worker.entries(doubled)]
        replica.after_first_page = lambda: worker.member.commit(0, worker.epoch, outputs)
        await follow(model, replica)
        assert replica.entries == doubled
        assert await worker.store(worker.entries(dict.fromkeys(MANY)))
        await asyncio.sleep(0.1)
        assert replica.entries == {}
        assert replica.beginnings == 1

    run(main())


@pytest.mark.parametrize("gap", ["trimmed", "failover", "writer without followers"])
def test_a_replica_begins_anew_after_a_gap(gap: str) -> None:
    async def main() -> None:
        model = RedisModel()
        worker = await worker_with(model, {"ada": b"1"})
        replica = Receiver()
        await follow(model, replica)
        if gap == "trimmed":
            model.do(("DEL", "effactor:followers:totals"))  # so the replica lags
            for key in ("bob", "cleo"):
                assert await worker.store(worker.entries({key: b"1"}))
            model.do(("XTRIM", f"{HASH}:commits", "MINID", 3))
        elif gap == "failover":
            restart = save(model)
            assert await worker.store(worker.entries({"bob": b"1"}))
            await asyncio.sleep(0.1)
            restart()
        else:
            assert await worker.store(worker.entries({"bob": b"1"}, Changelog("totals", 1)))
        await asyncio.sleep(3)
        assert replica.entries == await stored_table(model)
        assert replica.beginnings == 2

    run(main())


def test_the_commits_that_are_kept_for_replicas_are_limited_in_bytes() -> None:
    async def main() -> None:
        model = RedisModel()
        worker = await worker_with(model, {"ada": b"1"})
        for _ in range(6):
            assert await worker.store(worker.entries({"ada": 1_000_000 * b"x"}))
        assert model.do(("XLEN", f"{HASH}:commits")) == 3

    run(main())
