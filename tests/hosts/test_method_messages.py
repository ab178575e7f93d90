"""The message of an `@actormethod` reaches a host as a hand-written one does.

The scripts also store it, because a store finds a class by its name, while a host gets a copy of a
class that it cannot import.
"""

import py_compile
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest
from hosts.host_engines import Run, engine
from twin_messages import MakePayment, Till, check_payments, with_each_message

from effactor import ActorSystem

__all__ = ["engine"]


@with_each_message
def test_an_actor_on_a_host_handles_it(engine: Run, pay: MakePayment) -> None:
    async def body(system: ActorSystem) -> None:
        await check_payments(await system.spawn(Till, dispatcher="far"), pay)

    engine(body)


SHOP: Final = """
from __future__ import annotations
import asyncio, pickle
from dataclasses import dataclass
from effactor import *
from effactor.durable import Durable
from effactor.hosts import ProcessHosts

class Refused(Exception): ...

@dataclass(frozen=True)
class Pay(Message[int, Refused]):
    cents: int = 1

class Till(Actor):
    total = 0

    @actormethod(raises=Refused)
    def pay(self, cents: int = 1) -> int:
        if cents < 0:
            raise Refused
        self.total += cents
        return self.total

    @handler
    def on_pay(self, message: Pay) -> int:
        return self.pay(message.cents)

    @actormethod
    async def repeat(self, cents: int) -> list[object]:
        return [Till.pay(cents), Pay(cents)]

@program
def purchase(payment):
    yield from free_ask(virtual(Till, "stored"), payment)
    return payment

async def main():
    async with ActorSystem(dispatchers={"far": ProcessHosts(1)}) as system:
        async with Durable(system, "shop.db", [purchase], actors=[Till]) as durable:
            for number, pay in enumerate([Till.pay, Pay]):
                till = await system.spawn(Till, dispatcher="far")
                assert await till.ask(pay()) == 1
                refusal = await system.run_free(free_ask(till, pay(-1)).attempt())
                assert type(refusal.failure()) is Refused
                assert await till.ask(pay(2)) == 3
                assert pay(2) in await till.ask(Till.repeat(2))
                assert pickle.loads(pickle.dumps(pay(2))) == pay(2)
                await durable.run(purchase(pay(2)), id=str(number))
                assert await durable.result(str(number)) == pay(2)
    print("paid")
"""
GUARD: Final = '\nif __name__ == "__main__":\n    asyncio.run(main())\n'


def output_of(folder: Path, *arguments: str) -> str:
    command = [sys.executable, "-W", "error", *arguments]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.process
def test_its_actor_may_be_defined_in_a_script(tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(SHOP + GUARD, encoding="utf-8")
    assert output_of(tmp_path, "shop.py") == "paid\n"


@pytest.mark.process
def test_its_actor_may_be_defined_in_a_cell_that_runs_again(tmp_path: Path) -> None:
    """As in a notebook, `__main__` has no file. The second run reads what the first has stored."""
    notebook = f"for _ in range(2): exec({SHOP + GUARD!r})"
    assert output_of(tmp_path, "-c", notebook) == "paid\npaid\n"


@pytest.mark.process
def test_its_actor_needs_no_source_file(tmp_path: Path) -> None:
    source = tmp_path / "shop.py"
    source.write_text(SHOP, encoding="utf-8")
    py_compile.compile(str(source), str(tmp_path / "shop.pyc"), doraise=True)
    source.unlink()
    assert output_of(tmp_path, "-c", "import asyncio, shop; asyncio.run(shop.main())") == "paid\n"
