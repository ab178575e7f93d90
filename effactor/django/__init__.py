"""Durable workflows in a Django project (extra `django`).

Add `"effactor.django"` to `INSTALLED_APPS`, and list the modules of your workflows in the setting
`EFFACTOR_WORKFLOWS`. The runs are stored in your default database.

- `durable` starts and signals runs from a view, in the transaction that is open.
- `atomic` turns a function that uses the ORM into a step that commits exactly once.
- `manage.py effactor worker` runs the workflows, and `worker(eager=True)` does so in a test.
"""

# The modules:
#
# * `_atomic`: `atomic`; the code that it shares with SQLAlchemy is in `durable/transactions/`
# * `_client`: `durable`, which starts and signals runs inside the open transaction, and refuses to
#   wait for an uncommitted run
# * `_project`: reads the settings to learn which workflows there are, and where their runs are
#   stored, also on SQLite and in tests; refuses a test that would reach the real database
# * `_deployments`: refuses a second deployment with another `search_path` in the same database
# * `_worker`: runs the workflows, also in a test; matches its threads to Django's connection pool
# * `_eager`: `worker(eager=True)` in the test's thread; `_eager_engine` is its engine;
#   `_eager_transactions` makes the test's transaction look like autocommit
# * `_command`: the subcommands of `manage.py effactor`; `management` only delegates to them
# * `apps`: the system check; creates the run tables at `migrate`, and empties them between tests
# * `models`, `migrations`: the table in which `atomic` records committed steps
# * `_internals`: the private attributes of Django's connections, and the check that they exist

from typing import TYPE_CHECKING

from effactor._internal.arguments import import_optional
from effactor._internal.lazy import public_names

import_optional("effactor.django", "django", "Django", "django")

from effactor.django._atomic import atomic  # noqa: E402
from effactor.django._client import durable  # noqa: E402
from effactor.django._worker import worker  # noqa: E402

__all__ = ["atomic", "durable", "worker"]

if not TYPE_CHECKING:
    __getattr__, __dir__ = public_names(__name__)
