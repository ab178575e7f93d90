"""The loop of an agent: reads events, commits them, and retries. It does not import tables.

* `agent_loop`: the `async for` of an agent, which decides when an event commits; what happens after
  `break`, a second loop, or a loop in another task
* `consumer`: takes events from the broker, and acknowledges them with their outputs, in order
* `attempts`: decides whether a failure leads to a retry, a pause, a dead letter, or the agent's end
* `failures`: the errors that `attempts` treats specially
* `waiting`: the batches that wait during a pause or a restore
* `events`: `Event`, with key, timestamp and headers
* `routes`: the header with the offsets that an event had before `group_by` or `through`
* `extensions`: the interfaces through which tables, windows and joins plug in
"""
