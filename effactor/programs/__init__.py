"""Programs: workflows as values, with their operations, combinators and effects.

Building a program does nothing; an interpreter of `effactor.interpreters` runs it. Schedules for
retries are in `effactor.schedules`, queues and semaphores in `effactor.coordination`, and the
operations on actors in `effactor.actors`.
"""

# The modules. Programs are run in `effactor_interpreters.fibers`.
#
# * `_program`: `Program`, its methods such as `map`, `timeout`, `retry` and `fork`, and their nodes
# * `_structure`: how programs are compared, hashed, pickled and quoted; the advice for an argument
#   that is not a program
# * `_spelling`: the repr of a program, which is the expression that builds it
# * `_do`, `_forgotten`: `@program`; refuses a definition with a forgotten `yield from`
# * `_as_text`: refuses a program in a string or in a comparison, where its result is meant
# * `_used_iterators`, `_loops`: refuses a second run of a workflow or a stream with the same
#   iterator; finds the values over which a function loops
# * `_names`: the name of a program or function, and the short form of a value, in traces and errors
# * `_type_hints`: reads annotations, such as the result type of a program, and compares types
# * `_operation`, `_exits`, `_errors`: the base class of operations; `Exit`; the errors
# * `_effects`: `perform` and `handle`, for user-defined effects; rejects unreachable handlers
# * `_services`: dependency injection with `service` and `provide`
# * `_catch`, `_resources`: `catch`; `bracket`, `acquire_release` and `scoped`
# * `_retries`: what `retry`, `repeat`, `every` and `delayed` do, and which errors are retried
# * `_parallel`: `gather`, `traverse`, `never`, and the nodes of all concurrent combinators
# * `_zip_and_race`: the functions `zip_`, `race`, `first_success` and `at_least`
# * `_fork_and_join`: `Fiber`, the handle that `fork` returns
# * `_call`: `free_call` and `free_thread`; the keys under which a test may answer a call
# * `_time_random_log`: `free_sleep`, `free_now`, `free_random`, `free_uuid` and `free_log`
# * `_cron`: `free_cron`
# * `_cron_times`: the times of a cron expression in its time zone
# * `_signals`: `free_wait_for_signal`; which names of signals are allowed, and which are reserved
# * `_runs`: `free_run_child`, `free_start` and `free_progress`; which ids a run may have
# * `_again`, `_patched`: continue-as-new; `free_patched`, the choice between old and new code
# * `_checkpoints`: `checkpoint`; rejects concurrent calls that it cannot distinguish
# * `_current_step`: `step_key`, `step_attempt`, `step_cancelled` and `step_progress`
# * `_buggify`: rare but valid behavior in simulations
# * `_conversions`, `_returns_interfaces`: support for the containers and interfaces of the
#   `returns` library

from effactor.programs._again import Again
from effactor.programs._buggify import buggify
from effactor.programs._call import Call, free_call, free_thread
from effactor.programs._catch import catch
from effactor.programs._checkpoints import checkpoint
from effactor.programs._conversions import from_io_result, from_maybe
from effactor.programs._cron import free_cron
from effactor.programs._current_step import step_attempt, step_cancelled, step_key, step_progress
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
from effactor.programs._runs import free_progress, free_run_child, free_start
from effactor.programs._services import Needs, provide, service
from effactor.programs._signals import Signal, free_wait_for_signal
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
    "free_run_child",
    "free_sleep",
    "free_start",
    "free_thread",
    "free_uuid",
    "free_wait_for_signal",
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
    "step_progress",
    "traverse",
    "zip_",
]
