"""Only `effactor.testing` needs Hypothesis."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.process


def test_without_hypothesis_the_error_says_what_to_install() -> None:
    code = "import sys; sys.modules['hypothesis'] = None; import effactor.testing"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "needs Hypothesis: pip install 'effactor[testing]'" in done.stderr


def test_effactor_alone_does_not_load_hypothesis() -> None:
    code = "import sys, effactor, effactor.interpreters; print('hypothesis' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "False\n"
