"""`effactor topics` and `effactor worker`: show topics and their dead letters, and run an app."""

from __future__ import annotations

import asyncio
import json
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

import click

import effactor.cli._console as console
from effactor._quoting import one_line
from effactor.cli._console import FINE, WrongInput, document, level_option, progress
from effactor.cli._targets import load, load_module
from effactor.stream_agents._app import App

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.topics._broker import Broker, StoredDeadLetter

_URL: Final[dict[str, Any]] = {"envvar": "EFFACTOR_BROKER", "show_envvar": True, "metavar": "URL"}
SERVER: Final = (
    click.Option(["--broker"], default="redis://localhost", help="Redis or Kafka.", **_URL),
    click.Option(["--prefix"], default="effactor:", help="As in `RedisBroker(prefix=)`."),
)
_CHOICE: Final = (
    click.Argument(["names"], metavar="[TOPIC|ID]...", nargs=-1),
    click.Option(["--group"], metavar="NAME", help="Only those of this consumer group."),
    *SERVER,
    click.Option(["--json", "as_json"], is_flag=True, help="Print the dead letters as JSON."),
)
_ALL: Final = click.Option(["--all", "every"], is_flag=True, help="Those of all topics.")


@click.group
def topics() -> None:
    """Show the state of topics on Redis or Kafka."""


@topics.group("dead-letters", no_args_is_help=False)
def dead_letters() -> None:
    """List, send again and drop the dead letters of groups and mailboxes.

    TOPIC is the name of a topic or of a `RedisMailbox`, and ID the id of one message. Without them,
    all dead letters are meant. The commands do not import your code. Times are in UTC.
    """


@dead_letters.command("list", params=[*_CHOICE])
def list_letters(**choice: Any) -> None:
    """List dead letters, the oldest first: time, id, group, key, reason and message."""
    _run("", **choice)


@dead_letters.command(params=[*_CHOICE, _ALL])
def resend(*, every: bool, **choice: Any) -> None:  # noqa: ARG001 - it is the default here
    """Send dead letters again, each to its own group, and list them.

    \b
    effactor topics dead-letters resend orders --group billing
    """  # noqa: D301 - \b is click's mark for lines to keep
    _run("resend", **choice)


@dead_letters.command(params=[*_CHOICE, _ALL])
def drop(*, every: bool, **choice: Any) -> None:
    """Delete dead letters, and list them. To delete all, write --all."""
    if not (every or choice["names"] or choice["group"]):
        raise WrongInput("name a topic or an id, or write --all to drop all dead letters")
    _run("drop", **choice)


def ask_server(request: Callable[[Broker], Awaitable[Any]], broker: str, prefix: str) -> Any:
    """Make a request of the server that the options `SERVER` name."""
    # Here, because a worker may have another broker.
    from effactor.interpreters import KafkaBroker, RedisBroker

    async def ask(server: Broker) -> Any:
        try:
            return await request(server)
        finally:
            await server.finish()

    try:
        is_kafka = broker.startswith("kafka://")
        return asyncio.run(
            ask(KafkaBroker(broker) if is_kafka else RedisBroker(broker, prefix=prefix))
        )
    except (OSError, ValueError, LookupError) as error:
        raise WrongInput(str(error)) from None


def _run(verb: str, names: Any, group: str | None, *, as_json: bool, **server: str) -> None:
    """Call a method of the broker with each chosen letter, and list those that are done."""
    rows, refused = list[Any](), list[LookupError]()

    async def apply(broker: Broker) -> None:
        await broker.start()
        for it in await broker.dead_letters(group=group):
            is_chosen = not names or it.topic in names or it.id in names
            try:
                if is_chosen and (not verb or await getattr(broker, verb)(it)):
                    rows.append(_row(it))
            except LookupError as error:  # the others are sent nevertheless
                refused.append(error)

    ask_server(apply, **server)
    line = "{time:.19}  {id}  {group}  key={key!r}  {reason}  {type} {message}"
    lines = [one_line(line.format(**row), 1_000) for row in rows] or ["no dead letters"]
    document(json.dumps(rows) if as_json else "\n".join(lines))
    if refused:
        raise WrongInput(one_line(f"{len(refused)} left: {refused[0]}", 1_000))


def _row(letter: StoredDeadLetter) -> dict[str, Any]:
    row = {name: getattr(letter, name) for name in ("id", "topic", "group", "key", "reason")}
    kind, text = letter.message.type_name, letter.message.data.decode(errors="backslashreplace")
    return row | {"time": letter.time.isoformat(), "type": kind, "message": text}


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
def worker(target: str) -> int:
    """Run the agents, tasks and timers of an app.

    APP is the name of an App in the module. It can be left out if the module has only one App.

    \b
    effactor worker examples.agent -l info

    Ctrl-C or SIGTERM starts a graceful shutdown: the agents finish their current events. A second
    signal stops the worker at once. If an agent ends for good, the worker stops with status 1.
    """  # noqa: D301 - \b is click's mark for lines to keep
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
        found = [load(target)]
    else:
        found = [each for each in vars(load_module(target)).values() if isinstance(each, App)]
    if len(found) != 1 or not isinstance(found[0], App):
        module = target.partition(":")[0]
        raise WrongInput(f"{target} must have exactly one App; name the App, such as {module}:app")
    return found[0]
