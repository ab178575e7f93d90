"""The files of the tutorial run at its end, and so does the ticket service of the next page.

`.ci/distributions.py` follows the tutorial with only the wheel and pytest.
"""

import asyncio
import os
import re
import subprocess
import sys
from pathlib import Path
from types import ModuleType

import httpx
import pytest
import uvicorn
from sessions import ENVIRONMENT, plugin_options

import provider
from effactor.interpreters import simulate

DOCS = Path(__file__).parents[2] / "docs"
TUTORIAL = (DOCS / "start/tutorial.md").read_text("utf-8")
TICKET_SERVICE = (DOCS / "start/ticket-service.md").read_text("utf-8")


def files_of(page: str) -> dict[str, str]:
    """Return each file as the reader has it at the end of the page."""
    return dict(re.findall(r"(?ms)^```python\n# (\w+\.py)\n(.*?)^```$", page))


@pytest.mark.process
def test_each_file_of_the_tutorial_runs_at_its_end(tmp_path: Path) -> None:
    files = files_of(TUTORIAL)
    assert TUTORIAL.count("```python\n") == TUTORIAL.count("```python\n# ")
    for name, code in files.items():
        (tmp_path / name).write_text(code, "utf-8")
    for name in files:
        runner = ("-m", "pytest", *plugin_options()) if name.startswith("test_") else ()
        command = [sys.executable, "-X", "utf8", *runner, name]
        subprocess.run(command, cwd=tmp_path, env=os.environ | ENVIRONMENT, check=True)


@pytest.mark.process
def test_a_forgotten_yield_from_fails_at_import_as_the_tutorial_says(tmp_path: Path) -> None:
    code = files_of(TUTORIAL)["theatre.py"]
    (tmp_path / "theatre.py").write_text(code.replace("yield from free_call", "free_call"), "utf-8")
    command = [sys.executable, "-X", "utf8", "-c", "import theatre"]
    done = subprocess.run(command, cwd=tmp_path, encoding="utf-8", capture_output=True, check=False)
    assert re.search(r"TypeError: .* at theatre\.py:\d+ .*yield from", done.stderr)
    assert "free_patched" not in done.stderr


@pytest.mark.parametrize("file", ["seats.py", "purchase.py"])
def test_the_last_version_of_a_file_is_that_of_the_example(file: str) -> None:
    _docstring, _, code = (DOCS / "examples/tickets" / file).read_text("utf-8").partition("\n\n")
    assert files_of(TICKET_SERVICE)[file] == code


@pytest.mark.thorough
def test_the_service_of_the_page_answers_as_the_page_says() -> None:
    service = ModuleType("service")
    exec(files_of(TICKET_SERVICE)["service.py"], vars(service))  # noqa: S102 - our own page

    async def scenario() -> None:
        provider.reset()
        servers = [
            uvicorn.Server(uvicorn.Config(app, port=port, log_config=None))
            for app, port in ((provider.app, 9000), (service.app, 8000))
        ]
        serving = asyncio.gather(*(server.serve() for server in servers))
        await asyncio.sleep(2)
        async with httpx.AsyncClient(base_url="http://127.0.0.1:8000", timeout=30) as client:

            async def status_of(order: str, seat: str, card: str) -> int:
                body = {"id": order, "seat": seat, "card": card}
                return (await client.post("/orders", json=body)).status_code

            assert await status_of("eve", "A1", "blocked") == 402
            assert await status_of("ada", "A1", "visa") == 200
            assert await status_of("ada", "A1", "visa") == 200
            assert await status_of("ada", "A2", "visa") == 422
            assert await status_of("bob", "A1", "visa") == 409
            assert provider.paid == {"ada": 4500}
            assert await status_of("cleo", "A2", "slow") == 202
        for server in servers:
            server.should_exit = True
        await serving

    run = simulate(scenario)
    assert run.error is None
