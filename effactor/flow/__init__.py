"""Flows: workflows of several agents, as values."""

from typing import TYPE_CHECKING

from effactor._internal.lazy import public_names
from effactor.flow._checking import Problem, check
from effactor.flow._constructors import (
    agent,
    at_least,
    broadcast,
    first_success,
    loop,
    loop_with_state,
    pure,
    race,
    zip_all,
)
from effactor.flow._errors import BadFlow, FilterFailed, GuardFailed, LoopExhausted, NoBranch
from effactor.flow._flow import Flow
from effactor.flow._loop_results import Continue, Done
from effactor.flow._mermaid import to_mermaid
from effactor.flow._serialization.json_yaml import from_json, from_yaml, to_json, to_yaml
from effactor.flow._serialization.names import Registry
from effactor.flow._serialization.reading import from_dict
from effactor.flow._serialization.schema import schema
from effactor.flow._serialization.writing import to_dict
from effactor.flow.quorum import QuorumResult

__all__ = [
    "BadFlow",
    "Continue",
    "Done",
    "FilterFailed",
    "Flow",
    "GuardFailed",
    "LoopExhausted",
    "NoBranch",
    "Problem",
    "QuorumResult",
    "Registry",
    "agent",
    "at_least",
    "broadcast",
    "check",
    "first_success",
    "from_dict",
    "from_json",
    "from_yaml",
    "loop",
    "loop_with_state",
    "pure",
    "race",
    "schema",
    "to_dict",
    "to_json",
    "to_mermaid",
    "to_yaml",
    "zip_all",
]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__)
