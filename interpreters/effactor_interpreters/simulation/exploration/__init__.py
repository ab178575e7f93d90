"""Run a scenario many times: under new schedules, or again from a token.

Belongs here: `explore`, `replay`; the audit that tells whether a scenario is deterministic.
Does not belong here: a single run, `simulate` (that is in `scenario.run`); which schedule to try
next (that is in `strategies`); how a failing run is made smaller (that is in `shrinking`).
"""
