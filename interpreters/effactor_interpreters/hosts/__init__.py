"""Hosts: other processes that have the objects of actors, and the engines that start them.

The mailbox, supervision, watchers, middleware, pool and stop policy of a placed actor stay in the
system that spawned it, its *home*. Only its object is on a host.

* `placed_actors`: the home's end, with the proxy of each placed actor and the choice of its host.
* `host`: the host's end.
* `messages`: messages, streamed replies and refs between the two ends. They travel as `calls`,
  whose values `pickling` turns into bytes.
* `persistent_sends`: brings what a persistent actor sends to its outbox at home.
* `engine_interface`: what an engine implements. The engines are `processes` and `ray`.
"""
