"""The model for `@atomic`'s table. Only the migration needs it; the steps use plain SQL."""

from typing import Any, override

from django.db import models

from effactor_interpreters.durable.transactions.records import TABLE


class TransactionRecord(models.Model):
    """Records that an `@atomic` step has committed, together with its result."""

    journal: Any = models.TextField()
    key: Any = models.TextField()
    # We insert a complete row before we call the user's function, and add the result afterwards. If
    # the function rolls back in between, the second write creates a row in which `run`, `seed` and
    # `at` are NULL. We detect that and reject the transaction, so these NULLs are never committed.
    run: Any = models.TextField(null=True)  # noqa: DJ001
    # The label of the run's secret. The column keeps its stored name.
    seed: Any = models.TextField(null=True)  # noqa: DJ001
    at: Any = models.BigIntegerField(null=True)
    result: Any = models.TextField(null=True)  # noqa: DJ001 - NULL until the function has returned

    class Meta:
        """The table's name, and the constraint that allows only one record per step."""

        db_table = TABLE
        default_permissions: tuple[str, ...] = ()
        constraints: Any = [  # noqa: RUF012
            models.UniqueConstraint(fields=["journal", "key"], name="effactor_transactions_key")
        ]

    @override
    def __str__(self) -> str:
        return str(self.key)
