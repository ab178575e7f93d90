"""`main`: the entry point of the command, its subcommands, and how errors are printed."""

import re
from collections.abc import Sequence
from importlib import import_module
from typing import Final, NamedTuple, override

import click

import effactor.cli._console as console
from effactor.cli._console import FAILURE, INTERRUPTED, SUCCESS, WRONG_INPUT


class _Subcommand(NamedTuple):
    """The module that defines a subcommand, and the subcommand's one-line help text."""

    module: str
    short_help: str


# The sections of `--help` by their headings, in the order in which it shows them.
_SECTIONS: Final = {
    "Programs": {
        "run": _Subcommand("_run", "Run a program on asyncio."),
        "dry-run": _Subcommand("_dry_run", "Show what a program would do, without running it."),
        "simulate": _Subcommand(
            "_simulate", "Search a scenario for race conditions and deadlocks."
        ),
        "replay": _Subcommand("_simulate", "Replay a failure from its token."),
        "flow": _Subcommand("_flow", "Check and draw flows in YAML or JSON."),
    },
    "Durable runs and persistent actors": {
        "runs": _Subcommand(
            "_runs", "Show, signal and check runs; prune runs and actors' replies."
        ),
        "actors": _Subcommand("_actors", "List persistent actors; show their states and timers."),
        "ui": _Subcommand("_ui", "Show and repair durable runs in a browser."),
        "migrations": _Subcommand(
            "_migrations", "Print the SQL for effactor's tables on Postgres."
        ),
        "move": _Subcommand("_move", "Move a store from a SQLite file to Postgres."),
        "outbox": _Subcommand(
            "_outbox", "Show and retry what persistent actors have not delivered."
        ),
    },
    "Streams and messaging": {
        "worker": _Subcommand("_worker", "Run the agents of a stream processing app."),
        "topics": _Subcommand("_topics", "Show the state of topics on Kafka."),
        "mailbox": _Subcommand("_mailbox", "List and resend the dead letters of a Redis mailbox."),
    },
}
_COMMANDS: Final = {
    name: subcommand for section in _SECTIONS.values() for name, subcommand in section.items()
}


_PASSWORD: Final = re.compile(r"(?<=://)(?!user:password@)\S*:\S*(?=@)|(?<=password=)[^\s&'\")]+")


class _LazyGroup(click.Group):
    """Imports a subcommand only when it is called, so that `--help` loads no interpreter."""

    @override
    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if args[0] == "prune":
            ctx.fail("No such command 'prune'; use `effactor runs prune`, also for actors.")
        name, command, other_args = super().resolve_command(ctx, args)
        if name is not None:
            module = import_module(f"{__package__}.{_COMMANDS[name].module}")
            command = getattr(module, name.replace("-", "_"))
        return name, command, other_args

    @override
    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the subcommands in sections, instead of click's one alphabetical list."""
        width = max(map(len, _COMMANDS))  # so that the texts of all sections line up
        for heading, section in _SECTIONS.items():
            rows = [(name.ljust(width), each.short_help) for name, each in section.items()]
            with formatter.section(heading):
                formatter.write_dl(rows)


@click.group(
    cls=_LazyGroup,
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
    effactor ui shop.db
    effactor flow validate pipeline.yaml --registry shop.agents
    effactor worker bank.transfers -l info
    effactor topics lag --broker kafka://localhost:9092
    """  # noqa: D301 - \b is click's mark for lines to keep
    if context.invoked_subcommand is None:
        click.echo(context.get_help())


# Register placeholder commands, so that `--help` can list them without importing them. `_LazyGroup`
# loads the real command when it is invoked.
for _name, _subcommand in _COMMANDS.items():
    cli.add_command(click.Command(_name, short_help=_subcommand.short_help))


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the `effactor` command, and return its exit status.

    *arguments* defaults to `sys.argv[1:]`.
    """
    return run_command(cli, arguments, "effactor")


def run_command(group: click.Command, arguments: Sequence[str] | None, name: str) -> int:
    """Run a click command, print any error, and return the exit status.

    *name* is the program name that usage messages show.
    """
    try:
        return _status_of(group, arguments, name)
    except click.ClickException as error:
        console.error(_one_line(error))
        return WRONG_INPUT
    except click.Abort, KeyboardInterrupt:
        console.error("effactor: interrupted")
        return INTERRUPTED
    except Exception as error:
        # Imported lazily, because it loads the interpreters, which `--help` does not need.
        from effactor.cli._tracebacks import users_traceback

        console.error(users_traceback(error))
        return FAILURE


def _status_of(group: click.Command, arguments: Sequence[str] | None, name: str) -> int:
    try:
        with console.checked_stdout():
            status: int | None = group.main(arguments, name, standalone_mode=False)
    except Exception as error:
        console.check_extras(error)
        raise
    return SUCCESS if status is None else status


def _one_line(error: click.ClickException) -> str:
    # Hide passwords: click's error repeats a misplaced argument, which may be a server's URL.
    text = _PASSWORD.sub("***", " ".join(error.format_message().split()))
    context = getattr(error, "ctx", None)
    if not isinstance(context, click.Context):
        return f"effactor: {text}"
    path = context.command_path
    text = f"{text[:1].lower()}{text[1:]}".rstrip(".")
    return f"{path}: {text} (see {path} --help)"
