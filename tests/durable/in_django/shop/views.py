from uuid import uuid4

from django.core.wsgi import get_wsgi_application
from django.db import transaction
from django.http import HttpRequest, JsonResponse, StreamingHttpResponse
from django.urls import path

application = get_wsgi_application()

from effactor.django import durable  # noqa: E402
from shop.models import Order  # noqa: E402 - gunicorn imports this module first
from shop.workflows import fulfil, top_up  # noqa: E402


@transaction.atomic
def place(request: HttpRequest, order: int) -> JsonResponse:
    if Order.objects.get_or_create(id=order)[1]:
        durable.start(fulfil(order), id=f"order-{order}")
    transaction.set_rollback("undo" in request.GET)
    return JsonResponse({})


def ship(request: HttpRequest, order: int) -> JsonResponse:
    durable.signal(f"order-{order}", "shipped", 10, key="once")
    return JsonResponse({})


def ship_once(request: HttpRequest, order: int) -> JsonResponse:
    """It has a race: two requests can both send their signal."""
    if not Order.objects.get(id=order).paid:
        durable.signal(f"order-{order}", "shipped", 10)
        Order.objects.filter(id=order).update(paid=1)
    return JsonResponse({})


@transaction.atomic
def add_cents(request: HttpRequest, order: int, cents: int) -> JsonResponse:
    durable.signal(f"top-up-{order}", "cents", cents, key=str(cents), start=top_up(order))
    transaction.set_rollback("undo" in request.GET)
    return JsonResponse({})


@transaction.atomic
def ship_if_running(request: HttpRequest, order: int) -> JsonResponse:
    """Its `status` admits the request of an earlier view, but not that of a concurrent one."""
    if durable.status(f"order-{order}").state == "running":
        durable.signal(f"order-{order}", "shipped", 10, key="once")
    return JsonResponse({})


@transaction.atomic
def start_again(request: HttpRequest, order: int) -> JsonResponse:
    durable.start(fulfil(order), id=f"again-{order}")
    return JsonResponse({})


@transaction.atomic
def start_once(request: HttpRequest, order: int) -> JsonResponse:
    """It has a race: two requests can both start a run, each with an id of its own."""
    if not Order.objects.get(id=order).paid:
        durable.start(fulfil(order), id=str(uuid4()))
        Order.objects.filter(id=order).update(paid=1)
    return JsonResponse({})


def progress(request: HttpRequest, run: str) -> StreamingHttpResponse:
    after = int(request.headers.get("Last-Event-ID", 0))
    entries = durable.read_progress(run, after=after, timeout=60)
    return StreamingHttpResponse(f"{entry.number}: {entry.value}" for entry in entries)


def warm_up() -> object:
    """Return the application, after a call that makes the client connect before the fork."""
    durable.runs(limit=1)
    return application


urlpatterns = [
    path("orders/<int:order>", place),
    path("orders/<int:order>/shipped", ship),
    path("orders/<int:order>/once", ship_once),
    path("orders/<int:order>/add/<int:cents>", add_cents),
    path("orders/<int:order>/if-running", ship_if_running),
    path("orders/<int:order>/start-again", start_again),
    path("orders/<int:order>/start-once", start_once),
    path("runs/<run>/progress", progress),
]
