"""`Durable.check`: replay the unfinished runs of any engine with this code, and perform nothing."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from effactor.errors import RunStuck, Undecodable
from effactor_interpreters.durable.engine import check_open_steps, take_turns
from effactor_interpreters.durable.state_machine import Machine

if TYPE_CHECKING:
    from effactor_interpreters.durable.engine import Engine, Environment, RunSnapshot


async def check_runs(
    engine: Engine, environment: Environment, *, checks_steps: bool
) -> dict[str, RunStuck]:
    """Return the error of each unfinished run that would be stuck, by its id.

    Args:
        engine: Has the runs.
        environment: The code.
        checks_steps: Whether *environment* has all classes of actors, and all handlers.
    """
    errors: dict[str, RunStuck] = {}
    for run in await engine.unfinished_ids():
        try:
            snapshot = await engine.snapshot(run)
            if snapshot is not None:
                await _check_run(run, snapshot, environment, checks_steps=checks_steps)
        except RunStuck as error:
            errors[run] = error
        except LookupError:
            continue  # it has ended since it was listed, and was pruned
    return errors


async def _check_run(
    run: str, snapshot: RunSnapshot, environment: Environment, *, checks_steps: bool
) -> None:
    """Raise `RunStuck` if this code cannot replay a run, read a signal, or perform an open step."""
    machine = Machine(run, environment, snapshot.journal, is_silent=True)
    try:
        await take_turns(machine.replay(), asyncio.Lock())
        unread_signals = [event.body for event in machine.unread() if event.kind == "signal"]
        for body in [*unread_signals, *snapshot.signals]:
            environment.programs.values.loads(body)
        if checks_steps:
            check_open_steps(machine, environment.performer)
    except Undecodable as error:
        raise RunStuck(run, f"it has a signal that it has not received yet: {error}") from None
    finally:
        machine.close()
