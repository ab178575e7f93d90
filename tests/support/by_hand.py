"""Interpreters that need no system: those that the laws check most."""

from typing import Any

from effactor import Program, run_free
from effactor.interpreters import Request, step
from effactor.programs import Exit, Sleep


def virtual(program: Program[Any, Any]) -> Exit[Any, Any]:
    """Run a program without any operations, not even sleeps."""
    return run_free(program.exit(), {})


def stepping(program: Program[Any, Any]) -> Exit[Any, Any]:
    """Run a program step by step, and always answer the sleep that ends first, without waiting."""
    stepped = step(program)
    now = 0.0
    due: dict[Request, float] = {}
    while stepped.outcome is None:
        due = {
            request: due.get(request, now + request.operation.seconds)
            for request in stepped.requests
            if isinstance(request.operation, Sleep)
        }
        assert due, f"it waits for ever: {stepped!r}"
        earliest = min(due, key=lambda request: due[request])
        now = due[earliest]
        earliest.answer()
    return stepped.outcome
