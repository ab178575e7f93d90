"""Hosts: other processes in which actors run, and the engines that start those processes.

A *placed* actor is one whose object lives on a host. Its mailbox, supervision, watchers,
middleware, pool and stop policy stay in the system that spawned it, which we call its *home*. The
home has one *connection* to each host.

In the home process:

* `placed_actors`: the proxy of each placed actor, which reports a lost host to its supervisor;
  which host an actor goes to, and when a new host replaces a lost one
* `host_lifecycle`: starts and stops one host; fails its actors and calls if it is lost
* `watchdog`: kills a host whose work exceeds `handler_timeout`, or `grace_period` after a stop

On the host:

* `host`: the actor system that runs the actor objects
* `host_main`: the main function of a child process, which ignores signals and exits with its parent

Between them:

* `calls`: remote procedure calls over a pipe, their cancellation, and the end of the connection
* `messages`: messages, streamed replies and refs, which are sent as such calls
* `pickling`: how values, refs and classes defined in a script are pickled
* `packets`: pickles whose large buffers are not copied
* `copied_errors`: how exceptions are sent, even if they cannot be pickled
* `persistent_sends`: forwards a persistent actor's outgoing messages to its outbox at home
* `checkpoints`: gives a handler the same idempotency keys as at home; refuses to store checkpoints

The engines, with their options and defaults. Their interface is in runtime/state/hosts.py.

* `processes`, `socket_pipe`: `ProcessHosts`, which starts child processes; the sockets to them
* `exit_status`: describes how a child process has ended
* `ray`, `ray_secrets`: `RayHosts`; keeps the values of its `runtime_env` out of errors
"""
