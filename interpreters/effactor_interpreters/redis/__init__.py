"""Redis as a mailbox, and as the store of a registry.

A mailbox is one stream with one consumer group. Senders append to the stream. An actor reads one
entry, which Redis then lists as pending: that is the actor's *claim*. The actor renews the claim
while its handler runs, and then deletes the entry. Another actor takes over a claim that was not
renewed for the `lease`. Replies go to one more stream, of the system that has asked.

Invariants:

* A `tell` returns only when the server has the entry.
* An entry is deleted only after its handler has ended, or after its copy is a dead letter. The
  stream is never trimmed: `maxlen` makes senders wait.
* The sender chooses the id of a message. So a message that is stored or delivered twice has one id.
* Each wait has a limit, so each `tell` and each `ask` ends.
* An actor that starts reads no new entry while an earlier claim may be that of a dead actor. So
  with one actor at a time, the order also holds across a crash.
* A password is only in `Settings`. Addresses, reprs and errors use the name of the server.
* Nothing stays for a process that is gone: its replies expire, and its consumer is deleted.

Rejected:

* Reading entries ahead. They would wait for a busy actor while another is idle, and a message that
  crashes its process would use up the attempts of the others.
* Finding out whether a process lives. Only its claims matter, and Redis knows their age.
* The client of redis-py. It repeats commands without saying so, and its options change the form of
  replies. We take only its connections, with the user's settings.

The modules:

* `mailbox`: `RedisMailbox` and its defaults; how many messages one actor takes at a time;
  the warning about a server that may evict keys
* `clients`: the sender's side: the timeouts of sends and asks, retries, how much may wait unsent
* `consumer`: the actor's side: gives it each entry, renews the claim; attempts and dead letters
* `suspects`: messages that may have killed a process are handled one at a time
* `server`: what senders and consumers need of a server; `memory` implements it for simulations
* `real_server`: the commands of a sender: store a message within `maxlen`, read replies
* `claims_and_redelivery`: the commands of a consumer: claim, take over, acknowledge; how long
  replies are kept
* `keys_and_entries`: the names of the keys, and the form of an entry
* `connection`: URLs, clients and pools as settings; one connection
* `silence`: tells a dead connection from a slow one
* `encoding`: messages, replies and errors as JSON; which classes of errors are rebuilt
* `dead_letters`: lists, resends and drops them, for `effactor mailbox`
* `registry_store`, `errors`: `RedisRegistryStore`; `ServerFull`
"""
