"""The tests of a Django project are explored with pytest-django and its test database."""

from urllib.parse import urlsplit

import pytest
from postgres_node import PostgresNode
from sessions import ENVIRONMENT, plugin_options

MODELS = """
from django.db import models

class Wallet(models.Model):
    balance = models.IntegerField()
"""

URLS = """
from django.db import transaction
from django.http import JsonResponse
from django.urls import path
from shop.models import Wallet

@transaction.atomic
def pay(request):
    wallet = Wallet.objects.select_for_update().get()
    can_pay = wallet.balance >= 100
    if can_pay:
        wallet.balance -= 100
        wallet.save()
    return JsonResponse(can_pay, safe=False)

async def pay_async(request):
    wallet = await Wallet.objects.aget()
    can_pay = wallet.balance >= 100
    if can_pay:
        wallet.balance -= 100
        await wallet.asave()
    return JsonResponse(can_pay, safe=False)

urlpatterns = [path("pay", pay), path("pay-async", pay_async)]
"""

TESTS = """
import asyncio
from concurrent.futures import ThreadPoolExecutor
from functools import cache

import httpx
import pytest
from django.core.asgi import get_asgi_application
from django.db import connection
from django.test import Client, TestCase
from effactor.interpreters import simulate
from shop.models import Wallet

@pytest.fixture
def wallet():
    return Wallet.objects.create(balance=100)

def post(path):
    try:
        return Client().post(path).json()
    finally:
        connection.close()

@pytest.mark.explore(schedules=3)
@pytest.mark.django_db(transaction=True, reset_sequences=True)
@pytest.mark.parametrize("path", ["/pay", "/pay-async"])
def test_spent_once(wallet, path):
    with ThreadPoolExecutor() as pool:
        assert sum(pool.map(post, [path, path])) == 1, "paid twice"
    wallet.refresh_from_db()
    assert wallet.balance == 0

@pytest.mark.explore(schedules=2)
@pytest.mark.django_db(transaction=True, reset_sequences=True)
async def test_async(wallet):
    transport = httpx.ASGITransport(get_asgi_application())
    async with httpx.AsyncClient(transport=transport, base_url="http://testserver") as client:
        await asyncio.gather(client.post("/pay-async"), client.post("/pay-async"))
    assert await Wallet.objects.filter(balance=0).aexists()

@pytest.mark.django_db
def test_afterwards():
    assert not Wallet.objects.exists()

@cache
def site():
    return Wallet.objects.count()

@pytest.mark.explore(schedules=1)
def test_a_cache_fills_once(transactional_db):
    site()

@pytest.mark.explore(schedules=1)
@pytest.mark.django_db
def test_rolled_back():
    Wallet.objects.count()

@pytest.mark.django_db
def test_a_transaction_from_before_is_refused():
    assert "from before the run" in str(simulate(lambda: Wallet.objects.count()).error)

class InTransaction(TestCase):
    @pytest.mark.explore(schedules=2)
    def test_it(self):
        Wallet.objects.count()
"""


@pytest.mark.parametrize(
    "options", [{}, pytest.param({"pool": True}, marks=pytest.mark.campaign, id="pool")]
)
def test_views_fixtures_and_plain_tests_use_the_test_database(
    pytester: pytest.Pytester,
    monkeypatch: pytest.MonkeyPatch,
    postgres_server: PostgresNode,
    options: dict[str, object],
) -> None:
    for variable, value in ENVIRONMENT.items():
        monkeypatch.setenv(variable, value)
    url = urlsplit(postgres_server.new_database())
    name = url.path.removeprefix("/")
    database = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": name,
        "HOST": url.hostname,
        "PORT": url.port,
        "USER": url.username,
        "PASSWORD": url.password,
        "OPTIONS": options,
    }
    settings = f"""
        DATABASES = {{"default": {database!r}}}
        INSTALLED_APPS = ["shop"]
        ROOT_URLCONF = "shop.urls"
        SECRET_KEY = "of a test"
    """
    files = {"shop/__init__": "", "shop/models": MODELS, "shop/urls": URLS}
    pytester.makepyfile(settings=settings, test_shop=TESTS, **files)
    result = pytester.runpytest_subprocess(
        *plugin_options(),
        *("-p", "django", "--ds=settings", "-rA", "--asyncio-mode=strict"),
        f"-oeffactor_servers={postgres_server.url_of(f'test_{name}')}",
    )
    result.assert_outcomes(passed=5, failed=3)
    output = " ".join(result.stdout.str().split())
    assert "FAILED test_shop.py::test_spent_once[/pay-async]" in output
    assert "paid twice" in output
    assert "use TransactionTestCase" in output
    assert "Django's transaction around a test" in output
