"""The options that name a test's real database servers, and the function that resets them.

They come from the test's mark, or else from two fixtures. The fixtures' defaults come from pytest's
configuration. The plugin loads this module in each session, so it imports nothing from effactor at
module level.

Invariant: the report of a test with servers contains no passwords from URLs.
"""

import dataclasses
import os
import pkgutil
import re
import string
from collections.abc import Callable, Sequence
from typing import Final, cast

import pytest

_PASSWORD: Final = re.compile(r"(://[^/\s:]*:)[^\s'\"]+(?=@)|([?&]password=)[^&\s'\"]+")
# An ini file has both signs. Without a space beside it, a sign may be part of a route or a URL.
_COMMENT: Final = re.compile(r"(?:^|\s)[#;]|#\s")
_FUNCTION_NAME: Final = re.compile(r"[\w.]+:[\w.]+")


@dataclasses.dataclass(frozen=True, slots=True)
class ServerOptions:
    """The user's values for `explore(servers=..., reset=...)`, not yet validated."""

    urls: Sequence[str] = dataclasses.field(default=(), repr=False)
    reset: Callable[[], object] | None = None


def add_server_options(parser: pytest.Parser) -> None:
    """Register the ini settings `effactor_servers` and `effactor_reset`."""
    parser.addini(
        "effactor_servers",
        "URLs of the real servers that explored tests may reach; $NAME is an environment variable",
        type="linelist",
    )
    parser.addini(
        "effactor_reset", "module:function that resets these servers before each run", default=""
    )


def lines_of_setting(config: pytest.Config, name: str) -> list[str]:
    """Return the lines of a setting without their comments, which pytest leaves in."""
    lines: list[str] = config.getini(name)
    entries = (_COMMENT.split(line)[0].strip() for line in lines)
    return [entry for entry in entries if entry]


def configured_servers(config: pytest.Config) -> list[str]:
    """Return the URLs in the `effactor_servers` setting, with environment variables expanded."""
    where = "effactor_servers in the configuration of pytest"
    lines = lines_of_setting(config, "effactor_servers")
    try:
        return [string.Template(line).substitute(os.environ) for line in lines]
    except KeyError as error:
        problem = f"the environment variable {error.args[0]} is not set"
    except ValueError:
        problem = "a $ must begin the name of an environment variable; write $$ for the character"
    pytest.fail(f"{where}: {problem}", pytrace=False)


def configured_reset(config: pytest.Config) -> Callable[[], object] | None:
    """Import and return the function named by the `effactor_reset` setting, if it is set."""
    name = str(config.getini("effactor_reset"))
    if not name:
        return None
    where = "effactor_reset in the configuration of pytest"
    if not _FUNCTION_NAME.fullmatch(name):
        pytest.fail(f"{where} must have the form module:function, got {name!r}", pytrace=False)
    try:
        reset: object = pkgutil.resolve_name(name)
    except (ImportError, AttributeError) as error:
        raise pytest.fail.Exception(
            f"{where}: cannot import {name!r}: {error}; pytest's setting pythonpath adds a folder",
            pytrace=False,
        ) from None
    if not callable(reset):
        pytest.fail(f"{where}: {name!r} must be a function", pytrace=False)
    return reset


def without_passwords[T](value: T) -> T:
    """Mask URL passwords in a string, or recursively in lists, tuples and dataclasses.

    Passwords can get into a report because pytest prints the test's source, its marks, and call
    arguments.
    """
    hidden: object = value
    if isinstance(value, str):
        hidden = _PASSWORD.sub(r"\1\2***", value)
    elif type(value) is list or type(value) is tuple:
        parts = cast("Sequence[object]", value)  # the element type does not matter here
        hidden = map(without_passwords, parts)
        hidden = list(hidden) if type(parts) is list else tuple(hidden)
    elif dataclasses.is_dataclass(value):
        for field in dataclasses.fields(value):
            object.__setattr__(value, field.name, without_passwords(getattr(value, field.name)))
    return cast("T", hidden)  # `hidden` always has the same type as `value`
