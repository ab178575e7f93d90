"""The engine's two documentation examples run with only their import lines changed."""

from __future__ import annotations

import sys
from pathlib import Path
from types import ModuleType

import pytest
from foreign_code import blocks

from effactor.interpreters import simulate

EXAMPLES = blocks(Path(__file__).with_name("examples.txt"))


@pytest.mark.parametrize("how", ["asyncio.run(main())", "assert simulate(main).ok"])
@pytest.mark.parametrize("number", [0, 1])
def test_an_example_of_the_engine_runs(
    number: int, how: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    module = ModuleType("example")
    vars(module)["simulate"] = simulate
    monkeypatch.setitem(sys.modules, "example", module)
    code = EXAMPLES[number].replace(
        "from agentopera.core import", "from effactor.compat.autogen import"
    )
    code = code.replace("asyncio.run(main())", how)
    exec(compile(code, "<example>", "exec"), vars(module))  # noqa: S102 - code of this folder
    assert capsys.readouterr().out == "Received message: Hello, world!\n"
