"""The error with which a race between operations is reported."""

from typing import override

from effactor._internal.errors import EffactorError, join_truncated


class RaceFound(EffactorError, AssertionError):
    """Concurrent operations had an outcome that they never have when they run sequentially.

    Attributes:
        kind: `data` if the state differs, `error` if an operation has failed, `response` if only
            the results of programs differ. Races of the kind `refusal`, and other results of
            functions, are only listed in the verdict, and are not raised.
        results: The results of the concurrent operations, as text.
        serial_results: Their results in the most similar serial order.
        differences: Descriptions of how the state differs from the state after that order.
        columns: Where the state differs: `table.column`, or `table` if the row count differs.
    """

    def __init__(
        self,
        kind: str,
        results: str,
        serial_results: str,
        differences: tuple[str, ...] = (),
        columns: tuple[str, ...] = (),
    ) -> None:
        super().__init__(kind, results, serial_results, differences, columns)
        self.kind = kind
        self.results = results
        self.serial_results = serial_results
        self.differences = differences
        self.columns = columns

    @override
    def __str__(self) -> str:
        results = f"the results are {self.results} concurrently, and {self.serial_results}"
        lines = [join_truncated(self.differences, "\n")]
        if self.results != self.serial_results or not self.differences:
            lines.append(f"{results} sequentially")
        return f"{self.kind}: " + "\n".join(filter(None, lines))
