"""Hosts, which run actors in other processes: on this machine, or on a Ray cluster."""

from typing import TYPE_CHECKING

from effactor._internal.lazy import public_names

if TYPE_CHECKING:
    from effactor_interpreters.hosts.processes import ProcessHosts
    from effactor_interpreters.hosts.ray import RayHosts

__all__ = ["ProcessHosts", "RayHosts"]

# Maps each name to its module, which is imported on first use to keep this import fast.
_LAZY_NAMES = {
    "ProcessHosts": "effactor_interpreters.hosts.processes",
    "RayHosts": "effactor_interpreters.hosts.ray",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__, _LAZY_NAMES)
