"""The lifecycle of actors (start, failure, restart, stop and join), and system shutdown.

* `start_and_stop`: runs `on_started` and `on_stopped`; the modes of a stop, the stop of children,
  and what becomes of the messages that wait
* `supervision`: decides after a handler has raised whether to resume, restart, stop or escalate;
  which strategy applies, which siblings are affected, and when a failure ends `serve`
* `restart`: carries out a restart, including its hooks, the wait for the back-off, the new
  instance; further attempts if that instance fails to start
* `crashes`: simulates a crash, which ends an actor without hooks or supervision
* `idle_and_self_stop`: stop policies, under which an actor stops after a message, or after an idle
  time
* `cancelled_handlers`: the grace period of a handler that ignores its cancellation, and its end
* `task_groups`: a task group that a hook has opened, and that later cancels the actor
* `join`: waiting until an actor has stopped; refuses a handler that joins its own actor
* `shutdown`: the phases of a shutdown, the order in which actors stop, the deadline; `serve`
* `finishing_runs`: the wait of a graceful shutdown for running programs, and their log line
* `shutdown_gate`: refuses messages and work from outside during a shutdown
* `quiescence`: detects that all actors of a live system are idle, which a shutdown waits for
* `abandon`: ends a system that cannot shut down, as its loop is closed or its simulation is over

Restarts are counted against `max_restarts`, and their delay is found, in `state/restart_limit.py`.

Does not belong here: strategies and policies as users write them (they are in `effactor.actors`);
spawning and death watch, which find actors by their refs (they are in `actors`).
"""
