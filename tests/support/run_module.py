"""Run a module of the tests as a script, with the import path that pytest gives it.

    python tests/support/run_module.py races.generated_services 0 500

If such a module were run by its file name, it could not import the helpers of other folders.
"""

import os
import runpy
import sys
from pathlib import Path


def command_for(module: str, python: str | Path = sys.executable) -> list[str]:
    """Return the command that runs the module with this dotted name."""
    return [str(python), __file__, module]


if __name__ == "__main__":
    sys.path.insert(0, str(Path(__file__).parents[1]))
    if os.environ.get("EFFACTOR_FORCE_BATCHES"):  # Faust's environment lacks effactor
        import forced_batches

        forced_batches.force_if_requested()
    runpy.run_module(sys.argv.pop(1), run_name="__main__", alter_sys=True)
