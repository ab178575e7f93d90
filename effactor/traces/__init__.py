"""Traces: the events of a run or dry run, in order."""

# The modules. The report of a failure is in `simulation/reports/`.
#
# * `_trace`, `_record`: `Trace`; one event, and its description in words
# * `_shape`: the timeouts, retries, cleanups and branches that enclose the records of a dry run
# * `_folding`: which records of a long trace a diagram draws
# * `_tree`: a trace as text, which is what `print` shows
# * `_formats`: a trace as JSON and as Mermaid, with their limits and escapes
# * `_steps`: which records become rows of the HTML diagram; an ask and its reply are one row
# * `_sequence`: draws sequence diagrams, also two side by side; chooses the lanes and which rows to
#   fold
# * `_snapshot`: makes shortened, redacted copies of values for diagrams, and finds what has changed
# * `_html`: the wrapper around each HTML diagram, with escaping, styles, the content security
#   policy
# * `_digest`: the fingerprint by which two runs are compared

from effactor.traces._digest import digest
from effactor.traces._record import TraceRecord
from effactor.traces._trace import Trace

__all__ = ["Trace", "TraceRecord", "digest"]
