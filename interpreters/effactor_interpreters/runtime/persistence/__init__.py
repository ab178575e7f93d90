"""Persistent actors, the stores that a system has open, and how it encodes values.

* `persistent_actors`: loads and stores the state around each message; answers a repeated id with
  its stored reply; repeats a handler that has lost its lease; handles store failures
* `leases`: waits for an actor's turn among the replicas; renews and releases the leases
* `renewals_in_blocks`: renews the lease of a repeated handler while it blocks the event loop
* `nested_asks`: ends the cycles of asks that span several replicas
* `persistent_classes`: which actors are persistent; refuses one without a stable path; lists ids
* `actor_record`: loads and saves one actor; releases its sends, also after an unknown commit
* `object_state`: notices whether a handler has changed the state, and resets the object
* `shared_commit`: commits several messages together, holds their replies until then, and handles a
  failed commit
* `stores`: opens and closes the stores of a system, and chooses the one that an actor uses
* `service_check`: what a system knows about its service, and when it checks a store
* `encoding`: the `codec` and `renames` of a system

Does not belong here: SQLite and Postgres themselves (they are in `storage`); durable workflows
(they are in `durable`).
"""
