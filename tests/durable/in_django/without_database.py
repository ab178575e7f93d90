"""A test that has forgotten `django_db`, and runs alone: the settings name the real database."""

import pytest
from shop.workflows import fulfil

from effactor.django import durable, worker


def test_neither_the_client_nor_the_worker_connects() -> None:
    words = r"the real database, 'shop.db'; mark it with @pytest.mark.django_db"
    with pytest.raises(RuntimeError, match=words):
        durable.start(fulfil(1), id="r")
    with pytest.raises(RuntimeError, match=words), worker():
        pass
