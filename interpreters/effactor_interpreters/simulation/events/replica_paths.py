"""`ReplicaPath`: the path of an actor or program, which also knows its replica.

All replicas use the same paths. Tokens, faults and the public `source` and `target` of a trace
refer to those paths, so the replica is only an annotation: a `ReplicaPath` equals its plain path.
Reports add the replica's name, as in "wallet/ada on b", if the run has several replicas.
"""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, final

from effactor._internal.annotated_text import AnnotatedText, plain_text
from effactor.traces._record import TraceRecord, on_replica
from effactor_interpreters.runtime.state.parts import Part

if TYPE_CHECKING:
    from effactor_interpreters.runtime.state.system import System


@dataclass(eq=False)
class ReplicaLabel(Part):
    """Marks a system as a replica.

    Attributes:
        name: The name of the replica, which is unique within the run.
        is_shown: Whether the run has another replica, so that reports must tell them apart.
    """

    name: str
    system_name: str
    is_shown: bool = False


@final
class ReplicaPath(AnnotatedText):
    """The path of an actor or program that runs on `replica`."""

    __slots__ = ("replica",)

    replica: ReplicaLabel

    @property
    def full_path(self) -> str:
        return f"/{self.replica.system_name}{self}"


def path_in(system: System, path: str) -> str:
    """Return *path* as a `ReplicaPath` if *system* is a replica, and otherwise unchanged."""
    label = system.parts.find(ReplicaLabel)
    if label is None:
        return path
    annotated = ReplicaPath(path)
    annotated.replica = label
    return annotated


def shown_replica(path: str) -> str:
    """Return the name of the replica that reports show for *path*, or ""."""
    return path.replica.name if isinstance(path, ReplicaPath) and path.replica.is_shown else ""


def unique_path(path: str) -> str:
    """Return a dictionary key for *path* that differs between the copies on two replicas."""
    return on_replica(path, path.replica.name) if isinstance(path, ReplicaPath) else path


def with_plain_paths(record: TraceRecord) -> TraceRecord:
    """Move the replicas from the paths of *record* into its fields, for a public trace."""
    if not isinstance(record.source, ReplicaPath) and not isinstance(record.target, ReplicaPath):
        return record
    return replace(
        record,
        source=plain_text(record.source),
        target=plain_text(record.target),
        _source_replica=shown_replica(record.source),
        _target_replica=shown_replica(record.target),
    )
