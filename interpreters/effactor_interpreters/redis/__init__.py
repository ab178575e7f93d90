"""Redis as a mailbox, and as the store of a registry.

A mailbox is one stream with one consumer group. Senders append to the stream. An actor reads one
entry, which Redis then lists as pending: that is the actor's *claim*. The actor renews the claim
while its handler runs, and then deletes the entry. Another actor takes over a claim that was not
renewed within the `lease`. Replies go to a separate stream, which belongs to the asking system.

Invariants:

* A `tell` returns only when the server has the entry.
* An entry is deleted only after its handler has ended, or after it was copied to the dead letters.
  The stream is never trimmed: `maxlen` makes senders wait.
* The sender chooses a message's id, so the id stays the same if it is stored or delivered twice.
* Every wait has a time limit, so every `tell` and `ask` ends.
* A starting actor reads no new entry while an existing claim may belong to a dead actor. So with
  one actor at a time, messages stay in order even across a crash.
* Only `Settings` holds the password. Addresses, reprs and errors use the server's name.
* A dead process leaves nothing behind: its replies expire, and its consumer is deleted.

Rejected:

* Prefetching entries. They would wait for a busy actor while another is idle, and a message that
  crashes its process would use up the attempts of the others.
* Detecting whether a process is alive. Only its claims matter, and Redis knows their age.
* redis-py's client class. It silently retries commands, and its options change the format of
  replies. We use only its connections, with the user's settings.

The modules:

* `mailbox`: `RedisMailbox` and its defaults; how many messages one actor takes at a time;
  the refusal of a server that may evict mailboxes
* `clients`: the sender's side, including the timeouts of sends and asks, retries, the limit on
  unsent messages
* `consumer`: the actor's side, which delivers each entry, renews the claim; attempts and dead
  letters
* `failed_asks`: a failed ask is a dead letter, unless its sender gets the error
* `quarantine`: messages that may have killed a process are handled one at a time
* `server`: the interface that senders and consumers use; `memory` implements it for simulations
* `real_server`: the commands with which a sender stores a message within `maxlen` and reads replies
* `claims_and_redelivery`: a consumer's commands to claim, take over, acknowledge; how long replies
  are kept
* `keys_and_entries`: the names of the keys, and the format of an entry
* `connection`: turns URLs, clients and pools into settings; a single connection
* `encoding`: messages, replies and errors as JSON; which exception classes are rebuilt
* `dead_letters`: lists, resends and drops dead letters, for `effactor mailbox`
* `registry_store`, `errors`: `RedisRegistryStore`; `ServerFull`
"""
