"""Tell a selection of tests from the whole suite.

The *whole suite* is what a plain `pytest` runs in the project's root folder. So the filters in
`addopts` belong to the suite, and `pytest tests` is the whole suite if all tests are in `tests`.

A *selection* is a command with the id of a test, with paths that leave out a file of tests, or with
its own `-k`, `-m`, `--deselect`, `--ignore` or `--lf`.
"""

from argparse import ArgumentParser
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest


def is_selection(session: pytest.Session) -> bool:
    """Return whether the command line asks for only a part of the suite."""
    config = session.config
    if any("::" in each for each in config.args):
        return True
    return _has_own_filter(config) or _repeats_failures(config) or _omits_a_test_file(session)


def _has_own_filter(config: pytest.Config) -> bool:
    """Return whether an option filters the tests in another way than `addopts` does."""
    parser = ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("-k", dest="keyword", default="")
    parser.add_argument("-m", dest="markexpr", default="")
    for option in "--deselect", "--ignore", "--ignore-glob":
        parser.add_argument(option, action="append")
    configured, _ = parser.parse_known_args(config.getini("addopts"))
    for name, value_in_addopts in vars(configured).items():
        value = config.getoption(name)
        if value and value != value_in_addopts:
            return True
    return False


def _repeats_failures(config: pytest.Config) -> bool:
    """Return whether `--lf` selects tests. If no test has failed before, it runs all of them."""
    if not config.getoption("lf", default=False):
        return False
    # https://docs.pytest.org/en/stable/how-to/cache.html#inspecting-cache-content
    cache: Any = config.cache  # its method `get` has no types
    return bool(cache.get("cache/lastfailed", None))


def _omits_a_test_file(session: pytest.Session) -> bool:
    config = session.config
    named = [(config.invocation_params.dir / each).resolve() for each in config.args]
    # With `--pyargs`, the arguments are no paths.
    covered = {*named, *(item.path.resolve() for item in session.items)}
    patterns = [Path(each) for each in config.getini("testpaths")]
    roots = [path for each in patterns for path in _matches(config.rootpath, each)]
    files = (file for root in roots or [config.rootpath] for file in _files(root, covered, config))
    return any(_has_tests(file, config) for file in files)


def _matches(root: Path, pattern: Path) -> list[Path]:
    # `Path.glob` refuses "." and absolute patterns.
    if (root / pattern).exists() or pattern.is_absolute():
        return [root / pattern]
    return list(root.glob(str(pattern)))


def _files(path: Path, covered: set[Path], config: pytest.Config) -> Iterator[Path]:
    """Yield the files below *path* that pytest would look at, unless they are in *covered*."""
    real = path.resolve()
    if real in covered or not covered.isdisjoint(real.parents):
        return
    if path.is_file():
        yield path
        return
    try:
        children = sorted(path.iterdir())
    except OSError:  # for example, the volume of a database container, which belongs to root
        return
    for child in children:
        if child.is_symlink():  # it may lead in a circle
            continue
        if not config.hook.pytest_ignore_collect(collection_path=child, config=config):
            yield from _files(child, covered, config)


def _has_tests(file: Path, config: pytest.Config) -> bool:
    if file.suffix != ".py" or not any(map(file.match, config.getini("python_files"))):
        return False
    # The name is not enough: many Django projects have a `test_settings.py`.
    return b"def test" in file.read_bytes()
