"""Programs: workflows as values, with their operations, combinators and effects.

Building a program does nothing; an interpreter of `effactor.interpreters` runs it. Schedules for
retries are in `effactor.schedules`, queues and semaphores in `effactor.coordination`, and the
operations on actors in `effactor.actors`.
"""

from effactor.programs._again import Again
from effactor.programs._buggify import buggify
from effactor.programs._call import Call, free_call, free_thread
from effactor.programs._catch import catch
from effactor.programs._checkpoints import checkpoint
from effactor.programs._conversions import from_io_result, from_maybe
from effactor.programs._cron import free_cron
from effactor.programs._do import Do, program
from effactor.programs._effects import Effect, Handling, handle, on, perform
from effactor.programs._exits import Died, Exit, FailedWith, Interrupted, Succeeded
from effactor.programs._fork_and_join import Fiber
from effactor.programs._operation import Operation
from effactor.programs._parallel import Quorum, gather, never, traverse
from effactor.programs._patched import Patched, free_patched
from effactor.programs._program import Fail, FlatMap, Program, Pure, Step, fail, from_result, pure
from effactor.programs._resources import acquire_release, bracket, scoped
from effactor.programs._retries import every
from effactor.programs._runs import free_progress, free_run, free_start
from effactor.programs._services import Needs, provide, service
from effactor.programs._signals import Signal, free_signal
from effactor.programs._step_keys import step_attempt, step_cancelled, step_key
from effactor.programs._time_random_log import (
    Log,
    Now,
    Random,
    Sleep,
    Uuid,
    free_log,
    free_now,
    free_random,
    free_sleep,
    free_uuid,
)
from effactor.programs._zip_and_race import at_least, first_success, race, zip_

Free = Program

__all__ = [
    "Again",
    "Call",
    "Died",
    "Do",
    "Effect",
    "Exit",
    "Fail",
    "FailedWith",
    "Fiber",
    "FlatMap",
    "Free",
    "Handling",
    "Interrupted",
    "Log",
    "Needs",
    "Now",
    "Operation",
    "Patched",
    "Program",
    "Pure",
    "Quorum",
    "Random",
    "Signal",
    "Sleep",
    "Step",
    "Succeeded",
    "Uuid",
    "acquire_release",
    "at_least",
    "bracket",
    "buggify",
    "catch",
    "checkpoint",
    "every",
    "fail",
    "first_success",
    "free_call",
    "free_cron",
    "free_log",
    "free_now",
    "free_patched",
    "free_progress",
    "free_random",
    "free_run",
    "free_signal",
    "free_sleep",
    "free_start",
    "free_thread",
    "free_uuid",
    "from_io_result",
    "from_maybe",
    "from_result",
    "gather",
    "handle",
    "never",
    "on",
    "perform",
    "program",
    "provide",
    "pure",
    "race",
    "scoped",
    "service",
    "step_attempt",
    "step_cancelled",
    "step_key",
    "traverse",
    "zip_",
]
