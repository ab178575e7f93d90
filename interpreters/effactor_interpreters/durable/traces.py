"""The trace of a run, and its links to signals, to a parent, and to the run before an `Again`.

A trace is stored as its headers: in the call of a run, or else in the `detail` of its start event;
and in the `detail` of each signal. One more header, `_LINKS`, has those of the spans to which the
next span is linked. So links reach other processes wherever a trace does.

Invariants:

* A run has one span `start`, which ends at once, so that no crash loses the parent of its steps.
* A step is linked to the signals that its program has received before it, and not to those of a
  concurrent branch. A later signal replaces one to which a step has been linked.
* A replay finds the same links, and makes no span.
* A trace that cannot be read is left out. It never makes a run stuck.
"""

from __future__ import annotations

import json
from collections import deque
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, TypeAlias, final

from effactor._internal.quoting import class_of
from effactor_interpreters.durable.events import to_json
from effactor_interpreters.durable.positions import comes_before
from effactor_interpreters.fibers.spans import CurrentSpan

if TYPE_CHECKING:
    from collections.abc import Generator

    from effactor_interpreters.durable.events import JournalEvent
    from effactor_interpreters.fibers.context_propagation import Carrier
    from effactor_interpreters.fibers.context_variables import Carried

TraceHeaders: TypeAlias = dict[str, str]

_LINKS: Final = "effactor-links"
_MAX_LINKS: Final = 10  # of one step; on Temporal they are in its payload
_MAX_SIGNALS: Final = 100  # that a run remembers


def _link_to(headers: TraceHeaders) -> str:
    """Encode what a link to the span of these headers needs; nothing if there is no span."""
    link = {name: value for name, value in headers.items() if name not in {_LINKS, "baggage"}}
    return to_json(link) if link else ""


def _decoded(text: str) -> TraceHeaders:
    try:
        headers: Any = json.loads(text)
    except (ValueError, RecursionError):
        return {}
    if class_of(headers) is not dict:
        return {}
    return {name: value for name, value in headers.items() if isinstance(value, str)}


def _with_links(headers: TraceHeaders, links: list[str]) -> TraceHeaders:
    return headers | {_LINKS: "\n".join(links)} if links else headers


def trace_of_child(step: TraceHeaders) -> TraceHeaders:
    """Return the trace of a run that a step starts: that of the step, and a link to it."""
    parent = _link_to(step)
    return _with_links(step, [parent, *step.get(_LINKS, "").splitlines()]) if parent else step


def continued_with_links(carrier: Carrier, headers: TraceHeaders) -> Carried:
    """Return the values that continue a trace. The next span gets the links of the headers."""
    values = carrier.continued(headers)
    tracer = carrier.tracer
    if tracer is not None and _LINKS in headers:
        links = [_decoded(link) for link in headers[_LINKS].splitlines()]
        contexts = [carrier.continued(link)[tracer.variable] for link in links]
        values[tracer.variable] = tracer.for_next_span(values[tracer.variable], links=contexts)
    return values


def trace_of_start(
    carrier: Carrier, program: str, run: str, parent: TraceHeaders | None = None
) -> TraceHeaders:
    """Make the span `start` of a run, as a child of *parent* or of the current span."""
    tracer = carrier.tracer
    if tracer is None:
        return {}
    context = None if parent is None else continued_with_links(carrier, parent)[tracer.variable]
    with CurrentSpan(tracer, f"start {program}", "PRODUCER", context, run=run):
        return carrier.headers()


@contextmanager
def span_of_signal(carrier: Carrier, name: str, run: str) -> Generator[str]:
    """Send a signal in a span; yield the link that is to be stored with it."""
    if carrier.tracer is None:
        yield ""
        return
    with CurrentSpan(carrier.tracer, f"signal {name}", "PRODUCER", run=run):
        yield _link_to(carrier.headers())


@dataclass(slots=True, eq=False)
class _ReceivedSignal:
    position: str  # of the wait
    link: str
    has_step: bool = False


@final
class RunTrace:
    """The trace of one run, from its start or its last `Again`."""

    def __init__(self, run: str, carrier: Carrier) -> None:
        self._run = run
        self._carrier = carrier
        self._headers: TraceHeaders = {}
        self._signals: deque[_ReceivedSignal] = deque(maxlen=_MAX_SIGNALS)

    def begin(self, start: JournalEvent, of_call: TraceHeaders) -> JournalEvent:
        """Find the trace at the start event; return that event as it is to be stored."""
        self._headers = _decoded(start.detail) or of_call
        # Only the call of a child, of an `Again` or of a client without tracing lacks the span.
        has_span = bool(self._headers) and _LINKS not in self._headers
        if has_span or start.is_settled:
            return start
        self._headers = trace_of_start(self._carrier, start.key, self._run, of_call)
        return start._replace(detail=to_json(self._headers) if self._headers else "")

    def values(self) -> Carried:
        """Return the values with which the span `start` is the current one."""
        return self._carrier.continued(self._headers)

    def trace_id(self) -> str:
        """Return the id as tracing tools show it; nothing if the run has no trace."""
        tracer = self._carrier.tracer
        return "" if tracer is None else tracer.trace_id(self.values()[tracer.variable])

    def received(self, position: str, signal: JournalEvent) -> None:
        """Learn that the wait at a position has received a user's signal."""
        for earlier in list(self._signals):
            if earlier.has_step and comes_before(earlier.position, position):
                self._signals.remove(earlier)
        link = _link_to(_decoded(signal.detail))
        if link:
            self._signals.append(_ReceivedSignal(position, link))

    def of_step(self, position: str) -> TraceHeaders:
        """Return the trace of the step that begins now at a position, with its links."""
        causes = [signal for signal in self._signals if comes_before(signal.position, position)]
        for signal in causes:
            signal.has_step = True
        links = [signal.link for signal in causes[-_MAX_LINKS:]]
        return _with_links(self._carrier.headers(), links)

    def of_again(self) -> TraceHeaders:
        """Return the trace of the call after an `Again`: a new one, with links to this one."""
        links = [signal.link for signal in self._signals if not signal.has_step]
        own = _link_to(self._headers)
        return _with_links({}, [own, *links[-_MAX_LINKS:]]) if own else {}
