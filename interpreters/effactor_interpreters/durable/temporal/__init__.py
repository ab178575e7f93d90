"""Durable runs on Temporal. Only this package imports `temporalio`.

A run is a workflow, and a step is an activity. **The commands of the workflow follow from its
history alone, never from the user's code**, or an added timeout would break the history. So the
workflow runs no program. It collects news, asks for a decision about them, and obeys it:

* `workflow_state` has news and decisions, and adds them up to the journal.
* `workflow` gets each decision from a local activity, whose result Temporal stores as a marker in
  one commit with the steps that it starts. That is the write-ahead.
* `decider` feeds the machine, on the event loop of the actor system.
* `worker` and `step_activity` run in a thread of their own, which a blocking step does not stop.
* `history` reads the same state from outside: for `check`, `status` and other workers.
* `children` are child workflows, and `limits` keeps permits in the `store=`.
* `engine` is the client's side. It reads a run's `memo`, and finds runs by `listing`.

If the code of a worker does not fit, nothing is stored, and the workflow asks all workers for the
decision, by an ordinary activity. The run is stuck while that activity fails.

An exception that nothing catches is stored: the decision has its unsettled event, cancels the steps
in flight, and leaves all later news in the inbox. `resume` and `fail` are a reserved signal.

Rejected:

* A machine inside of the workflow. A long replay exceeds the 2 seconds that Temporal allows.
* A failing workflow task as the state "stuck". Temporal retries it ever more slowly, and its text
  passes no payload codec.
* A query as the way by which `status` reads the progress. It needs a worker, and a replay.
"""

from effactor_interpreters.durable.temporal.engine import TemporalEngine

__all__ = ["TemporalEngine"]
