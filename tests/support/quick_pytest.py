"""Run pytest as `python -m pytest` does, but keep the garbage collector away from the modules.

In a short session, the collector spends a third of the time on objects that imports have made and
that never become garbage. The root conftest.py saves that time in the same way.
"""

import gc
import sys
from pathlib import Path


class _FreezeBeforeTests:
    def pytest_runtestloop(self) -> None:
        gc.freeze()
        gc.set_threshold(50_000)
        gc.enable()


if __name__ == "__main__":
    gc.disable()
    sys.path[0] = str(Path.cwd())

    import pytest

    sys.exit(pytest.main(plugins=[_FreezeBeforeTests()]))
