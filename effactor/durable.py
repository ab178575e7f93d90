"""Durable workflows, which continue after a crash: run them, start them, and inspect them."""

from typing import TYPE_CHECKING

from effactor._internal.lazy import public_names

if TYPE_CHECKING:
    from effactor_interpreters.durable.checking import CheckedRuns
    from effactor_interpreters.durable.client import DurableClient
    from effactor_interpreters.durable.interpreter import Durable
    from effactor_interpreters.durable.pages.history import RunHistory
    from effactor_interpreters.durable.pages.mounting import ui
    from effactor_interpreters.runtime.system.run_status import ProgressEntry, RunStatus

__all__ = [
    "CheckedRuns",
    "Durable",
    "DurableClient",
    "ProgressEntry",
    "RunHistory",
    "RunStatus",
    "ui",
]

# Maps each name to its module, which is imported on first use to keep this import fast.
_LAZY_NAMES = {
    "CheckedRuns": "effactor_interpreters.durable.checking",
    "Durable": "effactor_interpreters.durable.interpreter",
    "DurableClient": "effactor_interpreters.durable.client",
    "ProgressEntry": "effactor_interpreters.runtime.system.run_status",
    "RunHistory": "effactor_interpreters.durable.pages.history",
    "RunStatus": "effactor_interpreters.runtime.system.run_status",
    "ui": "effactor_interpreters.durable.pages.mounting",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _LAZY_NAMES)
