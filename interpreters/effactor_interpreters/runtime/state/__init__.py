"""The objects that all of the runtime shares: `Cell`, `System`, envelopes, replies and mailboxes.

They have behavior as well as data: a mailbox admits and refuses messages, a reply wakes its asker,
and a thread hands work to its actor. They refer to each other, so they share one folder.

Belongs here: these objects, what they call or hold, and the interfaces that a world implements.
Objects from higher layers of the runtime are typed by a `Protocol` here.

An actor:

* `cell`, `cell_extras`: what is kept for each actor; the fields that few actors need
* `configuration`: the settings of a cell
* `restart_limit`: counts restarts against `max_restarts` and its window; the delay of the back-off
* `mailbox`: the mailbox of an actor with settings; system messages come first; overflow
* `blocked_senders`, `barriers`: senders that wait for room; system messages that wait their turn
* `closed_mailbox`: the mailbox of an actor that stops, and the text that says why it has stopped
* `thread_turn`: lets a handler in a thread hand work to its actor on the event loop
* `thread_run`: an actor's own thread handles many messages in one turn

A message:

* `envelope`: sender, deadline, headers and ids; when a message needs an envelope
* `system_messages`: start, stop, failure and restart as items of a mailbox
* `replies`: the objects through which handlers, programs and tasks wait for a reply
* `handler_outcomes`: what a handler's exception becomes for the sender; which ones are fatal
* `dead_letters`: refuses a message; how many dead letters and bytes are kept, and which are logged
* `chosen_ids`, `ask_ids`: which ids a user has chosen; the ids of a persistent handler's asks
* `held_sends`: the context variable that holds back what a persistent actor's handler sends

A system:

* `system`: what its cells share; the default strategy; how deep asks nest on one stack
* `parts`, `world`: the interfaces for stateful features, and for time, randomness and delivery
* `runtime_observer`: what the runtime only reports to its world, such as dead letters
* `step_hooks`: lets a web framework clean up after steps; the default size of the thread pool
* `runs`: the owner of a program's fibers, which is an actor or a `run_free` call
* `timers`: the timers that are set, so that they end with their actor; cancels their messages
* `system_names`, `owning_systems`: default names; the systems to which the running code belongs
* `loop_checks`: the errors for a call from another thread, event loop or process
* `hosts`: what an engine of hosts implements
* `stream_observer`: what stream agents tell the simulator, and what they ask it
* `replicas`: what a simulation needs to kill or pause the process of a `Durable`

Does not belong here: what starts, runs, asks or stops an actor; the stash, and the removal of
cancelled asks (they are in `backlog`); the order of users' messages in a mailbox (that is in
`effactor/actors/_mailbox_order_and_overflow.py`).
"""
