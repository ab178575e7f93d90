"""`effactor topics` and `effactor worker`: show the state of topics, and run an app."""

from __future__ import annotations

import asyncio
from datetime import timedelta
from typing import Any

import click

import effactor.cli._console as console
from effactor.cli._console import FINE, WrongInput, level_option, progress, show_log
from effactor.cli._dead_letters import SERVER, ask_server, dead_letters
from effactor.cli._targets import load, load_module
from effactor.stream_agents._app import App


@click.group
def topics() -> None:
    """Show the state of topics on Redis or Kafka."""


topics.add_command(dead_letters)


@topics.command("lag", params=[*SERVER])
@click.argument("topic", required=False)
def show_lag(topic: str | None, **server: str) -> None:
    """Show the lag of consumer groups.

    The lag is the number of messages that a group has not handled yet. Without TOPIC, all topics
    are shown.
    """
    rows = [
        (group.topic, group.name, *partition, group.members)
        for group in ask_server(lambda broker: broker.groups(topic), **server)
        for partition in enumerate(group.behind)
    ]
    _show(topic, ("partition", "behind", "members"), rows)


@topics.command("groups", params=[*SERVER])
@click.argument("topic", required=False)
def show_groups(topic: str | None, **server: str) -> None:
    """List the consumer groups of TOPIC, or of all topics.

    `behind` is the number of messages that a group has not handled yet, and `idle` the time since
    it has had a member.
    """
    rows = [
        (it.topic, it.name, it.members, sum(it.behind), timedelta(seconds=round(it.idle)))
        for it in ask_server(lambda broker: broker.groups(topic), **server)
    ]
    _show(topic, ("members", "behind", "idle"), rows)


@topics.command("remove-group", params=[*SERVER])
@click.argument("topic")
@click.argument("group")
def remove_group(topic: str, group: str, **server: str) -> None:
    """Remove a consumer group that has no members, and delete the messages that only it needs."""
    ask_server(lambda broker: broker.remove_group(topic, group), **server)
    console.text(f"removed the group {group} of {topic}")


def _show(topic: str | None, numbers: tuple[str, ...], rows: list[Any]) -> None:
    """Print a table. Names are never shortened, because other commands need them."""
    table = [("topic", "group", *numbers), *([*map(str, row)] for row in rows)]
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    line = "  ".join(map("{{:{}{}}}".format, "<<>>>", widths))
    none = "there is no consumer group" + (f" of {topic}" if topic else "")
    console.document("\n".join(line.format(*row) for row in table) if rows else none)


@click.command
@click.argument("target", metavar="MODULE[:APP]")
@level_option
def worker(target: str, level: str) -> int:
    """Run the agents, tasks and timers of an app.

    APP is the name of an App in the module. It can be left out if the module has only one App.

    \b
    effactor worker examples.agent -l info

    Ctrl-C or SIGTERM starts a graceful shutdown: the agents finish their current events. A second
    signal stops the worker at once. If an agent ends for good, the worker stops with status 1.
    """  # noqa: D301 - \b is click's mark for lines to keep
    show_log(level)
    app = _app_of(target)
    try:
        with progress(f"{app.id}: events", None) as show:
            asyncio.run(app.serve(show))
    except (ConnectionError, PermissionError) as error:  # of the broker, at the start
        console.error(f"effactor: {error}")
        return console.FOUND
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
