"""The settings of the project of these tests. SHOP_DATABASE has its entry of `DATABASES`."""

import json
import os
import sys

if os.environ.get("SHOP_DRIVER") == "psycopg2":
    sys.modules["psycopg"] = None  # Django prefers that one

DATABASES = {
    "default": json.loads(os.environ["SHOP_DATABASE"]),
    "other": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"},
}
INSTALLED_APPS = ["effactor.django", "shop"]
EFFACTOR_WORKFLOWS = ["shop.workflows"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
ROOT_URLCONF = "shop.views"
ALLOWED_HOSTS = ["*"]
SECRET_KEY = "of a test"  # noqa: S105
USE_TZ = True
# Django 6.1 warns of a mail without this setting, and earlier releases ignore it.
MAILERS = {"default": {"BACKEND": "django.core.mail.backends.locmem.EmailBackend"}}
