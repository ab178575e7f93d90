"""Check that these extras are installed at their floors: `floors.py dependencies,cli,ui`.

The name `dependencies` stands for what effactor needs without an extra. Further arguments are
other requirements, such as `pytest>=8`.

Another package may lift a floor unnoticed, and the tests would then say nothing about that floor.
"""

import sys
import tomllib
from importlib.metadata import version
from pathlib import Path

from packaging.requirements import Requirement
from packaging.version import Version


def main(extras: list[str], others: list[str]) -> None:
    """Exit with a line for each package that is not at its floor."""
    text = (Path(__file__).parents[1] / "pyproject.toml").read_text(encoding="utf-8")
    project = tomllib.loads(text)["project"]
    lines_of = {"dependencies": project["dependencies"], **project["optional-dependencies"]}
    lines = {line for extra in extras for line in lines_of[extra]}

    lifted: list[str] = []
    for line in sorted({*lines, *others}):
        requirement = Requirement(line)
        [floor] = requirement.specifier
        installed = version(requirement.name)
        if Version(installed) != Version(floor.version):
            lifted.append(f"{line} is not tested: {installed} is installed")
    if lifted:
        sys.exit("\n".join(lifted))


if __name__ == "__main__":
    main(sys.argv[1].split(","), sys.argv[2:])
