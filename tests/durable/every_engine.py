"""Run one test of durable runs on each engine. To add an engine, add it to `ENGINES`."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

import pytest
from lives import FIRST_ORDER, FURTHER_ORDERS, Engine, run_in_orders

type EngineTest = Callable[[Engine], Coroutine[Any, Any, None]]
type CollectedTest = Callable[[str, tuple[int, ...], pytest.FixtureRequest], None]

ENGINES: dict[str, Callable[[pytest.FixtureRequest], Engine]] = {
    "simulated": lambda _: Engine("shop.db", {}, id="r"),
    "sqlite": lambda request: Engine(request.getfixturevalue("tmp_path") / "shop.db", {}),
    "postgres": lambda request: Engine(request.getfixturevalue("postgres_url"), {}),
    "temporal": lambda request: Engine(
        request.getfixturevalue("temporal_server").url_in_new_namespace(),
        {"store": request.getfixturevalue("tmp_path") / "shop.db"},
    ),
}
_MORE_ENGINES: dict[str, Callable[[pytest.FixtureRequest], Engine]] = {
    "run_free": lambda _: Engine(None, {}),
    "simulated-run_free": lambda _: Engine(None, {}),
    "pgbouncer": lambda request: Engine(request.getfixturevalue("pgbouncer_url"), {}),
}
"""Those that a test must ask for by name."""
_WITHOUT_DURABLE = "run_free"  # its `Engine` is nowhere
_SIMULATED = {"simulated", "simulated-run_free"}
_QUICK = {*_SIMULATED, _WITHOUT_DURABLE}


def on_engines(*kinds: str) -> Callable[[EngineTest], CollectedTest]:
    """Run a test, whose one argument is an `Engine`, on each of these."""

    def decorate(test: EngineTest) -> CollectedTest:
        def run(kind: str, seeds: tuple[int, ...], request: pytest.FixtureRequest) -> None:
            engine = (ENGINES | _MORE_ENGINES)[kind](request)
            if kind in _SIMULATED:
                run_in_orders(lambda: test(engine), seeds)
            else:
                asyncio.run(test(engine))

        marked = [
            pytest.param(
                kind, FIRST_ORDER, id=kind, marks=() if kind in _QUICK else pytest.mark.process
            )
            for kind in kinds
        ]
        if "simulated" in kinds:
            campaign = pytest.mark.campaign
            marked.append(
                pytest.param("simulated", FURTHER_ORDERS, id="further-orders", marks=campaign)
            )
        return pytest.mark.parametrize(("kind", "seeds"), marked)(run)

    return decorate


on_every_engine = on_engines(*ENGINES)
also_under_run_free = on_engines(_WITHOUT_DURABLE, *ENGINES)
