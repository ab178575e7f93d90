"""The section "Flow API" of everything-is-an-actor's README runs with other imports only."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

from foreign_code import blocks, imported_from_here, run_awaiting

from effactor import ActorSystem
from effactor.agents import AgentActor, AgentSystem
from effactor.flow import QuorumResult

if TYPE_CHECKING:
    import pytest

PIPELINE, QUORUM, FORMS = (
    imported_from_here(code, "everything_is_an_actor")
    for code in blocks(Path(__file__).with_name("flows.txt"))
)


class Researcher(AgentActor[str, str]):
    async def execute(self, input: str) -> str:
        return f"facts on {input}"


class Analyst(AgentActor[str, str]):
    async def execute(self, input: str) -> str:
        if not input:
            raise ValueError("nothing to analyse")
        return f"figures on {input}"


class Writer(AgentActor[str, str]):
    async def execute(self, input: str) -> str:
        return f"An essay: {input}"


class Fallback(AgentActor[Exception, str]):
    async def execute(self, input: Exception) -> str:
        return f"No essay: {input}"


def merge(findings: tuple[str, str]) -> str:
    return " and ".join(findings)


AGENTS = {kind.__name__: kind for kind in (Researcher, Analyst, Writer, Fallback)}


async def names_of(*codes: str) -> dict[str, Any]:
    """Return what *codes* define, and what they presuppose."""
    names: dict[str, Any] = {
        **AGENTS,
        "merge": merge,
        "registry": {**AGENTS, "merge": merge},
        "A": Researcher,
        "B": Analyst,
        "C": Writer,
        "AgentSystem": AgentSystem,
        "ActorSystem": ActorSystem,
    }
    for code in codes:
        await run_awaiting(code, names)
    return names


async def test_a_pipeline_is_data_that_an_agent_system_runs() -> None:
    names = await names_of(PIPELINE)
    assert (
        names["result"] == "An essay: facts on quantum computing and figures on quantum computing"
    )
    async with names["system"] as system:
        assert await system.run_flow(names["pipeline"], "") == "No essay: nothing to analyse"


async def test_a_quorum_needs_two_of_three() -> None:
    names = await names_of(PIPELINE, QUORUM)
    async with names["system"] as system:
        result: QuorumResult[str] = await system.run_flow(names["quorum"], "")
    assert result.succeeded == ("facts on ", "An essay: ")
    assert [str(error) for error in result.failed] == ["nothing to analyse"]


async def test_a_pipeline_is_written_read_and_drawn(capsys: pytest.CaptureFixture[str]) -> None:
    names = await names_of(PIPELINE, FORMS)
    await names["system"].shutdown()
    assert names["restored"] == names["pipeline"]
    drawn = capsys.readouterr().out
    assert [name for name in (*AGENTS, "merge") if name not in drawn] == []
