"""Consistency checks of recorded histories: linearizability.

Record a `History` of operations, then call `linearizable`. The check is a function of the history.
So it works for histories from the simulator, from tests on a live system, and from other systems.
"""

from effactor.consistency import models
from effactor.consistency._history import History, RecordedOperation
from effactor.consistency._linearizability import Linearizability, diagram, linearizable
from effactor.consistency._model import ANYTHING, IfTold, Model
from effactor.consistency._search import DeadEnd

__all__ = [
    "ANYTHING",
    "DeadEnd",
    "History",
    "IfTold",
    "Linearizability",
    "Model",
    "RecordedOperation",
    "diagram",
    "linearizable",
    "models",
]
