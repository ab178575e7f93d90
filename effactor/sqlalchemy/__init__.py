"""Steps that write to your own database exactly once, through SQLAlchemy (extra `sqlalchemy`).

`transaction` turns a function of a session into a step. `prune_transactions` deletes the records
that such steps leave in your database.
"""

from typing import TYPE_CHECKING

from effactor._internal.arguments import imported
from effactor._internal.lazy import public_names

imported("effactor.sqlalchemy", "sqlalchemy.ext.asyncio", "SQLAlchemy", "sqlalchemy")

from effactor.sqlalchemy._pruning import prune_transactions  # noqa: E402
from effactor.sqlalchemy._transaction import transaction  # noqa: E402

__all__ = ["prune_transactions", "transaction"]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__)
