"""Keep a test without the mark `process` from starting a server, Java or a browser.

A fresh machine has none of them. We name the few programs that it has, and not the servers, so a
new fixture cannot be forgotten.
"""

import os
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

# Python's own modules start the last four, to describe the machine and to find libraries.
_ON_EACH_MACHINE = {"git", "make", "sh", "bash", "uname", "ldconfig", "gcc", "ld"}


def _is_on_each_machine(program):
    path = Path(shutil.which(program) or program)
    is_of_python = path.parent == Path(sys.executable).parent or path.name.startswith("python")
    return is_of_python or path.parent.name == ".ci" or path.name in _ON_EACH_MACHINE


@contextmanager
def refusing_servers(test):
    """Fail at once if the block starts a program that a fresh machine may lack."""
    start = subprocess.Popen.__init__

    def checked_start(process, args, *more, **options):
        words = [args] if isinstance(args, str | bytes | os.PathLike) else list(args)
        program = os.fsdecode(words[0])
        if options.get("shell"):
            program = program.split()[0]
        if not _is_on_each_machine(program):
            pytest.fail(f"{test} starts {program}: give it the mark `process`")
        start(process, args, *more, **options)

    subprocess.Popen.__init__ = checked_start
    try:
        yield
    finally:
        subprocess.Popen.__init__ = start
