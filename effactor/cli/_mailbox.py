"""`effactor mailbox`: list, resend and drop the dead letters of a `RedisMailbox`."""

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final, Literal

import click

from effactor._internal.quoting import quoted
from effactor.cli._console import WrongInput, print_dead_letters

if TYPE_CHECKING:
    from effactor_interpreters.redis.connection import Connection
    from effactor_interpreters.redis.server import Entry

_Action = Literal["list", "resend", "drop"]

_PARAMETERS: Final = (
    click.Argument(["key"]),
    click.Argument(["ids"], metavar="[ID]...", nargs=-1),
    click.Option(
        ["--redis"],
        default="redis://localhost",
        help="The server.",
        envvar="REDIS_URL",
        show_envvar=True,
        metavar="URL",
    ),
    click.Option(["--json", "as_json"], is_flag=True, help="Print the dead letters as JSON."),
)


@click.group
def mailbox() -> None:
    """List and resend the dead letters of a Redis mailbox."""


@mailbox.group("dead-letters", no_args_is_help=False)
def dead_letters() -> None:
    """List, send again and drop the dead letters of a mailbox.

    KEY is the key of the `RedisMailbox`, and ID the id of one message. Without an id, a command
    applies to all dead letters. The commands do not import your code. Times are in UTC.
    """


@dead_letters.command("list", params=[*_PARAMETERS])
def list_dead_letters(**options: Any) -> None:
    """List dead letters, the oldest first: time, id, reason and message."""
    _process("list", **options)


@dead_letters.command(params=[*_PARAMETERS])
def resend(**options: Any) -> None:
    """Move dead letters to the end of their mailbox, and list them."""
    _process("resend", **options)


@dead_letters.command(params=[*_PARAMETERS])
@click.option("--all", "every", is_flag=True, help="All dead letters of the mailbox.")
def drop(*, every: bool, **options: Any) -> None:
    """Delete dead letters, and list them. To delete all, write --all."""
    if not (every or options["ids"]):
        raise WrongInput("name an id, or write --all to drop all dead letters of the mailbox")
    _process("drop", **options)


def _process(action: _Action, key: str, ids: tuple[str, ...], redis: str, *, as_json: bool) -> None:
    import asyncio

    from effactor.errors import ServerFull
    from effactor_interpreters.redis.connection import Connection, settings_of

    if "/" in key:  # do not show the key in the error: it may be a URL with a password
        raise WrongInput("KEY must not contain '/': write the key alone, and --redis URL")
    try:
        connection = Connection(settings_of("--redis", redis))
        entries = asyncio.run(_apply(action, connection, key, ids))
    except (OSError, ValueError, ServerFull) as error:
        raise WrongInput(str(error)) from None
    template = "{time:.19}  {id}  {reason}  {type} {message}"
    print_dead_letters([_row(entry) for entry in entries], template, as_json=as_json)


async def _apply(
    action: _Action, connection: Connection, key: str, ids: tuple[str, ...]
) -> list[Entry]:
    """Apply *action* to the dead letters in *ids* (or to all if it is empty), and return them."""
    from effactor_interpreters.redis.dead_letters import DeadLetters

    stored = DeadLetters(connection, key)
    try:
        chosen = [entry for entry in await stored.read() if not ids or entry.message_id in ids]
        found = {entry.message_id for entry in chosen}
        for wanted in ids:
            if wanted not in found:
                raise WrongInput(
                    f"the mailbox {quoted(key)} has no dead letter {quoted(wanted)}; nothing was "
                    "changed, and list shows the ids"
                )
        for entry in chosen:
            if action == "resend":
                await stored.resend(entry)
            elif action == "drop":
                await stored.drop(entry)
    finally:
        await connection.close()
    return chosen


def _row(entry: Entry) -> dict[str, str]:
    milliseconds, _, _ = entry.position.partition(b"-")
    return {
        "id": entry.message_id,
        "time": datetime.fromtimestamp(int(milliseconds) / 1000, UTC).isoformat(),
        "reason": entry.text(b"reason"),
        "type": entry.text(b"type"),
        "message": entry.text(b"data"),
    }
