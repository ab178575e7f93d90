"""`FailureFacts`: what is known about a failure, from which all reports are written."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from effactor.traces._record import TraceRecord
from effactor.traces._trace import Trace
from effactor_interpreters.simulation.choices.servers import NO_SERVERS

if TYPE_CHECKING:
    from effactor_interpreters.simulation.choices.servers import RealServers


@dataclass(frozen=True, slots=True)
class FailureFacts:
    """The fields of `Failure`, which describes them, and adds the methods that write reports."""

    error: BaseException
    token: str
    deviations: tuple[str, ...]
    trace: Trace
    scenario: str = ""
    schedule: int = 0
    schedules: int = 0
    strategy: str = ""
    seed: int = 0
    steps: tuple[int, ...] = ()
    relevant: tuple[int, ...] = ()
    passing: tuple[str, ...] = ()
    faults: tuple[str, ...] = ()
    fault_steps: tuple[int, ...] = ()
    conditions: tuple[str, ...] = ()
    reruns: int = 0
    conflict: str = ""
    died: tuple[str, ...] = ()
    late: tuple[TraceRecord, ...] = ()
    passing_token: str = ""
    program: Any = field(default=None, repr=False, compare=False)
    dead_letters: tuple[TraceRecord, ...] = ()
    clients: dict[str, str] = field(default_factory=dict[str, str])
    runs_in_asyncio_order: int = 0
    is_cut_short: bool = False
    cause_steps: tuple[int, ...] = ()
    servers: RealServers = field(default=NO_SERVERS, repr=False, compare=False)
    race: str = ""
    command: str = ""
