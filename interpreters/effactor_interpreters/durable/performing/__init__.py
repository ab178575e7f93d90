"""Performs the steps that a run has requested, and measures them.

See `fibers/attempts.py` for how the attempts of a `retry` share a key.

* `performer`: performs one step in an actor system, and encodes its outcome
* `checkpoints`: loads and stores a step's checkpoints; their size limit; retries if the store fails
* `awaited_tasks`: whether the task that begins a checkpoint has concurrent tasks in its step
* `metrics`, `traces`: the counters of this process; the spans of runs, and their links
* `permits`: stores and resizes limits, including rate limits, and decides who gets the next permit
* `run_steps`: the four steps of child runs and limits, and their reserved signals
"""
