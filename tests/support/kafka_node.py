"""One node of Apache Kafka on the loopback interface, from the jars that `make kafka` gets.

It needs only the standard library, because the demo and the benchmarks use it, too:

    python tests/support/kafka_node.py COMMAND...

runs a command with EFFACTOR_BROKER=kafka://HOST:PORT, and ends the node after it.
"""

import os
import signal
import socket
import subprocess
import sys
from collections.abc import Generator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from pathlib import Path
from tempfile import TemporaryDirectory
from time import monotonic, sleep
from typing import Final

JARS: Final = Path(__file__).parents[2] / ".venv" / "share" / "kafka"
PEERS: Final = JARS.with_name("peers") / "bin" / "python"
"""The Python that has other libraries for Kafka: see `make faust`."""

USER: Final = "tester"
PASSWORD: Final = "open-sesame"  # noqa: S105 - of a server that lives for one test run

_JAVA: Final = (
    *("java", "-cp", f"{JARS}/*", "-Xmx512m", "-XX:+UseSerialGC", "-XX:-UsePerfData"),
    "-XX:TieredStopAtLevel=1",  # the optimizing compiler costs more than it saves in a short life
    *("-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote"),  # a fifth of a start
    *("-Xms256m", "-Xmn160m"),  # so that a start needs few garbage collections
    "-Djava.net.preferIPv4Stack=true",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
    "-Dorg.slf4j.simpleLogger.log.kafka.server.KafkaRaftServer=info",  # says that it has started
    "-Dorg.slf4j.simpleLogger.log.kafka.authorizer.logger=info",  # says what it has denied
)
_SETTINGS: Final = {
    "process.roles": "broker,controller",
    "node.id": 1,
    "controller.listener.names": "CONTROLLER",
    "inter.broker.listener.name": "PLAIN",
    "listener.security.protocol.map": "PLAIN:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "listener.name.sasl.sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl.plain.sasl.jaas.config": (
        "org.apache.kafka.common.security.plain.PlainLoginModule required "
        f'user_{USER}="{PASSWORD}";'
    ),
    "auto.create.topics.enable": "false",  # as in most clusters; it would hide a missing creation
    "offsets.topic.num.partitions": 1,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.num.partitions": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 250,
    "group.initial.rebalance.delay.ms": 0,
    "group.min.session.timeout.ms": 500,
    "broker.heartbeat.interval.ms": 500,
    "broker.session.timeout.ms": 5000,  # a node that was killed is accepted again after this time
    # Events of the tests have timestamps of years ago, and the default retention would remove them.
    "log.retention.hours": 100 * 365 * 24,
    "log.cleaner.dedupe.buffer.size": 4 << 20,
    "log.cleaner.backoff.ms": 500,
    "log.index.size.max.bytes": 1 << 18,
}


class KafkaAddress:
    """Where a server listens. `address` is HOST:PORT, and `url` is that for EFFACTOR_BROKER."""

    def __init__(self, address: str) -> None:
        self.address: Final = address
        self.url: Final = f"kafka://{address}"


def free_addresses(count: int) -> list[str]:
    """Return HOST:PORT of so many different free ports."""
    with ExitStack() as stack:
        free = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [f"127.0.0.1:{held.getsockname()[1]}" for held in free]


class KafkaProcess:
    """A server with its data in a folder, and with *settings* besides those of all test servers."""

    def __init__(self, folder: Path, settings: Mapping[str, object]) -> None:
        if not any(JARS.glob("kafka_*.jar")):
            raise FileNotFoundError(f"Kafka's jars are not in {JARS}: run `make kafka`")
        self.log: Final = folder / "kafka.log"
        self.is_up = False
        # The classes in its folder are plugins. Java obeys the last `-cp`.
        self._java = [*_JAVA, "-cp", f"{JARS}/*{os.pathsep}{folder}"]
        self._file = folder / "kafka.properties"
        properties = {**_SETTINGS, "log.dirs": folder / "data", **settings}
        lines = [f"{name}={value}\n" for name, value in properties.items()]
        self._file.write_text("".join(lines), encoding="utf-8")
        formatting = ("kafka.tools.StorageTool", "format", "-t", "effactor-tests-cluster")
        subprocess.run(
            [*self._java, *formatting, "-c", self._file], check=True, stdout=subprocess.PIPE
        )

    def start(self) -> None:
        """Start it with the data that it had, and wait until it serves."""
        command = [*self._java, "kafka.Kafka", self._file]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True)
        # The pipe closes when this process ends, even by kill -9.
        self._guard = subprocess.Popen(
            ["/bin/sh", "-c", f"read _; kill -9 {self.process.pid}"],
            stdin=subprocess.PIPE,
            start_new_session=True,
        )
        self.is_up = True
        deadline = monotonic() + 120
        while True:
            output = self.log.read_text(encoding="utf-8")
            if "Kafka Server started" in output:
                return
            if self.process.poll() is not None or monotonic() > deadline:
                self.stop()
                raise RuntimeError(f"Kafka has not started:\n{output}")
            sleep(0.05)

    def stop(self) -> None:
        """Kill it."""
        self.is_up = False
        self.process.kill()
        self._guard.kill()
        self._guard.communicate()
        self.process.wait()

    def pause(self) -> None:
        """Let it keep its connections and answer nothing."""
        self.process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        """End the pause."""
        self.process.send_signal(signal.SIGCONT)


class KafkaNode(KafkaAddress, KafkaProcess):
    """A broker that is its own controller. At `sasl_address` it wants `USER` and `PASSWORD`."""

    def __init__(self, folder: Path, settings: Mapping[str, object] | None = None) -> None:
        plain, sasl, controller = free_addresses(3)
        self.sasl_address: Final = sasl
        addresses = {
            "listeners": f"PLAIN://{plain},SASL://{sasl},CONTROLLER://{controller}",
            "controller.quorum.voters": f"1@{controller}",
        }
        KafkaAddress.__init__(self, plain)
        KafkaProcess.__init__(self, folder, {**addresses, **(settings or {})})
        self.start()


@contextmanager
def new_kafka() -> Generator[KafkaAddress]:
    """Use a new node, with its data in a temporary folder."""
    with TemporaryDirectory(prefix="kafka") as folder:
        node = KafkaNode(Path(folder))
        try:
            yield node
        finally:
            node.stop()


def any_kafka() -> AbstractContextManager[KafkaAddress]:
    """Use the server that EFFACTOR_TEST_KAFKA names as HOST:PORT, or else a new node."""
    address = os.environ.get("EFFACTOR_TEST_KAFKA")
    return nullcontext(KafkaAddress(address)) if address else new_kafka()


if __name__ == "__main__":
    with new_kafka() as server:
        sys.exit(subprocess.call(sys.argv[1:], env={**os.environ, "EFFACTOR_BROKER": server.url}))
