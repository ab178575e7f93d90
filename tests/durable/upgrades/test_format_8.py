"""Runs that the real code of version 0.3 has begun."""

import asyncio
import os
import subprocess
import sys

import pytest
from durable.upgrades import format_8_reports
from durable.upgrades.format_8_reports import reports
from releases.versions import FORMAT_8, ROOT, code_of, environment_for

from effactor import ActorSystem, Durable
from effactor.errors import RunStuck

pytestmark = pytest.mark.process


def test_only_a_run_that_has_passed_the_variable_of_a_sibling_to_a_step_gets_stuck(
    tmp_path, tmp_path_factory
):
    code = code_of(FORMAT_8, tmp_path_factory.getbasetemp())
    variables = environment_for(code)
    variables["PYTHONPATH"] += f"{os.pathsep}{ROOT / 'tests'}"
    script = f"from {format_8_reports.__name__} import main; main()"
    path = tmp_path / "shop.db"
    subprocess.run([sys.executable, "-c", script, path], env=variables, cwd=code, check=True)

    async def upgrade():
        async with ActorSystem("shop") as system:
            durable = Durable(system, path, [reports])
            assert list(await durable.check()) == ["two"]
            async with durable:
                await durable.signal("one", "go")
                await durable.signal("two", "go")
                assert await durable.result("one") == ["invoices of north"]
                with pytest.raises(RunStuck, match="load_invoices"):
                    await durable.result("two")

    asyncio.run(upgrade())
