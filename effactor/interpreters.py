"""Users import `effactor.interpreters`; its code is `effactor_interpreters`, in `interpreters/`.

Interpreters run programs: `ActorSystem` on asyncio, `simulate` and `explore` in the simulator, and
`dry_run` without side effects. Each name loads only the modules that it needs.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor.public_names import public_names

if TYPE_CHECKING:
    from effactor.faults import Faults
    from effactor.traces.canonical import digest
    from effactor.traces.record import TraceRecord
    from effactor.traces.trace import Trace
    from effactor_interpreters.agents.models.chat_completions import ChatCompletions
    from effactor_interpreters.agents.models.langchain import LangChainModel
    from effactor_interpreters.agents.run import AgentRun
    from effactor_interpreters.agents.system import AgentSystem
    from effactor_interpreters.apps.agents import StreamAgent
    from effactor_interpreters.apps.app import App
    from effactor_interpreters.apps.streams import Event, StreamT
    from effactor_interpreters.apps.topics import AppTopic
    from effactor_interpreters.brokers.memory import MemoryBroker
    from effactor_interpreters.brokers.redis.broker import RedisBroker
    from effactor_interpreters.brokers.redis.model import RedisModel
    from effactor_interpreters.dry_run.interpreter import dry_run
    from effactor_interpreters.engine.engine import LocalAgentEngine
    from effactor_interpreters.messaging.event_bus import EventBus
    from effactor_interpreters.messaging.handling import (
        handle_with_timeout,
        process_batch,
        process_with_limit,
    )
    from effactor_interpreters.messaging.message_queue import AsyncMessageQueue, QueueMessage
    from effactor_interpreters.messaging.messages import AgentMessage
    from effactor_interpreters.messaging.orchestrators import AsyncOrchestrator, QueuedOrchestrator
    from effactor_interpreters.moa.system import MoASystem
    from effactor_interpreters.remote.mailbox.redis_mailbox import RedisMailbox
    from effactor_interpreters.remote.registry_store import RedisRegistryStore
    from effactor_interpreters.runtime.engine.stepping import Request, Stepping, step
    from effactor_interpreters.runtime.engine.synchronous import run_free
    from effactor_interpreters.runtime.messages.dead_letters import DeadLetter
    from effactor_interpreters.runtime.middleware.message_log import LoggingMiddleware
    from effactor_interpreters.runtime.middleware.rate_limit import RateLimitMiddleware
    from effactor_interpreters.runtime.middleware.retry import RetryMiddleware
    from effactor_interpreters.runtime.middleware.skip_repeats import SkipRepeats
    from effactor_interpreters.runtime.middleware.timing import Timing, TimingMiddleware
    from effactor_interpreters.runtime.streams.channel import Channel
    from effactor_interpreters.runtime.system.actor_system import ActorSystem
    from effactor_interpreters.runtime.system.tracing import trace_messages
    from effactor_interpreters.runtime.virtual.registry import VirtualActorRegistry
    from effactor_interpreters.runtime.virtual.sqlite import SQLiteRegistryStore
    from effactor_interpreters.simulation.exploration.explore import Failure, Verdict, explore
    from effactor_interpreters.simulation.exploration.replay import replay
    from effactor_interpreters.simulation.scenario.run import Run, simulate
    from effactor_interpreters.simulation.scenario.simulation import Simulation

__all__ = [
    "ActorSystem",
    "AgentMessage",
    "AgentRun",
    "AgentSystem",
    "App",
    "AppTopic",
    "AsyncMessageQueue",
    "AsyncOrchestrator",
    "Channel",
    "ChatCompletions",
    "DeadLetter",
    "Event",
    "EventBus",
    "Failure",
    "Faults",
    "LangChainModel",
    "LocalAgentEngine",
    "LoggingMiddleware",
    "MemoryBroker",
    "MoASystem",
    "QueueMessage",
    "QueuedOrchestrator",
    "RateLimitMiddleware",
    "RedisBroker",
    "RedisMailbox",
    "RedisModel",
    "RedisRegistryStore",
    "Request",
    "RetryMiddleware",
    "Run",
    "SQLiteRegistryStore",
    "Simulation",
    "SkipRepeats",
    "Stepping",
    "StreamAgent",
    "StreamT",
    "Timing",
    "TimingMiddleware",
    "Trace",
    "TraceRecord",
    "Verdict",
    "VirtualActorRegistry",
    "digest",
    "dry_run",
    "explore",
    "handle_with_timeout",
    "process_batch",
    "process_with_limit",
    "replay",
    "run_free",
    "simulate",
    "step",
    "trace_messages",
]

_HOMES = {
    "ActorSystem": "effactor_interpreters.runtime.system.actor_system",
    "AgentMessage": "effactor_interpreters.messaging.messages",
    "AgentRun": "effactor_interpreters.agents.run",
    "AgentSystem": "effactor_interpreters.agents.system",
    "App": "effactor_interpreters.apps.app",
    "AppTopic": "effactor_interpreters.apps.topics",
    "AsyncMessageQueue": "effactor_interpreters.messaging.message_queue",
    "AsyncOrchestrator": "effactor_interpreters.messaging.orchestrators",
    "Channel": "effactor_interpreters.runtime.streams.channel",
    "ChatCompletions": "effactor_interpreters.agents.models.chat_completions",
    "DeadLetter": "effactor_interpreters.runtime.messages.dead_letters",
    "Event": "effactor_interpreters.apps.streams",
    "EventBus": "effactor_interpreters.messaging.event_bus",
    "Failure": "effactor_interpreters.simulation.exploration.explore",
    "Faults": "effactor.faults",
    "LangChainModel": "effactor_interpreters.agents.models.langchain",
    "MemoryBroker": "effactor_interpreters.brokers.memory",
    "LocalAgentEngine": "effactor_interpreters.engine.engine",
    "MoASystem": "effactor_interpreters.moa.system",
    "LoggingMiddleware": "effactor_interpreters.runtime.middleware.message_log",
    "QueueMessage": "effactor_interpreters.messaging.message_queue",
    "QueuedOrchestrator": "effactor_interpreters.messaging.orchestrators",
    "RateLimitMiddleware": "effactor_interpreters.runtime.middleware.rate_limit",
    "TraceRecord": "effactor.traces.record",
    "RedisBroker": "effactor_interpreters.brokers.redis.broker",
    "RedisMailbox": "effactor_interpreters.remote.mailbox.redis_mailbox",
    "RedisModel": "effactor_interpreters.brokers.redis.model",
    "RedisRegistryStore": "effactor_interpreters.remote.registry_store",
    "Request": "effactor_interpreters.runtime.engine.stepping",
    "RetryMiddleware": "effactor_interpreters.runtime.middleware.retry",
    "Run": "effactor_interpreters.simulation.scenario.run",
    "SQLiteRegistryStore": "effactor_interpreters.runtime.virtual.sqlite",
    "Simulation": "effactor_interpreters.simulation.scenario.simulation",
    "SkipRepeats": "effactor_interpreters.runtime.middleware.skip_repeats",
    "Stepping": "effactor_interpreters.runtime.engine.stepping",
    "StreamAgent": "effactor_interpreters.apps.agents",
    "StreamT": "effactor_interpreters.apps.streams",
    "Timing": "effactor_interpreters.runtime.middleware.timing",
    "TimingMiddleware": "effactor_interpreters.runtime.middleware.timing",
    "Trace": "effactor.traces.trace",
    "Verdict": "effactor_interpreters.simulation.exploration.explore",
    "VirtualActorRegistry": "effactor_interpreters.runtime.virtual.registry",
    "digest": "effactor.traces.canonical",
    "dry_run": "effactor_interpreters.dry_run.interpreter",
    "explore": "effactor_interpreters.simulation.exploration.explore",
    "handle_with_timeout": "effactor_interpreters.messaging.handling",
    "process_batch": "effactor_interpreters.messaging.handling",
    "process_with_limit": "effactor_interpreters.messaging.handling",
    "replay": "effactor_interpreters.simulation.exploration.replay",
    "run_free": "effactor_interpreters.runtime.engine.synchronous",
    "simulate": "effactor_interpreters.simulation.scenario.run",
    "step": "effactor_interpreters.runtime.engine.stepping",
    "trace_messages": "effactor_interpreters.runtime.system.tracing",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _HOMES)
