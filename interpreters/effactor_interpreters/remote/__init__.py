"""Actors in other processes: send messages to them, and receive messages from them.

Belongs here: how asks, tells and their replies travel between processes. Does not belong here: what
carries them (that is in `effactor_interpreters.brokers`).

* `cells` has the proxy of an actor, `actors` finds its process and sends the message, and
  `pending_requests` waits for the reply.
* `hosted` is the receiving side.
* `encoding` has the wire format of requests, replies and errors.
* `mailbox` is `RedisMailbox`, and `registry_store` is `RedisRegistryStore`.
"""
