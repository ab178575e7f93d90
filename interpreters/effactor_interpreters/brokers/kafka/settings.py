"""`KafkaSettings`: the arguments of a `KafkaBroker`, and the file that can hold its `config`."""

import os
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from effactor._internal.quoting import quoted

REPLICATION_FACTOR: Final = "replication.factor"
"""The `topic_config` key for a topic's number of replicas.

Kafka does not accept this key as a topic setting, so we pass its value as a separate argument when
we create the topic.
"""

_SERVER: Final = re.compile(r"([\w.-]+|\[[\w:.%]+\])(:\d{1,5})?")
_PROPERTY: Final = re.compile(r"(?P<name>[a-z][a-z0-9._]*)\s*=\s*(?P<value>.*)")


@dataclass(frozen=True, repr=False)  # no repr, because `config` may contain a password
class KafkaSettings:
    """The validated arguments of a `KafkaBroker`."""

    servers: str
    start: str | None
    session_timeout: float
    creates: bool
    # Librdkafka settings, whose values may be strings, numbers or callbacks.
    config: Mapping[str, Any]
    topic_config: Mapping[str, str]

    @property
    def request_timeout(self) -> float:
        """Seconds that one request may take."""
        return min(self.session_timeout, 8)

    @property
    def refresh_interval(self) -> float:
        """Seconds between refreshes of the topic metadata."""
        return self.request_timeout / 4

    @property
    def abort_timeout(self) -> float:
        """Seconds to wait for Kafka to abort the transaction of a dead producer.

        This includes a margin, because servers check for expired transactions only every 10 s.
        """
        return 3 * self.session_timeout + 15


# Errors about `servers` and `config` must not quote the value, which may contain a password.


def checked_servers(servers: object) -> str:
    """Validate *servers*, and return them in the format of `bootstrap.servers`."""
    if not isinstance(servers, str):
        raise TypeError(f"KafkaBroker: servers must be a string, got {type(servers).__name__}")
    hosts = [host.strip(" /") for host in re.split("[,;]", servers.replace("kafka://", ""))]
    if not all(map(_SERVER.fullmatch, hosts)):
        raise ValueError(
            "KafkaBroker: servers must be host:port, or several with commas between them; a user "
            "and a password belong in config=, or in the file that EFFACTOR_KAFKA_CONFIG names"
        )
    return ",".join(hosts)


def check_same_servers(settings: KafkaSettings) -> None:
    """Raise if `config` names other servers. The file of a hosted service names its own."""
    ours = _with_ports(settings.servers)
    for name in "bootstrap.servers", "metadata.broker.list":
        if _with_ports(str(settings.config.get(name, settings.servers))) != ours:
            raise ValueError(
                f"KafkaBroker: {name} in config names other servers than {settings.servers}; "
                "leave it out, or name the same ones"
            )


def _with_ports(servers: str) -> set[str]:
    hosts = [host.strip().rpartition("://")[2] for host in servers.split(",")]
    return {host if re.search(r":\d+$", host) else f"{host}:9092" for host in hosts}


def checked_config(config: Mapping[str, Any] | os.PathLike[str] | None) -> dict[str, Any]:
    """Return the settings of librdkafka, from a mapping or from a file."""
    if isinstance(config, os.PathLike):
        return _read_properties(Path(config))
    if not isinstance(config, Mapping | None):  # pyright: ignore[reportUnnecessaryIsInstance]
        got = type(config).__name__
        raise TypeError(f"KafkaBroker: config must be a dict, or the Path of a file, got {got}")
    return dict(config or {})


def _read_properties(file: Path) -> dict[str, Any]:
    try:
        text = file.read_text(encoding="utf-8-sig")
    except OSError as error:
        raise ValueError(
            f"KafkaBroker: cannot read the file for config=, --kafka-config or "
            f"EFFACTOR_KAFKA_CONFIG: {error.strerror}"
        ) from None
    except UnicodeError:
        raise ValueError(f"KafkaBroker: {file} must be text in UTF-8") from None
    properties: dict[str, Any] = {}
    for number, line in enumerate(map(str.strip, text.splitlines()), start=1):
        if found := _PROPERTY.fullmatch(line):
            properties[found["name"]] = found["value"]
        elif line and not line.startswith("#"):
            raise ValueError(
                f"KafkaBroker: line {number} of {file} must be a setting of librdkafka, such as "
                "security.protocol=SASL_SSL, or begin with #"
            )
    return properties


def checked_topic_config(topic_config: Mapping[str, str | int | float] | None) -> dict[str, str]:
    """Validate *topic_config*, and convert its values to strings."""
    where = "KafkaBroker: topic_config"
    if not isinstance(topic_config, Mapping | None):  # pyright: ignore[reportUnnecessaryIsInstance]
        raise TypeError(f"{where} must be a dict, got {quoted(topic_config)}")
    settings: dict[str, str] = {}
    for name, value in (topic_config or {}).items():
        if not isinstance(name, str) or not isinstance(value, str | int | float):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(
                f"{where} must map names to text or numbers, got {quoted(name)}: {quoted(value)}"
            )
        settings[name] = str(value)
    if "cleanup.policy" in settings:
        raise ValueError(
            f"{where} cannot set cleanup.policy, because tables need 'compact' and events must not "
            "have it; leave it out"
        )
    if not re.fullmatch(r"[1-9][0-9]{0,3}", settings.get(REPLICATION_FACTOR, "1")):
        got = quoted(settings[REPLICATION_FACTOR])
        raise ValueError(f"{where}: {REPLICATION_FACTOR} must be a whole number from 1, got {got}")
    return settings
