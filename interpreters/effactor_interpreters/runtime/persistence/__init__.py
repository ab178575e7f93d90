"""Persistent actors, the stores that a system has open, and how it encodes values.

* `persistent_actors`: one message: load, handle, store; a repeated id gets its stored reply; how
  often a conflict with another writer is retried; a store that fails
* `persistent_classes`: which actors are persistent; refuses one without a stable path; lists ids
* `actor_record`: loads and saves one actor; releases its sends, also after an unknown commit
* `object_state`: notices whether a handler has changed the state, and resets the object
* `shared_commit`: one commit for several messages: holds their replies; what follows if it fails
* `stores`: opens and closes the stores of a system, and chooses the one that an actor uses
* `encoding`: the `codec` and `renames` of a system

Does not belong here: SQLite and Postgres themselves (they are in `storage`); durable workflows
(they are in `durable`).
"""
