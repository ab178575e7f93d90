"""What a correct program does never depends on its source files."""

import compileall
import py_compile
import shutil
import subprocess
import sys
from importlib.util import cache_from_source
from pathlib import Path
from typing import Final

import pytest

from effactor._internal.module_names import name_of_script

pytestmark = pytest.mark.process

ROOT: Final = Path(__file__).parents[2]
TOUR: Final = sorted((ROOT / "docs/examples/tour").glob("*.py"))
# by_hand.py has a bug on purpose, and the report of a failure quotes source lines.
EXAMPLES: Final = {file.stem: file.read_text("utf-8") for file in TOUR if file.stem != "by_hand"}

# pytest collects no `.pyc` files, so this script calls the tour's tests itself.
USES_EXAMPLES: Final = f"""
import asyncio, {", ".join(EXAMPLES)}
from effactor import ActorSystem, Durable

async def settle():
    async with ActorSystem() as system:
        client = Durable(system, "runs.db", [payouts.pay_out])
        await client.start(payouts.pay_out(30), id="payout-1")
        await client.signal("payout-1", "settled", None)

test_bank.test_a_payment_is_accepted()
test_payouts.test_no_crash_debits_twice()
bank.reset_wallet()
asyncio.run(settle())
asyncio.run(payouts.main())
test_payouts.debited_once()
"""

STREAM_APP: Final = """
import asyncio
from effactor.stream_agents import App

app = App("exchange")
rates = app.GlobalTable("rates", default=int)
totals = app.Table("totals", default=int)

@app.agent(tables=[rates])
async def set_rate(stream):
    async for rate in stream:
        rates["EUR"] = rate
        yield

@app.agent(concurrency=2)
async def read_rate(stream):
    async for currency in stream:
        yield rates[currency]

def add(name):
    totals[name] += rates["EUR"]
    return totals[name]

@app.agent()
async def buy(stream):
    async for name in stream.group_by(str, name="name"):
        yield add(name)

async def main():
    async with app:
        await set_rate.ask(3)
        while not await read_rate.ask("EUR"):
            await asyncio.sleep(0)
        print([await buy.ask(name) for name in ("Ada", "Bob", "Ada")])

asyncio.run(main())
"""

STORES_A_CLASS: Final = """
import asyncio, dataclasses
from effactor import ActorSystem, Durable, program, pure

@dataclasses.dataclass
class Receipt:
    cents: int

@program
def pay():
    return (yield from pure(Receipt(5)))

async def main():
    async with ActorSystem() as system, Durable(system, "../runs.db", [pay]) as durable:
        print(await durable.run(pay(), id="payment"))

asyncio.run(main())
"""


def run_main(
    folder: Path, modules: dict[str, str], suffix: str
) -> subprocess.CompletedProcess[str]:
    """Run the module `main` in a new subfolder that has only files with *suffix*."""
    folder /= suffix
    folder.mkdir()
    for name, code in modules.items():
        file = folder / f"{name}.py"
        file.write_text(code, "utf-8")
        if suffix == "pyc":
            py_compile.compile(str(file), f"{file}c", doraise=True)
            file.unlink()
    command = [sys.executable, "-Xutf8", f"main.{suffix}"]
    done = subprocess.run(
        command, cwd=folder, capture_output=True, encoding="utf-8", timeout=200, check=False
    )
    assert done.returncode == 0, done.stderr
    return done


def install_compiled_effactor(folder: Path) -> Path:
    """Compile effactor in one folder and move it to another, as the build of an image may."""
    build = folder / "build"
    for package in ROOT / "effactor", ROOT / "interpreters/effactor_interpreters":
        shutil.copytree(package, build / package.name, ignore=shutil.ignore_patterns("__pycache__"))
    assert compileall.compile_dir(build, quiet=1, legacy=True)
    for file in build.rglob("*.py"):
        file.unlink()
    return build.rename(folder / "installed")


def test_the_examples_of_the_tour_print_the_same(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    modules = EXAMPLES | {"main": USES_EXAMPLES}
    with_source = run_main(tmp_path, modules, "py")
    monkeypatch.setenv("PYTHONPATH", str(install_compiled_effactor(tmp_path)))
    without_source = run_main(tmp_path, modules, "pyc")
    assert with_source.stdout.endswith("paid\n")
    assert without_source.stdout == with_source.stdout
    assert with_source.stderr.count("has no source") == 0
    assert without_source.stderr.count("has no source") == 1


@pytest.mark.parametrize("suffix", ["py", "pyc"])
def test_a_stream_app_finds_the_owners_of_its_tables(tmp_path: Path, suffix: str) -> None:
    assert run_main(tmp_path, {"main": STREAM_APP}, suffix).stdout == "[3, 3, 6]\n"


def test_a_compiled_script_reads_the_run_that_its_source_has_stored(tmp_path: Path) -> None:
    for suffix in "py", "pyc":
        assert run_main(tmp_path, {"main": STORES_A_CLASS}, suffix).stdout == "Receipt(cents=5)\n"


def test_a_script_in_the_cache_of_bytecode_has_the_name_of_its_source() -> None:
    assert name_of_script({"__file__": cache_from_source("/app/shop.py")}) == "shop"
