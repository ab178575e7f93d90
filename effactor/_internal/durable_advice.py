"""Advice for unfinished durable runs, which an error has only if the process has a `Durable`.

The fix of some mistakes changes the steps of a workflow, so runs that have already passed the
mistake need `free_patched`. A user without durable runs has met neither term.

A workflow is often imported, and so checked, before its process creates a `Durable`. That error
lacks the advice. If the fix then does not fit an unfinished run, `effactor runs check` and the
reason of the stuck run name `free_patched`.

Rejected: asking whether the module of `Durable` is loaded. `from effactor import *` loads it.
"""

_has_durable = False


def on_durable_created() -> None:
    """Let all later errors of this process have their advice for durable runs."""
    global _has_durable  # noqa: PLW0603 - an error at import has no system that it could ask
    _has_durable = True


def for_durable_runs(advice: str) -> str:
    """Return *advice* as the last clause of an error, or "" if the process has no `Durable`."""
    return f"; {advice}" if _has_durable and advice else ""
