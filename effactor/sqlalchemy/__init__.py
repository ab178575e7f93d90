"""Steps that write to your own database exactly once, through SQLAlchemy (extra `sqlalchemy`).

`transaction` turns a function of a session into a step. `prune_transactions` deletes the records
that such steps leave in your database.
"""

# The modules. Retries, and the SQL of the records, are in `durable/transactions/`.
#
# * `_transaction`: the decorator, and which functions and session makers it accepts
# * `_attempt`: the session of one transaction; refuses a commit by the user's function
# * `_tables`: creates the table of records at its first use; begins a transaction on SQLite
# * `_pruning`: `prune_transactions`

from typing import TYPE_CHECKING

from effactor._internal.arguments import import_optional
from effactor._internal.lazy import public_names

import_optional("effactor.sqlalchemy", "sqlalchemy.ext.asyncio", "SQLAlchemy", "sqlalchemy")

from effactor.sqlalchemy._pruning import prune_transactions  # noqa: E402
from effactor.sqlalchemy._transaction import transaction  # noqa: E402

__all__ = ["prune_transactions", "transaction"]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__)
