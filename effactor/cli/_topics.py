"""`effactor topics` and `effactor worker`: show the state of topics, and run an app."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import click

import effactor.cli._console as console
from effactor.cli._console import FINE, WrongInput, level_option, progress, show_log
from effactor.cli._dead_letters import dead_letters
from effactor.cli._targets import load, load_module
from effactor.stream_agents._app import App

if TYPE_CHECKING:
    from effactor_interpreters.brokers.redis.broker import Lag


@click.group
def topics() -> None:
    """Show the state of topics on a Redis server."""


topics.add_command(dead_letters)


@topics.command("lag")
@click.argument("topic", required=False)
@click.option(
    "--broker",
    envvar="EFFACTOR_BROKER",
    show_envvar=True,
    metavar="URL",
    default="redis://localhost",
    help="URL of the Redis server.",
)
def show_lag(topic: str | None, broker: str) -> int:
    """Show the lag of consumer groups.

    The lag is the number of messages that a group has not handled yet. Without TOPIC, all topics
    are shown.
    """
    try:
        found = asyncio.run(_lag(broker))
    except (OSError, ValueError) as error:
        raise WrongInput(str(error)) from None
    shown = [each for each in found if topic in {None, each.topic}]
    if not shown:
        console.text("there is no consumer group" + (f" of {topic}" if topic else ""))
        return FINE
    from rich.table import Table

    table = Table(box=None, pad_edge=False)
    for heading in ("topic", "group", "partition", "behind", "members"):
        table.add_column(heading, justify="left" if heading in {"topic", "group"} else "right")
    for each in shown:
        table.add_row(*map(str, each))
    console.output(table)
    return FINE


async def _lag(server: str) -> list[Lag]:
    # Here, because a worker may have another broker.
    from effactor_interpreters.brokers.redis.broker import RedisBroker, lag

    broker = RedisBroker(server)
    try:
        return await lag(broker.session)
    finally:
        await broker.session.close()


@click.command
@click.argument("target", metavar="MODULE[:APP]")
@level_option
def worker(target: str, level: str) -> int:
    """Run the agents, tasks and timers of an app.

    APP is the name of an App in the module. It can be left out if the module has only one App.

    \b
    effactor worker examples.agent -l info

    Ctrl-C or SIGTERM starts a graceful shutdown: the agents finish their current events. A second
    signal stops the worker at once.
    """  # noqa: D301 - \b is click's mark for lines to keep
    show_log(level)
    app = _app_of(target)
    with progress(f"{app.id}: events", None) as show:
        asyncio.run(app.serve(show))
    return FINE


def _app_of(target: str) -> App:
    """Return the app that the user named, or the only one of a module."""
    if ":" in target:
        found = [load(target).value]
    else:
        found = [each for each in vars(load_module(target)).values() if isinstance(each, App)]
    if len(found) != 1 or not isinstance(found[0], App):
        module = target.partition(":")[0]
        raise WrongInput(f"{target} must have exactly one App; name the App, such as {module}:app")
    return found[0]
