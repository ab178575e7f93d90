"""Three nodes of Apache Kafka as a company runs them: with TLS, SASL and ACLs.

Each node is a broker and a controller. The default of the cluster is one replica, so a topic has
three only if whoever created it has asked for them.
"""

import re
import subprocess
from collections.abc import Generator, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

import confluent_kafka
import confluent_kafka.admin
from kafka_node import PASSWORD, USER, KafkaProcess, free_addresses
from waiting import block_until

kafka: Final[Any] = confluent_kafka
kafka_admin: Final[Any] = confluent_kafka.admin

NODES: Final = (1, 2, 3)
READER: Final = "reader"
"""A second user, for tests in which it matters that a user may write nothing at all."""

_GUIDE: Final = Path(__file__).parents[2] / "docs" / "messaging" / "kafka.md"
_SETTINGS: Final = {
    "listener.security.protocol.map": "PLAIN:PLAINTEXT,SASL:SASL_SSL,CONTROLLER:PLAINTEXT",
    "listener.name.sasl.plain.sasl.jaas.config": (
        "org.apache.kafka.common.security.plain.PlainLoginModule required "
        f'user_{USER}="{PASSWORD}" user_{READER}="{PASSWORD}";'
    ),
    "ssl.keystore.password": PASSWORD,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",  # who comes through the plain listener: nodes and tests
    "offsets.topic.num.partitions": 3,  # so that each node is a coordinator
    "offsets.topic.replication.factor": 3,
    "transaction.state.log.num.partitions": 3,
    "transaction.state.log.replication.factor": 3,
    "transaction.state.log.min.isr": 2,
    "leader.imbalance.check.interval.seconds": 5,  # a node that is back soon leads again
    "replica.fetch.backoff.ms": 100,  # a follower may ask before its leader knows a new topic
}


class Acl(NamedTuple):
    """A right, in the words of confluent-kafka's enumerations."""

    operation: str
    resource: str
    name: str
    pattern: str = "LITERAL"


def acls_of_the_guide(app: str, reads: Iterable[str], writes: Iterable[str]) -> list[Acl]:
    """Return the rights that the page lists for an app that *reads* and *writes* other topics."""
    names = {
        "prefix `shop-`": [f"{app}-"],
        "`shop`": [app],
        "any other topic that the app reads": list(reads),
        "any other topic that the app writes": list(writes),
    }
    table = _GUIDE.read_text(encoding="utf-8").split("| resource | name | operations |\n")[1]
    acls: list[Acl] = []
    for row in table.split("\n\n")[0].splitlines()[1:]:
        resource, which, operations = row.strip("| ").split(" | ")
        pattern = "PREFIXED" if which.startswith("prefix") else "LITERAL"
        for operation in operations.split(", "):
            acls += [
                Acl(_constant(operation), _constant(resource), name, pattern)
                for name in names[which]
            ]
    return acls


def _constant(words: str) -> str:
    """Turn `DescribeConfigs` into `DESCRIBE_CONFIGS`."""
    return re.sub(r" |(?<=[a-z])(?=[A-Z])", "_", words).upper()


class SecuredCluster:
    """The nodes, and what their operator does. Apps connect to `address` with `login()`."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._certificate = _make_certificate(folder)
        ports = iter(free_addresses(3 * len(NODES)))
        plain, secured, controllers = ({node: next(ports) for node in NODES} for _ in range(3))
        self.address: Final = ",".join(secured.values())
        self.superuser: Final = {"bootstrap.servers": ",".join(plain.values()), "log_level": 0}
        self._plain = plain

        def formatted(node: int) -> KafkaProcess:
            listeners = f"PLAIN://{plain[node]},SASL://{secured[node]}"
            own = {
                "node.id": node,
                "listeners": f"{listeners},CONTROLLER://{controllers[node]}",
                "controller.quorum.voters": ",".join(f"{n}@{controllers[n]}" for n in NODES),
                "ssl.keystore.location": folder / "keystore.p12",
            }
            (folder / str(node)).mkdir()
            return KafkaProcess(folder / str(node), _SETTINGS | own)

        with ThreadPoolExecutor() as threads:
            self.nodes: Final = dict(zip(NODES, threads.map(formatted, NODES), strict=True))

    def start(self) -> None:
        """Start the nodes that are down, and wait until all replicas are in sync."""
        down = [node for node in self.nodes.values() if not node.is_up]
        with ThreadPoolExecutor() as threads:  # no node is ready before a majority runs
            list(threads.map(KafkaProcess.start, down))
        if down:
            block_until(self._is_in_sync, "all replicas are in sync")

    def stop(self) -> None:
        """Kill all nodes."""
        for node in self.nodes.values():
            if node.is_up:
                node.stop()

    def login(self, user: str = USER) -> Path:
        """Return a file with the settings of a client."""
        file = self._folder / f"{user}.properties"
        lines = [
            "# As the operator hands it out.",
            "security.protocol=SASL_SSL",
            f"ssl.ca.location={self._certificate}",
            "sasl.mechanism=PLAIN",
            f"sasl.username={user}",
            f"sasl.password={PASSWORD}",
        ]
        file.write_text("\n".join(lines), encoding="utf-8")
        return file

    @contextmanager
    def admin(self, node: int | None = None) -> Generator[Any]:
        """Use an admin client with all rights, which begins at one node or at any that is up."""
        nodes = [node] if node else [number for number in NODES if self.nodes[number].is_up]
        servers = ",".join(self._plain[number] for number in nodes)
        with kafka_admin.AdminClient(self.superuser | {"bootstrap.servers": servers}) as client:
            yield client

    def partitions(self, node: int | None = None) -> dict[str, list[Any]]:
        """Return the partitions of each topic, with their `leader`, `replicas` and `isrs`."""
        with self.admin(node) as admin:
            topics = admin.list_topics(timeout=30).topics
        return {
            name: [topic.partitions[number] for number in sorted(topic.partitions)]
            for name, topic in topics.items()
        }

    def config_of(self, topic: str) -> dict[str, str]:
        """Return the settings of a topic."""
        with self.admin() as admin:
            (asked,) = admin.describe_configs([kafka_admin.ConfigResource("topic", topic)]).values()
            return {name: entry.value for name, entry in asked.result().items()}

    def create(self, partitions: Mapping[str, int], replicas: int = 3) -> None:
        """Create topics with these numbers of partitions."""
        config = {"min.insync.replicas": str(min(replicas, 2))}
        new = [kafka_admin.NewTopic(*it, replicas, config=config) for it in partitions.items()]
        with self.admin() as admin:
            for created in admin.create_topics(new).values():
                created.result()
        self._until_all_nodes_know(list(partitions))

    def allow(self, acls: Iterable[Acl], user: str = USER) -> None:
        """Give a user rights. Nodes learn of them before any topic that is created afterwards."""
        bindings = [
            kafka_admin.AclBinding(
                acl.resource, acl.name, acl.pattern, f"User:{user}", "*", acl.operation, "ALLOW"
            )
            for acl in acls
        ]
        with self.admin() as admin:
            for created in admin.create_acls(bindings).values():
                created.result()

    def denials(self) -> list[str]:
        """Return the requests that the nodes have denied since they were started."""
        logs = [node.log.read_text(encoding="utf-8") for node in self.nodes.values()]
        return [line for log in logs for line in log.splitlines() if " is Denied " in line]

    def _until_all_nodes_know(self, topics: list[str]) -> None:
        def are_known() -> bool:
            up = [number for number, node in self.nodes.items() if node.is_up]
            return all(self.partitions(node).keys() >= set(topics) for node in up)

        block_until(are_known, f"all nodes know {topics}")

    def _is_in_sync(self) -> bool:
        partitions = [each for topic in self.partitions().values() for each in topic]
        return all(len(each.isrs) == len(each.replicas) for each in partitions)


def _make_certificate(folder: Path) -> Path:
    """Make the nodes' key with Java's own tool, and return its self-signed certificate."""
    store = ["-keystore", str(folder / "keystore.p12"), "-storepass", PASSWORD, "-alias", "node"]
    subject = ["-keyalg", "EC", "-dname", "CN=effactor-tests", "-ext", "SAN=ip:127.0.0.1"]
    certificate = folder / "node.pem"
    for command in (["-genkeypair", *subject], ["-exportcert", "-rfc", "-file", str(certificate)]):
        subprocess.run(["keytool", *command, *store], check=True, capture_output=True)  # noqa: S607
    return certificate


@contextmanager
def new_secured_cluster(folder: Path) -> Generator[SecuredCluster]:
    """Use a new cluster."""
    with ExitStack() as stack:
        cluster = SecuredCluster(folder)
        stack.callback(cluster.stop)
        cluster.start()
        yield cluster
