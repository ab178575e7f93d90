"""The payment in Django. A process can configure Django only once, so it can call one of these.

Django has no types, and is imported by name.
"""

import sys
from importlib import import_module
from typing import Any
from urllib.parse import urlsplit

from benchmarks.bugs.stacks.two_payments import Caller, Payment, Test, in_tasks, over_asgi
from benchmarks.bugs.stacks.wallet import PRICE, Wallet

urlpatterns: list[object] = []


def _database_settings(wallet: Wallet) -> dict[str, object]:
    if wallet.database == "SQLite":
        return {"ENGINE": "django.db.backends.sqlite3", "NAME": wallet.address}
    url = urlsplit(wallet.address)
    return {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": url.path.removeprefix("/"),
        "HOST": url.hostname,
        "PORT": url.port,
        "USER": url.username,
        "PASSWORD": url.password,
    }


def _set_up(driver: str, wallet: Wallet) -> None:
    if driver == "psycopg2":
        modules: dict[str, Any] = sys.modules
        modules["psycopg"] = None  # Django prefers it, if it can be imported
    import_module("django.conf").settings.configure(
        DATABASES={"default": _database_settings(wallet)},
        ROOT_URLCONF=__name__,
        ALLOWED_HOSTS=["*"],
        MIDDLEWARE=[
            "django.middleware.security.SecurityMiddleware",
            "django.middleware.common.CommonMiddleware",
        ],
        DEBUG_PROPAGATE_EXCEPTIONS=True,
    )
    import_module("django").setup()
    models = import_module("django.db.models")
    respond = import_module("django.http").JsonResponse

    class Meta:
        app_label = "shop"
        db_table = "wallet"

    fields = {"balance": models.IntegerField(), "Meta": Meta, "__module__": __name__}
    model: Any = type("Wallet", (models.Model,), fields)

    def pay(_request: object) -> object:
        if wallet.is_fixed and wallet.database == "SQLite":
            model.objects.update(balance=models.F("balance"))  # it has no locks of rows
        rows = model.objects.select_for_update() if wallet.is_fixed else model.objects
        row = rows.get(id=1)
        can_pay = row.balance >= PRICE
        if can_pay:
            row.balance -= PRICE
            row.save()
        return respond(can_pay, safe=False)

    pay_in_transaction = import_module("django.db.transaction").atomic(pay)

    def view(request: object) -> object:
        # In a transaction, SQLite would show the race as a locked database, and not pay twice.
        is_atomic = wallet.is_fixed or wallet.database != "SQLite"
        return pay_in_transaction(request) if is_atomic else pay(request)

    urlpatterns.append(import_module("django.urls").path("pay", view))


def payment(driver: str, wallet: Wallet) -> Payment:
    """Return what posts a payment with Django's test client."""
    _set_up(driver, wallet)
    new_client = import_module("django.test").Client
    connection = import_module("django.db").connection

    def post() -> bool:
        try:
            return bool(new_client().post("/pay").json())
        finally:
            connection.close()

    return post


def with_client(driver: str, caller: Caller, wallet: Wallet) -> Test:
    return caller(payment(driver, wallet))


def with_async_client(driver: str, wallet: Wallet) -> Test:
    _set_up(driver, wallet)
    new_client = import_module("django.test").AsyncClient

    async def post() -> bool:
        reply = await new_client().post("/pay")
        return bool(reply.json())

    return in_tasks(post)


def with_asgi(driver: str, wallet: Wallet) -> Test:
    _set_up(driver, wallet)
    return over_asgi(import_module("django.core.asgi").get_asgi_application())
