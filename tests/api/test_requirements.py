"""effactor can be installed beside newer releases of all that it needs, and names its extras."""

import re
import tomllib
from pathlib import Path

from packaging.requirements import Requirement

ROOT = Path(__file__).parents[2]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]


def test_each_dependency_and_extra_has_a_floor_and_no_upper_bound() -> None:
    for lines in (PROJECT["dependencies"], *PROJECT["optional-dependencies"].values()):
        for line in lines:
            assert [bound.operator for bound in Requirement(line).specifier] == [">="], line


def test_each_error_about_msgspec_advises_an_extra_that_installs_it() -> None:
    files = [*ROOT.glob("effactor/**/*.py"), *ROOT.glob("interpreters/**/*.py")]
    code = "".join(file.read_text(encoding="utf-8") for file in files)
    advised = set(re.findall(r'"msgspec", "msgspec", "(\w+)"', code))
    assert advised == {"json", "kafka", "postgres", "redis"}
    for extra in advised:
        lines = PROJECT["optional-dependencies"][extra]
        assert "msgspec" in [Requirement(line).name for line in lines]
