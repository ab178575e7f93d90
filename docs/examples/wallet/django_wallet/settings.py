"""The Postgres of WALLET_DATABASE, or else a file of SQLite."""

import os
from urllib.parse import urlsplit

database: dict[str, object]
url = urlsplit(os.getenv("WALLET_DATABASE", ""))
if url.hostname:
    database = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": "wallet",  # the tests create test_wallet
        "HOST": url.hostname,
        "PORT": url.port,
        "USER": url.username,
        "PASSWORD": url.password,
    }
else:
    database = {
        "ENGINE": "django.db.backends.sqlite3",
        "NAME": "wallet.db",
        "TEST": {"NAME": "test_wallet.db"},
    }

DATABASES = {"default": database}
INSTALLED_APPS = ["django_wallet"]
ROOT_URLCONF = "django_wallet.views"
SECRET_KEY = "only for this example"  # noqa: S105
LOCKS_ROWS = bool(os.getenv("WALLET_LOCKS_ROWS"))  # the fix: SELECT ... FOR UPDATE
