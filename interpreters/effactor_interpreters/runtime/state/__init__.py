"""The data that all of the runtime reads: `Cell`, `System`, envelopes, replies and mailboxes.

Belongs here: what is stored, and the small functions that keep it consistent; the interfaces
`World` and `Part`. Where this data holds an object of a higher folder, it has a `Protocol`.
Does not belong here: what starts, runs, asks or stops an actor; the order of users' messages in a
mailbox (that is in `effactor/actors/_mailbox_order_and_overflow.py`).
"""
