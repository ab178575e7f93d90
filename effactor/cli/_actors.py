"""`effactor actors`: the options and the help of the commands that show persistent actors."""

from typing import Any

import click

from effactor.cli._outbox import STORE_PARAMETERS


@click.group(no_args_is_help=False)
def actors() -> None:
    """List and show persistent actors.

    STORE is their SQLite file or `postgresql://` URL. KIND is the `persistent=` of a class. ID is
    the id of a virtual actor, or the path of a spawned actor without its first slash. The commands
    only read, import none of your code, and leave out hidden fields. Times are in UTC.
    """


@actors.command("list", params=[*STORE_PARAMETERS])
@click.argument("kind", required=False)
@click.option("--prefix", metavar="TEXT", default="", help="Only actors whose ids begin with TEXT.")
@click.option("--after", metavar="ID", default="", help="The last actor of the previous page.")
@click.option("--held", is_flag=True, help="Only actors that a process holds. Checks all of KIND.")
def list_actors(**options: Any) -> None:
    """List the kinds of actors, or the ids of one kind with their holders.

    A process holds an actor while it runs one of the actor's handlers. A page has 100 actors, in
    the order of their ids.
    """
    from effactor.cli import _actor_reports

    _actor_reports.list_actors(**options)


@actors.command(params=[*STORE_PARAMETERS])
@click.argument("kind")
@click.argument("actor_id", metavar="ID")
def show(**options: Any) -> None:
    """Show an actor's state, its holder, its timers, and the undelivered messages from and to it.

    A timer has the time at which it is due, and a message the time at which it was stored. Each has
    its id for `effactor outbox`, and the error of its last attempt. At most 100 of each list are
    shown, those with an error first. To find the messages to the actor, the command searches the
    whole outbox.

    \b
    effactor actors show shop.db cart ada
    """  # noqa: D301 - \b is click's mark for lines to keep
    from effactor.cli import _actor_reports

    _actor_reports.show(**options)
