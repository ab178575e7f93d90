"""`ActorSystem`, `self.context`, and the implementations of a program's operations.

Systems:

* `actor_system`: `ActorSystem`, the checks of its arguments, and their defaults
* `assembly`: builds a system from a live or simulated world and the matching parts
* `current_system`: finds the system for code that does not name one, such as a virtual ref
* `private_system`: the system behind `actor.start()`, which ends with its actor
* `block_on`: `system.block_on`, and the shutdown at exit of a system that it has started
* `block_on_ask`: sends `block_on(ref.ask(...))` to a busy blocking actor, without a task
* `deleting`: `delete_state`, which removes a persistent actor from its store
* `event_stream`: `system.events`, with its listeners, and iterators that miss events when they are
  full
* `dump`: `system.dump`, which shows who waits for whom at which line, and the longest mailboxes
* `tracing`, `metrics`: `trace_messages`, which switches OpenTelemetry on; its metrics

In a handler:

* `context`: `self.context`, and what it refuses outside of the actor's own handlers
* `orchestration`: its `ask`, `sequence`, `traverse`, `race`, `zip` and `stream`
* `child_stream`: the child that lives for one `context.stream`
* `scheduled_messages`: `schedule_once` and `every`, whose messages do not pile up; their names
* `stored_timers`: the same calls in a persistent actor, and which of them it refuses
* `become`: `become` and `unbecome`

In a program:

* `run_free`: runs a program from a coroutine, as an actor or as a run of its own
* `operations`: ask, tell, spawn, stop, `free_call`, `free_log` and the like; the table of them all
* `streamed_asks`, `stream_loops`: `free_ask_stream`; opens sources, and `async for` over a stream
* `runs_in_memory`: the runs that have an id: `system.runs`, `free_start`, and their children
* `progress_in_memory`, `waits_in_memory`: the progress logs of those runs; what their status lists
* `run_contents`: decides whether a start with a used id repeats the first one
* `runs_protocol`: `Runs`, which `system.runs` and `Durable` both satisfy
* `run_status`: `RunStatus` and `ProgressEntry`, which both of them return
* `retried_steps`: gives the attempts of a `retry` their key, under `run_free`

Does not belong here: the data of a system (that is in `state`); its shutdown (that is in
`lifecycle`).
"""
