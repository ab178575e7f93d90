"""The durable interpreter: a program with an id continues where it was after a crash.

The API and the engines:

* `interpreter`: `Durable`, its argument checks, and defaults such as the lease; chooses the engine
  for an address
* `client`: `DurableClient`, the same calls for synchronous code
* `programs`: which programs may run; how a call is stored, as a name and arguments
* `engine`: the engine interface and `RunStatus`; logs failed runs and unread signals
* `sql`, `temporal`: the engines. They store events, and connect `Machine` with `Performer`.
* `checking`: `Durable.check`, which replays the unfinished runs before a deployment

One run, without I/O:

* `state_machine`: events go in, and steps come out; replay, cancellation, the end of a run
* `events`: the records of a journal, and their JSON
* `formats`: which releases of effactor can read a run; `RunTooNew`
* `requests`: what each operation does in a run, and which operations are refused; how a step's key
  is built; time, random numbers, UUIDs and `free_patched`
* `seeds`: the public label and the secret of a run, and how a child or the next round gets its own
* `positions`: how steps and branches are numbered, and which operations get no number
* `steps`: defines which operations are steps, and compares steps by name and arguments
* `journal_comparison`: whether changed code still matches the journal, or the run is stuck
* `timers`: when sleeps and timeouts are due, even after a code change or a repair
* `signal_values`: whether a signal of the wrong type is set aside, or makes the run stuck
* `uncaught`: detects that nothing will catch an exception, and stops the run before any cleanup
* `points`: lets a replay find the place where a bug raised, even after the bug is fixed
* `stuck_reasons`: the cause and the advice in a stuck run's status; what `resume` repeats
* `held_exceptions`: how an uncaught exception is stored; when `resume`, `fail` and `cancel` work
* `python_cleanup`: finds steps in `finally` and similar clauses, which a run refuses
* `late_imports`: checks a run that has read an exception before its module was imported
* `past_events`: keeps a run's events in memory, compressed, so that we can replay them again

Steps (see `fibers/attempts.py` for how the attempts of a `retry` share a key):

* `performer`: performs one step in an actor system, and encodes its outcome
* `checkpoints`: loads and stores a step's checkpoints; their size limit; retries if the store fails
* `step_errors`: why a step has no outcome, such as a result that cannot be stored
* `transactions`: steps that commit to the user's own database exactly once
* `step_codec`: on Temporal, serializes a step for another worker
* `step_catalog`, `global_reads`: which functions a serialized step may call; finds them in bytecode

Child runs and limits:

* `run_programs`: what `free_run_child`, `free_start` and `Limit` do in a run, and on an interrupt
* `run_steps`: the four steps that an engine performs for them, and their reserved signals
* `child_ids`: the default id of a child run
* `own_permits`: notices a run that may be waiting for its own permit
* `warned_runs`: lets a process log a warning only once for each run
* `permits`: stores and resizes limits, including rate limits, and decides who gets the next permit

What operators see:

* `pages`: runs in a browser and in a notebook
* `metrics`, `traces`: the counters of this process; the spans of runs, and their links
* `system_runs`: the open `Durable`s of a system, for its shutdown, its dump and the gauges
* `logged_errors`: tracebacks for the log, shortened and without secrets
* `plain_json`: a stored value as JSON, for a status endpoint and `--json`
* `damage`: detects damaged or forged rows, and makes them readable
"""
