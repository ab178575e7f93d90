"""Stores keep the message of an `@actormethod` as they keep a hand-written one."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from lives import Engine
from temporal_servers import replay
from twin_messages import FRIDAY, MakePayment, Receipt, Refused, Till, with_each_message
from waiting import until

from effactor import (
    ActorSystem,
    Do,
    actormethod,
    free_ask,
    free_tell,
    free_wait_for_signal,
    program,
    virtual,
)
from effactor.durable import Durable
from effactor.errors import RunStuck
from effactor_interpreters.runtime.outbox.receivers import Receivers

SQL = ["sqlite", pytest.param("postgres", marks=pytest.mark.process)]
TEMPORAL = pytest.param("temporal", marks=pytest.mark.process)


class StoredTill(Till, persistent="till"):
    def save_state(self) -> int:
        return self.total

    def load_state(self, state: int) -> None:
        self.total = state

    @actormethod
    @program
    def forward(self, payment: Any) -> Do[None, Any]:
        yield from free_tell(BACK, payment)

    @actormethod
    def postpone(self, payment: Any) -> None:
        self.context.schedule_once(0, payment)


FRONT = virtual(StoredTill, "front")
BACK = virtual(StoredTill, "back")


@pytest.fixture
def url(request: pytest.FixtureRequest) -> str:
    if request.param == "sqlite":
        return ""
    if request.param == "postgres":
        return str(request.getfixturevalue("postgres_server").new_schema())
    return str(request.getfixturevalue("temporal_server").new_url())


@pytest.fixture
async def engine(url: str, tmp_path: Path) -> AsyncIterator[Engine]:
    if not url.startswith("temporal"):
        yield Engine(url or tmp_path / "shop.db", {"actors": [StoredTill]})
        return
    temporal = Engine(url, {"actors": [StoredTill], "store": tmp_path / "shop.db"})
    yield temporal
    await replay(url, temporal.ended)


@pytest.mark.thorough
@with_each_message
@pytest.mark.parametrize("url", SQL, indirect=True)
async def test_the_next_process_sends_it_from_the_outbox_and_from_a_stored_timer(
    engine: Engine, pay: MakePayment
) -> None:
    def worker(system: ActorSystem) -> Durable:
        return Durable(system, engine.where, [], **engine.options)

    with (
        patch.object(Receivers, "send", side_effect=ConnectionError),
        patch.object(Receivers, "send_timer", side_effect=ConnectionError),
        patch.object(Receivers, "copy_of_timer", return_value=None),
    ):
        async with ActorSystem() as system, worker(system):
            await system.ask(FRONT, StoredTill.forward(pay(1)))
            await system.ask(BACK, StoredTill.postpone(pay(2)))
            assert (await system.ask(BACK, pay(0))).total == 0

    async with ActorSystem() as system, worker(system):

        async def has_both() -> bool:
            return (await system.ask(BACK, pay(0))).total == 3

        await until(has_both)


@with_each_message
@pytest.mark.parametrize("url", [*SQL, TEMPORAL], indirect=True)
async def test_a_resumed_run_replays_its_asks_and_restores_it_as_an_argument(
    engine: Engine, pay: MakePayment
) -> None:
    @program
    def purchase(last_payment: Any) -> Do[Any, Any]:
        receipt = yield from free_ask(FRONT, pay(1, day=FRIDAY))
        refusal = yield from free_ask(FRONT, pay(-1)).attempt()
        yield from free_wait_for_signal("go")
        last_receipt = yield from free_ask(FRONT, last_payment)
        return receipt, isinstance(refusal.failure(), Refused), last_receipt

    payment = pay(2, day=FRIDAY)
    await engine.suspend(purchase, payment)
    result = await engine.finish(purchase, payment, signals="go")
    assert result == (Receipt(1, FRIDAY), True, Receipt(3, FRIDAY))


@with_each_message
@pytest.mark.parametrize("url", ["sqlite"], indirect=True)
async def test_a_replay_notices_a_changed_field(engine: Engine, pay: MakePayment) -> None:
    cents = 1

    @program
    def purchase() -> Do[Any, Any]:
        yield from free_ask(FRONT, pay(cents))
        yield from free_wait_for_signal("go")

    await engine.suspend(purchase)
    cents = 2
    with pytest.raises(RunStuck):
        await engine.finish(purchase, signals="go")
