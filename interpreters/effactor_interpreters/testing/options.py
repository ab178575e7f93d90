"""The settings of an exploration, from pytest's command line, marks and configuration file."""

import argparse
import difflib
import os
from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta
from pathlib import Path
from tempfile import mkdtemp
from typing import Any, Final, Protocol, Self

import pytest

from effactor_interpreters.testing.server_options import without_passwords
from effactor_interpreters.testing.sim_fixture import our_marks

SCHEDULES: Final = 1000
"""The default number of schedules to try for each test."""


class TimeoutSettings(Protocol):
    """pytest-timeout's settings for one test."""

    timeout: float
    method: str
    disable_debugger_detection: bool

    def _replace(self, *, timeout: float) -> Self: ...


def _reader[T](
    read: Callable[[str], T], what: str, fits: Callable[[T], bool]
) -> Callable[[str], T]:
    def checked(text: str) -> T:
        with suppress(ValueError):
            if fits(value := read(text)):
                return value
        raise argparse.ArgumentTypeError(f"must be {what}, got {text!r}")

    return checked


def _strategy(text: str) -> str:
    from effactor_interpreters.simulation.strategies import strategy_of, unknown_strategy_message

    try:
        strategy_of("effactor", text, 0)
    except ValueError:
        raise argparse.ArgumentTypeError(unknown_strategy_message(text)) from None
    return text


def _processes(text: str) -> int:
    from effactor_interpreters.simulation.exploration.processes import MAX_PROCESSES

    what = f"a whole number from 1 to {MAX_PROCESSES}"
    return _reader(int, what, lambda number: 1 <= number <= MAX_PROCESSES)(text)


# The parser for each setting. A setting such as "seed" is available as `--effactor-seed` on the
# command line, and as `effactor_seed` in the configuration file.
_PARSERS: Final[dict[str, Callable[[str], Any]]] = {
    "schedules": _reader(int, "a whole number of at least 1", lambda number: number >= 1),
    "seed": _reader(int, "a whole number of at least 0", lambda number: number >= 0),
    "strategy": _strategy,
    "time_limit": _reader(float, "a number of seconds above 0", lambda seconds: seconds > 0),
    "order": _reader(str, "'asyncio' or 'any'", lambda order: order in {"asyncio", "any"}),
    "max_delay": _reader(float, "a number of seconds from 0 to inf", lambda seconds: seconds >= 0),
    "jitter": _reader(float, "a fraction from 0 to 1", lambda fraction: 0 <= fraction <= 1),
    "processes": _processes,
}
_HELP: Final = {
    "schedules": f"number of schedules to try for each explored test (default: {SCHEDULES})",
    "seed": "seed of the schedules (default: 0); the same seed tries the same schedules",
    "strategy": "how to choose the schedules (default: portfolio)",
    "time_limit": "time limit for the schedules of a test, in seconds",
    "order": "order of ready tasks: asyncio or any (default: any)",
    "max_delay": "seconds by which calls may be late in one run (default: 1)",
    "jitter": "fraction of its time by which a sleep may be longer; 0 keeps the exact order",
    "processes": "number of processes that share the schedules of each test (default: 1)",
}
_NUMBERS: Final = {
    "schedules": int,
    "seed": int,
    "time_limit": float,
    "max_delay": float,
    "jitter": float,
    "processes": int,
}


def _ini_type(name: str) -> Any:
    """Return the `type` for `addini`, whose choices depend on the release of pytest.

    From 9.0, `[tool.pytest]` has the types of TOML. From 9.2, a setting can have several types:
    https://docs.pytest.org/en/stable/reference/reference.html#pytest.Parser.addini
    """
    release = getattr(pytest, "version_tuple", ())[:2]
    if name not in _NUMBERS or release < (9, 0):
        return "string"
    return _NUMBERS[name].__name__ if release < (9, 2) else _NUMBERS[name] | str


def add_options(parser: pytest.Parser) -> None:
    """Register effactor's command-line options and ini settings with pytest."""
    group = parser.getgroup("effactor", "effactor: tests in the simulator")
    for name in _PARSERS:
        flag = f"--effactor-{name.replace('_', '-')}"
        group.addoption(flag, type=_PARSERS[name], metavar=name.upper(), help=_HELP[name])
        parser.addini(f"effactor_{name}", _HELP[name], type=_ini_type(name), default="")
    group.addoption(
        "--effactor-replay", metavar="TOKEN", help="replay the selected test with this token"
    )
    group.addoption(
        "--effactor-forget-fixed",
        action="store_true",
        help="delete the saved tokens of tests that pass now",
    )
    parser.addini(
        "effactor_accepted_races",
        "known findings of --races, such as POST /votes poll.count; --races prints these lines",
        type="linelist",
    )


def has_unknown_races(parser: pytest.Parser, arguments: list[str]) -> bool:
    """Return whether the arguments have `--races`, and nobody has defined that option so far."""
    try:
        _, unknown = parser.parse_known_and_unknown_args(arguments)
    except pytest.UsageError:
        return False  # pytest reports the mistake when it parses the arguments itself
    return any(argument.partition("=")[0] == "--races" for argument in unknown)


def _lists_options(arguments: list[str]) -> bool:
    """Return whether pytest runs only to print its help, or to complete a word for the shell."""
    # https://docs.pytest.org/en/stable/how-to/bash-completion.html
    return "--help" in arguments or "-h" in arguments or "_ARGCOMPLETE" in os.environ


def add_races_option(parser: pytest.Parser, arguments: list[str]) -> bool:
    """Register `--races` if this session needs it, and return whether we have done so.

    pytest cannot start if two parties define one option, and a project may have its own `--races`.
    So call this function after the first `conftest.py` files are loaded. Even then, a further
    `conftest.py` may define the option, so we leave it out unless the user has asked for it.
    """
    if _lists_options(arguments):
        arguments = ["--races=", *arguments]
    if not has_unknown_races(parser, arguments):
        return False
    parser.getgroup("effactor").addoption(
        "--races",
        dest="effactor_races",
        action="append",
        nargs="?",
        const="",
        metavar="URL",
        help="send each test's requests again in concurrent pairs, and report outcomes that never "
        "occur sequentially; SQLite needs no URL; for Postgres or Redis, this rewrites the "
        "database at URL, and restores it; may be given more than once",
    )
    return True


def races_urls(config: pytest.Config) -> list[str]:
    """Return the value of each `--races` of the command line, or "" for one without a URL."""
    return config.getoption("effactor_races", None) or []


def given_options(config: pytest.Config) -> list[str]:
    """Return the names of our options that the command line has."""
    given = [
        f"--effactor-{name.replace('_', '-')}"
        for name in (*_PARSERS, "replay")
        if config.getoption(f"effactor_{name}") is not None
    ]
    if config.getoption("effactor_forget_fixed"):
        given.append("--effactor-forget-fixed")
    if races_urls(config):
        given.append("--races")
    return given


def ini_settings(config: pytest.Config) -> dict[str, Any]:
    """Read the settings of the configuration file; raise `pytest.UsageError` if one is wrong."""
    settings: dict[str, Any] = {}
    for name, read in _PARSERS.items():
        try:
            if text := str(config.getini(f"effactor_{name}")):
                settings[name] = read(text)
        # pytest 9.0 and 9.1 raise the last two for a value of another type.
        except (argparse.ArgumentTypeError, TypeError, ValueError) as error:
            where = f"effactor_{name} in the configuration of pytest"
            raise pytest.UsageError(f"{where}: {error}") from None
    return settings


def mark_arguments(item: pytest.Item) -> dict[str, Any]:
    """Return the keyword arguments of the test's `explore` marks.

    If several marks give the same argument, the mark closest to the test wins. An unknown argument
    fails the test.
    """
    from effactor._internal.lazy_annotations import signature
    from effactor_interpreters.simulation.exploration.explore import explore

    parameters = signature(explore).parameters
    known = [name for name in parameters if name not in {"scenario", "progress"}]
    arguments: dict[str, Any] = {}
    for mark in reversed(our_marks(item)):
        if mark.args:
            given = without_passwords(repr(mark.args[0]))
            said = f"by name only, as in explore(schedules=2000), got {given}"
            pytest.fail(f"pytest.mark.explore takes arguments {said}", pytrace=False)
        for name in mark.kwargs:
            if name not in known:
                near = difflib.get_close_matches(name, known, 1)
                hint = f"did you mean {near[0]}? " if near else ""
                said = f"has no argument {name!r}; {hint}it has {', '.join(known)}"
                pytest.fail(f"pytest.mark.explore {said}", pytrace=False)
        arguments |= mark.kwargs
    for name in ("max_delay", "time_limit"):
        if isinstance(arguments.get(name), timedelta):
            arguments[name] = arguments[name].total_seconds()
    return arguments


def settings_of(item: pytest.Item) -> dict[str, Any]:
    """Return the arguments of `explore` for a test, without `servers` and `reset`.

    The command line overrides the test's mark, and the mark overrides the configuration file.
    """
    mark = {
        name: value
        for name, value in mark_arguments(item).items()
        if name not in {"servers", "reset"}
    }
    options = {name: item.config.getoption(f"effactor_{name}") for name in _PARSERS}
    given = {name: value for name, value in options.items() if value is not None}
    return {"schedules": SCHEDULES} | ini_settings(item.config) | mark | given


def folder_of_pages(config: pytest.Config) -> Path:
    """Return the folder for the HTML pages of failures, and create it if necessary."""
    # `config.cache` is missing if pytest's cache plugin is disabled.
    cache: pytest.Cache | None = getattr(config, "cache", None)
    return Path(mkdtemp(prefix="effactor-")) if cache is None else cache.mkdir("effactor")
