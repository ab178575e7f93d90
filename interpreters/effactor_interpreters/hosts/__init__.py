"""Hosts: other processes that have the objects of actors, and the engines that start them.

The mailbox, supervision, watchers, middleware, pool and stop policy of a placed actor stay in the
system that spawned it, its *home*. Only its object is on a host.

* The home's end: `placed_actors` has the proxy of each placed actor, and chooses its host.
  `host_lifecycle` follows one host from its start to its end, and `watchdog` kills one that hangs.
* `host`: the host's end.
* `messages`: messages, streamed replies and refs between the two ends. They travel as `calls`.
* `pickling` turns the values of calls into packets, and `copied_errors` does so for exceptions.
* `persistent_sends`: brings what a persistent actor sends to its outbox at home.
* `checkpoints`: gives a handler the keys that it would have at home, and refuses to store any.
* The engines are `ray` and `processes`, whose hosts run `host_main` and talk through a
  `socket_pipe`. What an engine implements is in runtime/state/hosts.py.
"""
