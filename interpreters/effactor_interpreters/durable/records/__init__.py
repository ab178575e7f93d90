"""What a run stores, and how those records are read and shown.

* `events`: the records of a journal, and their JSON
* `formats`: which releases of effactor can read a run; `RunTooNew`
* `run_secrets`: the secret of a run and its public label, and how a child or the next round gets
  its own
* `signal_marks`, `signal_errors`: a signal's key and `start=`; the errors for their misuse
* `signal_secrets`: the secret that a signal carries for the round that it may begin
* `inbox_messages`: the address of an inbox; its messages as signals, and their keys
* `steps`: defines which operations are steps, and compares steps by name and arguments
* `programs`: which programs may run; how a call is stored, as a name and arguments
* `child_ids`: the default id of a child run
* `past_events`: keeps a run's events in memory, compressed, so that we can replay them again
* `shown_signals`: what a run's history may show of a signal
* `damage`: detects damaged or forged rows, and makes them readable
* `step_errors`: why a step has no outcome, such as a result that cannot be stored
* `warned_runs`: lets a process log a warning only once for each run
"""
