"""The type variables of generic classes whose variance is declared, and of some aliases.

`A` is a result, `E` a failure, `F` an effect, `M` a message and `R` a reply; `In` and `Out` are an
agent's input and output, `T` an item and `V` a value. Type parameters use the same letters.
"""

from typing import Never, TypeVar

A = TypeVar("A")
A1 = TypeVar("A1")
B = TypeVar("B")
E = TypeVar("E")
E2 = TypeVar("E2")
F = TypeVar("F")
F2 = TypeVar("F2")
In = TypeVar("In")
M = TypeVar("M")
Out = TypeVar("Out")
R = TypeVar("R")
T = TypeVar("T")
V = TypeVar("V")

A_co = TypeVar("A_co", covariant=True)
T_co = TypeVar("T_co", covariant=True)
E_co = TypeVar("E_co", covariant=True, default=Never)
F_co = TypeVar("F_co", covariant=True, default=Never)
