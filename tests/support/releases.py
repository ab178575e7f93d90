"""The version of a checkout, and its published versions, which are the tags such as `v0.1.0`.

The journals in tests/durable/journals are named after the release that the version leads to. So
0.2.0.dev0 writes the journals "0.2.0", and the release commit changes none of them.
"""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[2]


def version_in(pyproject: str) -> str:
    return str(tomllib.loads(pyproject)["project"]["version"])


# Not from the installed metadata, which is stale until somebody runs the set-up again.
VERSION: Final = version_in((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
RELEASE: Final = VERSION.partition(".dev")[0]
