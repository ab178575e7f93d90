"""Traces: the events of a run or dry run, in order."""

from effactor.traces._digest import digest
from effactor.traces._record import TraceRecord
from effactor.traces._trace import Trace

__all__ = ["Trace", "TraceRecord", "digest"]
