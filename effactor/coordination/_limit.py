"""`Limit`: a limit on concurrency or on a rate, which all runs share by its name."""

from dataclasses import dataclass
from typing import Final, final, override

import effactor.programs._structure as structure
from effactor._internal.arguments import Duration, check_type, count, in_seconds
from effactor._internal.input_limits import USE_A_HASH
from effactor._internal.quoting import quoted
from effactor._internal.typevars import A_co, E_co
from effactor.programs._operation import InternalOperation
from effactor.programs._program import AnyProgram, Program
from effactor.programs._spelling import Spelling, spelled_method

# The maximum length of a limit's name, in characters. The name must fit into a Postgres index
# entry, which has at most 2,704 bytes.
_LONGEST_NAME: Final = 300


@final
@dataclass(frozen=True, slots=True, init=False, repr=False)
class Limit:
    """A named limit on how many programs may run concurrently, or start within a period.

    Durable runs share it across all replicas, and a permit survives a crash. Other programs share
    it within their system. Waiting runs are served in order of arrival. For a limit by key, put the
    key into the name, as in `Limit(f"user/{user}", 1)`; a limit that nobody uses is forgotten.

    A run keeps its permit while it sleeps or is stuck. So take nested limits in the same order
    everywhere. A durable run logs a warning if it may be waiting for a permit that it holds itself,
    or that its parents hold. The run is not stuck then, because a timeout or a larger size can end
    the wait.

    A name has one size at a time, and the latest code to use the limit sets it, together with
    *per*. So a deployment can change both numbers, even for runs that are already waiting. No
    holder loses its permit.

    Attributes:
        name: The name by which all runs share the limit.
        size: The number of permits.
        per: The period of a rate limit, in seconds; 0 for a limit on concurrency.
    """

    name: str
    size: int
    per: float

    def __init__(self, name: str, size: int, *, per: Duration = 0) -> None:
        """Describe a limit.

        Args:
            name: The name by which all runs share the limit: 1 to 300 printable characters.
            size: How many programs may run concurrently, or start within *per*; at least 1.
            per: Seconds or a `timedelta`. If it is not 0, at most *size* programs start in any span
                of this length, however long they run.

        Raises:
            ValueError: If an argument is out of its range.
        """
        check_type("Limit", "name", name, str, "a string", '; write Limit("name", size)')
        if not 0 < len(name) <= _LONGEST_NAME or not name.isprintable():
            raise ValueError(
                f"Limit: name must have 1 to {_LONGEST_NAME} printable characters, "
                f"got {quoted(name)}; for a text from outside, {USE_A_HASH}"
            )
        object.__setattr__(self, "name", name)
        object.__setattr__(self, "size", count("Limit", "size", size))
        object.__setattr__(self, "per", float(in_seconds("Limit", "per", per)))

    def with_permit[A, E, F](self, program: Program[A, E, F]) -> Program[A, E, F]:
        """Run a program within the limit.

        Args:
            program: The program.

        Returns:
            A program that waits for a permit, and runs *program*. The permit is always returned.
        """
        return WithinLimit(self, structure.require_program("with_permit", "program", program))

    @override
    def __repr__(self) -> str:
        per = f", per={self.per:g}" if self.per else ""
        return f"Limit({self.name!r}, {self.size}{per})"


@final
@structure.slotted
class WithinLimit(InternalOperation[A_co, E_co]):
    """The operation behind `Limit.with_permit`: run the program *source* while holding a permit."""

    limit: Limit
    source: AnyProgram

    @override
    def describe(self) -> str:
        return f"run with a permit of {self.limit!r}"

    @override
    def __effactor_spelling__(self) -> Spelling:
        return spelled_method(Limit, "with_permit", self.limit, self.source)
