"""The migration page holds for the real AutoGen, which has an environment of its own."""

import subprocess
from pathlib import Path
from typing import Final

import pytest
from fragments import blocks

pytestmark = pytest.mark.process

PYTHON: Final = Path(__file__).parents[2] / ".venv/share/autogen/bin/python"
TILL: Final = blocks("migrate/autogen.md", "python")[0].replace(
    "from effactor.compat.autogen import", "from autogen_core import"
)
WITH_MODEL_TYPES: Final = """
import asyncio
from autogen_core.models import UserMessage
from autogen_core.tools import FunctionTool
from effactor.compat.autogen import *

def price(item: str) -> int:
    return len(item)

class Clerk(RoutedAgent):
    @message_handler
    async def quote(self, message: UserMessage, ctx: MessageContext) -> int:
        tool = FunctionTool(price, "finds a price")
        return await tool.run_json({"item": message.content}, ctx.cancellation_token)

async def main():
    runtime = SingleThreadedAgentRuntime()
    await Clerk.register(runtime, "clerk", lambda: Clerk("quotes"))
    runtime.start()
    question = UserMessage(content="tea", source="ann")
    print(await runtime.send_message(question, AgentId("clerk", "ann")))
    await runtime.stop()

asyncio.run(main())
"""


def output_of(code: str, folder: Path) -> str:
    assert PYTHON.exists(), "run `make autogen`"
    script = folder / "application.py"
    script.write_text(code, encoding="utf-8")
    return subprocess.check_output([PYTHON, script], text=True)


@pytest.mark.parametrize("module", ["autogen_core", "effactor.compat.autogen"])
def test_the_simulator_finds_the_lost_payment(module: str, tmp_path: Path) -> None:
    report = output_of(TILL.replace("autogen_core", module), tmp_path)
    assert "the total is 7, not 12" in report.splitlines()[0]


def test_the_fixed_till_passes(tmp_path: Path) -> None:
    fixed = TILL.replace("= total + message", "+= message")
    assert "no failure" in output_of(fixed, tmp_path)


def test_moved_agents_keep_the_model_types_and_tools_of_autogen(tmp_path: Path) -> None:
    assert output_of(WITH_MODEL_TYPES, tmp_path) == "3\n"
