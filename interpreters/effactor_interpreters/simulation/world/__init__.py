"""The state of a run that all its parts use, and the making of events.

Belongs here: virtual time (`clock`) and the clocks of single actors, the numbers of steps and
events (`counters`), who acts (`participants`), what has happened (`record`), random numbers, and
the events that messages (`delivery`) and timers or wake-ups (`scheduling`) become.
Does not belong here: the kinds of events (they are in `events`); the step in which one happens, and
`SimulatedWorld`, which puts all parts together (they are in `stepping`); the clocks and randomness
of the standard library (they are in `sandbox`).
"""
