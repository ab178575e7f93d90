"""The settings of librdkafka that effactor must choose itself, and so refuses in `config=`.

Each other setting of the user replaces our default, in every client. `group.id` is refused only
where it would be replaced: see `Connection.group`. These are all settings, with their aliases:
https://github.com/confluentinc/librdkafka/blob/master/CONFIGURATION.md
confluent-kafka adds `default.topic.config` and `on_delivery`.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple


class InternalSetting(NamedTuple):
    """Why a setting is refused, and its *harmless* values, which ask for what we do anyway."""

    reason: str
    harmless: tuple[str, ...] = ()


_OFF: Final = ("false", "0")
_ON: Final = ("true", "1")
_OFFSETS: Final = "effactor commits an offset when its record has been handled"
_REBALANCE: Final = "effactor needs eager rebalances that give equal partitions to one process"
_TIMEOUT: Final = "it follows from KafkaBroker(..., session_timeout=)"
_REPORTS: Final = "effactor takes each delivery report, and `publish` raises its error"

INTERNAL_SETTINGS: Final = {
    "allow.auto.create.topics": InternalSetting("KafkaBroker(..., creates=) decides that", _OFF),
    "auto.commit.enable": InternalSetting(_OFFSETS, _OFF),
    "auto.offset.reset": InternalSetting(
        'KafkaBroker(..., start="now") or start="earliest" says where a new group begins',
        ("earliest", "smallest", "beginning"),
    ),
    "default.topic.config": InternalSetting("its settings belong directly in config"),
    "delivery.report.only.error": InternalSetting(_REPORTS, _OFF),
    "delivery.timeout.ms": InternalSetting(_TIMEOUT),
    "enable.auto.commit": InternalSetting(_OFFSETS, _OFF),
    "enable.auto.offset.store": InternalSetting(_OFFSETS, _ON),
    "enable.idempotence": InternalSetting("a retry could repeat or reorder records", _ON),
    "enable.partition.eof": InternalSetting("only some of effactor's consumers need it"),
    "error_cb": InternalSetting("effactor raises these errors, or logs them on 'effactor.kafka'"),
    "group.protocol": InternalSetting(_REBALANCE, ("classic",)),
    "isolation.level": InternalSetting("aborted events would be counted", ("read_committed",)),
    "message.timeout.ms": InternalSetting(_TIMEOUT),
    "metadata.recovery.strategy": InternalSetting("it can make a transaction hang", ("none",)),
    "on_delivery": InternalSetting(_REPORTS),
    "partition.assignment.strategy": InternalSetting(_REBALANCE, ("range,roundrobin",)),
    "transaction.timeout.ms": InternalSetting(_TIMEOUT),
    "transactional.id": InternalSetting("each producer gets its own, which begins with its group"),
}


def refuse_internal_settings(config: Mapping[str, object], start: str | None) -> None:
    """Raise if *config* has a setting that we could not obey."""
    for name, value in config.items():
        # librdkafka also accepts the settings of topics with this prefix.
        plain_name = name.removeprefix("topic.")
        setting = INTERNAL_SETTINGS.get(plain_name)
        if setting is None:
            continue
        contradicts_start = plain_name == "auto.offset.reset" and start == "now"
        if contradicts_start or str(value).lower() not in setting.harmless:
            raise ValueError(
                f"KafkaBroker: config cannot change {name}, because {setting.reason}; leave it out"
            )
