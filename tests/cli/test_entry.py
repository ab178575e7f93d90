"""`effactor`, as it is started from a shell."""

import os
import re
import subprocess
import sys
from collections.abc import Callable
from contextlib import redirect_stdout
from importlib.metadata import version
from io import BytesIO, TextIOWrapper
from pathlib import Path
from typing import TextIO

import pytest
from shell import Shell

# What the command needs is in other folders, and a file of the current one must not run instead.
HIDING = "print('a file of the current folder ran')\nraise ImportError"

GREETING = """
    import sys

    from effactor import free_log
    from effactor import pure

    hello = free_log("info", "a greeting").then(pure("hello"))
    print("imported from", sys.path[0] and "here", file=sys.stderr)
"""


def started(shell: Shell, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, *arguments]
    return subprocess.run(
        command, cwd=shell.folder, capture_output=True, text=True, check=False, timeout=60
    )


@pytest.mark.process
def test_python_m_effactor_runs_a_module_of_the_current_folder(shell: Shell) -> None:
    shell.write("greeting.py", GREETING)
    result = started(shell, "-m", "effactor", "run", "greeting:hello", "--log", "info")
    assert result.returncode == 0
    assert result.stdout == "hello\n"
    assert "INFO effactor.program: a greeting" in result.stderr
    quiet = started(shell, "-m", "effactor", "run", "greeting:hello")
    assert "a greeting" not in quiet.stderr
    wrong = started(shell, "-m", "effactor", "run", "greeting:helo")
    assert wrong.returncode == 2


@pytest.mark.process
def test_the_console_script_finds_modules_of_the_current_folder(shell: Shell) -> None:
    shell.write("greeting.py", GREETING)
    # As in a console script: sys.path has the script's folder and not the current one.
    script = (
        "import sys; sys.path = [p for p in sys.path if p]; "
        "sys.argv = ['effactor', 'run', 'greeting:hello']; "
        "from effactor.__main__ import main; sys.exit(main())"
    )
    result = started(shell, "-c", script)
    assert result.returncode == 0
    assert result.stdout == "hello\n"


@pytest.mark.process
def test_files_of_the_current_folder_hide_no_installed_module(shell: Shell) -> None:
    for name in ("typing", "re", "random", "socket", "click", "effactor_interpreters"):
        shell.write(f"{name}.py", HIDING)
    shell.write("fine.py", "def scenario(sim): ...")
    result = started(
        shell, str(Path(sys.executable).with_name("effactor")), "simulate", "fine:scenario"
    )
    assert result.returncode == 0
    assert result.stderr == ""
    assert result.stdout.startswith("fine:scenario: no failure")


def test_a_module_of_the_current_folder_that_an_installed_one_hides_is_told(shell: Shell) -> None:
    shell.write("colorsys.py", "mine = 'here'")
    result = shell.effactor("run", "colorsys:mine")
    hidden, error = result.err.splitlines()
    assert hidden.startswith("effactor: colorsys is the installed module /")
    assert hidden.endswith(
        "not the module in this folder; to use the module in this folder, rename it"
    )
    assert error == "effactor: colorsys has no 'mine'"


def closed_pipe() -> TextIO:
    reads, writes = os.pipe()
    os.close(reads)
    return os.fdopen(writes, "w")


def full_disk() -> TextIO:
    return Path("/dev/full").open("w", encoding="utf-8")


PRINTING = """
    from effactor import pure

    def much():
        for _ in range(10_000):
            print("hello")

    def fine(sim):
        print("hello")

    text = pure("hello")
"""


@pytest.mark.search
@pytest.mark.parametrize(
    ("stdout", "why"),
    [(closed_pipe, "Broken pipe"), (full_disk, "No space left on device")],
)
@pytest.mark.parametrize(
    "arguments", ["--help", "run printing:much", "run printing:text", "simulate printing:fine"]
)
def test_an_output_that_takes_nothing_is_told_in_one_line(
    shell: Shell, stdout: Callable[[], TextIO], why: str, arguments: str
) -> None:
    shell.write("printing.py", PRINTING)
    with stdout() as output, redirect_stdout(output):
        result = shell.effactor(*arguments.split())
    assert result.status == 2
    assert result.err == f"effactor: cannot write to stdout: {why}\n"


NAMES = """
    from effactor import Actor
    from effactor import pure

    class Rude(Actor):
        def on_receive(self, message):
            raise ValueError(message)

    def scenario(sim):
        sim.sometimes(True, "\\x1b[31m caf\u00e9 \u2192")

    def outcomes():
        yield "\\x1b[31m caf\u00e9 \u2192", "\\x1b[2J"

    def fails():
        raise ValueError("\\x1b[31m")

    async def logs(system):
        await (await system.spawn(Rude, "\\x1b[31m")).tell("\\x1b[2J")
"""


@pytest.mark.search
@pytest.mark.parametrize("target", ["simulate names:scenario", "run names:outcomes"])
def test_names_are_printed_in_any_encoding_and_no_terminal_obeys_them(
    shell: Shell, target: str
) -> None:
    shell.write("names.py", NAMES)
    written = BytesIO()
    with redirect_stdout(TextIOWrapper(written, encoding="latin-1")):
        result = shell.effactor(*target.split())
        assert result.status == 0
        assert result.err == ""
        assert b" [31m caf\xe9 \\u2192" in written.getvalue()
        assert b"\x1b" not in written.getvalue()


@pytest.mark.process
def test_no_terminal_obeys_errors_and_logs(shell: Shell) -> None:
    shell.write("names.py", NAMES)
    for name in ("fails", "logs"):
        result = started(shell, "-m", "effactor", "run", f"names:{name}")
        assert "ValueError" in result.stderr
        assert "\x1b" not in result.stderr


@pytest.mark.process
def test_without_the_extra_it_says_what_to_install(shell: Shell) -> None:
    for missing in ("click", "rich"):
        script = (
            f"import sys; sys.modules[{missing!r}] = None; "
            "from effactor.__main__ import main; sys.exit(main())"
        )
        result = started(shell, "-c", script)
        assert result.returncode == 2
        assert result.stderr == (
            "effactor: the command line needs click and rich: "
            "install effactor with its extra `cli`\n"
        )


@pytest.mark.search
def test_ctrl_c_ends_with_130(shell: Shell) -> None:
    shell.write("slow.py", "raise KeyboardInterrupt")
    result = shell.effactor("run", "slow:work")
    assert result.status == 130
    assert result.out == ""
    assert result.err.strip() == "effactor: interrupted"


def test_version_and_help(shell: Shell) -> None:
    assert shell.effactor("--version").out == f"effactor {version('effactor')}\n"
    for arguments in ((), ("--help",), ("run", "-h"), ("simulate", "--help")):
        result = shell.effactor(*arguments)
        assert result.status == 0
        assert "effactor run shop:checkout_all" in result.out or "simulate" in result.out


def test_help_lists_the_commands_in_groups_with_those_for_programs_first(shell: Shell) -> None:
    text = shell.effactor("--help").out
    _options, *groups = re.findall(r"(?m)^(\w[\w ]*):\n((?:  .*\n)+)", text)
    commands = [(heading, re.findall(r"(?m)^  (\S+)", rows)) for heading, rows in groups]
    assert commands == [
        ("Programs", ["run", "dry-run", "simulate", "replay", "flow"]),
        (
            "Durable runs and persistent actors",
            ["runs", "actors", "ui", "migrations", "move", "outbox"],
        ),
        ("Streams and messaging", ["worker", "topics", "mailbox"]),
    ]


def test_the_help_of_each_command_has_examples(shell: Shell) -> None:
    for command in ("run", "simulate", "replay", "dry-run"):
        result = shell.effactor(command, "--help")
        assert result.status == 0
        assert f"\n  effactor {command} shop:" in result.out
