"""The error for a signal that would be confirmed, and then given to the wrong call."""

from effactor._internal.quoting import quoted


def waiting_call_error(run: str, program: str) -> ValueError:
    return ValueError(
        f"signal: a start= of {program} with other arguments waits for its round under the id "
        f"{quoted(run)}; put the data of a job into the signal's value, and not into start="
    )
