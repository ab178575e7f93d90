"""Tracing for a run, with span links to its signals, its parent, and the run before an `Again`.

A trace is stored as its headers: in the call of a run, or else in the `detail` of its start event;
and in the `detail` of each signal. One more header, `_LINKS`, holds the headers of the spans to
which the next span is linked. So links reach other processes wherever a trace does.

Invariants:

* A run has one span `start`, which ends immediately, so that no crash loses the parent of its
  steps.
* A step is linked to the signals that its program has received before it, but not to the signals of
  a concurrent branch. Once a step has been linked to a signal, the next signal replaces it.
* A replay finds the same links, and makes no span.
* A trace that cannot be read is left out. It never makes a run stuck.
"""

from collections import deque
from collections.abc import Generator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, final

from effactor._internal.context_managers import contextmanager
from effactor_interpreters.durable.records.events import JournalEvent, comes_before, to_json
from effactor_interpreters.durable.records.signal_marks import KEY_HEADER, START_HEADER
from effactor_interpreters.durable.records.signal_secrets import SECRET_HEADER, headers_in
from effactor_interpreters.fibers.context.spans import CurrentSpan

if TYPE_CHECKING:
    from effactor_interpreters.fibers.context.propagation import Carrier
    from effactor_interpreters.fibers.context.variables import Carried

type TraceHeaders = dict[str, str]

_LINKS: Final = "effactor-links"
# The maximum number of span links per step. On Temporal, they add to the size of its payload.
_MAX_LINKS: Final = 10
_MAX_SIGNALS: Final = 100  # how many received signals a run remembers for span links


def _link_to(headers: TraceHeaders) -> str:
    """Encode a link to the span that *headers* identify. Return "" if there is no span."""
    left_out = {_LINKS, SECRET_HEADER, KEY_HEADER, START_HEADER, "baggage"}
    link = {name: value for name, value in headers.items() if name not in left_out}
    return to_json(link) if link else ""


def _with_links(headers: TraceHeaders, links: list[str]) -> TraceHeaders:
    return headers | {_LINKS: "\n".join(links)} if links else headers


def trace_of_child(step: TraceHeaders) -> TraceHeaders:
    """Return the tracing headers for a run that a step starts.

    The run continues the step's trace, and links to the step's span.
    """
    parent = _link_to(step)
    return _with_links(step, [parent, *step.get(_LINKS, "").splitlines()]) if parent else step


def continued_with_links(carrier: Carrier, headers: TraceHeaders) -> Carried:
    """Return the context variable values that continue the trace in *headers*.

    Any span links in *headers* are attached to the next span that starts.
    """
    values = carrier.with_trace_from(headers)
    tracer = carrier.tracer
    if tracer is not None and _LINKS in headers:
        links = [headers_in(link) for link in headers[_LINKS].splitlines()]
        contexts = [carrier.with_trace_from(link)[tracer.variable] for link in links]
        values[tracer.variable] = tracer.for_next_span(values[tracer.variable], links=contexts)
    return values


def trace_of_start(
    carrier: Carrier, program: str, run: str, parent: TraceHeaders | None = None
) -> TraceHeaders:
    """Create a run's `start` span, and return its trace headers.

    The span is a child of *parent* if that is given, and otherwise of the current span.
    """
    tracer = carrier.tracer
    if tracer is None:
        return {}
    context = None if parent is None else continued_with_links(carrier, parent)[tracer.variable]
    with CurrentSpan(tracer, f"start {program}", "PRODUCER", context, run=run):
        return carrier.headers()


@contextmanager
def span_of_signal(carrier: Carrier, name: str, run: str) -> Generator[str]:
    """Open a span for sending a signal, and yield a link to it, to be stored with the signal."""
    if carrier.tracer is None:
        yield ""
        return
    with CurrentSpan(carrier.tracer, f"signal {name}", "PRODUCER", run=run):
        yield _link_to(carrier.headers())


@dataclass(slots=True, eq=False)
class _ReceivedSignal:
    # Identifies the place in the run's program that waited for this signal.
    position: str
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
        """Set the run's trace headers, and return its start event.

        The headers come from the event *start*, or else from *of_call*. If we have to create a span
        for the run, the returned event contains the new span's headers.
        """
        self._headers = headers_in(start.detail) or of_call
        # Check whether the client has already created the `start` span, as it usually has. The span
        # is missing for a child run, after a restart with `Again`, or if the client had no tracing.
        has_span = bool(self._headers) and _LINKS not in self._headers
        if has_span or start.is_settled:
            return start
        self._headers = trace_of_start(self._carrier, start.key, self._run, of_call)
        return start._replace(detail=to_json(self._headers) if self._headers else "")

    def values(self) -> Carried:
        """Return the context variable values that make the run's `start` span the current span."""
        return self._carrier.with_trace_from(self._headers)

    def trace_id(self) -> str:
        """Return the trace id as tracing tools show it, or "" if the run has no trace."""
        tracer = self._carrier.tracer
        return "" if tracer is None else tracer.trace_id(self.values()[tracer.variable])

    def on_signal_received(self, position: str, signal: JournalEvent) -> None:
        """Remember a signal that was received at *position*, so that later steps link to it."""
        for earlier in list(self._signals):
            if earlier.has_step and comes_before(earlier.position, position):
                self._signals.remove(earlier)
        link = _link_to(headers_in(signal.detail))
        if link:
            self._signals.append(_ReceivedSignal(position, link))

    def headers_for_step(self, position: str) -> TraceHeaders:
        """Return the headers for a new step, with links to the signals received before it."""
        causes = [signal for signal in self._signals if comes_before(signal.position, position)]
        for signal in causes:
            signal.has_step = True
        links = [signal.link for signal in causes[-_MAX_LINKS:]]
        return _with_links(self._carrier.headers(), links)

    def headers_for_again(self) -> TraceHeaders:
        """Return the headers for the run after `Again`: a new trace that links to this trace."""
        links = [signal.link for signal in self._signals if not signal.has_step]
        own = _link_to(self._headers)
        return _with_links({}, [own, *links[-_MAX_LINKS:]]) if own else {}
