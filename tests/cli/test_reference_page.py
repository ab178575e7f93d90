"""The page docs/reference/command-line.md, from the command's own help.

Write it anew with `python tests/cli/test_reference_page.py`.
"""

from __future__ import annotations

import inspect
import re
from pathlib import Path
from typing import TYPE_CHECKING

import click

from effactor.cli._main import cli

if TYPE_CHECKING:
    from collections.abc import Iterator

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "command-line.md"

HEAD = """\
# Command line

The command `effactor` runs, simulates and draws programs from a shell. It needs
`pip install 'effactor[cli]'`, see [installation](../start/install.md).
"""


def page() -> str:
    """Return the text of the page."""
    context = click.Context(cli, info_name="effactor", **cli.context_settings)
    return "\n".join([HEAD, *_command(cli, context), *_commands(cli, context)])


def _inner_contexts(group: click.Group, context: click.Context) -> Iterator[click.Context]:
    for name in group.list_commands(context):
        _, command, _ = group.resolve_command(context, [name])
        assert command is not None
        yield click.Context(command, info_name=name, parent=context)


def _commands(group: click.Group, context: click.Context) -> Iterator[str]:
    for inner in _inner_contexts(group, context):
        yield from _command(inner.command, inner)
        if isinstance(inner.command, click.Group):
            yield from _commands(inner.command, inner)


def _command(command: click.Command, context: click.Context) -> Iterator[str]:
    if context.parent is not None:
        yield f"## {context.command_path}\n"
    for paragraph in inspect.cleandoc(command.help or "").split("\n\n"):
        text, _, examples = paragraph.partition("\b\n")
        if examples and context.parent is None:
            continue  # the sections of the commands have them
        if examples:
            lines = "\n".join(f"$ {line}" for line in examples.splitlines())
            yield f"```sh\n{lines}\n```\n"
        else:
            yield f"{_with_code(text)}\n"
    if command.epilog:
        yield f"{command.epilog}\n"
    if not isinstance(command, click.Group):
        usage = " ".join(command.collect_usage_pieces(context))
        yield f"Usage: `{context.command_path} {usage}`\n"
    own = [row for row in _option_rows(command, context) if row not in _shared_above(context)]
    if own:
        yield "\n".join(["| option | meaning |", "| --- | --- |", *own, ""])
    shared = [row for row in _shared_rows(command, context) if row not in _shared_above(context)]
    if shared:
        yield "\n".join(["| option of each command | meaning |", "| --- | --- |", *shared, ""])


def _option_rows(command: click.Command, context: click.Context) -> list[str]:
    rows: list[str] = []
    for option in command.params:
        if isinstance(option, click.Option):
            names, text = option.get_help_record(context) or ("", "")
            rows.append("| `{}` | {} |".format(names.replace("|", "\\|"), _with_code(text)))
    return rows


def _shared_rows(command: click.Command, context: click.Context) -> list[str]:
    """List the options that all commands of a group have. The page describes them once."""
    if not isinstance(command, click.Group):
        return []
    first, *others = (
        _option_rows(inner.command, inner) + _shared_rows(inner.command, inner)
        for inner in _inner_contexts(command, context)
    )
    return [row for row in first if all(row in rows for rows in others)]


def _shared_above(context: click.Context) -> list[str]:
    parent = context.parent
    return [] if parent is None else _shared_rows(parent.command, parent)


def _with_code(text: str) -> str:
    """Mark options and placeholders as code: the builder would make dashes of `--`."""
    return re.sub(r"--[a-z]+|\b[A-Z]+:[A-Z]+\b", r"`\g<0>`", text)


def test_the_reference_has_the_commands_and_options_of_the_help() -> None:
    hint = "write it anew with: python tests/cli/test_reference_page.py"
    assert PAGE.read_text(encoding="utf-8") == page(), hint


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8")
