"""`dry_run`: run a program with stubs, and return the trace of what it would do.

It follows the BehaviorTestKit of Pekko, which runs a behaviour without an actor system and
returns what it would have done, as values.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from effactor._arguments import count
from effactor.programs._durability import in_rounds
from effactor.programs._effects import Effect
from effactor.programs._names import name_of
from effactor.programs._program import Handle, Program
from effactor.programs._structure import a_program
from effactor.traces._trace import Trace
from effactor_interpreters.dry_run.answers import Answers
from effactor_interpreters.dry_run.operations import Operations
from effactor_interpreters.dry_run.recorder import Recorder
from effactor_interpreters.fibers.fiber import Fiber
from effactor_interpreters.fibers.signals import Abandoned

if TYPE_CHECKING:
    from collections.abc import Mapping


def dry_run(
    program: Program[Any, Any, Any],
    *,
    answers: Mapping[Any, Any] | None = None,
    limit: int = 10_000,
) -> Trace:
    """Show what a program would do, without running it.

    No actor, clock, random number or outside function is used. Each operation is recorded and gets
    a result at once. The result comes from *answers*. If there is none, it is the zero value of the
    declared type, such as `0`, `""`, an empty list, or None for an optional type. The type is the
    reply type of the message, or for `free_call` the return annotation. Only `free_sleep` advances
    the time, which starts at 2000-01-01. Random numbers are 0.5, UUIDs count from 1, and a lookup
    always finds its actor. A signal without an answer never comes, so a timeout around it fires.

    The keys of *answers* are tried in this order: an operation, such as `free_ask(ref,
    Look("tea"))`; a message, an effect, a function of `free_call`, or the name of a signal; the
    class of a message or effect, or a base class; the class of an operation. For a task of an
    ephemeral agent, the class of the agent comes first. A method of a class, such as
    `Payments.charge`, stands for that method of every instance, also of subclasses; a key for one
    instance comes first.

    The values of *answers* can be:

    - A value: it is the result.
    - A function that returns the result. It is called with the message or effect. For `free_call`,
      it gets the arguments of the call (without `self`), for an agent the input, and for other
      operations the operation.
    - An exception, as a value, returned or raised: the actor's handler raises it. It is a failure
      if the message declares it or if it is an `AskFailed`. Otherwise the failure is
      `HandlerFailed`. For operations other than an ask, an exception is a defect.
    - `fail(error)`: like an exception, for errors that are not exceptions. Lookups and effects fail
      with it.
    - `pure(value)`: *value* is the result, even if it is a function or an exception.
    - For effects, any other program that computes the result, as in `handle`.

    Args:
        program: The program.
        answers: The results of operations, as a mapping.
        limit: Largest number of operations, at least 1.

    Returns:
        The trace of all operations and their results. Its last record and its `outcome` show how
        the program ended. Exceptions of the program are not raised.

    Raises:
        MissingAnswer: If an operation needs a result and has none. The error names the key to add
            to *answers*. Programs cannot catch it.
        Livelock: If the program needs more than *limit* operations, or loops without operations.
        ValueError: If *limit* is below 1.
    """
    program = a_program("dry_run", "program", program)
    count("dry_run", "limit", limit)
    recorder = Recorder(f"/{name_of(program)}#1", limit)
    operations = Operations(recorder, Answers(answers))
    # Outermost, so it gets the effects that the program leaves unhandled.
    handled: Program[Any, Any, Any] = Handle(in_rounds(program), ((Effect, operations.perform),))
    fiber = Fiber(operations.table(), recorder)
    try:
        outcome = recorder.run(fiber, handled)
    except Abandoned as abandoned:
        error = abandoned.error
    else:
        recorder.record("end", recorder.path, recorder.path, outcome)
        return Trace(tuple(recorder.records), outcome)
    # Outside the `except`, so that the signal does not show in the traceback.
    raise error
