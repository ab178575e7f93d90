"""Each public name is stable or provisional, and a stable one does not change unnoticed."""

from __future__ import annotations

import difflib
import importlib
import pkgutil
import re

import griffe
import pytest
from releases.stable_api import (
    COMMAND,
    LEVELS,
    LIST,
    REFERENCE,
    definition,
    exports,
    members,
    stable_api,
    stable_paths,
)

import effactor
from effactor.cli._main import cli


def test_the_stable_names_and_signatures_are_those_of_the_list() -> None:
    listed = LIST.read_text("utf-8").splitlines()
    present = stable_api().splitlines()
    if listed != present:
        diff = "\n".join(difflib.unified_diff(listed, present, LIST.name, "the code", lineterm=""))
        pytest.fail(
            f"the stable API has changed:\n{diff}\n"
            "Code that uses a removed or changed line must keep working: see SECURITY.md.\n"
            "A new name becomes stable, unless you add it to docs/reference/levels.toml.\n"
            f"To accept the change, run: {COMMAND}",
            pytrace=False,
        )


@pytest.mark.parametrize(
    ("member", "is_stable"),
    [
        ("Schedule.delays", True),
        ("Schedule._decide", False),
        ("TraceRecord._branches", False),
        ("Durable.__init__", True),
        ("Simulation.__init__", False),  # it needs an object of a private class
        ("SimulatedRun.steps", True),
        ("SimulationFailure.deviations", True),
        ("Verdict.bound", True),
        ("Verdict.left_out", False),  # it is diagnostic
    ],
)
def test_the_list_promises_only_what_is_meant_for_users(member: str, is_stable: bool) -> None:
    assert (member in re.findall(r"\w+\.\w+", LIST.read_text("utf-8"))) == is_stable


def test_each_public_module_has_one_level() -> None:
    names = [module.name for module in pkgutil.walk_packages(effactor.__path__, "effactor.")]
    public = [name for name in names if "._" not in name and ".django." not in name]
    with_names = [name for name in public if hasattr(importlib.import_module(name), "__all__")]
    assert sorted(LEVELS.stable_modules + LEVELS.provisional_modules) == sorted(with_names)


@pytest.mark.parametrize("module", ["effactor", *LEVELS.stable_modules])
def test_the_list_sees_each_name_that_a_module_has_at_run_time(module: str) -> None:
    assert exports(module) == sorted(importlib.import_module(module).__all__)


def test_each_name_in_effactor_is_stable() -> None:
    stable = {definition(path).path for path in stable_paths()}
    common = {definition(f"effactor.{name}").path for name in effactor.__all__}
    assert common - stable == set()


@pytest.mark.parametrize("path", [*LEVELS.provisional_names, *LEVELS.provisional_members])
def test_an_exception_names_something_in_a_stable_module(path: str) -> None:
    module, _, name = path.rpartition(".")
    assert module in LEVELS.stable_modules
    assert name in exports(module)


@pytest.mark.parametrize("path", LEVELS.provisional_members)
def test_each_provisional_member_exists(path: str) -> None:
    owner = definition(path)
    assert isinstance(owner, griffe.Class | griffe.Function)
    existing = {f"{parameter.name}=" for parameter in owner.parameters}
    if isinstance(owner, griffe.Class):
        existing |= set(members(owner))
    assert set(LEVELS.provisional_members[path]) - existing == set()


def test_the_index_of_the_reference_gives_each_module_its_level() -> None:
    index = (REFERENCE / "index.md").read_text("utf-8")
    rows = re.findall(r"\| \[`(effactor\.[\w.]+)`\]\(\S+\) \| (stable|provisional)", index)
    expected = dict.fromkeys(LEVELS.stable_modules, "stable")
    expected |= dict.fromkeys(LEVELS.provisional_modules, "provisional")
    assert dict(rows) == expected


def test_the_reference_names_the_provisional_commands() -> None:
    index = (REFERENCE / "index.md").read_text("utf-8")
    (named,) = re.findall(r"\(command-line\.md\) \|.*provisional: (.*) \|", index)
    assert re.findall(r"`([\w-]+)`", named) == LEVELS.provisional_commands
    assert set(LEVELS.provisional_commands) < set(cli.commands)
