"""Let the events of a run happen, one in each step.

Belongs here: `SimulatedWorld`, which makes all parts of a run and gives each the others that it
uses; which events are offered next (`next_events`); the step (`stepper`); when a run has settled
(`rounds`); who waits for whom in a deadlock (`wait_graph`); what stands for the outside.
Does not belong here: which of the offered events happens (that is in `strategies`); virtual time,
and the making of events (they are in `world`).
"""
