"""`manage.py effactor`: the subcommands of `effactor`, with the project's settings."""

import asyncio
import copy
from typing import Any, Final

import click
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import connections
from django.db.migrations.executor import MigrationExecutor

from effactor._internal.quoting import quoted
from effactor.cli import _console as console
from effactor.cli import _runs, _ui
from effactor.cli._ages import seconds_in
from effactor.cli._console import WrongInput
from effactor.cli._run_changes import print_pruned, refuse_living_workers
from effactor.cli._run_databases import StoredRuns, run_on_database
from effactor.cli._workflow_calls import workflow_named
from effactor.django import _deployments, _project
from effactor.django._atomic import commit_records
from effactor.django._internals import default_connection
from effactor.django._worker import check_pooled_connections, work
from effactor.errors import StoreFailed
from effactor_interpreters.durable.pruning import Pruned
from effactor_interpreters.durable.transactions.pruning import prune_records
from effactor_interpreters.runtime.system.actor_system import ActorSystem

# The parameters of the `effactor` commands that `manage.py effactor` does not offer. Their values
# are known from the project's settings, or a Django worker does not support them.
_KNOWN_PARAMETERS: Final = frozenset(
    {"database", "code", "store", "renames", "shared", "actors", "handlers", "codec"}
)
_NOT_MIGRATED: Final = 'the tables of effactor are missing; run "manage.py migrate" first'
# Help texts for the commands whose usual help mentions one of those parameters.
_HELP: Final = {
    _runs.signal: _runs.signal_help("manage.py effactor runs signal"),
    _runs.resume: _runs.resume_help("manage.py effactor runs resume"),
    _runs.check: _runs.check_help(),
    _ui.ui: _ui.SUMMARY,
}


@click.group(no_args_is_help=False, context_settings={"help_option_names": ["-h", "--help"]})
def command() -> None:
    """Run, show and repair the durable workflows of this project."""


@command.command()
@click.option(
    "--threads",
    type=click.IntRange(1),
    help="How many blocking steps may run concurrently, each with a connection. By default 20, or "
    "the size of Django's pool.",
)
@click.option("--only", metavar="NAME", multiple=True, help="Run only this workflow. Repeatable.")
@click.option(
    "--except",
    "excluded",
    metavar="NAME",
    multiple=True,
    help="Leave this workflow to other workers. Repeatable.",
)
@console.level_option
def worker(threads: int | None, only: tuple[str, ...], excluded: tuple[str, ...]) -> None:
    """Run the workflows until SIGTERM or Ctrl-C.

    On Postgres, start as many workers as you need. They share the runs, and take over from a
    worker that has died. With --only or --except, the runs of the other workflows wait for another
    worker.
    """
    chosen = _chosen_workflows(only, excluded)
    _check_migrated()
    check_pooled_connections()
    connections.close_all()  # this thread no longer needs its connections

    async def serve(system: ActorSystem) -> None:
        names = ", ".join(function.__name__ for function in chosen or _project.workflows())
        console.error(f"effactor: the worker runs {names}; press Ctrl-C to stop it")
        await system.serve()

    try:
        asyncio.run(work(serve, threads, chosen))
    except (StoreFailed, ValueError) as error:  # the worker could not start
        raise WrongInput(str(error)) from None


def _chosen_workflows(only: tuple[str, ...], excluded: tuple[str, ...]) -> list[Any] | None:
    """Return the workflows selected by `--only` or `--except`; None if neither was given."""
    if not only and not excluded:
        return None
    if only and excluded:
        raise WrongInput("pass either --only or --except, and not both")
    option = "--only" if only else "--except"
    for value in only or excluded:
        names = value.replace(",", " ").split()
        if len(names) > 1:
            repeated = " ".join(f"{option} {name}" for name in names)
            raise WrongInput(f"{option} takes one name; repeat the option, as in {repeated}")
    workflows = _project.workflows()
    named = [workflow_named(option, name, workflows) for name in only or excluded]
    if not _project.is_on_postgres():
        raise WrongInput(
            f"{option} needs Postgres, because one worker runs all workflows on SQLite; "
            "leave it out"
        )
    if only:
        return list(dict.fromkeys(named))
    others = [each for each in workflows if each not in named]
    if not others:
        raise WrongInput("--except names all workflows; leave at least one for this worker")
    return others


def _check_migrated() -> None:
    """Raise unless `migrate` has created the tables, and they are this deployment's."""
    executor = MigrationExecutor(default_connection())
    if executor.migration_plan(executor.loader.graph.leaf_nodes("effactor")):
        raise WrongInput(_NOT_MIGRATED)
    try:
        _deployments.check_once()
    except ImproperlyConfigured as error:
        raise WrongInput(str(error)) from None


def _for_project(original: click.Command) -> click.Command:
    """Copy an `effactor` command, removing the parameters that Django's settings supply."""
    names = {parameter.name for parameter in original.params}
    callback = original.callback
    assert callback is not None

    def with_settings(**given: object) -> object:
        known: dict[str, object] = {"database": _migrated_address()}
        if "store" in names:
            known["store"] = None
        if given.get("start") is not None:
            known["workflows"] = _project.workflows()
        if "code" in names:
            _project.workflows()  # raises a helpful error if the setting is wrong
            known["code"] = tuple(getattr(settings, _project.SETTING))
            known["known_renames"] = _project.renames()
        return callback(**given, **known)

    adapted = copy.copy(original)
    adapted.params = [each for each in original.params if each.name not in _KNOWN_PARAMETERS]
    adapted.callback = with_settings
    adapted.help = _HELP.get(original, original.help)
    return adapted


def _migrated_address() -> str:
    _check_migrated()
    return _project.address_of_runs()


@command.group(no_args_is_help=False)
def runs() -> None:
    """Show, signal, repair, end and prune runs. Times are in UTC."""


for _subcommand in _runs.runs.commands.values():
    runs.add_command(_for_project(_subcommand))
command.add_command(runs.commands["check"])
command.add_command(_for_project(_ui.ui))


@runs.command(params=[console.JSON_OPTION, _runs.AGE_OPTION])
def prune(age: str, *, as_json: bool) -> None:
    """Delete old runs that have ended, and the old records of @atomic steps.

    AGE is a number of seconds, or has the units s, m (minutes), h, d and w, as in 1h30m, or their
    words, as in "30 days". The id of a deleted run can be used again, and then has its effects
    again.
    """
    seconds = seconds_in(age)

    async def prune_both(stored: StoredRuns) -> tuple[int, Pruned]:
        records = await prune_records(stored.engine, commit_records, seconds)
        return records, await stored.durable._prune(seconds)

    records, pruned = run_on_database(_migrated_address(), prune_both)
    print_pruned(pruned, records=records, as_json=as_json)


@runs.command(params=[console.JSON_OPTION])
def adopt(*, as_json: bool) -> None:
    """Make this deployment the owner of the runs in its Postgres database.

    Use it if the deployment has moved to another schema, or if several deployments share the
    database and none is the owner. All other deployments are then refused. The command takes the
    runs from another owner only while no worker is alive.
    """
    if not _project.is_on_postgres():
        raise WrongInput("only deployments on Postgres can share runs, so there is nothing to do")
    deployments = _deployments.read()
    if not deployments.has_owners_table:
        raise WrongInput(_NOT_MIGRATED)
    if deployments.migrated and deployments.own not in deployments.migrated:
        # The runs would continue without the rows that their `@atomic` steps have written.
        raise WrongInput(
            f"the schema {quoted(deployments.own)} has no tables of this project, but "
            f"{quoted(deployments.migrated[0])} has; if the deployment has moved, move its tables "
            "first, and otherwise give it its own database"
        )
    if deployments.owner not in {None, deployments.own}:
        run_on_database(_project.address_of_runs(), refuse_living_workers)
    _deployments.set_owner(deployments.own)
    data = {"owner": deployments.own, "former_owner": deployments.owner}
    text = f"the runs belong to the deployment in the schema {quoted(deployments.own)}"
    console.print_result(data, text, as_json=as_json)
