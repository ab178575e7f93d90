"""A run whose caught errors cause many replays warns once, and the cures that it names work."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import pytest
from lives import Engine, process, simulated
from temporal_servers import connected

from effactor import Actor, Do, Program, free_ask, free_call, free_sleep, gather, program, virtual
from effactor.coordination import Limit
from effactor.errors import HandlerFailed
from effactor.programs import Again
from effactor_interpreters.durable.machine import uncaught
from effactor_interpreters.durable.machine.state_machine import Machine
from effactor_interpreters.durable.machine.uncaught import CatchQuestion

LIMIT: Final = Limit("texts", 2)


async def send() -> None:
    raise ConnectionError("no such number")


async def tidy() -> None:
    pass


class Gateway(Actor[str]):
    async def on_receive(self, message: str) -> None:
        await send()


@program
def catching(step: Program[Any, Any]) -> Do[None, Any]:
    try:
        yield from step
    except ConnectionError, HandlerFailed:
        return


WRAPPERS: Final[dict[str, Callable[[Program[Any, Any]], Program[Any, Any]]]] = {
    "permit": LIMIT.with_permit,
    "gather": lambda step: gather([step]),
    "on_error": lambda step: step.on_error(free_call(tidy)),
}
STEPS: Final[dict[str, Callable[[], Program[Any, Any]]]] = {
    "plain": lambda: free_call(send),
    "refined": lambda: free_call(send).refine(ConnectionError),
    "caught at once": lambda: catching(free_call(send)),
    "ask": lambda: free_ask(virtual(Gateway, "g"), "text"),
    "refined ask": lambda: free_ask(virtual(Gateway, "g"), "text").refine(HandlerFailed),
}


@program
def texts(count: int, wrapper: str, step: str, pause: float = 0, again: int = 0) -> Do[Any, Any]:
    for _ in range(count):
        yield from catching(WRAPPERS[wrapper](STEPS[step]()))
        if pause:
            yield from free_sleep(pause)
    return Again(texts(count, wrapper, step, pause, again - 1)) if again else None


@program
def texts_in_cleanup(step: str) -> Do[None, Any]:
    yield from free_call(tidy).ensure(texts(8, "gather", step))


@pytest.fixture
def copies(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The number of events of each copy that is replayed."""
    sizes: list[int] = []
    replay = Machine.is_caught_in_replay

    def noting(machine: Machine, question: CatchQuestion) -> bool:
        sizes.append(machine.next_number)
        return replay(machine, question)

    monkeypatch.setattr(Machine, "is_caught_in_replay", noting)
    return sizes


@pytest.fixture
def _early_warning(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(uncaught, "REPLAYED_EVENTS_TO_WARN", 20)


def warnings_in(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [text for text in caplog.messages if "to learn whether it catches" in text]


@pytest.mark.search
@pytest.mark.parametrize(("count", "expected"), [(57, 0), (58, 1), (60, 1)])
async def test_a_run_warns_when_its_copies_have_replayed_5000_events(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, copies: list[int], count: int, expected: int
) -> None:
    async with process(texts, path=tmp_path / "runs.db") as durable:
        await durable.run(texts(count, "permit", "plain"), id="may")
    assert len(copies) == count
    assert (sum(copies) >= 5000) == bool(expected)
    assert len(warnings_in(caplog)) == expected
    for text in warnings_in(caplog):
        assert text.startswith("the run 'may' has replayed at least 5,000 events")
        assert "ConnectionError at test_replays_of_caught_errors.py:" in text
        assert "add .refine(ConnectionError) to the step" in text


@pytest.fixture(
    params=[
        "sqlite",
        pytest.param("postgres", marks=pytest.mark.process),
        pytest.param("temporal", marks=pytest.mark.process),
        pytest.param("temporal-uncached", marks=pytest.mark.process),
    ]
)
async def engine(request: pytest.FixtureRequest, tmp_path: Path) -> Engine:
    if request.param == "sqlite":
        return Engine(tmp_path / "runs.db", {})
    if request.param == "postgres":
        return Engine(request.getfixturevalue("postgres_server").new_schema(), {})
    url = request.getfixturevalue("temporal_server").new_url()
    temporal = Engine(url, {"store": tmp_path / "runs.db"})
    if request.param == "temporal-uncached":
        temporal.where = await connected(url, max_cached_workflows=0)
        temporal.options["queue"] = url.rpartition("/")[2]
    return temporal


@pytest.mark.thorough
@pytest.mark.usefixtures("_early_warning")
async def test_each_engine_warns_once_and_refine_ends_the_replays_and_the_warning(
    engine: Engine, caplog: pytest.LogCaptureFixture, copies: list[int]
) -> None:
    async with engine.process(texts) as durable:
        await durable.run(texts(5, "permit", "refined"), id=f"{engine.id} refined")
        assert copies == []
        assert warnings_in(caplog) == []
        await durable.run(texts(5, "permit", "plain"), id=engine.id)
    assert len(warnings_in(caplog)) == 1


@pytest.mark.thorough
@pytest.mark.usefixtures("_early_warning")
@pytest.mark.parametrize("wrapper", WRAPPERS)
@pytest.mark.parametrize(
    ("step", "cured"), [("plain", "refined"), ("plain", "caught at once"), ("ask", "refined ask")]
)
async def test_each_cure_works_inside_each_wrapper(
    *,
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
    copies: list[int],
    wrapper: str,
    step: str,
    cured: str,
) -> None:
    async with process(texts, path=tmp_path / "runs.db") as durable:
        await durable.run(texts(8, wrapper, cured), id="cured")
        assert copies == []
        for run in "may", "june":
            await durable.run(texts(8, wrapper, step), id=run)
    assert [text.split()[2] for text in warnings_in(caplog)] == ["'may'", "'june'"]


@pytest.mark.thorough
@pytest.mark.usefixtures("_early_warning")
async def test_in_a_cleanup_the_warning_names_only_the_cure_that_works_there(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, copies: list[int]
) -> None:
    async with process(texts_in_cleanup, path=tmp_path / "runs.db") as durable:
        await durable.run(texts_in_cleanup("caught at once"), id="cured")
        assert copies == []
        await durable.run(texts_in_cleanup("refined"), id="may")
    [text] = warnings_in(caplog)
    assert "refine" not in text
    assert "catch it directly around its step" in text


@pytest.mark.thorough
@pytest.mark.usefixtures("_early_warning")
@pytest.mark.parametrize(("count", "expected"), [(2, 0), (8, 1)])
async def test_again_starts_the_count_anew_and_repeats_no_warning(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, count: int, expected: int
) -> None:
    async with process(texts, path=tmp_path / "runs.db") as durable:
        await durable.run(texts(count, "permit", "plain", again=4), id="may")
    assert len(warnings_in(caplog)) == expected


@pytest.mark.thorough
@pytest.mark.usefixtures("_early_warning")
@simulated
async def test_a_run_warns_once_although_a_new_process_gets_each_error(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.clear()
    for _ in range(8):
        async with process(texts) as durable:
            await durable.start(texts(8, "permit", "plain", pause=100), id="may")
            await asyncio.sleep(99)
    assert len(warnings_in(caplog)) == 1
