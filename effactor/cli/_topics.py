"""`effactor topics`: show and change the consumer groups and dead letters of a broker."""

from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal

import click

import effactor.cli._console as console
from effactor._internal.quoting import one_line
from effactor.cli._console import MAX_LINE_WIDTH, WrongInput, document, print_dead_letters

if TYPE_CHECKING:
    from effactor.topics._broker import Broker, StoredDeadLetter

_SERVER_OPTIONS: Final = (
    click.Option(
        ["--broker"],
        default="kafka://localhost:9092",
        help="The address of Kafka.",
        envvar="EFFACTOR_BROKER",
        show_envvar=True,
        metavar="URL",
    ),
    click.Option(
        ["--kafka-config"],
        type=click.Path(path_type=Path),
        help="A file with lines `name=value` for librdkafka: TLS and SASL.",
        envvar="EFFACTOR_KAFKA_CONFIG",
        show_envvar=True,
        metavar="FILE",
    ),
)
_DEAD_LETTER_PARAMETERS: Final = (
    click.Argument(["names"], metavar="[TOPIC|ID]...", nargs=-1),
    click.Option(["--group"], metavar="NAME", help="Only this consumer group's dead letters."),
    *_SERVER_OPTIONS,
    click.Option(["--json", "as_json"], is_flag=True, help="Print the dead letters as JSON."),
)
_ALL_OPTION: Final = click.Option(
    ["--all", "every"], is_flag=True, help="The dead letters of all topics."
)


@click.group
def topics() -> None:
    """Show the state of topics on Kafka."""


@topics.group("dead-letters", no_args_is_help=False)
def dead_letters() -> None:
    """List, send again and drop the dead letters of consumer groups.

    TOPIC is the name of a topic, and ID the id of one message. Without them, a command applies to
    all dead letters. The commands do not import your code. Times are in UTC.
    """


@dead_letters.command("list", params=[*_DEAD_LETTER_PARAMETERS])
def list_dead_letters(**options: Any) -> None:
    """List dead letters, the oldest first: time, id, group, key, reason and message."""
    _process_dead_letters("list", **options)


@dead_letters.command(params=[*_DEAD_LETTER_PARAMETERS, _ALL_OPTION])
def resend(*, every: bool, **options: Any) -> None:  # noqa: ARG001 - it is the default here
    """Send dead letters again, each to its own group, and list them.

    \b
    effactor topics dead-letters resend orders --group billing
    """  # noqa: D301 - \b is click's mark for lines to keep
    _process_dead_letters("resend", **options)


@dead_letters.command(params=[*_DEAD_LETTER_PARAMETERS, _ALL_OPTION])
def drop(*, every: bool, **options: Any) -> None:
    """Delete dead letters, and list them. To delete all, write --all."""
    if not (every or options["names"] or options["group"]):
        raise WrongInput("name a topic or an id, or write --all to drop all dead letters")
    _process_dead_letters("drop", **options)


def _ask_server[T](
    request: Callable[[Broker], Awaitable[T]], broker: str, kafka_config: Path | None
) -> T:
    """Run the async function *request* against the Kafka server at the address *broker*."""
    import asyncio

    from effactor import brokers
    from effactor.topics._broker import check_not_redis

    async def ask(server: Broker) -> T:
        try:
            return await request(server)
        finally:
            await server._backend.finish()

    try:
        check_not_redis("--broker", broker)
        return asyncio.run(ask(brokers.KafkaBroker(broker, config=kafka_config)))
    except (OSError, ValueError, LookupError) as error:
        raise WrongInput(str(error)) from None


def _process_dead_letters(
    action: Literal["list", "resend", "drop"],
    names: tuple[str, ...],
    group: str | None,
    *,
    as_json: bool,
    **server: Any,
) -> None:
    """Apply *action* to the selected dead letters, and print each one for which it succeeded."""
    processed: list[StoredDeadLetter] = []
    refusals: list[LookupError] = []

    async def process(broker: Broker) -> None:
        await broker.start()
        for dead_letter in await broker.dead_letters(group=group):
            if names and dead_letter.topic not in names and dead_letter.id not in names:
                continue
            try:
                if await apply_action(broker, dead_letter):
                    processed.append(dead_letter)
            except LookupError as error:  # report this later, and continue with the rest
                refusals.append(error)

    async def apply_action(broker: Broker, dead_letter: StoredDeadLetter) -> bool:
        match action:
            case "list":
                return True
            case "resend":
                return await broker.resend(dead_letter)
            case "drop":
                return await broker.drop(dead_letter)

    _ask_server(process, **server)
    template = "{time:.19}  {id}  {group}  key={key!r}  {reason}  {type} {message}"
    print_dead_letters([_row(each) for each in processed], template, as_json=as_json)
    if refusals:
        raise WrongInput(one_line(f"{len(refusals)} left: {refusals[0]}", MAX_LINE_WIDTH))


def _row(dead_letter: StoredDeadLetter) -> dict[str, object]:
    return {
        "id": dead_letter.id,
        "topic": dead_letter.topic,
        "group": dead_letter.group,
        "key": dead_letter.key,
        "reason": dead_letter.reason,
        "time": dead_letter.time.isoformat(),
        "type": dead_letter.message.type_name,
        "message": dead_letter.message.data.decode(errors="backslashreplace"),
    }


@topics.command("lag", params=[*_SERVER_OPTIONS])
@click.argument("topic", required=False)
def show_lag(topic: str | None, **server: Any) -> None:
    """Show the lag of consumer groups.

    The lag is the number of messages that a group has not handled yet. Without TOPIC, all topics
    are shown.
    """
    groups = _ask_server(lambda broker: broker.groups(topic), **server)
    rows = [
        (group.topic, group.name, partition, behind, group.members)
        for group in groups
        for partition, behind in enumerate(group.behind)
    ]
    _print_groups(topic, ("partition", "behind", "members"), rows)


@topics.command("groups", params=[*_SERVER_OPTIONS])
@click.argument("topic", required=False)
def show_groups(topic: str | None, **server: Any) -> None:
    """List the consumer groups of TOPIC, or of all topics.

    `behind` is the number of messages that a group has not handled yet.
    """
    groups = _ask_server(lambda broker: broker.groups(topic), **server)
    rows = [(group.topic, group.name, group.members, sum(group.behind)) for group in groups]
    _print_groups(topic, ("members", "behind"), rows)


@topics.command("remove-group", params=[*_SERVER_OPTIONS])
@click.argument("topic")
@click.argument("group")
def remove_group(topic: str, group: str, **server: Any) -> None:
    """Remove a consumer group that has no members, and delete the messages that only it needs."""
    _ask_server(lambda broker: broker.remove_group(topic, group), **server)
    console.text(f"removed the group {group} of {topic}")


def _print_groups(
    topic: str | None, number_headings: tuple[str, ...], rows: Sequence[tuple[object, ...]]
) -> None:
    """Print a table whose rows have a topic, a group and some numbers.

    Names are never shortened, because users copy them into other commands.
    """
    if not rows:
        of_topic = f" of {topic}" if topic else ""
        document(f"there is no consumer group{of_topic}")
        return
    table = [["topic", "group", *number_headings]]
    table += [[str(cell) for cell in row] for row in rows]
    topic_width, group_width, *number_widths = (
        max(map(len, column)) for column in zip(*table, strict=True)
    )
    lines: list[str] = []
    for topic_name, group_name, *numbers in table:
        cells = [topic_name.ljust(topic_width), group_name.ljust(group_width)]
        cells += map(str.rjust, numbers, number_widths, strict=False)
        lines.append("  ".join(cells))
    document("\n".join(lines))
