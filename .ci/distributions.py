"""Build the sdist and the wheel, check their files, and try each in an empty environment.

`make test-dist` calls it. `smoke.py` is what runs in the environments. In two more, the wheel runs
the README with the tour, and the tutorial. If all of that passes, the files are copied into the
folder that the argument names, if there is one.

With the option `--readme`, only those examples run. That works on macOS and Windows.
"""

# ruff: noqa: S603 - it starts uv, pip and git

import os
import re
import shlex
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from doctest import ELLIPSIS, NORMALIZE_WHITESPACE, OutputChecker
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
IS_WINDOWS = sys.platform == "win32"
SCRIPTS = "Scripts" if IS_WINDOWS else "bin"
UV = ROOT / ".venv" / SCRIPTS / "uv"
CONSTRAINTS = ROOT / "constraints.txt"
# Nothing may be found in the checkout.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
ENVIRONMENT["PYTHONIOENCODING"] = "utf-8"  # otherwise Windows would print the trees in ASCII
BLOCK = re.compile(r"(?ms)^```(?P<language>\w+)\n(?P<block>.*?)^```$")
# No file of the tour calls `payouts.main`, which waits for a signal.
PAY_OUT = """
import asyncio
import bank, payouts
from effactor import ActorSystem
from effactor.durable import Durable

async def begin():
    async with ActorSystem() as system, Durable(system, "runs.db", [payouts.pay_out]) as durable:
        await durable.start(payouts.pay_out(30), id="payout-1")
        await durable.signal("payout-1", "settled")

bank.reset_wallet()
asyncio.run(begin())
asyncio.run(payouts.main())
"""


def run(*command: str | Path, cwd: Path, may_fail: bool = False) -> str:
    """Run a command and return its output; if it fails and may not, show the output and end."""
    done = subprocess.run(
        command, cwd=cwd, env=ENVIRONMENT, capture_output=True, encoding="utf-8", check=False
    )
    if done.returncode and not may_fail:
        sys.exit(f"failed: {' '.join(map(str, command))}\n{done.stdout}{done.stderr}")
    return done.stdout


def check_files(sdist: Path, wheel: Path) -> None:
    """Check that the sdist has only files of the repository, and the wheel just its packages."""
    tracked = set(run("git", "ls-files", cwd=ROOT).splitlines())
    with tarfile.open(sdist) as archive:
        source = {member.name.partition("/")[2] for member in archive if not member.isdir()}
    if junk := source - tracked - {"PKG-INFO"}:
        sys.exit(f"{sdist.name} has files that git does not track: {sorted(junk)}")
    with zipfile.ZipFile(wheel) as archive:
        built = {name for name in archive.namelist() if ".dist-info/" not in name}
    paths = {name.removeprefix("interpreters/") for name in tracked}
    packages = {name for name in paths if name.startswith(("effactor/", "effactor_interpreters/"))}
    if built != packages:
        sys.exit(f"{wheel.name} and the packages differ in {sorted(built ^ packages)}")


def check_output(expected: str, printed: str) -> None:
    """Compare an output with that on a page, where `...` stands for any text."""
    if not OutputChecker().check_output(expected, printed, ELLIPSIS | NORMALIZE_WHITESPACE):
        sys.exit(f"the page shows:\n{expected}\nbut the wheel prints:\n{printed}")


def new_environment(folder: Path, *packages: str | Path) -> Path:
    """Make a folder with an environment that has only these packages, and return its Python."""
    folder.mkdir()
    run(sys.executable, "-m", "venv", "--without-pip", "venv", cwd=folder)
    python = folder / "venv" / SCRIPTS / ("python.exe" if IS_WINDOWS else "python")
    install_for(python, *packages)
    return python


def install_for(python: Path, *packages: str | Path) -> None:
    """Install packages into the environment of a Python."""
    options = ("--python", python, "--constraint", CONSTRAINTS)
    run(UV, "pip", "install", *options, *packages, cwd=python.parent)


def follow(page: Path, python: Path, folder: Path) -> None:
    """Run the examples of a page from top to bottom."""
    file = None
    printed = printed_before = ""
    for part in BLOCK.finditer(page.read_text(encoding="utf-8")):
        first_line, _, rest = part["block"].partition("\n")
        if part["language"] == "python":
            if file is None or first_line.startswith("# "):
                file = folder / first_line.removeprefix("# ")
                code = part["block"]
                printed_before = ""
            else:  # a block without a name continues the file, and the page shows the new output
                code = file.read_text(encoding="utf-8") + part["block"]
                printed_before = printed
            file.write_text(code, encoding="utf-8")
            printed = run(python, file, cwd=folder)
            print(f"{page.name}: {file.name} ran")
        elif part["language"] == "output":
            check_output(printed_before + part["block"], printed)
        elif part["language"] == "console":
            program, *arguments = shlex.split(first_line.removeprefix("$ "))
            # pytest fails if it finds the race that it is meant to find.
            printed = run(python.with_name(program), *arguments, cwd=folder, may_fail=True)
            check_output(rest, printed)
            print(f"{page.name}: {first_line} ran")


def follow_readme(wheel: Path, folder: Path) -> None:
    """Run the README with only the wheel, and each part of the tour with only what it needs."""
    python = new_environment(folder, wheel)
    follow(ROOT / "README.md", python, folder)
    shutil.copytree(ROOT / "docs/examples/tour", folder, dirs_exist_ok=True)
    pytest = (python, "-m", "pytest", "-q")

    install_for(python, "fastapi", "httpx", "sqlalchemy", "pytest")
    if IS_WINDOWS:
        print("tour: pytest --races is left out, because Windows has no fork")
    else:
        printed = run(*pytest, "--races", "test_bank.py", cwd=folder, may_fail=True)
        check_output("...wallet.balance is 70 when run concurrently, and 40 when...", printed)

    install_for(python, f"{wheel}[sqlalchemy]")
    run(*pytest, "test_payouts.py", cwd=folder)
    check_output("paid\n", run(python, "-c", PAY_OUT, cwd=folder))

    install_for(python, f"{wheel}[testing]")
    run(python, "budget.py", cwd=folder)
    print("tour: its files ran")


def follow_tutorial(wheel: Path, folder: Path) -> None:
    """Run the tutorial with only the wheel and pytest."""
    python = new_environment(folder, wheel, "pytest")
    follow(ROOT / "docs/start/tutorial.md", python, folder)


def try_pages(folder: Path) -> None:
    """Build only the wheel, and run the README, the tour and the tutorial with it."""
    run(UV, "build", "--wheel", "-b", CONSTRAINTS, "--out-dir", "dist", ROOT, cwd=folder)
    [wheel] = folder.glob("dist/*.whl")
    follow_readme(wheel, folder / "readme")
    follow_tutorial(wheel, folder / "tutorial")


def main(folder: Path) -> None:
    """Do it all in an empty folder."""
    # The wheel is built from the sdist, as for a release.
    run(UV, "build", "--build-constraints", CONSTRAINTS, "--out-dir", "dist", ROOT, cwd=folder)
    [sdist], [wheel] = folder.glob("dist/*.tar.gz"), folder.glob("dist/*.whl")
    check_files(sdist, wheel)
    run(sys.executable, "-m", "twine", "check", "--strict", sdist, wheel, cwd=folder)
    shutil.copy(ROOT / ".ci/smoke.py", folder)
    # Users need no uv: pip installs the sdist, as it does a checkout.
    pip = (sys.executable, "-m", "pip", "--python", "sdist/bin/python", "install", "--no-compile")
    uv = (UV, "pip", "install", "--python", "wheel")
    for name, file, installer in (("wheel", wheel, uv), ("sdist", sdist, pip)):
        run(sys.executable, "-m", "venv", "--without-pip", name, cwd=folder)
        python = folder / name / "bin/python"
        install = (*installer, "--constraint", CONSTRAINTS)
        run(*install, file, cwd=folder)
        run(python, "-W", "error", "smoke.py", cwd=folder)
        run(*install, "effactor[cli]", "pytest", cwd=folder)
        run(python.with_name("effactor"), "run", "smoke:count", cwd=folder)
        run(python.with_name("pytest"), "--strict-markers", "smoke.py", cwd=folder)
        print(f"{file.name}: {file.stat().st_size // 1024:,} KiB, passed")
    run(sys.executable, ROOT / ".ci/old_pytest.py", UV, wheel, cwd=folder)
    follow_readme(wheel, folder / "readme")
    follow_tutorial(wheel, folder / "tutorial")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        if sys.argv[1:] == ["--readme"]:
            try_pages(Path(temporary))
            sys.exit()
        main(Path(temporary))
        if sys.argv[1:]:
            shutil.copytree(
                Path(temporary, "dist"), sys.argv[1], ignore=shutil.ignore_patterns(".*")
            )
