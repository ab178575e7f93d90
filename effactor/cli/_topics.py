"""`effactor topics`: show the state of topics on a Redis server."""

from __future__ import annotations

import asyncio

import click

import effactor.cli._console as console
from effactor.cli._exit_status import FINE
from effactor.cli._wrong_input import WrongInput
from effactor_interpreters.brokers.redis.broker import RedisBroker
from effactor_interpreters.brokers.redis.lag import Lag, lag


@click.group
def topics() -> None:
    """Show the state of topics on a Redis server."""


@topics.command("lag")
@click.argument("topic", required=False)
@click.option(
    "--broker",
    envvar="EFFACTOR_BROKER",
    show_envvar=True,
    metavar="URL",
    default="redis://localhost",
    show_default=True,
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
        what = "there is no consumer group" + (f" of {topic}" if topic else "")
        console.text(what)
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
    broker = RedisBroker(server)
    try:
        return await lag(broker.session)
    finally:
        await broker.session.close()
