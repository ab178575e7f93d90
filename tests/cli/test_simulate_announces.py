"""`effactor simulate` prints a failure with its token if its analysis is interrupted."""

import pytest
from click.testing import CliRunner

from effactor.cli._simulate import simulate
from effactor_interpreters.current_test import collect_remarks

INTERRUPTED = """
import itertools
runs = itertools.count()

def test_sale(sim):
    if next(runs) == 2:  # the first two runs are the search and its audit
        raise KeyboardInterrupt
    raise LookupError("sold twice")
"""
LINES = ["*: schedule 1 fails with LookupError: sold twice", "* ef*"]


def test_the_command_shows_the_failure_although_its_analysis_never_ends(
    pytester: pytest.Pytester,
) -> None:
    pytester.makepyfile(interrupted_sale=INTERRUPTED)
    pytester.syspathinsert()
    with collect_remarks():  # as outside of pytest
        result = CliRunner().invoke(simulate, ["interrupted_sale:test_sale"])
    pytest.LineMatcher(result.output.splitlines()).fnmatch_lines(LINES)
