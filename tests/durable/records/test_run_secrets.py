"""Nobody can compute the UUIDs of a run from what is public.

Two stores get the same ids and idempotency keys, and the runs in them must still draw other values.
"""

import asyncio
import logging
import re
import sqlite3
from contextlib import closing
from datetime import timedelta
from pathlib import Path
from typing import Any, NamedTuple

import httpx
import pytest
from click.testing import CliRunner
from lives import Engine, waits
from waiting import until

from effactor import (
    Actor,
    ActorSystem,
    Do,
    free_ask,
    free_call,
    free_now,
    free_random,
    free_uuid,
    free_wait_for_signal,
    handler,
    program,
    pure,
    virtual,
)
from effactor.cli._runs import runs
from effactor.durable import Durable, ui
from effactor.errors import RunStuck
from effactor.interpreters import simulate
from effactor.programs import Again, free_cron, free_run_child, free_start, step_key
from effactor_interpreters.durable.records import run_secrets
from effactor_interpreters.durable.records.programs import DecodedCall, Programs
from effactor_interpreters.durable.records.steps import DurableStep
from effactor_interpreters.live.world import LiveWorld
from effactor_interpreters.runtime.system.actor_system import system_of


class Drawn(NamedTuple):
    key: str
    uuid: str
    number: float


DRAWN: dict[str, Drawn] = {}
KINDS = {
    *("root", "child", "grandchild", "named", "detached", "cleanup"),
    *("again 0", "again 1", "again 2", "cron 0", "cron 1"),
}


async def note(kind: str, uuid: str, number: float) -> None:
    DRAWN[kind] = Drawn(step_key(), uuid, number)


@program
def draw(kind: str) -> Do[None]:
    yield from free_call(note, kind, str((yield from free_uuid())), (yield from free_random()))


@program
def child() -> Do[None]:
    yield from draw("child")
    yield from free_run_child(draw("grandchild"))


@program
def repeating(number: int) -> Do[Any]:
    yield from draw(f"again {number}")
    return Again(repeating(number + 1)) if number < 2 else None


@program
def nightly(number: int) -> Do[Any]:
    yield from free_cron("0 3 * * *", after=(yield from free_now()) - timedelta(days=2))
    yield from free_start(draw(f"cron {number}"), id=f"job-{number}")
    return Again(nightly(number + 1)) if number < 1 else None


@program
def family() -> Do[None]:
    yield from draw("root")
    yield from free_run_child(child())
    yield from free_run_child(draw("named"), id="named")
    yield from free_start(draw("detached"), id="detached")
    yield from pure(None).ensure(free_run_child(draw("cleanup")))
    yield from free_run_child(repeating(0))
    yield from free_run_child(nightly(0))
    yield from free_wait_for_signal("end")


@program
def in_rounds() -> Do[None]:
    yield from draw((yield from free_wait_for_signal("kind", str)))


class Starter(Actor[str], persistent="starter"):
    @handler
    @program
    def begin(self, kind: str) -> Do[None]:
        yield from free_start(draw(kind), id=kind)

    def save_state(self) -> None:
        return None

    def load_state(self, state: None) -> None:
        pass


@program
def with_actor() -> Do[None, Any]:
    yield from free_ask(virtual(Starter, "s"), "outbox")


PROGRAMS = [draw, child, repeating, nightly, family, in_rounds, with_actor]


@pytest.fixture
def secrets(monkeypatch: pytest.MonkeyPatch) -> set[str]:
    """The secret of each run that has begun."""
    found: set[str] = set()
    decode = Programs.decode

    def noting(programs: Programs, name: str, body: str) -> DecodedCall:
        call = decode(programs, name, body)
        found.add(call.secret.partition("-")[2])
        return call

    monkeypatch.setattr(Programs, "decode", noting)
    return found


def fixed_identity(_world: LiveWorld) -> str:
    return "5" * 32


async def new_engine(request: pytest.FixtureRequest, kind: str, file: Path) -> Engine:
    if kind == "sqlite":
        return Engine(str(file), {})
    if kind == "postgres":
        return Engine(request.getfixturevalue("postgres_server").new_schema(), {})
    server = request.getfixturevalue("temporal_server")
    return Engine(await asyncio.to_thread(server.url_in_new_namespace), {"store": file})


async def all_pages(durable: Durable) -> str:
    texts: list[str] = []
    transport = httpx.ASGITransport(ui(durable, allow=lambda _request, _action: "staff"))
    async with httpx.AsyncClient(transport=transport, base_url="http://shop") as browser:
        index = await browser.get("/")
        texts.append(index.text)
        links = set(re.findall(r'href="([^"]*run[^"]*)"', index.text))
        assert links
        for link in links:
            page = await browser.get(link)
            texts.append(page.raise_for_status().text)
    return "\n".join(texts)


async def all_command_output(durable: Durable, store: str) -> str:
    texts: list[str] = []
    for run in await durable.runs():
        arguments = ["show", store, run.id, "--format", "json"]
        shown = await asyncio.to_thread(CliRunner().invoke, runs, arguments)
        assert shown.exit_code == 0, shown.output
        texts.append(shown.output)
    return "\n".join(texts)


async def draw_in_all_kinds_of_runs(durable: Durable) -> None:
    DRAWN.clear()
    await durable.start(family(), id="family")
    await until(lambda: DRAWN.keys() >= KINDS)


@pytest.mark.thorough
@pytest.mark.parametrize("kind", ["sqlite", pytest.param("postgres", marks=pytest.mark.process)])
async def test_runs_with_equal_ids_and_keys_draw_other_values(
    request: pytest.FixtureRequest, kind: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(LiveWorld, "identity", fixed_identity)
    stores: list[dict[str, Drawn]] = []
    for name in "ours.db", "theirs.db":
        engine = await new_engine(request, kind, tmp_path / name)
        async with engine.process(*PROGRAMS, actors=[Starter]) as durable:
            await draw_in_all_kinds_of_runs(durable)
            await durable.run(with_actor(), id="with-actor")
            for round_name in "round 1", "round 2":
                await durable.signal("rounds", "kind", round_name, start=in_rounds())
            await until(lambda: DRAWN.keys() >= {"outbox", "round 1", "round 2"})
        stores.append(dict(DRAWN))
    ours, theirs = stores
    # The label after `Again` is a hash of the secret, and so is that of a run which the handler of
    # a step's message starts. Only those keys can differ.
    other_keys = {name for name in ours if ours[name].key != theirs[name].key}
    assert other_keys == {"again 1", "again 2", "cron 1", "outbox"}
    everything = [*ours.values(), *theirs.values()]
    assert len({drawn.uuid for drawn in everything}) == len(everything)
    assert len({drawn.number for drawn in everything}) == len(everything)


@pytest.mark.thorough
async def test_no_secret_follows_from_the_label_that_a_run_gets_after_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # That label is public but differs between stores, which would hide a secret that is derived
    # from it. So make it equal too: then the stores differ only in their first secret.
    derived = run_secrets.derived

    def with_equal_labels(secret: str, purpose: str) -> bytes:
        purpose = purpose.partition(" at ")[0]  # the due time of a cron differs too
        return derived(
            run_secrets.label_of(secret) if purpose == "label after Again" else secret, purpose
        )

    monkeypatch.setattr(run_secrets, "derived", with_equal_labels)
    monkeypatch.setattr(LiveWorld, "identity", fixed_identity)
    stores: list[dict[str, Drawn]] = []
    for name in "ours.db", "theirs.db":
        async with Engine(str(tmp_path / name), {}).process(*PROGRAMS) as durable:
            await draw_in_all_kinds_of_runs(durable)
        stores.append(dict(DRAWN))
    ours, theirs = stores
    assert {kind for kind in KINDS if ours[kind].key != theirs[kind].key} == set()
    assert {kind for kind in KINDS if ours[kind].uuid == theirs[kind].uuid} == set()


@pytest.mark.process
async def test_on_temporal_runs_with_equal_ids_and_keys_draw_other_values(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(LiveWorld, "identity", fixed_identity)
    stores: list[dict[str, Drawn]] = []
    for name in "ours.db", "theirs.db":
        engine = await new_engine(request, "temporal", tmp_path / name)
        async with engine.process(*PROGRAMS) as durable:
            await draw_in_all_kinds_of_runs(durable)
        stores.append(dict(DRAWN))
    ours, theirs = stores
    assert ours["grandchild"].key == theirs["grandchild"].key
    assert len({drawn.uuid for drawn in [*ours.values(), *theirs.values()]}) == 2 * len(KINDS)


@pytest.mark.thorough
@pytest.mark.parametrize("kind", ["sqlite", pytest.param("temporal", marks=pytest.mark.process)])
async def test_nothing_shows_a_part_of_the_secret_of_a_run(
    request: pytest.FixtureRequest,
    kind: str,
    tmp_path: Path,
    secrets: set[str],
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.DEBUG, "effactor")
    engine = await new_engine(request, kind, tmp_path / "shop.db")
    async with engine.process(*PROGRAMS) as durable:
        await draw_in_all_kinds_of_runs(durable)
        if kind != "temporal":  # the journal of a round has the secret of its signal
            await durable.signal("rounds", "kind", "round", start=in_rounds())
            await durable.result("rounds")
        shown = repr([await durable.status(run.id) for run in await durable.runs()])
        if kind != "temporal":  # which has its own pages and commands
            shown += await all_command_output(durable, engine.where)
            shown += await all_pages(durable)
    shown += caplog.text + repr(DRAWN)
    assert len(secrets) >= len(KINDS)
    assert {len(secret) for secret in secrets} == {32}
    parts = {secret[start : start + 12] for secret in secrets for start in range(21)}
    assert [part for part in parts if part in shown] == []


UNREADABLE_STARTS = {
    "removed class": """replace(body, '[]', '[{"$lives:Gone":{}}]')""",
    "later release": """replace(body, '[]', '[{"$later":1}]')""",
    "cut off": "substr(body, 1, 45)",
    "nested": "'[' || body || ']'",
}


@pytest.mark.parametrize("damage", UNREADABLE_STARTS)
async def test_an_unreadable_start_does_not_show_the_secret_of_its_run(
    damage: str, tmp_path: Path, secrets: set[str], caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "effactor")
    engine = Engine(str(tmp_path / "shop.db"), {})
    async with engine.process(*PROGRAMS) as durable:
        await durable.start(in_rounds(), id="r")
        await waits(durable, "r", "signal 'kind'")
    with closing(sqlite3.connect(engine.where)) as connection, connection:
        connection.execute(f"UPDATE events SET body = {UNREADABLE_STARTS[damage]} WHERE n = 0")  # noqa: S608
    async with engine.process(*PROGRAMS) as durable:
        await durable.signal("r", "kind", "late")
        with pytest.raises(RunStuck) as stuck:
            await durable.result("r")
        shown = f"{stuck.value} {await durable.status('r')} {await durable.check()}"
        shown += await all_pages(durable)
        shown += await all_command_output(durable, engine.where)
    [secret] = secrets
    assert secret[:12] not in shown + caplog.text


@program
def approval() -> Do[bool]:
    return (yield from free_wait_for_signal(str((yield from free_uuid())), bool))


async def test_whoever_knows_an_id_reads_the_name_of_an_approval_and_sends_it(
    tmp_path: Path,
) -> None:
    engine = Engine(str(tmp_path / "shop.db"), {})
    async with engine.process(approval) as durable:
        await durable.start(approval(), id="cancelled")
        await durable.start(approval(), id=engine.id)
        await engine.waits(durable, "signal")
    async with engine.process(approval) as stranger:
        status = await stranger.status(engine.id)
        [name] = set(re.findall(r"[0-9a-f-]{36}", str(status.waits)))
        assert name in await all_pages(stranger)
        await stranger.signal(engine.id, name, True)
        assert await stranger.result(engine.id) is True
        assert await stranger.cancel("cancelled")


async def test_a_live_uuid_does_not_follow_from_the_state_of_the_random_numbers() -> None:
    # A fork copies that state, and enough results of `free_random` reveal it.
    async with ActorSystem() as system:
        generator = system_of(system).world.random
        state = generator.getstate()
        first = await system.run_free(free_uuid())
        generator.setstate(state)
        assert await system.run_free(free_uuid()) != first


@pytest.mark.thorough
def test_in_a_simulation_the_draws_of_all_runs_follow_from_its_seed() -> None:
    async def scenario() -> dict[str, Drawn]:
        async with Engine("shop.db", {}, id="unused").process(*PROGRAMS) as durable:
            await draw_in_all_kinds_of_runs(durable)
        return dict(DRAWN)

    first = simulate(scenario, seed=1).value
    assert simulate(scenario, seed=1).value == first
    assert simulate(scenario, seed=2).value != first


def test_the_repr_of_a_step_hides_the_secret_and_the_encoded_arguments() -> None:
    operation: Any = free_call(print)
    step = DurableStep(
        "0",
        "r/a/0",
        operation,
        "call print()",
        {},
        secret="secret",  # noqa: S106
        encoded="secret",
    )
    assert repr(step) == "<DurableStep r/a/0: call print()>"
