"""Performs the steps that a run has requested, and measures them.

See `fibers/attempts.py` for how the attempts of a `retry` share a key.

* `performer`: performs one step in an actor system, and encodes its outcome
* `checkpoints`: loads and stores a step's checkpoints; their size limit; retries if the store fails
* `call_numbers`: the stored numbers of checkpoints whose arguments have the same digest in keys
* `unreached_calls`, `first_calls`: when a repeated step is stuck, in formats 7 and 6
* `awaited_tasks`: what the other tasks of a step do, while one task begins a checkpoint
* `metrics`, `traces`: the counters of this process; the spans of runs, and their links
* `permits`: stores and resizes limits, including rate limits, and decides who gets the next permit
* `run_steps`: the four steps of child runs and limits, and their reserved signals
* `undelivered`: makes dead letters of the stored messages for inboxes that have closed
"""
