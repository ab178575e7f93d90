"""What may happen next in a simulated run: messages, replies, timers, beginnings of programs.

Belongs here: the kinds of events, which of them may happen now, the order in which messages arrive.
Does not belong here: which of them does happen (that is in `strategies`); faults as events (they
are in `faults.events`); the step in which an event happens (that is in `stepping`); what
`system.events` reports (that is in `effactor.events`).
"""
