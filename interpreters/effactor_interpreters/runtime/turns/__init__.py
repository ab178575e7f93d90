"""Turns: the state machine of a cell, the cell as asyncio's current task, and the run queue.

Nothing here knows about messages.

* `turn`: the states of a cell, and how its handler is suspended, resumed and cancelled (start
  reading here)
* `run_queue`: the order in which ready cells and fibers run, and when the event loop gets a turn
* `time_slice`: for how long asks may run on their senders' stacks before they must use that queue
* `current_task`: the private names of asyncio by which a cell is the current task
* `timeout_blocks`: whether a handler is inside a block such as `asyncio.timeout`
"""
