"""effactor can be installed beside newer releases of all that it needs."""

from __future__ import annotations

import tomllib
from pathlib import Path

from packaging.requirements import Requirement


def test_each_dependency_and_extra_has_a_floor_and_no_upper_bound() -> None:
    text = (Path(__file__).parents[2] / "pyproject.toml").read_text(encoding="utf-8")
    project = tomllib.loads(text)["project"]
    for lines in (project["dependencies"], *project["optional-dependencies"].values()):
        for line in lines:
            assert [bound.operator for bound in Requirement(line).specifier] == [">="], line
