"""Threads beside the event loop: those that run blocking code, and those that call actors.

* `dispatchers`: dispatchers by name, an actor's own thread, and the pool of `free_thread`
* `thread_runs`: begins a run of an actor's own thread, and finishes what it hands back;
  `state/thread_run.py` decides when the thread hands a message back
* `thread_calls`: runs `free_thread`; a cancelled call, and threads that outlast the system
* `daemon_threads`: an executor that works while the process exits, and does not delay the exit
* `from_threads`: `tell_threadsafe` and `ask_threadsafe`
* `thread_futures`: the futures of `ask_threadsafe`, and a handler's wait for one
* `awaited_threads`: the deadlock of a `tell_threadsafe` whose thread the receiver awaits
* `loop_thread`: an event loop in a thread, for callers that are not asynchronous
* `interruptions`: ends the wait of a signal handler or a `__del__` that would hang
* `process_exit`: the hook for each normal end of a process, and an event loop that works then

Does not belong here: `ThreadTurn` and `ThreadRun`, to which a cell refers (they are in `state`);
`system.block_on` (that is in `system`); simulated threads (they are in `simulation.sandbox`).
"""
