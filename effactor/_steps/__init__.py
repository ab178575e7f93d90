"""What a running step knows: its keys, progress, checkpoints and subtasks.

The runtime and the durable engines set this state. `step_key`, `checkpoint` and the other public
functions that read it are in `effactor.programs`. Of that package, this one may import only `Exit`
and the errors, which are the outcomes of checkpoints.

* `keys`: the types of idempotency keys; ids of messages that carry the *secret* of their keys
* `work`: what all code of one step or message shares; when a checkpoint's exception is stored
* `scopes`: the key of each part of a step; how a repeated step recognizes its checkpoints
* `executions`: what one execution of a step's code has reached
* `running_calls`: the state of a `free_call` or `free_thread`, also outside of a durable run
* `subtasks`: the ids of the tasks that a step sends to agents
* `progress`: how a step writes to its run's progress log
* `checkpoints`: the id of a checkpoint; what an engine provides to store and check them
* `begun_calls`: makes a durable run stuck if a repeated step passes by a call that it has made
* `expected_calls`: the stored calls that a repeated step has yet to reach

Does not belong here: how a step gets its key. The interpreters derive it: for a durable run in
`durable/machine/requests.py`, for other programs in `runtime/system/retried_steps.py`, and for a
handler in `runtime/handling/message_keys.py`.
"""
