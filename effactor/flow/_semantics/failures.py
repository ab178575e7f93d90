"""Go on after a failure: `recover`, `recover_with`, `fallback_to`, `retry`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import effactor.programs._retries as retries
from effactor.flow._semantics.functions import call
from effactor.programs._program import Lash

if TYPE_CHECKING:
    import effactor.flow._nodes as nodes
    from effactor.flow._semantics.place import Place
    from effactor.programs._program import Program


def recover(flow: nodes.Recover[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Return the result of the function, which receives the exception."""
    return Lash(place.run(flow.source, given), lambda error: call(flow.handler, error))


def recover_with(
    flow: nodes.RecoverWith[Any, Any], given: Any, place: Place
) -> Program[Any, Exception]:
    """Run the other flow with the exception."""
    return Lash(place.run(flow.source, given), lambda error: place.expand(flow.handler, error))


def fallback_to(
    flow: nodes.FallbackTo[Any, Any], given: Any, place: Place
) -> Program[Any, Exception]:
    """Run the other flow with the same input."""
    return Lash(place.run(flow.source, given), lambda _error: place.expand(flow.fallback, given))


def retry(flow: nodes.Retry[Any, Any], given: Any, place: Place) -> Program[Any, Exception]:
    """Run the flow again."""
    return retries.Retry(place.run(flow.source, given), flow.schedule)
