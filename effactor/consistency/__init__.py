"""Consistency checks of recorded histories: linearizability.

Record a `History` of operations, then call `linearizable`. The check is a function of the history.
So it works for histories from the simulator, from tests on a live system, and from other systems.

Belongs here: histories, models of correct behaviour, checkers and their reports.
Does not belong here: `sim.always` and other conditions on the state of a run (see
`effactor_interpreters.simulation.scenario`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from effactor.consistency import models
from effactor.consistency.diagram import diagram
from effactor.consistency.history import History, RecordedOperation
from effactor.consistency.linearizability import Linearizability, linearizable
from effactor.consistency.model import ANYTHING, IfTold, Model
from effactor.consistency.report import Report
from effactor.consistency.search import DeadEnd
from effactor.public_names import public_names

__all__ = [
    "ANYTHING",
    "DeadEnd",
    "History",
    "IfTold",
    "Linearizability",
    "Model",
    "RecordedOperation",
    "Report",
    "diagram",
    "linearizable",
    "models",
]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__)
