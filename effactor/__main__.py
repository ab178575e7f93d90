"""The command `effactor`: starts the command line, or names the extra that it needs.

The command line is an extra: it needs packages that the library does not.
"""

import sys
from importlib.util import find_spec
from typing import Final

from effactor._internal.arguments import describe_missing_extra

_WRONG_INPUT: Final = 2


def main() -> int:
    """Run the command line, or name its extra if click or rich is missing."""
    if not (find_spec("click") and find_spec("rich")):
        problem = describe_missing_extra("the command line", "click and rich", "cli")
        sys.stderr.write(f"effactor: {problem}\n")
        return _WRONG_INPUT
    from effactor.cli._main import main as run_command

    return run_command()


if __name__ == "__main__":
    sys.exit(main())
