"""pydantic-ai's suite for durable engines, on `Durable` with SQLite.

To recover a run, a copy of its file is cut back to the state of a crash before the end of its step.
"""

import shutil
import sqlite3
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar, cast, override

import hanging
import pytest
from pydantic_ai import Agent
from pydantic_ai.capabilities import AbstractCapability
from pydantic_ai.durable_exec import BaseDurabilityCapability
from pydantic_ai.durable_exec.conformance import DurableEngineSuite, EngineRun

from effactor import ActorSystem, Do, program
from effactor.agents import PydanticAgent
from effactor.agents._pydantic_durability import CheckpointDurability
from effactor.durable import Durable
from effactor.flow import agent

pytestmark = pytest.mark.process

HAS_SUCCEEDED = """body LIKE '{"$ok%'"""


@pytest.fixture(autouse=True)
def _slow_imports(monkeypatch: pytest.MonkeyPatch) -> None:
    """The suite imports MCP in a thread, which takes long on a busy machine."""
    monkeypatch.setattr(hanging, "SILENCE_TIMEOUT", 70.0)


class OfTheSuite(PydanticAgent[str, str]):
    theirs: ClassVar[Agent[None, str]]
    prompt: ClassVar[str]

    def __init__(self) -> None:
        super().__init__(self.theirs)


@program
def ask_agent() -> Do[str, Exception]:
    return (yield from agent(OfTheSuite).to_program(OfTheSuite.prompt))


class NoCapability(AbstractCapability[None]):
    """The suite adds it to its agents. As for users, `PydanticAgent.run` adds the real one."""

    engine_spec = CheckpointDurability.engine_spec


@dataclass
class EngineOnFiles:
    folder: Path
    files: int = 0
    name: str = "effactor"
    unit: str = "name || ' ' || path"  # the SQL for the text by which the suite knows a checkpoint

    def durability(self) -> BaseDurabilityCapability[None]:
        return cast("BaseDurabilityCapability[None]", NoCapability())

    async def run(self, agent: Agent[None, str], prompt: str) -> EngineRun:
        OfTheSuite.theirs = agent
        OfTheSuite.prompt = prompt
        return await self._finish(self._new_path())

    async def recover(self, run: EngineRun, *, after: int | None = None) -> EngineRun:
        path = shutil.copy(run.id, self._new_path())
        with closing(sqlite3.connect(path)) as database, database:
            database.execute("DELETE FROM events WHERE n > 0")
            database.execute("UPDATE runs SET state = 'running'")
            if after is not None:
                kept = f"SELECT n FROM checkpoints WHERE {HAS_SUCCEEDED} ORDER BY n"  # noqa: S608
                [last] = database.execute(kept).fetchall()[after - 1]
                database.execute("DELETE FROM checkpoints WHERE n > ?", [last])
        return await self._finish(path)

    def _new_path(self) -> str:
        self.files += 1
        return str(self.folder / f"{self.files}.db")

    async def _finish(self, path: str) -> EngineRun:
        output: str | Exception
        async with ActorSystem() as system, Durable(system, path, [ask_agent]) as durable:
            try:
                output = await durable.run(ask_agent(), id="r")
            except Exception as error:
                output = error
        with closing(sqlite3.connect(path)) as database:
            sql = f"SELECT {self.unit}, {HAS_SUCCEEDED} FROM checkpoints ORDER BY n"  # noqa: S608
            rows = database.execute(sql).fetchall()
        units = [name for name, has_succeeded in rows if has_succeeded]
        failed = [name for name, has_succeeded in rows if not has_succeeded]
        assert units or isinstance(output, Exception)
        return EngineRun(path, output, units, failed=failed)


class TestCheckpoints(DurableEngineSuite):
    @pytest.fixture
    def anyio_backend(self) -> str:
        return "asyncio"

    @pytest.fixture
    @override
    def engine(self, tmp_path: Path) -> EngineOnFiles:
        return EngineOnFiles(tmp_path)

    @override
    async def test_traced_run_records_the_same_units(self, engine: EngineOnFiles) -> None:
        engine.unit = "name"  # the suite compares two runs, and each has paths of its own
        await super().test_traced_run_records_the_same_units(engine)
