"""Calls whose arguments have the same digest in keys, as all `frozendict`s do, are kept apart."""

import asyncio
import json
import subprocess
import sys
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

import pytest
from durable.every_engine import on_every_engine
from durable.performing import payees
from durable.performing.payees import ARGUMENTS, Payee
from lives import DAY, BusyError, Engine, as_main, process, simulated
from releases.versions import FORMAT_8, ROOT, code_of, environment_for
from waiting import until

from effactor import (
    Actor,
    SendOptions,
    fail,
    free_ask,
    free_call,
    free_tell,
    program,
    pure,
    virtual,
)
from effactor._steps.checkpoints import CheckpointId
from effactor.agents import AgentActor, Task
from effactor.errors import RunStuck
from effactor.programs import checkpoint, step_key
from effactor.testing import crash_sweep
from effactor_interpreters.durable.performing.call_numbers import CallNumbers

each_kind = pytest.mark.parametrize("kind", ARGUMENTS)


@dataclass
class Bank:
    """What survives a process.

    Attributes:
        attempts: Whom each attempt pays. The payment of a name that ends in "!" raises.
        calls: The name and the key of each call.
    """

    attempts: list[str] = field(default_factory=list)
    kind: str = "unlisted member"
    calls: list[tuple[str, str]] = field(default_factory=list)

    def reset(self, *attempts, kind="unlisted member"):
        vars(self).update(vars(Bank(list(attempts), kind)))

    def payees_by_key(self):
        """List who has been paid with each key."""
        found = {}
        for name, key in self.calls:
            found.setdefault(key, []).append(name)
        return list(found.values())


BANK = Bank()


async def pay(entry):
    name = entry.rstrip("!")

    async def transfer(_argument):
        BANK.calls.append((name, step_key()))
        await asyncio.sleep(0)
        if entry != name:
            raise BusyError
        return name

    return await checkpoint("pay", transfer, ARGUMENTS[BANK.kind](name))


async def pay_in_turn():
    return [await pay(entry) for entry in BANK.attempts.pop(0).split()]


async def pay_at_once():
    results = await asyncio.gather(*map(pay, BANK.attempts.pop(0).split()))
    if BANK.attempts:
        raise BusyError
    return results


in_turn = as_main(free_call(pay_in_turn).retry(3, on=BusyError))


@each_kind
@simulated
async def test_a_loop_that_skips_a_payee_is_stuck_and_pays_the_next_after_a_resume(kind):
    BANK.reset("ada bob!", "bob", "bob", kind=kind)
    async with process(in_turn) as durable:
        with pytest.raises(RunStuck, match="begins a new checkpoint 'pay'"):
            await durable.run(in_turn(), id="r")
        await durable.resume("r")
        assert await durable.run(in_turn(), id="r") == ["bob"]
    assert BANK.payees_by_key() == [["ada"], ["bob", "bob"]]


@on_every_engine
async def test_each_call_has_one_key_of_its_own_in_all_attempts(engine: Engine):
    BANK.reset("ada!", "bob other!", "bob ada ada other")
    assert await engine.finish(in_turn) == ["bob", "ada", "ada", "other"]
    assert BANK.payees_by_key() == [["ada", "ada"], ["bob"], ["other", "other"], ["ada"]]


@each_kind
@simulated
async def test_concurrent_calls_get_their_own_results_in_another_order(kind):
    BANK.reset("ada bob eve", "eve ada bob", kind=kind)
    main = as_main(free_call(pay_at_once).retry(1, on=BusyError))
    async with process(main) as durable:
        assert await durable.run(main(), id="r") == ["eve", "ada", "bob"]
    assert sorted(BANK.payees_by_key()) == [["ada"], ["bob"], ["eve"]]


@simulated
async def test_calls_keep_their_keys_after_the_workflow_has_rejected_the_result():
    BANK.reset("ada bob", "bob")
    rejecting = free_call(pay_in_turn).bind(lambda paid: fail("again") if paid[1:] else pure(paid))
    main = as_main(rejecting.retry(1))
    async with process(main) as durable:
        assert await durable.run(main(), id="r") == ["bob"]
    assert BANK.payees_by_key() == [["ada"], ["bob", "bob"]]


async def pay_three():
    return await asyncio.gather(*map(pay, ["ada", "bob", "eve"]))


class TableThatLosesAReply:
    """Stores the first row, but cancels the call that has written it."""

    def __init__(self):
        self.bodies = {}

    async def list_checkpoints(self, _work):
        return []

    async def write(self, row):
        is_first = not self.bodies
        body = self.bodies.setdefault(row.path, row.body)
        if is_first:
            raise asyncio.CancelledError
        return body


async def test_a_cancelled_call_keeps_the_number_that_it_has_stored():
    table: Any = TableThatLosesAReply()
    numbers = CallNumbers(table, "group", "0", datetime.now)
    ada, bob = (CheckpointId("step", name, "", "pay") for name in ("ada", "bob"))
    with pytest.raises(asyncio.CancelledError):
        await numbers.number_of(ada)
    assert await numbers.number_of(bob) == 1
    assert await numbers.number_of(ada) == 0


@pytest.mark.search
def test_each_payee_has_one_key_after_a_crash_at_any_point():
    def has_one_key_each():
        names = ["".join(set(names)) for names in BANK.payees_by_key()]
        assert sorted(names) == ["ada", "bob", "eve"]

    main = as_main(free_call(pay_three))
    assert crash_sweep(main(), has_one_key_each, setup=BANK.reset, max_downtime=0, cancel=False).ok


class Clerk(Actor[str]):
    async def on_receive(self, message):
        return await pay_in_turn()


@each_kind
async def test_a_repeated_message_outside_of_a_durable_run_gives_each_payee_a_key(system, kind):
    BANK.reset("ada bob", "bob", kind=kind)
    clerk = await system.spawn(Clerk)
    for _ in range(2):
        await clerk.ask("pay", options=SendOptions(id="march"))
    assert BANK.payees_by_key() == [["ada"], ["bob", "bob"]]


@simulated
async def test_a_handler_that_a_durable_run_has_told_has_the_keys_of_format_8():
    BANK.reset("ada bob")

    @program
    def main():
        yield from free_tell(virtual(Clerk, "c"), "pay", options=SendOptions(id="march"))

    async with process(main) as durable:
        await durable.run(main(), id="r")
        await until(lambda: len(BANK.calls) == 2)
    assert [key for _, key in BANK.calls] == ["march/69c8199257bc10a6", "march/a9d450b209c46986"]


class Payer(AgentActor[Payee, str]):
    async def execute(self, input):
        return await checkpoint("pay", lambda: input.value)


class Delegator(AgentActor[str, list[str]]):
    retries = 1

    async def execute(self, input):
        names = BANK.attempts.pop(0).split()
        results = [(await self.context.ask(Payer, Task(Payee(name)))).output for name in names]
        if BANK.attempts:
            raise BusyError
        return results


delegating = as_main(free_ask(virtual(Delegator, "d"), Task("pay"), timeout=DAY))


@pytest.mark.parametrize("repetition", ["bob", "ada eve"])
@simulated
async def test_a_subtask_never_gets_the_key_of_another_input(repetition):
    BANK.reset("ada bob", repetition)
    async with process(delegating) as durable:
        with pytest.raises(RunStuck, match="another subtask with the key of an earlier one"):
            await durable.run(delegating(), id="r")


@simulated
async def test_subtasks_in_the_same_order_get_their_results():
    BANK.reset("ada bob", "ada bob eve")
    async with process(delegating) as durable:
        assert (await durable.run(delegating(), id="r")).output == ["ada", "bob", "eve"]


@pytest.mark.process
@pytest.mark.parametrize("kind", [name for name in ARGUMENTS if " in " not in name])
def test_an_open_step_keeps_its_keys_in_an_upgrade_and_a_rollback(kind, tmp_path, tmp_path_factory):
    old = code_of(FORMAT_8, tmp_path_factory.getbasetemp())

    def calls_of(code, names):
        command = [sys.executable, payees.__file__, "runs.db", kind, *names.split()]
        output = subprocess.check_output(command, cwd=tmp_path, env=environment_for(code))
        return [json.loads(line) for line in output.splitlines()]

    [ada] = calls_of(old, "ada!")
    [ada_again, bob] = calls_of(ROOT, "ada bob!")
    [bob_again, eve, kim] = calls_of(old, "ada bob eve kim!")
    [kim_again] = calls_of(ROOT, "ada bob eve kim")
    assert [ada_again, bob_again, kim_again] == [ada, bob, kim]
    assert len({key for _, key in (ada, bob, eve, kim)}) == 4
