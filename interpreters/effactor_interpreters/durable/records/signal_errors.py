"""The errors for a signal that would be confirmed, and then dropped or given to the wrong call."""

from __future__ import annotations

from effactor._internal.quoting import quoted


def used_key_error(run: str, name: str, key: str) -> ValueError:
    return ValueError(
        f"signal: the run {quoted(run)} has had the key {quoted(key)} with a signal of another "
        f"name than {quoted(name)}; give each signal its own key, for example by adding its name"
    )


def waiting_call_error(run: str, program: str) -> ValueError:
    return ValueError(
        f"signal: a start= of {program} with other arguments waits for its round under the id "
        f"{quoted(run)}; put the data of a job into the signal's value, and not into start="
    )
