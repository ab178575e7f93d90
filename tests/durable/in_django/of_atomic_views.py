"""The requests that `--races` records, of views that start and signal in their transactions."""

import pytest
from django.db import transaction
from django.test import Client
from shop.models import Order
from shop.workflows import fulfil

from effactor.django import durable


@pytest.mark.django_db(transaction=True)
@pytest.mark.parametrize("path", ["if-running", "start-again", "add/5", "start-once"])
def test_a_view_succeeds(client: Client, path: str) -> None:
    with transaction.atomic():  # so that the state before the view has a waiting request
        Order.objects.create(id=1)
        durable.start(fulfil(1), id="order-1")
    assert client.post(f"/orders/1/{path}").status_code == 200
