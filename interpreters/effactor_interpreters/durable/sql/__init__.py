"""The engine for durable runs on SQLite and Postgres. Its tables are in storage/migrations.

A run is a row with an `owner`, an `epoch` and a `wake` time. There is only one mechanism: a replica
claims each run that has no owner and whose `wake` time has come. New runs, signals, timers, repairs
and takeovers only set these columns. The epoch is a fencing token: each change of owner increments
it, and each write by an owner checks it.

These modules define SQL transactions, and do no I/O:

* `run_ownership`: replicas join and leave; how and in which order they claim, release and take over
  runs; a run is stuck once every replica has refused it
* `journal`: a run's owner reads and stores its events, its end, and an `Again`
* `inbox`: signals and cancellations, and their deduplication by key; whether a signal beats a
  timeout; how many unread signals a run holds
* `signal_keys`: recognizes a repeated signal, and frees the key of one that was set aside
* `inbox_messages`: stores a message for an inbox of `free_inbox`, and finds the unread ones
* `waiting_calls`: refuses a `start=` that would replace a call which waits for its round
* `old_signal_keys`: prunes the keys of signals that were read before a round's end or an `Again`
* `id_search`: finds a page of the runs whose ids have a prefix, without reading all runs
* `repeating_runs`: the runs for which `prune` keeps the replies of actors
* `commands`: any process creates, repairs, terminates and prunes runs; a start with a used id
* `rounds`: a signal with `start=` begins a run under a used id; when the next round begins
* `round_secrets`: a round gets the secret of its first signal, and so keeps its keys after a
  restore
* `waiting_signals`: logs and counts the signals that an ended round has left
* `request_table`: a start or a signal with `connection=` only leaves a request; what still waits
* `admission`: performs the committed requests, or sets them aside
* `set_aside_requests`: lists, retries and discards those, for `effactor runs requests`
* `routing`: which replica takes which workflow, with `only=`; workflows that have no worker
* `run_formats`: keeps an earlier release away from the runs that it cannot read
* `children`: runs start and cancel other runs, and get their outcomes
* `progress_log`: the owner appends batches of progress, and any process reads them; the size limit
* `marks`: the owner records takeovers and repeated steps for the timeline
* `stored_timers`: for `check`, when a run's timers were due under the old code
* `statuses`: any process reads statuses, results, parents, children and counts

These modules execute the transactions:

* `engine`: the `Engine`, which implements the methods of `Durable`; opening, suspending and closing
* `admitter`: who admits requests, and when; batches for imports
* `replica_leases`: a process's lease, which is a file lock or a row; its renewal and its end
* `loop_watch`: logs a block of the event loop, and ends the lease if the block lasts too long
* `lost_transactions`: ends the open transactions of a lost replica's steps, to free their row locks
* `replica`: claims runs while the lease lasts; how many runs are in memory, the capacity that is
  reserved for started runs, and how long an idle run stays in memory
* `driver`: executes one run, storing events before it starts steps; orders outcomes and timers;
  retries while the store fails
* `checkpoints`: the checkpoints of a run, which only its owner may use
* `engine_steps`: performs the steps of child runs and limits, several in one commit
* `step_turns`: keeps blocking steps from starving the event loop
* `running_steps`: lets a due timeout wait for the outcome of a step that has ended
* `thread_turns`: lets a backlog wait for threads without using up its timeouts
* `crash_isolation`: finds the run that crashes its process; after how many crashes it is stuck
* `results`: callers wait for a run to end, even if it runs in another process
* `progress_buffer`: buffers the progress entries of steps; when they are flushed
* `progress_readers`: callers follow progress logs, and share one polling task
* `polling`: sleeps between polls, and wakes early on a notification
"""
