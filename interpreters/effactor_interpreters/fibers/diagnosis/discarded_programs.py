"""Programs that are built and never run: `DiscardWatcher`, and a result that is a program.

`free_call(charge)` without `yield from` does nothing, and the run would report success. A type
checker finds that, but not everybody has one. So a durable run gets stuck, and the simulator and
the dry run fail. Each of them sets `on_build` to a watcher. A live run has none, and checks only
that its result is no program. It relies on `programs/_forgotten.py`, which reads the source.

The watcher is called for each new program node. The caller's next bytecode instruction shows what
happens to the node: an expression statement pops its result immediately. If the caller returns the
node, we look at the next frame up. Functions written in C have no frames, so
`steps.extend(map(make, items))` looks like a discard, too. We therefore report a candidate only if
nothing refers to it when the program next does something. Outside of durable runs, the same finds
a message such as `Stock.take()` that is never sent.

A do-block or a function in `map` may also return the node to the engine, as its result. That is
correct if someone runs the result later. So we follow the result through the fiber's frames, and
report it only if its receiver ignores it. Even that can be correct: a workflow may return its undo
step to a caller that does not need it. So this never makes a durable run stuck. It only
fails a test, whose error says how to ignore the result on purpose.

We do not notice a step that is appended to a list and never run, because the list refers to it. Nor
do we notice the discarded call of a generator that lacks `@program`, because that builds no node.

Rejected: `sys.setprofile`, which makes newer Pythons instrument all code again at each call;
`__del__` on programs, which would slow down each step of each interpreter; and only reading the
source, which does not reveal what a function returns.

`sys._getframe` is documented despite its underscore. We need it as long as we inspect the stack:
https://docs.python.org/3/library/sys.html#sys._getframe
"""

import sys
from inspect import CO_GENERATOR
from types import FrameType
from typing import Any, Final, NamedTuple, cast, final

from returns.result import Success

from effactor._internal.quoting import class_of, hiding_text
from effactor._internal.reader.usages import Usage, usage_in
from effactor.actors._methods import is_method_message, name_of_message
from effactor.programs._exits import Succeeded
from effactor.programs._forgotten import advice_for, unrun_program, unsent_message
from effactor.programs._names import name_of
from effactor.programs._operation import Operation
from effactor.programs._program import Always, Block, FlatMap, Map, Program
from effactor.programs._structure import defined_at, function_name, is_program, on_build
from effactor_interpreters.fibers import frames as kinds
from effactor_interpreters.fibers.diagnosis.fiber_watcher import running_fibers
from effactor_interpreters.fibers.diagnosis.source_lines import frames_of
from effactor_interpreters.fibers.fiber import Fiber

_ENGINE_LOOP: Final = Fiber.start.__code__
# The kinds of a fiber's frames that pass a result on without looking at it.
_PASS_RESULT_ON: Final = frozenset(
    {kinds.LASH, kinds.CATCH, kinds.REFINE, kinds.OR_DEFECT}
    | {kinds.ENSURE, kinds.RELEASE, kinds.ON_ERROR, kinds.ON_INTERRUPT}
    | {kinds.MASK, kinds.SCOPE, kinds.NAMED, kinds.EFFECTS, kinds.SPAN}
)

_IN_A_RETURN: Final = 'write "return (yield from ...)"'
_IN_MAP: Final = "write bind in place of map"
_ON_PURPOSE: Final = 'to ignore that result on purpose, write "_ = yield from ..." in the caller'


class Discard(NamedTuple):
    """A program or a method's message that was built and dropped, with the statement's place."""

    program: Any
    file: str
    line: int
    function: str
    advice: str

    def error(self) -> TypeError:
        """Return the error that names the statement."""
        kind = class_of(self.program)
        if is_method_message(kind):
            return unsent_message(self.function, self.file, self.line, name_of_message(kind))
        return unrun_program(self.function, self.file, self.line, self.advice)


@final
class DiscardWatcher:
    """Detects the first program that one run builds but never uses."""

    def __init__(self, *, is_durable: bool) -> None:
        self._first: Discard | None = None
        self._is_durable = is_durable
        # A durable run leaves ignored results to the simulator's watcher. Production has none.
        self._watcher_of_results = _current_watcher() if is_durable else self
        self._candidate: Discard | None = None
        # If user code assigns a program to a local variable that it never reads, this holds that
        # code's stack frame, so that `_check_candidate` can inspect the variable.
        self._storing_frame: FrameType | None = None

    def on_node_built(self, node: object, constructor: FrameType | None = None) -> None:
        """Check whether the code that is building *node* is going to discard it.

        *constructor* is the frame of the node's `__init__`, and defaults to our caller's frame.
        """
        # If the previous program node looked discarded, verify that now. The `if` saves a method
        # call in the usual case, which matters because this code runs for every node.
        if self._candidate is not None:
            self._check_candidate()
        if constructor is None:
            constructor = sys._getframe(1)
        frame = constructor.f_back
        returning: FrameType | None = None  # the outermost frame of the user that returns the node
        while frame is not None:
            module: str = frame.f_globals.get("__name__", "")
            if module.startswith("effactor_interpreters."):
                # The node is returned to an interpreter, which runs it unless it is a result.
                if frame.f_code is _ENGINE_LOOP and self._watcher_of_results is not None:
                    self._watcher_of_results.check_result(node, returning)
                return
            # Inspect the frame's bytecode to see what it does with the new program. Skip that for
            # effactor's own functions, such as `free_call`, because they always return the program.
            if not module.startswith("effactor."):
                usage = usage_in(frame)
                if usage == "used":
                    return
                if usage != "returned":
                    self._set_candidate(node, frame, usage)
                    return
                returning = frame
            elif returning is not None and is_method_message(type(node)):
                return  # a user's function has returned the message to us
            frame = frame.f_back

    def check_result(self, node: object, returning: FrameType | None) -> None:
        """Report *node* if it is the result of a do-block or of `map`, and is then ignored."""
        frames = next(reversed(running_fibers().values()), None)
        if frames is None:
            return
        kind, payload, rest = frames
        if kind == kinds.MAP:
            advice = _IN_MAP
        elif kind == kinds.BLOCK and returning is payload.gi_frame:
            advice = _IN_A_RETURN
        else:
            return
        if not is_program(node) or not _ignores_result(rest):
            return
        # In `map(free_sleep)`, no function of the user builds the node. Name the waiting do-block.
        frame = returning or _waiting_block(rest)
        if frame is not None:
            code = frame.f_code
            advice = f"{advice}; {_ON_PURPOSE}"
            discard = Discard(node, code.co_filename, frame.f_lineno, code.co_name, advice)
            self._first = self._first or discard

    def _set_candidate(self, node: object, frame: FrameType, usage: Usage) -> None:
        code = frame.f_code
        # Tests often build programs that they never run, so we check only variables of do-blocks.
        is_block = code.co_flags & CO_GENERATOR and "locals" not in code.co_names
        if usage == "never read" and not (self._is_durable or is_block):
            return
        if not is_program(node) and not is_method_message(type(node)):
            return
        advice = advice_for(code)
        self._candidate = Discard(node, code.co_filename, frame.f_lineno, code.co_name, advice)
        self._storing_frame = frame if usage == "never read" else None

    def _check_candidate(self) -> None:
        """Check whether the candidate program was really discarded, and if so record it.

        The method `on_node_built` records a candidate, but does not check it until the next program
        is built, or until someone asks for `first_discard`.
        """
        candidate = self._candidate
        if candidate is None:
            return
        self._candidate = None
        frame = self._storing_frame
        self._storing_frame = None
        if frame is None:
            is_discarded = _has_no_other_reference(candidate)
        else:
            # The user seems to have written `x = some_program()` without ever reading `x`. Confirm
            # that a local variable really holds the program. We cannot test for "no references" as
            # above, because `x` is a reference.
            is_discarded = any(
                value is candidate.program and (self._is_durable or not name.startswith("_"))
                for name, value in frame.f_locals.items()
            )
        if is_discarded:
            self._first = self._first or candidate

    def first_discard(self) -> Discard | None:
        """Return the first discarded program, or None.

        Call this when the user's code has handed control back to the engine.
        """
        self._check_candidate()
        return self._first


def _current_watcher() -> DiscardWatcher | None:
    """Return the watcher of the running simulation, or None."""
    watcher = getattr(on_build.get(), "__self__", None)
    return watcher if isinstance(watcher, DiscardWatcher) else None


def _ignores_result(frames: kinds.Frame) -> bool:
    """Return whether a fiber with these frames is certain to drop the next result."""
    while frames is not None:
        kind, payload, frames = frames
        if kind == kinds.BLOCK:
            for frame in reversed(list(frames_of(payload))):
                usage = usage_in(frame)
                if usage != "returned":
                    return usage == "popped"
        elif kind not in _PASS_RESULT_ON:
            # `then` and `tap` continue with `Always`, and nobody gets the result of a finalizer.
            return kind == kinds.CLEANUP or (kind == kinds.FLATMAP and type(payload) is Always)
    return False


def _waiting_block(frames: kinds.Frame) -> FrameType | None:
    """Return the stack frame of the innermost do-block among a fiber's frames."""
    while frames is not None:
        kind, payload, frames = frames
        if kind == kinds.BLOCK:
            return next(frames_of(payload), None)
    return None


def _has_no_other_reference(candidate: Discard) -> bool:
    # Compare with the reference count of a fresh object, and not with a constant, because the count
    # during a call differs between Python versions.
    alone = candidate._replace(program=object())
    return sys.getrefcount(candidate.program) == sys.getrefcount(alone.program)


def text_of_program(program: Program[Any, Any, Any]) -> str:
    """Describe *program* by its innermost operation or do-block."""
    while is_program(source := getattr(program, "source", None)):
        program = source
    if isinstance(program, Operation):
        with hiding_text():
            return program.describe()
    return name_of(program)


def check_result(result: object, workflow: object) -> None:
    """Raise TypeError if *workflow* has returned a program, also under `attempt` or `exit`."""
    kind = class_of(result)
    if kind is Succeeded:
        check_result(cast("Succeeded[object]", result).value, workflow)
    elif kind is Success:
        check_result(cast("Success[object]", result).unwrap(), workflow)
    elif is_program(result):
        raise unrun_result(result, workflow)


def unrun_result(result: Program[Any, Any, Any], workflow: object = None) -> TypeError:
    """Return the error for a run of *workflow* whose result is a program."""
    while is_program(workflow) and not isinstance(workflow, Block | Map | FlatMap):
        workflow = getattr(workflow, "source", None)
    subject = "the workflow"
    if isinstance(workflow, Block | Map):
        # A block holds a wrapper of the user's generator function.
        function = getattr(workflow.function, "function", workflow.function)
        subject = function_name(function) + defined_at(function)
    return TypeError(
        f"{subject} returns the program `{text_of_program(result)}`, and does not run it; "
        f"{_IN_A_RETURN}, or {_IN_MAP}; to return a program as a value, put it into a tuple"
    )
