"""Tests the answers of the agents, and their behaviour after errors."""

import asyncio
import signal
import sys
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import pytest
from endpoints import END, event, served

import researchers
from broken import YAML, check_ends, failing_search, hanging_search, slow_search
from effactor.agents import AgentSystem, ChatMessage, TaskEvent
from effactor.flow import Registry, check, from_yaml
from effactor.interpreters import Simulation, explore, simulate
from fake_model import FakeModel
from research import follow, main, research
from researchers import Answer, Assistant, the_corpus


@pytest.fixture(autouse=True)
def _fake_model(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Assistant, "model", FakeModel())
    monkeypatch.setattr(Assistant, "real", None)


def ask(question: str) -> Answer:
    run = simulate(research.to_program(question))
    return run.value


def test_the_yaml_and_the_python_flow_are_equal() -> None:
    assert from_yaml(YAML, Registry(researchers)) == research
    assert check(research) == ()


def test_an_answer_quotes_the_right_passage() -> None:
    answer = ask("Who can declare war?")
    assert answer.sources == ("Article I, Section 8: Powers of Congress",)
    assert answer.text.startswith("“To declare War, grant Letters of Marque and Reprisal, ")
    assert answer.objections == ()


def test_the_writer_adds_the_parts_that_the_critic_misses() -> None:
    answer = ask("Who is commander of the army, and who coins money?")
    assert answer.sources == (
        "Article I, Section 8: Powers of Congress",
        "Article II, Section 2: Powers of the President",
    )


def test_an_answer_says_if_the_text_contains_none() -> None:
    assert ask("Are there dragons?") == Answer("The passages say nothing about dragons.", ())
    assert ask("Why?") == Answer("The passages say nothing about that.", ())


class Inventor:
    """A model that invents its quotes."""

    async def stream(self, messages: Sequence[ChatMessage], /) -> AsyncIterator[str]:
        yield (
            "“Dragons shall vote.” [Article VIII]" if "Passages:" in messages[-1].content else "OK"
        )


def test_the_fact_checker_objects_to_an_invented_quote(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Assistant, "model", Inventor())
    answer = ask("Who votes?")
    assert answer.objections == ("no passage says “Dragons shall vote.”",)
    assert answer.sources == ()


def test_every_passage_is_found_by_its_own_words() -> None:
    for passage in the_corpus().passages:
        assert passage in the_corpus().search(f"{passage.heading} {passage.text}")


# ---------------------------------------------------------------- errors


@pytest.mark.search
@pytest.mark.parametrize("scenario", [failing_search, slow_search, hanging_search])
def test_all_tasks_end_and_all_agents_stop_whatever_the_search_does(scenario: Any) -> None:
    the_corpus()  # else only the first run would build the index, and differ from the others
    verdict = explore(scenario, schedules=50, max_delay=100)
    assert verdict, str(verdict)


@pytest.mark.search
def test_cancelling_a_run_cancels_all_its_tasks() -> None:
    async def scenario(sim: Simulation, last: int) -> None:
        events: list[TaskEvent] = []

        def see(event: TaskEvent) -> None:
            events.append(event)
            if len(events) == last:
                following.cancel()

        run = AgentSystem(sim.system).run_flow_stream(research, "Who can declare war?")
        following = asyncio.ensure_future(follow(run, see))
        with pytest.raises(asyncio.CancelledError):
            await following
        check_ends(events)
        assert sim.system.actors() == {}

    for last in range(1, 40, 3):
        verdict = explore(partial(scenario, last=last), schedules=5, max_delay=0)
        assert verdict, str(verdict)


# ---------------------------------------------------------------- the command


def call(monkeypatch: pytest.MonkeyPatch, *arguments: str) -> int:
    monkeypatch.setattr(sys, "argv", ["research.py", *arguments])
    return main()


def test_the_command_shows_the_tasks_and_the_answer(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert call(monkeypatch, "Are there dragons?") == 0
    shown = capsys.readouterr().out
    assert "├── ✓ Search  0 passages\n" in shown
    assert "│   └── ✓ Author  The passages say nothing about dragons.\n" in shown
    assert shown.endswith("The passages say nothing about dragons.\n")


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        ((" ",), "question must contain words, got ' '"),
        (("Why?", "--endpoint", "foo", "--model", "small"), "must begin with http:// or https://"),
    ],
)
def test_a_wrong_argument_causes_a_short_error(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    arguments: tuple[str, ...],
    says: str,
) -> None:
    with pytest.raises(SystemExit):
        call(monkeypatch, *arguments)
    assert says in capsys.readouterr().err.splitlines()[-1]


@dataclass
class Interrupting:
    """A model that simulates Ctrl-C after its first word."""

    pause: float

    async def stream(self, messages: Sequence[ChatMessage], /) -> AsyncIterator[str]:
        yield "The"
        signal.raise_signal(signal.SIGINT)
        await asyncio.Event().wait()


def test_ctrl_c_cancels_all_tasks_and_shows_this(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("research.FakeModel", Interrupting)
    assert call(monkeypatch, "Who can declare war?") == 130
    shown = capsys.readouterr().out
    assert "├── ✓ Search  5 passages\n" in shown
    assert "└── ⊘ Writer\n    └── ⊘ Author  The\n" in shown
    assert shown.endswith("cancelled\n")


@pytest.mark.search
async def test_the_command_asks_a_real_endpoint(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("OPENAI_API_KEY", "for another program")
    monkeypatch.setenv("RESEARCH_API_KEY", "secret")
    async with served(event("O"), event("K"), END) as endpoint:
        arguments = ("--endpoint", endpoint.url, "--model", "small", "Who can declare war?")
        assert await asyncio.to_thread(call, monkeypatch, *arguments) == 0
    assert [request["model"] for _, request in endpoint.requests] == ["small", "small"]
    assert "authorization: bearer secret" in endpoint.requests[0][0]
    assert capsys.readouterr().out.endswith("\nOK\n")


@pytest.mark.search
async def test_an_error_of_the_endpoint_is_shown(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    async with served("no such model", status="404 Not Found") as endpoint:
        arguments = ("--endpoint", endpoint.url, "--model", "small", "Who can declare war?")
        assert await asyncio.to_thread(call, monkeypatch, *arguments) == 1
    shown = " ".join(capsys.readouterr().out.split())
    assert "status_code: 404, model_name: small, body: no such model" in shown
