"""What `pytest --races` does before pytest is configured."""

from contextlib import ExitStack
from itertools import pairwise
from typing import Final

import pytest

from effactor_interpreters.testing.races.capture.sqlite_copies import CONNECTOR
from effactor_interpreters.testing.races.comparing.blocked_sockets import remember_real_sockets

HAS_DROPPED_WORKERS: Final = pytest.StashKey[bool]()


def before_conftests(config: pytest.Config, arguments: list[str], cleanups: ExitStack) -> None:
    """Prepare `--races` before any `conftest.py` is imported.

    Track SQLite connections until *cleanups* is closed. Also correct the paths in which pytest
    looks for `conftest.py`. It has parsed the arguments without knowing the option, so it may have
    taken the URL for a path, or missed a path.
    """
    remember_real_sockets()
    CONNECTOR.install(cleanups.callback)
    paths: list[str] = config.known_args_namespace.file_or_dir
    for argument, following in pairwise(arguments):
        if argument != "--races" or following.startswith("-"):
            continue
        if following in paths:
            paths.remove(following)
        if "://" not in following:
            paths.append(following)


def detach_paths(arguments: list[str]) -> None:
    """Rewrite `--races tests/`, so that pytest does not parse the path as the option's URL."""
    for index, following in enumerate(arguments[1:]):
        if arguments[index] == "--races" and "://" not in following:
            arguments[index] = "--races="


def without_workers(config: pytest.Config) -> None:
    """Disable pytest-xdist. Its workers would overwrite each other's rows and repeat races."""
    option = config.option
    if getattr(option, "numprocesses", None) or getattr(option, "tx", None):
        option.numprocesses = 0
        config.stash[HAS_DROPPED_WORKERS] = True
