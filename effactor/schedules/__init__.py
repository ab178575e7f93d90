"""Schedules: delays for retries and repetitions, as values.

A schedule returns the next delay, or ends::

    from effactor import exponential, recurs

    schedule = exponential(0.1) & recurs(3)  # for program.retry(schedule)
    assert schedule.delays() == [0.1, 0.2, 0.4]

* `recurs`: a maximum number of retries or repetitions
* `spaced`, `fixed` and `exponential`: delays between the runs

`effactor.programs.every` runs a program periodically.
"""

# The modules:
#
# * `_kinds`: `recurs`, `spaced`, `fixed` and `exponential`, with their factor, jitter and delay
#   limits
# * `_schedule`: `Schedule`, and how schedules combine with `&`, `|`, `then`, `while_` and `up_to`

from effactor.schedules._kinds import exponential, fixed, recurs, spaced
from effactor.schedules._schedule import Schedule

__all__ = ["Schedule", "exponential", "fixed", "recurs", "spaced"]
