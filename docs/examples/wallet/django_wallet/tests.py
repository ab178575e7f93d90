"""Ordinary tests for pytest-django: pytest --ds=django_wallet.settings django_wallet/tests.py."""

import pytest
from django.test import Client

from django_wallet.models import Wallet


@pytest.mark.django_db
def test_a_payment_lowers_the_balance(client: Client) -> None:
    wallet = Wallet.objects.create(balance=100)
    response = client.post(f"/wallets/{wallet.id}/payments?amount=30")
    assert response.json() == {"balance": 70}


@pytest.mark.django_db
def test_a_payment_above_the_balance_is_refused(client: Client) -> None:
    wallet = Wallet.objects.create(balance=100)
    response = client.post(f"/wallets/{wallet.id}/payments?amount=101")
    assert response.status_code == 409
