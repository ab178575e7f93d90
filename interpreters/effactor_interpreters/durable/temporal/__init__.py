"""Durable runs on Temporal. Only this package imports `temporalio`.

A run is a workflow, and a step is an activity. **The workflow's commands follow from its history
alone, never from the user's code.** Otherwise adding a timeout would break the history. So the
workflow does not run the program. It collects *items* in an inbox, such as signals and step
results. It then asks for a *decision* about them, and carries that out:

* `workflow_state` defines items and decisions, and builds the journal from them. It drops a signal
  whose key it has seen before.
* `workflow` gets each decision from a local activity. Temporal stores the result as a marker, in
  the same commit as the steps that it starts. That gives us write-ahead logging.
* `decider` feeds the state machine, on the actor system's event loop. It enforces the limits on
  workers lost during one step, on bytes of steps in flight, and on unfinished children.
* `worker` and `step_activity` run in their own thread, which a blocking step cannot stop.

The activity timeouts and the warning about a long history are in `workflow`. The run cache and the
maximum number of activities are in `worker`, and so are the pauses before a restart. The rest:

* `heartbeats`: when a step sends a heartbeat
* `sdk_worker`: runs one worker of the SDK, and reports its failure
* `engine`: the client side, which implements the methods of `Durable`
* `statuses`: builds the `RunStatus` of a run, and lists those of many
* `connection`: the client for a task queue, its timeouts and its errors
* `history`: reads a workflow's state from outside, for `check`, `status` and other workers
* `executions`: what Temporal says about a workflow, and which of its statuses are open
* `memo`, `listing`: facts about a run that need no history; finds runs by a filter
* `run_format`: where a run's format is stored; how a later release's run is left to other workers
* `payloads`: converts text to payloads, and handles their size limit and compression
* `task_size`: keeps what one workflow task sends within Temporal's limits
* `signal_keys`: sends signals, and checks their keys against the history
* `children`: child workflows, and how their ends become outcomes
* `limits`, `checkpoints`: permits and checkpoints, which are kept in the `store=`
* `same_store`: detects a worker on the same queue that has a different `store=`
* `system_loop`: hands work to the actor system's event loop, and detects if that loop is blocked

If a worker's code does not match the journal, nothing is stored. The workflow then requests the
decision through an ordinary activity, which any worker can take. The run is stuck while that
activity fails.

An uncaught exception is stored: the decision contains its unsettled event, cancels the steps in
flight, and leaves all later items in the inbox. `resume` and `fail` are sent as a reserved signal.

Rejected:

* Running the state machine inside the workflow. A long replay exceeds Temporal's 2-second limit:
  https://github.com/temporalio/sdk-python/blob/1.38.0/temporalio/worker/_workflow.py
* A failing workflow task as the state "stuck". Temporal retries it ever more slowly, and its error
  text bypasses the payload codec.
* Reading the progress for `status` with a query. That needs a worker, and a replay.
"""

from effactor_interpreters.durable.temporal.engine import TemporalEngine

__all__ = ["TemporalEngine"]
