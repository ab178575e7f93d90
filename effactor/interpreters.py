"""Users import `effactor.interpreters`; its code is `effactor_interpreters`, in `interpreters/`.

Interpreters run programs: `ActorSystem` on asyncio, `simulate` and `explore` in the simulator, and
`dry_run` without side effects. Each name loads only the modules that it needs.
"""

from typing import TYPE_CHECKING

from effactor._internal.lazy import public_names

if TYPE_CHECKING:
    from effactor.faults._budget import Faults
    from effactor.traces._trace import Trace
    from effactor_interpreters.brokers.kafka.broker import KafkaBroker
    from effactor_interpreters.brokers.memory import MemoryBroker
    from effactor_interpreters.dry_run.interpreter import dry_run
    from effactor_interpreters.durable.checking import CheckedRuns
    from effactor_interpreters.durable.client import DurableClient
    from effactor_interpreters.durable.engine import ProgressEntry, RunStatus
    from effactor_interpreters.durable.interpreter import Durable
    from effactor_interpreters.durable.pages.history import RunHistory
    from effactor_interpreters.durable.pages.mounting import ui
    from effactor_interpreters.fibers.own_interpreters import Request, Stepping, step
    from effactor_interpreters.fibers.synchronous import run_free
    from effactor_interpreters.hosts.processes import ProcessHosts
    from effactor_interpreters.hosts.ray import RayHosts
    from effactor_interpreters.redis.mailbox import RedisMailbox
    from effactor_interpreters.redis.registry_store import RedisRegistryStore
    from effactor_interpreters.runtime.asking.channel import Channel
    from effactor_interpreters.runtime.state.dead_letters import DeadLetter
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.runtime.system.tracing import trace_messages
    from effactor_interpreters.runtime.virtual.registry import VirtualActorRegistry
    from effactor_interpreters.simulation.exploration.explore import (
        SimulationFailure,
        Verdict,
        explore,
    )
    from effactor_interpreters.simulation.exploration.replay import replay
    from effactor_interpreters.simulation.scenario.run import SimulatedRun, simulate
    from effactor_interpreters.simulation.scenario.simulation import Simulation
    from effactor_interpreters.simulation.stepping.cancel_anywhere import cancel_anywhere
    from effactor_interpreters.testing.crash_sweep.sweep import crash_sweep
    from effactor_interpreters.testing.races.exploring import explore_races


__all__ = [
    "ActorSystem",
    "Channel",
    "CheckedRuns",
    "DeadLetter",
    "Durable",
    "DurableClient",
    "Faults",
    "KafkaBroker",
    "MemoryBroker",
    "ProcessHosts",
    "ProgressEntry",
    "RayHosts",
    "RedisMailbox",
    "RedisRegistryStore",
    "Request",
    "RunHistory",
    "RunStatus",
    "SimulatedRun",
    "Simulation",
    "SimulationFailure",
    "Stepping",
    "Trace",
    "Verdict",
    "VirtualActorRegistry",
    "cancel_anywhere",
    "crash_sweep",
    "dry_run",
    "explore",
    "explore_races",
    "replay",
    "run_free",
    "simulate",
    "step",
    "trace_messages",
    "ui",
]

# Maps each name to its module, which is imported on first use to keep this import fast.
_LAZY_NAMES = {
    "ActorSystem": "effactor_interpreters.runtime.system.actor_system",
    "Channel": "effactor_interpreters.runtime.asking.channel",
    "DeadLetter": "effactor_interpreters.runtime.state.dead_letters",
    "Durable": "effactor_interpreters.durable.interpreter",
    "DurableClient": "effactor_interpreters.durable.client",
    "Faults": "effactor.faults._budget",
    "KafkaBroker": "effactor_interpreters.brokers.kafka.broker",
    "MemoryBroker": "effactor_interpreters.brokers.memory",
    "ProcessHosts": "effactor_interpreters.hosts.processes",
    "RayHosts": "effactor_interpreters.hosts.ray",
    "RedisMailbox": "effactor_interpreters.redis.mailbox",
    "RedisRegistryStore": "effactor_interpreters.redis.registry_store",
    "Request": "effactor_interpreters.fibers.own_interpreters",
    "RunHistory": "effactor_interpreters.durable.pages.history",
    "CheckedRuns": "effactor_interpreters.durable.checking",
    "ProgressEntry": "effactor_interpreters.durable.engine",
    "RunStatus": "effactor_interpreters.durable.engine",
    "SimulatedRun": "effactor_interpreters.simulation.scenario.run",
    "Simulation": "effactor_interpreters.simulation.scenario.simulation",
    "SimulationFailure": "effactor_interpreters.simulation.exploration.explore",
    "Stepping": "effactor_interpreters.fibers.own_interpreters",
    "Trace": "effactor.traces._trace",
    "Verdict": "effactor_interpreters.simulation.exploration.explore",
    "VirtualActorRegistry": "effactor_interpreters.runtime.virtual.registry",
    "cancel_anywhere": "effactor_interpreters.simulation.stepping.cancel_anywhere",
    "crash_sweep": "effactor_interpreters.testing.crash_sweep.sweep",
    "dry_run": "effactor_interpreters.dry_run.interpreter",
    "explore": "effactor_interpreters.simulation.exploration.explore",
    "explore_races": "effactor_interpreters.testing.races.exploring",
    "replay": "effactor_interpreters.simulation.exploration.replay",
    "run_free": "effactor_interpreters.fibers.synchronous",
    "simulate": "effactor_interpreters.simulation.scenario.run",
    "step": "effactor_interpreters.fibers.own_interpreters",
    "trace_messages": "effactor_interpreters.runtime.system.tracing",
    "ui": "effactor_interpreters.durable.pages.mounting",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _LAZY_NAMES)
