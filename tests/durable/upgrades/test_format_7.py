"""A real worker of commit c4f140cba meets runs that hold the values of format 8."""

import asyncio
import os
import sys
from contextlib import asynccontextmanager
from subprocess import PIPE

import pytest
from durable.upgrades import format_7_shop
from durable.upgrades.format_7_shop import PROGRAMS, from_signal, from_step, placed, plain
from lives import SERVICE, Engine, ticking
from releases.versions import FORMAT_7, ROOT, code_of, environment_for

pytestmark = pytest.mark.process


@pytest.fixture(params=["sqlite", "postgres", "temporal"])
def engine(request, tmp_path):
    if request.param == "temporal":
        return Engine(request.getfixturevalue("temporal_server").new_url(), {"actors": []})
    if request.param == "postgres":
        return Engine(request.getfixturevalue("postgres_url"), {})
    return Engine(tmp_path / "shop.db", {})


@pytest.fixture
def old_worker(engine, tmp_path_factory):
    """Return a context manager for a worker, which yields a function that gives it an order."""
    code = code_of(FORMAT_7, tmp_path_factory.getbasetemp())
    variables = environment_for(code)
    variables["PYTHONPATH"] += f"{os.pathsep}{ROOT / 'tests'}"
    script = f"from {format_7_shop.__name__} import main; main()"
    command = sys.executable, "-c", script, str(engine.where), SERVICE

    @asynccontextmanager
    async def running():
        process = await asyncio.create_subprocess_exec(
            *command, stdin=PIPE, stdout=PIPE, env=variables, cwd=code
        )

        async def order(verb, run=engine.id):
            process.stdin.write(f"{verb} {run}\n".encode())
            return (await ticking(process.stdout.readline())).decode().strip()

        try:
            yield order
        finally:
            process.stdin.close()
            await ticking(process.wait())

    return running


async def test_a_model_that_the_old_worker_has_stored_is_read_without_arguments(engine, old_worker):
    async with old_worker() as order, engine.outsider(*PROGRAMS) as outsider:
        assert await order("start") == "started"
        await engine.waits(outsider, "signal 'go'")
    assert await engine.finish(from_step, signals="go") == "Event 7"


@pytest.mark.parametrize("source", ["step", "signal", "converted signal"])
async def test_the_old_worker_leaves_only_a_run_with_a_generic_model_alone(
    source, engine, old_worker
):
    workflow = from_step if source == "step" else from_signal
    other = f"{engine.id}-plain"
    async with engine.process(*PROGRAMS) as durable:
        await durable.start(plain(), id=other)
        await durable.start(workflow(), id=engine.id)
        if source == "converted signal":
            await durable.signal(engine.id, "placed", {"payload": {"id": 7}})
        await engine.waits(durable, "signal 'placed'" if source == "signal" else "signal 'go'")
    async with old_worker() as order, engine.outsider(*PROGRAMS) as outsider:
        if source == "signal":
            await outsider.signal(engine.id, "placed", placed())
        await outsider.signal(engine.id, "go")
        assert await order("finish", other) == "plain"
        report = await order("status")
        assert "has format 8" in report
        assert "needs a later release of effactor" in report
        assert (await outsider.status(engine.id)).state == "running"
    assert await engine.finish(workflow) == "Event[Order] 7"
