"""No public name, signature or option changes unnoticed."""

import difflib
import importlib
import pkgutil
import re

import pytest
from releases.public_api import (
    COMMAND,
    LIST,
    MODULES,
    definition,
    exports,
    public_api,
    public_paths,
)

import effactor


def test_the_public_names_and_signatures_are_those_of_the_list() -> None:
    listed = LIST.read_text("utf-8").splitlines()
    present = public_api().splitlines()
    if listed != present:
        diff = "\n".join(difflib.unified_diff(listed, present, LIST.name, "the code", lineterm=""))
        pytest.fail(
            f"the public API has changed:\n{diff}\n"
            "A program that follows the docs must keep working. If users gain by a break, add "
            "the upgrade step to the changelog: see SECURITY.md.\n"
            f"To accept the change, run: {COMMAND}",
            pytrace=False,
        )


@pytest.mark.parametrize(
    ("member", "is_listed"),
    [
        ("Schedule.delays", True),
        ("Schedule._decide", False),
        ("TraceRecord._source_replica", False),
        ("Durable.__init__", True),
        ("Simulation.__init__", False),  # it needs an object of a private class
        ("SimulatedRun.steps", True),
        ("SimulationFailure.deviations", True),
        ("Verdict.bound", True),
        ("Verdict.left_out", True),
        ("KafkaBroker.__init__", True),
    ],
)
def test_the_list_promises_only_what_is_meant_for_users(member: str, is_listed: bool) -> None:
    assert (member in re.findall(r"\w+\.\w+", LIST.read_text("utf-8"))) == is_listed


def test_the_reference_lists_each_public_module() -> None:
    names = [module.name for module in pkgutil.walk_packages(effactor.__path__, "effactor.")]
    public = [name for name in names if "._" not in name and ".django." not in name]
    with_names = [name for name in public if hasattr(importlib.import_module(name), "__all__")]
    assert sorted(with_names) == MODULES


@pytest.mark.parametrize("module", ["effactor", *MODULES])
def test_the_list_sees_each_name_that_a_module_has_at_run_time(module: str) -> None:
    assert exports(module) == sorted(importlib.import_module(module).__all__)


def test_the_list_has_each_name_in_effactor() -> None:
    public = {definition(path).path for path in public_paths()}
    common = {definition(f"effactor.{name}").path for name in effactor.__all__}
    assert common - public == set()
