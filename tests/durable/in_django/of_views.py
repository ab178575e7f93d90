"""The requests that `--races` records."""

import pytest
from django.test import Client


@pytest.mark.django_db(transaction=True)
def test_an_order_is_placed_and_shipped(client: Client) -> None:
    assert client.post("/orders/1").status_code == 200
    assert client.post("/orders/1/once").status_code == 200
