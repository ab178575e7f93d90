"""Where the library names one of its modules in a string, a move of that module is noticed."""

import re
from importlib.util import find_spec
from pathlib import Path

import effactor
import effactor_interpreters


def test_each_module_that_a_string_names_exists() -> None:
    names: set[str] = set()
    for package in effactor, effactor_interpreters:
        for file in Path(package.__path__[0]).rglob("*.py"):
            source = file.read_text("utf-8")
            names.update(re.findall(r'"(effactor_interpreters(?:\.\w+)+)\.?"', source))
            names.update(re.findall(r'"(effactor\.\w+\._[\w.]+)"', source))
    assert "effactor_interpreters.fibers.limits" in names
    assert sorted(name for name in names if find_spec(name) is None) == []
