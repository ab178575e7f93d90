"""Traces: the events of a run or dry run, in order.

Belongs here: records, their text, diagrams and JSON, and the digest for comparing runs.
Does not belong here: events of a live system (see `effactor.events`); reports of failures that the
simulator found (`effactor_interpreters.simulation.reports`).
"""
