"""The workflows of the shop. Each step that is repeated shows in `Order.paid`."""

import time
from collections.abc import Callable
from typing import Any

from django.db import connection
from django.db.models import F

from effactor import Do, Program, Timeout, free_call, free_thread, free_wait_for_signal, program
from effactor.django import atomic
from shop.models import Order

DAY = 86_400
STEPS: list[Callable[[], Program[Any]]] = []


@atomic
def pay(order: int, cents: int) -> None:
    Order.objects.filter(id=order).update(paid=F("paid") + cents)


@program
def fulfil(order: int) -> Do[str]:
    yield from pay(order, 1)
    try:
        cents = yield from free_wait_for_signal("shipped").timeout(3 * DAY)
    except Timeout:
        yield from pay(order, -1)
        return "refunded"
    yield from pay(order, cents)
    return "shipped"


@program
def echo(values: list[int]) -> Do[list[int]]:
    return [*values, *(yield from free_wait_for_signal("value"))]


@program
def top_up(order: int) -> Do[None]:
    yield from pay(order, (yield from free_wait_for_signal("cents", int)))


def hold_connection(seconds: float) -> int:
    """Return how many connections the database has while this step has one."""
    with connection.cursor() as cursor:
        cursor.execute("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()")
        time.sleep(seconds)
        return cursor.fetchone()[0]


async def count_orders() -> int:
    return await Order.objects.acount()


@program
def slow(seconds: float) -> Do[int, Timeout]:
    yield from free_call(count_orders)
    return (yield from free_thread(hold_connection, seconds).timeout(4 * seconds + 2))


@program
def of_test() -> Do[Any]:
    """Run the step that a test has left."""
    return (yield from STEPS[-1]())
