"""Checks that pydantic-ai has the recent and private names that durable agents need."""

from typing import Final

from effactor._internal.private_names import Defined, PrivateNames

DURABLE_NAMES: Final = (
    "BaseDurabilityCapability._bind_models",
    "BaseDurabilityCapability._bind_to_agent",
    "BaseDurabilityCapability._build_function_toolset",
    "BaseDurabilityCapability._find_model_id",
    "BaseDurabilityCapability._replay_stable_token",
    "BaseDurabilityCapability._wrap_leaf_toolset",
    "BaseDurabilityCapability.durable_sleep",
    "BaseDurabilityCapability.get_default_conversation_id",
    "BaseDurabilityCapability.get_default_run_id",
    "BaseDurabilityCapability.get_durable_operation_backend",
    "BaseDurabilityCapability.get_run_start_time",
    "BaseDurabilityCapability.get_wrapper_toolset",
    "BaseDurabilityCapability.in_durable_context",
    "BaseDurabilityCapability.prepare_model_request",
    "BaseDurabilityCapability.register_model",
    "BaseDurabilityCapability.wrap_run",
    "CallableOperationBackend.execute",
    "CallableOperationBackend.execution_attempt",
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
    "conversation_id_from_run_id",
    "record_durable_unit",
    "replay_scope",
)
"""The names in `pydantic_ai.durable_exec` that `_pydantic_durability.py` uses or overrides."""


def _defined(dotted: str) -> Defined:
    cls, _, name = dotted.rpartition(".")
    return Defined(f"pydantic_ai.durable_exec:{cls}".removesuffix(":"), name)


# We can stop using the private names once pydantic-ai has public ways to run unregistered models
# and toolsets durably, and to measure a single run's usage. They are defined in:
# https://github.com/pydantic/pydantic-ai/blob/v2.84.0/pydantic_ai_slim/pydantic_ai/durable_exec/_base.py
# https://github.com/pydantic/pydantic-ai/blob/v2.84.0/pydantic_ai_slim/pydantic_ai/_usage_attribution.py
_PYDANTIC_AI: Final = PrivateNames(
    "a durable PydanticAgent",
    "pydantic-ai-slim",
    *map(_defined, DURABLE_NAMES),
    Defined("pydantic_ai._usage_attribution", "accumulate"),
    Defined("pydantic_ai._usage_attribution", "record_usage"),
    way_out="Install a release that is known to work: pip install 'pydantic-ai-slim>=2.82,<2.85'",
)


def why_not_durable() -> str | None:
    """Return an error message if pydantic-ai lacks a name that we need, or else None.

    Without this check, our override of a method that was renamed would silently never be called.
    """
    problems = _PYDANTIC_AI.problems()
    if not problems:
        return None
    # Report only the first missing name, because an old release lacks all of them.
    return _PYDANTIC_AI.explain(problems[:1])
