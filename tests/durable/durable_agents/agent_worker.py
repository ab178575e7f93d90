"""An agent with 11 calls, in processes that it kills: `agent_worker SETTINGS`.

It makes six requests to its model, and pays five invoices between them. Each call is appended to a
file. The program forks a process for each life, because the imports take seconds.
"""

import asyncio
import gc
import json
import os
import signal
import sys
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import Any, NamedTuple
from uuid import uuid4

from pydantic_ai import Agent, ModelMessage, ModelResponse, TextPart, ToolCallPart
from pydantic_ai.models.function import FunctionModel

from effactor import ActorSystem, Do, program
from effactor.agents import PydanticAgent
from effactor.durable import Durable
from effactor.flow import agent
from effactor.programs import step_key

INVOICES = 5


class AgentSettings(NamedTuple):
    """Of one run.

    Attributes:
        calls: The file, in which each line has the number of a call and its key.
        fatal: The numbers of the calls whose first occurrence kills the process.
        where: The first argument of `Durable`.
        options: Its other arguments.
    """

    calls: str
    fatal: list[int]
    where: str
    options: dict[str, Any]


def make_call(number: int) -> None:
    settings = AgentSettings(*json.loads(sys.argv[1]))
    with Path(settings.calls).open("a+", encoding="utf-8") as file:
        file.seek(0)
        is_repeated = any(line.startswith(f"{number} ") for line in file)
        file.write(f"{number} {step_key()}\n")
    if number in settings.fatal and not is_repeated:
        os.kill(os.getpid(), signal.SIGKILL)


async def respond(messages: list[ModelMessage], _: object) -> ModelResponse:
    invoice = 1 + sum(isinstance(message, ModelResponse) for message in messages)
    make_call(2 * invoice - 1)
    if invoice > INVOICES:
        return ModelResponse([TextPart("all are paid")])
    return ModelResponse([ToolCallPart("pay", {"invoice": invoice}, uuid4().hex)])


async def pay(invoice: int) -> str:
    make_call(2 * invoice)
    return "paid"


class Clerk(PydanticAgent[str, str]):
    agent = Agent(FunctionModel(respond), tools=[pay])


@program
def pay_invoices() -> Do[str, Exception]:
    return (yield from agent(Clerk).to_program("Pay all."))


async def live(settings: AgentSettings, run: str) -> None:
    async with (
        asyncio.timeout(100),
        ActorSystem() as system,
        Durable(system, settings.where, [pay_invoices], **settings.options) as durable,
    ):
        assert await durable.run(pay_invoices(), id=run) == "all are paid"


def main() -> None:
    settings = AgentSettings(*json.loads(sys.argv[1]))
    run = uuid4().hex
    timeouts: AbstractContextManager[None] = nullcontext()
    if settings.where.startswith("temporal:"):
        from durable.temporal_worker import short_timeouts  # the other engines need not wait for it

        timeouts = short_timeouts()
    gc.freeze()  # or each life searches all that is imported for garbage
    for expected in [*(-signal.SIGKILL for _ in settings.fatal), 0]:
        pid = os.fork()
        if pid == 0:
            with timeouts:
                asyncio.run(live(settings, run))
            return
        assert os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) == expected


if __name__ == "__main__":
    main()
