"""`main`: the entry point of the command, its subcommands, and how errors are printed."""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Final

import click
from typing_extensions import override

import effactor.cli._console as console
from effactor.cli._console import FINE, FOUND, INTERRUPTED, WRONG_INPUT

if TYPE_CHECKING:
    from collections.abc import Sequence

_COMMANDS: Final = {
    "run": ("_run", "Run a program on asyncio."),
    "simulate": ("_simulate", "Search a scenario for race conditions and deadlocks."),
    "replay": ("_simulate", "Replay a failure from its token."),
    "dry-run": ("_run", "Show what a program would do, without running it."),
    "runs": ("_runs", "Show, signal, cancel, check and prune durable runs."),
    "flow": ("_flow", "Check and draw flows in YAML or JSON."),
    "worker": ("_topics", "Run the agents of a stream processing app."),
    "topics": ("_topics", "Show the state of topics on a Redis server."),
}
"""The module of each subcommand, and its line in the help."""


class _Commands(click.Group):
    """Loads a subcommand when it is called: help must not wait for the interpreters."""

    @override
    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        name, command, left = super().resolve_command(ctx, args)
        if name is not None:
            module = import_module(f"{__package__}.{_COMMANDS[name][0]}")
            command = getattr(module, name.replace("-", "_"))
        return name, command, left


@click.group(
    cls=_Commands,
    no_args_is_help=False,
    invoke_without_command=True,
    context_settings={"help_option_names": ["-h", "--help"], "show_default": True},
    epilog="Exit status: 0 success, 1 failure found, 2 wrong input or output, 130 interrupted.",
)
@click.version_option(package_name="effactor", message="%(prog)s %(version)s")
@click.pass_context
def cli(context: click.Context) -> None:
    """Run, test and draw actor workflows.

    MODULE:NAME is a name in a module. shop:checkout is the object that `from shop import checkout`
    imports. The module is in the current folder or installed.

    \b
    effactor run shop:checkout_all --input orders.jsonl
    effactor simulate shop:never_oversold --schedules 2000
    effactor replay shop:oversells TOKEN
    effactor dry-run shop:checkout_one --format mermaid
    effactor runs show shop.db order-7
    effactor flow validate pipeline.yaml --registry shop.agents
    effactor worker bank.transfers -l info
    effactor topics lag --broker redis://localhost
    """  # noqa: D301 - \b is click's mark for lines to keep
    if context.invoked_subcommand is None:
        click.echo(context.get_help())


for _name, (_, _help) in _COMMANDS.items():
    cli.add_command(click.Command(_name, short_help=_help))


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command.

    Args:
        arguments: What follows the command's name; None takes it from the shell.
    """
    try:
        try:
            with console.whole_output():
                status: int | None = cli.main(arguments, "effactor", standalone_mode=False)
        except Exception as error:
            console.check_extras(error)
            raise
    except click.ClickException as error:
        console.error(_one_line(error))
        return WRONG_INPUT
    except (click.Abort, KeyboardInterrupt):
        console.error("effactor: interrupted")
        return INTERRUPTED
    except Exception as error:
        from effactor.cli._targets import useful

        console.error(useful(error))
        return FOUND
    return status or FINE


def _one_line(error: click.ClickException) -> str:
    text = " ".join(error.format_message().split())
    context = getattr(error, "ctx", None)
    if not isinstance(context, click.Context):
        return f"effactor: {text}"
    path = context.command_path
    text = f"{text[:1].lower()}{text[1:]}".rstrip(".")
    return f"{path}: {text} (see {path} --help)"
