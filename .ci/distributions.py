"""Build the sdist and the wheel, check their files, and try each in an empty environment.

`make test-dist` calls it. `smoke.py` is what runs in the environments.
"""

# ruff: noqa: S603 - it starts uv, pip and git

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
UV = ROOT / ".venv/bin/uv"
CONSTRAINTS = ROOT / "constraints.txt"
# Nothing may be found in the checkout.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}


def run(*command: str | Path, cwd: Path) -> str:
    """Run a command and return its output; if it fails, show the output and end."""
    done = subprocess.run(
        command, cwd=cwd, env=ENVIRONMENT, capture_output=True, text=True, check=False
    )
    if done.returncode:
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


def main(folder: Path) -> None:
    """Do it all in an empty folder."""
    # The wheel is built from the sdist, as for a release.
    run(UV, "build", "--build-constraints", CONSTRAINTS, "--out-dir", "dist", ROOT, cwd=folder)
    [sdist], [wheel] = folder.glob("dist/*.tar.gz"), folder.glob("dist/*.whl")
    check_files(sdist, wheel)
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


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(temporary))
