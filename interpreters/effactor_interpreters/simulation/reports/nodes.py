"""Draw each node in one column, and the packets between nodes as arrows.

A *node* is an actor that has a socket. Its tasks, callbacks and threads have paths of their own in
the trace, which the analysis needs to find a race among them. Only the reports merge them.

Most events of a node only carry a packet from its socket to the code that handles it. Diagrams
leave those out, unless the report points to one of them.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING

from effactor.traces._record import TraceRecord
from effactor_interpreters.simulation.events.packets import News, Packet, PacketLabel, transfer_of
from effactor_interpreters.simulation.servers.requests import DatabaseRequest, RequestOutcome

if TYPE_CHECKING:
    from effactor_interpreters.simulation.reports.ticks import Heartbeat
    from effactor_interpreters.simulation.scenario.recording import RecordedChoices


def as_arrow(record: TraceRecord) -> TraceRecord:
    """Return a packet between two nodes as a tell, and any other record unchanged."""
    transfer = transfer_of(record.subject)
    if transfer is None:
        return record
    packet: Packet = record.subject
    label = PacketLabel(packet.label)
    if transfer.news is News.REFUSED and transfer.sender == transfer.receiver:
        return replace(record, subject=label)  # no node has ever had the address
    return replace(
        record, kind="tell", source=transfer.sender, target=transfer.receiver, subject=label
    )


def routine_records(run: RecordedChoices, heartbeats: Sequence[Heartbeat]) -> frozenset[int]:
    """Return the numbers of the records that a diagram of nodes leaves out."""
    if not run.nodes:
        return frozenset()
    records = run.trace.records
    routine = {record.step for record in records if _is_routine(record, run)}
    routine.update(_used_connections([each for each in records if each.step not in routine]))
    for heartbeat in heartbeats:
        if heartbeat.owner in run.nodes:
            silent = (tick for tick in heartbeat.ticks if not any(map(_reaches_others, tick)))
            routine.update(tick[0].step for tick in silent)
    return frozenset(routine)


def _is_routine(record: TraceRecord, run: RecordedChoices) -> bool:
    if transfer := transfer_of(record.subject):
        return transfer.is_routine
    if record.kind == "io":
        return not isinstance(record.subject, DatabaseRequest | RequestOutcome)
    if record.kind in {"start", "started"}:
        return record.source in run.nodes or record.target in run.nodes
    return record.kind == "wake"


def _used_connections(records: Sequence[TraceRecord]) -> Iterator[int]:
    """Yield the number of each new connection that its first data follows directly."""
    for record, following in pairwise(records):
        opening = transfer_of(record.subject)
        data = transfer_of(following.subject)
        if opening is None or data is None:
            continue
        is_same_way = (opening.sender, opening.receiver) == (data.sender, data.receiver)
        if is_same_way and opening.news is News.CONNECTION and data.news is News.DATA:
            yield record.step


def _reaches_others(record: TraceRecord) -> bool:
    is_message = record.kind in {"ask", "tell", "failure"}
    return is_message or transfer_of(record.subject) is not None
