"""Operations: the steps that an interpreter performs for a program, such as ask, tell and sleep.

Each operation has a class, and a function that creates it, such as `free_ask`.

Belongs here: these classes and functions.
Does not belong here: what an interpreter does for an operation (in the runtime that is in
`effactor_interpreters.runtime.system.operations`); what makes one program of others (that is in the
packages beside this one).
"""

from effactor.programs.operations.environment import Call, Log, Now, Random, Sleep, Uuid
from effactor.programs.operations.lifecycle import (
    Join,
    Lookup,
    Self,
    Spawn,
    Stop,
    Unwatch,
    Watch,
)
from effactor.programs.operations.operation import Operation
from effactor.programs.operations.sending import Ask, AskEphemeral, Tell
from effactor.programs.operations.streams import AskStream

__all__ = [
    "Ask",
    "AskEphemeral",
    "AskStream",
    "Call",
    "Join",
    "Log",
    "Lookup",
    "Now",
    "Operation",
    "Random",
    "Self",
    "Sleep",
    "Spawn",
    "Stop",
    "Tell",
    "Unwatch",
    "Uuid",
    "Watch",
]
