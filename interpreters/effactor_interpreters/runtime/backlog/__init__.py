"""Messages that wait for their handler: they are set aside, held back, or given up.

* `stash`: stashed messages, and where `stash` is refused
* `timer_pause`: holds timers back while a graceful shutdown drains, unless work waits for them
* `stale_asks`: removes cancelled asks from a mailbox; fails an ask at the end of its time to live

Does not belong here: the mailboxes themselves, to which a cell refers (they are in `state`); what
becomes of the messages of an actor that stops (that is in `lifecycle`).
"""
