"""The page docs/api/command-line.md, from the command's own help.

Write it anew with `python tests/cli/test_reference_page.py`.
"""

import inspect
import re
from pathlib import Path

import click

from effactor.cli._main import cli

PAGE = Path(__file__).parents[2] / "docs" / "api" / "command-line.md"

HEAD = """\
# Command line

The command `effactor` runs, simulates and draws programs from a shell, and operates durable runs.
It needs the extra `cli`, see [installation](../start/install.md).

This page lists the commands, and `effactor --help` groups them by what they are for. For the
options of a command, its examples and its exit status, add `--help`, as in
`effactor runs check --help`.
"""


def page() -> str:
    """Return the text of the page."""
    context = click.Context(cli, info_name="effactor", **cli.context_settings)
    commands = _inner_contexts(context)
    groups = [each for each in commands if isinstance(each.command, click.Group)]
    others = [each for each in commands if each not in groups]
    parts = [HEAD, *_paragraphs(cli)[1:], _table(others)]
    for group in groups:
        parts.append(f"## {group.command_path}\n")
        parts += _paragraphs(group.command)
        parts.append(_table(_leaves(group)))
    return "\n".join(parts)


def _inner_contexts(context: click.Context) -> list[click.Context]:
    group = context.command
    assert isinstance(group, click.Group)
    contexts: list[click.Context] = []
    for name in group.list_commands(context):
        _, command, _ = group.resolve_command(context, [name])
        assert command is not None
        contexts.append(click.Context(command, info_name=name, parent=context))
    return contexts


def _leaves(context: click.Context) -> list[click.Context]:
    """List the commands of a group, including those of the groups in it."""
    if not isinstance(context.command, click.Group):
        return [context]
    return [leaf for inner in _inner_contexts(context) for leaf in _leaves(inner)]


def _paragraphs(command: click.Command) -> list[str]:
    """List the paragraphs of a command's help, without its examples."""
    paragraphs = inspect.cleandoc(command.help or "").split("\n\n")
    if command.epilog:
        paragraphs.append(command.epilog)
    return [f"{_with_code(text)}\n" for text in paragraphs if "\b" not in text]


def _table(contexts: list[click.Context]) -> str:
    rows = ["| command | what it does |", "| --- | --- |"]
    for context in contexts:
        pieces = context.command.collect_usage_pieces(context)
        arguments = [piece for piece in pieces if piece != "[OPTIONS]"]
        usage = " ".join([context.command_path, *arguments]).replace("|", "\\|")
        summary = _paragraphs(context.command)[0].strip()
        rows.append(f"| `{usage}` | {summary} |")
    return "\n".join([*rows, ""])


def _with_code(text: str) -> str:
    """Mark options and placeholders as code: the builder would make dashes of `--`."""
    return re.sub(r"--[a-z]+|\b[A-Z]+:[A-Z]+\b", r"`\g<0>`", text)


def test_the_reference_has_the_commands_of_the_help() -> None:
    hint = "write it anew with: python tests/cli/test_reference_page.py"
    assert PAGE.read_text(encoding="utf-8") == page(), hint


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8")
