"""`effactor topics dead-letters`: list, send again and drop what groups have given up."""

from __future__ import annotations

import asyncio
import json
from typing import TYPE_CHECKING, Any, Final

import click

from effactor._quoting import one_line
from effactor.cli._console import WrongInput, document

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from effactor.topics._broker import Broker, StoredLetter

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


@click.group("dead-letters", no_args_is_help=False)
def dead_letters() -> None:
    """List, send again and drop the messages that groups and mailboxes have given up.

    TOPIC is the name of a topic or of a `RedisMailbox`, and ID the id of one message. Without them,
    all dead letters are meant. The commands do not import your code. Times are in UTC.
    """


@dead_letters.command("list", params=[*_CHOICE])
def list_letters(**choice: Any) -> None:
    """List dead letters, the oldest first: time, id, group, key, reason and message."""
    _run("", **choice)


@dead_letters.command(params=[*_CHOICE, _ALL])
def resend(*, every: bool, **choice: Any) -> None:  # noqa: ARG001 - it is the default here
    """Send dead letters again, each to the group that gave it up, and list them.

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


def _row(letter: StoredLetter) -> dict[str, Any]:
    row = {name: getattr(letter, name) for name in ("id", "topic", "group", "key", "reason")}
    kind, text = letter.message.type_name, letter.message.data.decode(errors="backslashreplace")
    return row | {"time": letter.time.isoformat(), "type": kind, "message": text}
