"""Public modules show their public names and nothing else, and each name loads."""

from __future__ import annotations

import asyncio
import importlib
import pkgutil
import subprocess
import sys
import textwrap
from itertools import takewhile
from types import ModuleType
from typing import TYPE_CHECKING, Any

import pytest

import effactor
from effactor_interpreters.simulation.scenario.run import simulate
from effactor_interpreters.simulation.scenario.simulation import Simulation

if TYPE_CHECKING:
    from collections.abc import Iterator

# They have the names of `effactor` by topic.
TOPICS = [
    *("actors", "concurrency", "coordination", "effects", "envelopes", "lifecycle", "mailboxes"),
    *("middleware", "operations", "outcomes", "resources", "schedules", "supervision"),
    "virtual_actors",
]


def public_modules() -> Iterator[Any]:
    yield effactor
    for found in pkgutil.iter_modules(effactor.__path__):
        if found.name != "__main__":
            module = importlib.import_module(f"effactor.{found.name}")
            if hasattr(module, "__all__"):
                yield module


MODULES = list(public_modules())


@pytest.mark.parametrize("module", MODULES, ids=lambda module: module.__name__)
def test_a_public_module_shows_its_public_names(module: Any) -> None:
    parts = [each.__name__.removeprefix("effactor.") for each in MODULES[1:]]
    shown = [*module.__all__, *(parts if module is effactor else [])]
    assert len({*shown}) == len(shown)
    assert dir(module) == sorted(shown)
    assert all(getattr(module, name) is not None for name in shown)
    with pytest.raises(AttributeError, match=f"module '{module.__name__}' has no attribute 'no'"):
        _ = module.no


@pytest.mark.parametrize("topic", TOPICS)
def test_a_name_means_the_same_in_its_topic(topic: str) -> None:
    module = getattr(effactor, topic)
    for name in {*module.__all__} & {*effactor.__all__}:
        assert getattr(module, name) is getattr(effactor, name)


@pytest.mark.parametrize("topic", TOPICS)
def test_the_example_of_a_topic_runs(topic: str, monkeypatch: pytest.MonkeyPatch) -> None:
    text = getattr(effactor, topic).__doc__.partition("::\n")[2]
    lines = takewhile(lambda line: line[:4].isspace() or not line, text.splitlines())
    example = ModuleType("example")  # actors look for the types in their annotations there
    monkeypatch.setitem(sys.modules, "example", example)
    exec(textwrap.dedent("\n".join(lines)), vars(example))  # noqa: S102 - ours
    if "main" in vars(example):
        asyncio.run(example.main())


def test_a_simulation_shows_public_names() -> None:
    def scenario(sim: Simulation) -> None:
        assert {"spawn", "run", "always"} < set(dir(Simulation)) < set(dir(sim))
        assert "system" in dir(sim)
        assert not [name for name in dir(sim) if name[0] == "_" and name[:2] != "__"]

    assert simulate(scenario).error is None


def test_help_needs_no_extra() -> None:
    program = """
import inspect, pydoc, sys
extras = "httpx", "langchain_core", "msgspec", "opentelemetry", "redis", "yaml"
sys.modules |= dict.fromkeys(extras)  # as if they were not installed
import effactor.interpreters
modules = [effactor, *(each for _, each in inspect.getmembers(effactor, inspect.ismodule))]
for module in modules:
    pydoc.render_doc(module)
try:
    effactor.interpreters.RedisBroker("redis://127.0.0.1")
except ModuleNotFoundError as error:
    print(error)
"""
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=False
    )
    assert done.stderr == ""
    assert done.stdout == "RedisBroker needs msgspec: pip install 'effactor[redis]'\n"
