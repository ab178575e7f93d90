"""The page's deadline with a refund: the row decides between the webhook and the timeout."""

import asyncio
from collections.abc import Iterator
from functools import partial

import pytest
from durable.own_database.banks import POSTGRES, Bank, add, reset
from lives import process
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker

from effactor import Do, Timeout, free_sleep, free_wait_for_signal, program
from effactor.cli._journal_view import lines_of_events
from effactor.durable import Durable
from effactor.interpreters import simulate
from effactor.programs import Succeeded
from effactor.sqlalchemy import transaction
from effactor.testing import crash_sweep
from effactor_interpreters.durable.interpreter import sql_engine_of

pytestmark = pytest.mark.parametrize("url", POSTGRES[2:3], indirect=True)

# Account 1 is the balance, and account 2 stands for the state of the payout.
OPEN, SETTLED, REFUNDED = 0, 1, 2
DEADLINE = 10
BEFORE_THE_UPDATE = DEADLINE + 0.5
BEFORE_THE_COMMIT = DEADLINE + 1.5


class Payouts:
    def __init__(self, url: str) -> None:
        self.bank = Bank(url)
        self.is_conditional = True
        self.reset = partial(self.bank.commit, reset)

        sessions: async_sessionmaker[AsyncSession] = self.bank.sessions

        @transaction(sessions)
        async def refund(session: AsyncSession) -> bool:
            await asyncio.sleep(1)
            if not await self.close(session, REFUNDED):
                return False
            await session.run_sync(add, 30)
            await asyncio.sleep(1)
            return True

        @program
        def pay() -> Do[int, Timeout]:
            try:
                yield from free_wait_for_signal("settled").timeout(DEADLINE)
            except Timeout:
                if (yield from refund()):
                    yield from free_sleep(1)  # so that the run still accepts a signal
                    return REFUNDED
            return SETTLED

        self.pay = pay

    async def close(self, session: AsyncSession, state: int) -> bool:
        condition = f"AND cents = {OPEN}" if self.is_conditional else ""
        update = f"UPDATE account SET cents = {state} WHERE id = 2 {condition} RETURNING 1"  # noqa: S608
        return await session.scalar(text(update)) is not None

    async def client(self, arrival: float, durable: Durable) -> None:
        await durable.start(self.pay(), id="p")
        await asyncio.sleep(arrival)
        async with self.bank.sessions.begin() as session:
            if await self.close(session, SETTLED):
                await durable.signal("p", "settled", connection=session)

    async def check(self, result: int) -> None:
        state = await self.bank.value("SELECT cents FROM account WHERE id = 2")
        balance = await self.bank.value("SELECT cents FROM account WHERE id = 1")
        assert (state, balance) == (result, 30 if result == REFUNDED else 0), "they disagree"


@pytest.fixture
def payouts(url: str) -> Iterator[Payouts]:
    payouts = Payouts(url)
    yield payouts
    asyncio.run(payouts.bank.close())


@pytest.mark.parametrize(
    ("arrival", "result"),
    [(5, SETTLED), (BEFORE_THE_UPDATE, SETTLED), (BEFORE_THE_COMMIT, REFUNDED)],
)
def test_the_first_to_update_the_row_wins_and_a_late_signal_is_shown_as_unread(
    payouts: Payouts, arrival: float, result: int
) -> None:
    async def scenario() -> None:
        async with process(payouts.pay, path="postgresql://db/runs") as durable:
            await payouts.client(arrival, durable)
            assert await durable.result("p") == result
            await payouts.check(result)
            is_unread = arrival == BEFORE_THE_UPDATE
            assert ("signal settled -> unread" in str(await durable.history("p"))) == is_unread
            events = (await sql_engine_of("test", durable).events("p")).events
            texts = [line.text for line in lines_of_events(events, ["settled"])]
            assert ("signal 'settled', unread -> <4 characters>" in texts) == is_unread

    error = simulate(scenario, jitter=0, servers=[payouts.bank.url], reset=payouts.reset).error
    if error is not None:
        raise error


@pytest.mark.search
@pytest.mark.parametrize(
    ("is_conditional", "arrival"),
    [(True, BEFORE_THE_UPDATE), (False, BEFORE_THE_COMMIT)],
)
def test_only_conditional_updates_pass_the_sweep(
    payouts: Payouts, is_conditional: bool, arrival: float
) -> None:
    payouts.is_conditional = is_conditional

    async def client(durable: Durable) -> None:
        await payouts.client(arrival, durable)

    async def check(exits: dict[str, Succeeded[int]]) -> None:
        await payouts.check(exits["p"].value)

    verdict = crash_sweep(
        client,
        check,
        programs=[payouts.pay],
        servers=[payouts.bank.url],
        reset=payouts.reset,
        orders=1,
    )
    assert verdict.ok if is_conditional else "they disagree" in str(verdict), str(verdict)
