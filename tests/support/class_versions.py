"""Versions of a module whose classes change from one deploy to the next."""

import sys
from collections.abc import Generator
from contextlib import contextmanager
from textwrap import dedent
from types import ModuleType
from typing import Any, Final

MODULE: Final = "depot"
_PRELUDE: Final = """
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any, NamedTuple
from effactor import Actor, actormethod
"""


@contextmanager
def deployed(source: str) -> Generator[Any]:
    """Let the module `depot` have this source, in place of any version that it has now."""
    module = ModuleType(MODULE)
    earlier = sys.modules.get(MODULE)
    sys.modules[MODULE] = module
    try:
        code = compile(_PRELUDE + dedent(source), "<depot>", "exec", dont_inherit=True)
        exec(code, vars(module))  # noqa: S102
        yield module
    finally:
        del sys.modules[MODULE]
        if earlier is not None:
            sys.modules[MODULE] = earlier


def deployed_module() -> Any:
    """Return the version of the module `depot` that is deployed."""
    # A crash sweep and a worker on Temporal search all that a program's code names. With the name
    # `sys.modules`, that is each test of the session, and takes many seconds.
    return vars(sys)["modules"][MODULE]


def in_cents(old: Any) -> dict[str, int]:
    return {"cents": 100 * old["euros"]}


OLD_ORDER: Final = """
@dataclass(frozen=True)
class Order:
    owner: str
    euros: int
    note: str = ""
"""
NEW_ORDER: Final = """
@dataclass(frozen=True)
class Order:
    buyer: str = ""
    cents: int = 0
"""
RENAMES: Final[dict[str, Any]] = {
    "depot.Order.owner": "buyer",
    "depot.Order.euros": in_cents,
    "depot.Order.note": None,
}
"""What has become of the fields of `OLD_ORDER` in `NEW_ORDER`."""
