"""Check that the wheel does not disturb a project that has an old pytest, or freezegun.

`distributions.py` calls it with the paths of uv and of the wheel, in a temporary folder.
"""

# ruff: noqa: S603 - it starts uv and pytest

import subprocess
import sys
from pathlib import Path

# The oldest pytest that runs on our Python, the last without new-style hook wrappers, and the
# last that is too old for the plugin.
RELEASES = (
    ("pytest==6.2.5", "pluggy==0.13.1"),
    ("pytest==7.3.1", "pluggy==1.0.0"),
    ("pytest==7.4.4", "pluggy==1.3.0"),
)
TESTS = """
import sys
import freezegun, pytest

@pytest.mark.parametrize("sim", ["card"])
def test_own_sim(sim):
    assert "effactor" not in sys.modules

def test_frozen_time():
    import effactor.errors, effactor.interpreters
    with freezegun.freeze_time("2020-02-02"):
        assert "effactor_interpreters.runtime" not in sys.modules

def test_simulated(sim):
    pass
"""


def expect(arguments: list[str], *texts: str) -> None:
    """Run pytest, and end this script unless the output has all the texts."""
    # These releases rewrite assertions with `ast.Str`, which Python 3.14 has removed:
    # https://docs.python.org/3.14/whatsnew/3.14.html#removed
    command = ["venv/bin/python", "-m", "pytest", "--strict-markers", "--assert=plain", *arguments]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    printed = done.stdout + done.stderr
    for text in texts:
        if text not in printed:
            sys.exit(f"{' '.join(command)} does not print {text!r}:\n{printed}")


def main(uv: str, wheel: str) -> None:
    """Try each release in turn, in one environment."""
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", "venv"], check=True)
    Path("test_project.py").write_text(TESTS, encoding="utf-8")
    refusal = "needs pytest 8.0 or later"
    for release in RELEASES:
        install = [uv, "pip", "install", "--quiet", "--python", "venv"]
        subprocess.run([*install, wheel, "freezegun==1.5.5", *release], check=True)
        expect(["test_project.py"], "2 passed", "1 error", refusal)
        expect(["test_project.py", "--races"], f"--races {refusal}")
        expect(["test_project.py", "-p", "no:effactor"], "2 passed", "fixture 'sim' not found")


if __name__ == "__main__":
    main(*sys.argv[1:])
