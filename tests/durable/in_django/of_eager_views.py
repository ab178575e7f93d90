"""The requests that `--races` records under an eager worker, whose steps write during a request."""

from collections.abc import Iterator

import pytest
from django.test import Client
from shop.models import Order

from effactor.django import worker


@pytest.fixture(autouse=True)
def _eager(db: None) -> Iterator[None]:
    with worker(eager=True):
        yield


def test_an_order_is_placed(client: Client) -> None:
    client.post("/orders/1")
    assert Order.objects.get().paid == 1


def test_only_a_step_writes(client: Client) -> None:
    Order.objects.create(id=1)
    client.post("/orders/1/add/5")
    assert Order.objects.get().paid == 5
