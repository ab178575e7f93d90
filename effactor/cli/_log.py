"""`show_log`: show log messages on stderr, and the option that says which."""

from __future__ import annotations

import logging
from typing import Final

import click
from typing_extensions import override

from effactor._printable import printable

level_option: Final = click.option(
    "-l",
    "--log",
    "level",
    type=click.Choice(["debug", "info", "warning", "error"]),
    default="warning",
    show_default=True,
    help="Lowest level of log messages to print to stderr.",
)


class _Printable(logging.Formatter):
    """Writes names and messages so that a terminal obeys nothing in them."""

    @override
    def format(self, record: logging.LogRecord) -> str:
        return printable(super().format(record))


def show_log(level: str) -> None:
    """Show log messages of a level, and those above."""
    log = logging.StreamHandler()
    log.setFormatter(_Printable("%(levelname)s %(name)s: %(message)s"))
    logging.basicConfig(level=level.upper(), handlers=[log])
