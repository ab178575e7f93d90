"""The recent and the private names of pydantic-ai that only durable agents need."""

from __future__ import annotations

import pkgutil
from typing import Final

import pydantic_ai

DURABLE_NAMES: Final = (
    "BaseDurabilityCapability._bind_models",
    "BaseDurabilityCapability._bind_to_agent",
    "BaseDurabilityCapability._build_function_toolset",
    "BaseDurabilityCapability._find_model_id",
    "BaseDurabilityCapability._wrap_leaf_toolset",
    "BaseDurabilityCapability.get_durable_operation_backend",
    "BaseDurabilityCapability.get_wrapper_toolset",
    "BaseDurabilityCapability.in_durable_context",
    "BaseDurabilityCapability.register_model",
    "BaseDurabilityCapability.wrap_run",
    "CallableOperationBackend.execute",
    "DurabilityEngineSpec",
    "DurableOperationId",
    "EventStreamHandlerId",
    "JSON_CODEC",
    "JournalOperationNamer.invocation_name",
    "JournalOperationNamer.operation_name",
    "ModelCancelSuspendedResponseId",
    "ModelCompactMessagesId",
    "ModelCountTokensId",
    "ModelRequestId",
    "RoleBasedOperationConfig",
    "ToolsetCallToolId",
    "ToolsetGetInstructionsId",
    "ToolsetGetToolsId",
    "ToolsetValidateToolArgumentsId",
    "record_durable_unit",
    "replay_scope",
)
"""What `_pydantic_durability.py` uses or overrides of `pydantic_ai.durable_exec`."""


def why_not_durable() -> str | None:
    """Name one that is missing, or return None. A renamed method would silently not be called."""
    for name in DURABLE_NAMES:
        try:
            pkgutil.resolve_name(f"pydantic_ai.durable_exec:{name}")
        except (ImportError, AttributeError):
            return (
                f"a durable PydanticAgent needs pydantic_ai.durable_exec.{name}, which "
                f"pydantic-ai {pydantic_ai.__version__} does not have; install a release that is "
                "known to work: pip install 'pydantic-ai-slim>=2.82,<2.85'"
            )
    return None
