"""Topics in an actor system: who receives what is published.

Begin with `subscriptions.py`. For consumer groups, `group_retries.py` has attempts and dead
letters, `group_consumer.py` gives the messages to an actor, and `message_loops.py` to an `async
for`.
Does not belong here: what carries messages (that is in `effactor_interpreters.brokers`), and the
values and rules of topics (that is in `effactor.topics`).
"""
