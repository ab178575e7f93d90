"""Flows: workflows of several agents, as values.

Belongs here: `Flow` and the functions that create flows; type checks (`checking`); the conversion
of flows to programs (`semantics`); JSON and YAML (`serialization`); Mermaid (`pictures`).
Does not belong here: agents (see `effactor.agents`); mixtures of agents (`effactor.moa`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor.errors import BadFlow, FilterFailed, GuardFailed, LoopExhausted, NoBranch
from effactor.public_names import public_names

# First of all, whichever module is wanted: the nodes are flows, and the methods make them.
from effactor.flow.flow import Flow  # isort: skip

from effactor.flow.concurrency import broadcast, first_success, race, zip_all
from effactor.flow.loop_steps import Continue, Done
from effactor.flow.loops import loop, loop_with_state
from effactor.flow.quorum import QuorumResult, at_least
from effactor.flow.sources import agent, pure

if TYPE_CHECKING:
    from effactor.flow.checking import Problem, check
    from effactor.flow.pictures.mermaid import to_mermaid
    from effactor.flow.serialization.json_yaml import from_json, from_yaml, to_json, to_yaml
    from effactor.flow.serialization.names import Registry
    from effactor.flow.serialization.reading import from_dict
    from effactor.flow.serialization.schema import schema
    from effactor.flow.serialization.writing import to_dict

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

# Those who only run flows need not load what writes and draws them.
_HOMES = {
    "Problem": "effactor.flow.checking",
    "Registry": "effactor.flow.serialization.names",
    "check": "effactor.flow.checking",
    "from_dict": "effactor.flow.serialization.reading",
    "from_json": "effactor.flow.serialization.json_yaml",
    "from_yaml": "effactor.flow.serialization.json_yaml",
    "schema": "effactor.flow.serialization.schema",
    "to_dict": "effactor.flow.serialization.writing",
    "to_json": "effactor.flow.serialization.json_yaml",
    "to_mermaid": "effactor.flow.pictures.mermaid",
    "to_yaml": "effactor.flow.serialization.json_yaml",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _HOMES)
