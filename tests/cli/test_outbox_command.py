"""`effactor outbox`."""

import asyncio
import json
import re

import pytest
from accounts import Account, Statement, Transfer
from replicas.copies import ADA, every, once
from shell import Shell
from waiting import until

from effactor import ActorSystem, virtual
from effactor.cli._run_databases import run_on_database
from effactor_interpreters.runtime.outbox import track_delivery
from effactor_interpreters.storage.transactions import Transaction, execute


def bookings_of_bob(store: str, count: int, *amounts: int) -> list[int]:
    """Let a process send some amounts, and wait until Bob has so many bookings."""

    async def main() -> list[int]:
        async with ActorSystem(store=store) as system:

            async def has_them() -> bool:
                return len(await system.ask(virtual(Account, "bob"), Statement())) >= count

            await system.ask(virtual(Account, "ada"), Transfer("bob", amounts))
            await until(has_them)
            return await system.ask(virtual(Account, "bob"), Statement())

    return asyncio.run(main())


@pytest.mark.search
def test_entries_that_are_set_aside_are_listed_discarded_and_retried(
    shell: Shell, store: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def refuse_large(cents: int) -> None:
        if cents > 100:
            raise ValueError("too much" if cents == 200 else f"{'far ' * 1_000}too much")

    with monkeypatch.context() as bug:
        bug.setattr(Account, "before_credit", refuse_large)
        bug.setattr(track_delivery, "MAX_ATTEMPTS", 1)
        assert bookings_of_bob(store, 1, 200, 300, 400, 5) == [5]
    page = shell.effactor("outbox", "list", store, "--limit", "1")
    line = r".* set_aside  \S+  account/ada -> /virtual/account/bob\n    .*ValueError: too much\n"
    assert re.fullmatch(line, page.out)
    assert "more entries follow" in page.err
    entries = json.loads(shell.effactor("outbox", "list", store, "--json").out)
    assert '"cents":300' in entries[1]["body"]
    assert entries[1]["error"].endswith(f"{'far ' * 1_000}too much")

    assert shell.effactor("outbox", "discard", store, entries[1]["id"]).status == 0
    assert shell.effactor("outbox", "discard", store, entries[1]["id"]).status == 1
    assert shell.effactor("outbox", "retry", store, entries[2]["id"]).out == "retried entries: 1\n"
    assert bookings_of_bob(store, 2) == [5, 400]
    assert shell.effactor("outbox", "retry", store).out == "retried entries: 1\n"
    assert bookings_of_bob(store, 3) == [5, 400, 200]
    assert shell.effactor("outbox", "list", store).out == "no entries\n"


@pytest.mark.parametrize(
    ("where", "text"), [("missing.db", "does not exist"), ("temporal://a/b/c", "name the store=")]
)
def test_a_store_that_is_none_is_refused(shell: Shell, where: str, text: str) -> None:
    said = shell.effactor("outbox", "list", where)
    assert said.status == 2
    assert text in said.err


def test_stored_timers_are_listed_with_their_due_times_and_can_be_discarded(
    shell: Shell, store: str
) -> None:
    async def set_timers() -> None:
        async with ActorSystem(store=store) as system:
            await system.ask(ADA, once(1e15, "ring", "never"))
            await system.ask(ADA, every(3600))

    asyncio.run(set_timers())
    job, never = shell.effactor("outbox", "list", store).out.splitlines()
    assert re.fullmatch(r"20\S+ \S+  scheduled  \S+  diary/ada -> timer job", job)
    assert never.startswith("9999-12-31")
    assert shell.effactor("outbox", "discard", store, job.split()[3]).status == 0
    assert shell.effactor("outbox", "list", store).out == f"{never}\n"


def test_an_entry_with_an_error_comes_before_older_entries_that_only_wait(
    shell: Shell, store: str
) -> None:
    async def set_timers() -> None:
        async with ActorSystem(store=store) as system:
            await system.ask(ADA, once(3600, "ring", "older"))
            await system.ask(ADA, once(7200, "ring", "newer"))

    def make_both_due_and_fail_the_newer() -> Transaction[None]:
        yield from execute("UPDATE effactor_channels SET expires = 0")
        yield from execute("UPDATE effactor_outbox SET at = at - 86400")
        yield from execute("UPDATE effactor_outbox SET error = 'no' WHERE receiver LIKE '%newer'")

    asyncio.run(set_timers())
    run_on_database(
        store, lambda each: each.engine.database.write(make_both_due_and_fail_the_newer)
    )
    first = shell.effactor("outbox", "list", store, "--limit", "1").out
    assert re.fullmatch(r".* waiting .* timer newer\n    no\n", first)
