"""An `AgentSystem` finds its running agents by their cards."""

from typing import Any

from effactor import ActorRef, ActorSystem
from effactor.agents import AgentActor, AgentCard, AgentSystem, Task

Entry = tuple[ActorRef[Any], AgentCard]


class Plain(AgentActor[str, str]):
    async def execute(self, input: str) -> str:
        return type(self).__name__


class Writer(Plain):
    card = AgentCard("writer", skills=("writing",))


class Editor(Plain):
    card = AgentCard("editor", skills=("writing", "editing"))


def editors(entries: list[Entry]) -> list[Entry]:
    return [(ref, card) for ref, card in entries if "editing" in card.skills]


async def staffed(system: ActorSystem) -> AgentSystem:
    agents = AgentSystem(system)
    for kind in (Writer, Plain, Editor):
        await agents.spawn(kind)
    return agents


async def test_all_agents_with_a_card_are_discovered_in_the_order_of_their_start(
    system: ActorSystem,
) -> None:
    agents = await staffed(system)
    assert [card.name for _, card in await agents.discover_all()] == ["writer", "editor"]


async def test_a_plain_or_an_async_function_selects_the_agents(system: ActorSystem) -> None:
    async def editors_later(entries: list[Entry]) -> list[Entry]:
        return editors(entries)

    agents = await staffed(system)
    for match in (editors, editors_later):
        assert [card.name for _, card in await agents.discover_all(match)] == ["editor"]


async def test_a_discovered_agent_takes_tasks(system: ActorSystem) -> None:
    async def first_editor(entries: list[Entry]) -> Entry:
        return editors(entries)[0]

    agents = await staffed(system)
    found = await agents.discover_one(first_editor)
    assert found is not None
    ref, _ = found
    assert (await ref.ask(Task("a draft"))).output == "Editor"


async def test_discovery_finds_no_agent_that_has_stopped(system: ActorSystem) -> None:
    agents = await staffed(system)
    [(editor, _)] = await agents.discover_all(editors)
    await editor.stop()
    await editor.join()
    assert await agents.discover_one(lambda entries: next(iter(editors(entries)), None)) is None
