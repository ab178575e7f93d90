"""Run a program on asyncio, in the simulator, or as a dry run without side effects.

The interpreter that survives crashes is in `effactor.durable`. The code of all interpreters is the
package `effactor_interpreters`, in the folder `interpreters/`.
"""

from typing import TYPE_CHECKING

from effactor._internal.lazy import public_names

if TYPE_CHECKING:
    from effactor_interpreters.dry_run.interpreter import dry_run
    from effactor_interpreters.fibers.own_interpreters import Request, Stepping, step
    from effactor_interpreters.fibers.synchronous import run_free
    from effactor_interpreters.runtime.state.dead_letters import DeadLetter
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.runtime.system.runs_protocol import Runs
    from effactor_interpreters.runtime.system.tracing import trace_messages
    from effactor_interpreters.simulation.exploration.explore import (
        SimulationFailure,
        Verdict,
        explore,
    )
    from effactor_interpreters.simulation.exploration.replay import replay
    from effactor_interpreters.simulation.scenario.run import SimulatedRun, simulate
    from effactor_interpreters.simulation.scenario.simulation import Simulation

__all__ = [
    "ActorSystem",
    "DeadLetter",
    "Request",
    "Runs",
    "SimulatedRun",
    "Simulation",
    "SimulationFailure",
    "Stepping",
    "Verdict",
    "dry_run",
    "explore",
    "replay",
    "run_free",
    "simulate",
    "step",
    "trace_messages",
]

# Maps each name to its module, which is imported on first use to keep this import fast.
_LAZY_NAMES = {
    "ActorSystem": "effactor_interpreters.runtime.system.actor_system",
    "DeadLetter": "effactor_interpreters.runtime.state.dead_letters",
    "Request": "effactor_interpreters.fibers.own_interpreters",
    "Runs": "effactor_interpreters.runtime.system.runs_protocol",
    "SimulatedRun": "effactor_interpreters.simulation.scenario.run",
    "Simulation": "effactor_interpreters.simulation.scenario.simulation",
    "SimulationFailure": "effactor_interpreters.simulation.exploration.explore",
    "Stepping": "effactor_interpreters.fibers.own_interpreters",
    "Verdict": "effactor_interpreters.simulation.exploration.explore",
    "dry_run": "effactor_interpreters.dry_run.interpreter",
    "explore": "effactor_interpreters.simulation.exploration.explore",
    "replay": "effactor_interpreters.simulation.exploration.replay",
    "run_free": "effactor_interpreters.fibers.synchronous",
    "simulate": "effactor_interpreters.simulation.scenario.run",
    "step": "effactor_interpreters.fibers.own_interpreters",
    "trace_messages": "effactor_interpreters.runtime.system.tracing",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _LAZY_NAMES)
