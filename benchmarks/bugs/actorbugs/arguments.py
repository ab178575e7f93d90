"""What the commands of the benchmark are told in the same words."""

import argparse

from benchmarks.bugs.actorbugs.bug import Bug
from benchmarks.bugs.actorbugs.catalogue import BUGS


def count(text: str) -> int:
    """Read a number of at least 1.

    Args:
        text: The argument.

    Returns:
        The number.

    Raises:
        ArgumentTypeError: If it is smaller.
    """
    number = int(text)
    if number < 1:
        msg = f"must be at least 1, got {number}"
        raise argparse.ArgumentTypeError(msg)
    return number


def programs(parser: argparse.ArgumentParser) -> None:
    """Let a command be given programs by name."""
    parser.add_argument(
        "--only",
        choices=[bug.name for bug in BUGS],
        action="append",
        metavar="NAME",
        help="one program; may be given again",
    )


def named(options: argparse.Namespace) -> list[Bug]:
    """List the programs that a command was given; all if it was given none."""
    return [bug for bug in BUGS if not options.only or bug.name in options.only]
