"""Sessions of pytest inside the tests."""

import sys
from functools import cache
from importlib.metadata import entry_points
from pathlib import Path

MODULE = "effactor_interpreters.testing.plugin"
USED = ("asyncio", "hypothesispytest", "xdist")

_QUICK_PYTEST = str(Path(__file__).with_name("quick_pytest.py"))

PYTEST = (sys.executable, _QUICK_PYTEST)
"""The command for a session in another process. It ends sooner than `python -m pytest`."""

WARM_PYTEST = (_QUICK_PYTEST, "-Wignore:Module already imported:pytest.PytestAssertRewriteWarning")
"""The same for a `WarmPython`, which has imported the modules that `plugin_options` names."""

# With it, pytest does not look through all that is installed, in each process of a session.
ENVIRONMENT = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}


@cache
def plugin_options() -> tuple[str, ...]:
    """Load the plugins that these sessions use, which `ENVIRONMENT` keeps from loading by itself.

    Effactor's is named by its module where it was installed before it had the entry point.
    """
    has_entry_point = any(entry.value == MODULE for entry in entry_points(group="pytest11"))
    names = (*USED, "effactor" if has_entry_point else MODULE)
    return tuple(option for name in names for option in ("-p", name))
