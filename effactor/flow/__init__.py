"""Flows: workflows of several agents, as values."""

# The modules:
#
# * `_flow`: `Flow`, its methods such as `branch` and `retry`, and the class of each step
# * `_constructors`: `agent`, `loop`, `race`, `at_least` and the like, with their defaults
# * `_to_program`: what each step does when it runs, including loops, quorums, side flows in the
#   background; which retries a durable run refuses
# * `_checking`: whether the output type of each step fits the next step
# * `_serialization`: flows as dictionaries, JSON and YAML
# * `_step_table`: the name and the fields of each step in written flows
# * `_traversal`: goes through the nodes, and names their places, such as `flow[2].guard[1]`
# * `_shapes`: the layout of a picture, and where a large flow is cut off
# * `_mermaid`, `_picture`: draw that layout in Mermaid; in HTML, for notebooks
# * `_mixture_steps`: what passes between the layers of `effactor.moa`
# * `_loop_results`, `quorum`, `_errors`: `Continue` and `Done`; `QuorumResult`; the errors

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
