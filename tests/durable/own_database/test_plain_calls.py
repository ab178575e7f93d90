"""A `@transaction` or `@atomic` that is called like a plain function fails."""

import asyncio
import copy
import subprocess
import sys
from collections.abc import Callable, Generator
from contextlib import contextmanager
from typing import Any

import pytest
from format_6 import starting_in_format_6
from lives import life, simulated
from sqlalchemy.orm import Session, sessionmaker

from effactor import ActorSystem, Program, free_call, free_thread, gather, pure, traverse
from effactor.errors import RunStuck
from effactor.interpreters import simulate
from effactor.sqlalchemy import transaction

REFUSAL = "mark_paid: a call of this @transaction only builds a step, and writes nothing"


@transaction(sessionmaker())
def mark_paid(_session: Session, order: int) -> int:
    return order


def as_a_statement() -> None:
    mark_paid(1)


def into_an_unused_variable() -> None:
    _paid = mark_paid(1)


def passed_on(order: int) -> Program[int]:
    return mark_paid(order)


def through_a_helper() -> None:
    passed_on(1)


def in_a_comprehension() -> None:
    [mark_paid(order) for order in (1, 2)]


def in_a_context_manager() -> None:
    @contextmanager
    def paying() -> Generator[None]:
        yield
        mark_paid(1)

    with paying():
        pass


def in_a_pool_of_threads() -> None:
    asyncio.run(asyncio.to_thread(mark_paid, 1))


@pytest.mark.parametrize(
    "view",
    [
        as_a_statement,
        into_an_unused_variable,
        through_a_helper,
        in_a_comprehension,
        in_a_context_manager,
        in_a_pool_of_threads,
    ],
)
def test_a_call_whose_step_is_dropped_is_refused(view: Callable[[], None]) -> None:
    with pytest.raises(TypeError, match=REFUSAL):
        view()


def describe_payment() -> str:
    return f"paid {mark_paid(1)!r}"


async def describe_payment_later() -> str:
    await asyncio.sleep(0)
    return describe_payment()


@pytest.mark.parametrize(
    "step",
    [free_call(describe_payment), free_call(describe_payment_later), free_thread(describe_payment)],
    ids=["def", "async def", "thread"],
)
async def test_a_step_that_takes_the_program_for_a_result_has_a_defect(
    system: ActorSystem, step: Program[str]
) -> None:
    with pytest.raises(TypeError, match=REFUSAL):
        await system.run_free(step)


@simulated
async def test_a_durable_run_is_stuck_at_such_a_step() -> None:
    with pytest.raises(RunStuck, match=REFUSAL):
        await life(free_call(as_a_statement))


@simulated
async def test_a_run_of_format_6_is_not_checked() -> None:
    with starting_in_format_6():
        assert await life(free_call(describe_payment).map(bool))


def collected_with_map() -> Program[Any]:
    steps: list[Program[int]] = []
    steps.extend(map(mark_paid, (1, 2)))
    return gather(steps)


@pytest.mark.parametrize(
    "build",
    [
        collected_with_map,
        lambda: gather([passed_on(order) for order in (1, 2)]),
        lambda: traverse([1, 2], mark_paid),
        lambda: pure(1).bind(mark_paid),
        lambda: pure(1).bind(passed_on),
        lambda: free_call(lambda: [mark_paid(1)]).bind(gather),
    ],
)
def test_a_step_may_be_built_outside_of_a_workflow(build: Callable[[], Program[Any]]) -> None:
    def scenario(sim: Any) -> None:
        sim.answer(mark_paid, 7)
        assert sim.run(build()) in (7, [7], [7, 7])

    assert simulate(scenario).error is None


async def test_a_step_that_runs_a_program_need_not_come_to_its_transaction() -> None:
    async with ActorSystem() as system:

        def in_a_thread() -> int:
            return system.block_on(system.run_free(pure(1).on_error(mark_paid(1))))

        assert await system.run_free(free_thread(in_a_thread)) == 1


VIEWS_OF_DJANGO = """
import django
from asgiref.sync import sync_to_async
from django.conf import settings
from django.db.transaction import on_commit
from django.http import HttpResponse
from django.test import Client
from django.urls import path

database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], DATABASES={"default": database})
django.setup()
from effactor.django import atomic
from effactor.interpreters import simulate

@atomic
def mark_paid(order): return order

def shows_the_result(request): return HttpResponse(f"paid {mark_paid(1)!r}")
def after_the_commit(request): on_commit(lambda: mark_paid(1))
async def in_a_thread(request): return HttpResponse(await sync_to_async(mark_paid)(1))
async def on_a_loop(request): return HttpResponse(f"paid {mark_paid(1)!r}")

def run(step): return simulate(lambda sim: sim.answer(mark_paid, 7) or sim.run(step)).value
class Runner:
    def answer(self, step): return simulate(lambda sim: sim.answer(mark_paid, 8) or sim.run(step))
def with_a_function(request): return HttpResponse(run(mark_paid(1)))
def with_a_method(request, runner=Runner()): return HttpResponse(runner.answer(mark_paid(1)).value)

views = [shows_the_result, after_the_commit, in_a_thread, on_a_loop, with_a_function, with_a_method]
urlpatterns = [path(view.__name__, view) for view in views]
for view in views:
    response = Client(raise_request_exception=False).get("/" + view.__name__)
    print(response.exc_info[1] if response.exc_info else response.content)
"""


@pytest.mark.process
def test_a_view_of_django_that_calls_an_atomic_fails() -> None:
    output = subprocess.check_output([sys.executable, "-c", VIEWS_OF_DJANGO], text=True)
    assert output.count("mark_paid: a call of this @atomic only builds a step") == 4
    assert output.endswith("b'7'\nb'8'\n")


def test_a_transaction_prints_and_is_copied_as_the_call_of_its_function() -> None:
    step: Any = mark_paid(1)
    assert repr(step.retry(2)) == "mark_paid(1).retry(2)"
    assert copy.replace(step, args=(2,)) == mark_paid(2)
    with pytest.raises(ValueError, match="leave out in_thread"):
        copy.replace(step, in_thread=False)
