"""The loop of an agent: takes events, counts them, and tries again. It knows no table.

* `agent_loop`: the `async for` of an agent: when an event counts as handled; what follows from
  `break`, a second loop, or a loop in another task
* `consumer`: takes events from the broker, and acknowledges them with their outputs, in order
* `attempts`: what follows a failure: another attempt, a pause, a dead letter, or the agent's end
* `failures`: the errors that `attempts` treats in a way of their own
* `waiting`: the batches that wait during a pause or a restore
* `lists`: collects the list of `stream.batch`
* `events`: `Event`, with key, timestamp and headers
* `routes`: the header with the offsets that an event had before `group_by` or `through`
* `extensions`: the interfaces by which tables, windows and joins take part
"""
