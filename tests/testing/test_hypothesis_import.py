"""Only three names of `effactor.testing` need Hypothesis."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.process


def test_without_hypothesis_the_error_says_what_to_install() -> None:
    code = "import sys; sys.modules['hypothesis'] = None; from effactor.testing import worlds"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "needs Hypothesis: install effactor with its extra `testing`" in done.stderr


def test_effactor_alone_does_not_load_hypothesis() -> None:
    code = "import sys, effactor, effactor.interpreters; print('hypothesis' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "False\n"


def test_the_other_names_and_help_need_neither_hypothesis_nor_pytest() -> None:
    code = """
import pydoc, sys
sys.modules |= dict.fromkeys(["hypothesis", "pytest", "_pytest"])
from effactor.testing import cancel_anywhere, crash_sweep, explore_races
print(pydoc.plain(pydoc.render_doc("effactor.testing")))
"""
    assert "crash_sweep(" in subprocess.check_output([sys.executable, "-c", code], text=True)
