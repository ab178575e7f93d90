"""The copy of a run that asks an `except` block gets the answers of the run itself."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

import pytest
from lives import life, simulated

from effactor import (
    Do,
    Effect,
    fail,
    free_call,
    free_inbox,
    free_log,
    free_now,
    free_random,
    free_sleep,
    free_uuid,
    gather,
    handle,
    perform,
    program,
    pure,
)
from effactor.actors import RunInbox
from effactor.errors import RunStuck
from effactor.programs import Now, free_patched, free_progress
from effactor.streams import _sources as sources
from effactor_interpreters.durable.machine.python_cleanup import _NO_STEPS
from effactor_interpreters.durable.machine.requests import Requests

BUILDERS: Final[dict[Callable[..., Any], tuple[object, ...]]] = {
    free_patched: ("new",),
    free_now: (),
    free_random: (),
    free_uuid: (),
    free_inbox: (str,),
    free_log: ("info", "a problem"),
    free_progress: (1,),
}
OPERATIONS: Final[list[Any]] = [
    *(build(*arguments) for build, arguments in BUILDERS.items()),
    sources.Open(sources.Source([1])),
    sources.AwaitSource(sources.Source([]), sources.KnownItems([])._leave),
]
each_operation = pytest.mark.parametrize("kind", Requests.ANSWERED_AT_ONCE)


@dataclass(frozen=True)
class IsTolerated(Effect[bool]):
    pass


async def ship() -> None:
    raise ConnectionError


def operation_of(kind: type[Any]) -> Any:
    examples = [each for each in OPERATIONS if type(each) is kind]
    assert len(examples) == 1, f"add the function that builds {kind.__name__} to `BUILDERS` above"
    return examples[0]


class Order:
    """Its cleanup is no step, so the time and the position are the same before and after it."""

    def __init__(self) -> None:
        self.refunds: list[None] = []
        self.shipping = free_call(ship).on_error(pure(None).map(self.refunds.append))


@program
def tolerating(shipping: Any, is_tolerated: Any) -> Do[str, Any, Any]:
    yield from free_sleep(1)
    try:
        yield from shipping
    except ConnectionError:
        if not (yield from is_tolerated):
            raise
    return "tolerated"


@each_operation
@simulated
async def test_the_copy_gets_the_answer_that_the_run_gets(kind: type[Any]) -> None:
    answers: list[object] = []
    asking = operation_of(kind).map(answers.append).then(pure(value=True))
    assert await life(tolerating(Order().shipping, asking)) == "tolerated"
    answers[:] = [each.ref if isinstance(each, RunInbox) else each for each in answers]
    [of_copy, of_run] = map(type, answers) if kind is sources.Open else answers
    assert of_copy == of_run


@each_operation
@simulated
async def test_a_block_that_raises_again_is_stuck_before_the_cleanup(kind: type[Any]) -> None:
    order = Order()
    with pytest.raises(RunStuck, match="its step `ship`"):
        await life(tolerating(order.shipping, operation_of(kind).then(pure(value=False))))
    assert not order.refunds


def test_finally_may_contain_each_operation_that_is_no_step() -> None:
    assert set(_NO_STEPS) == {*BUILDERS, pure, fail}, "change `_NO_STEPS` in python_cleanup.py"


@pytest.mark.parametrize(
    ("kind", "question"), [(IsTolerated, perform(IsTolerated())), (Now, free_now())]
)
@pytest.mark.parametrize("answer", [True, False])
@simulated
async def test_the_copy_has_the_handlers_of_the_block_and_not_those_of_the_step(
    kind: Any, question: Any, answer: bool
) -> None:
    order = Order()
    shipping = handle(kind)(lambda _: not answer)(order.shipping)
    body = handle(kind)(lambda _: pure(answer))(tolerating(shipping, question))
    if answer:
        assert await life(body) == "tolerated"
    else:
        with pytest.raises(RunStuck):
            await life(body)
    assert bool(order.refunds) is answer


@pytest.mark.parametrize(
    "question", [perform(IsTolerated()), gather([pure(1)]), pure(1).timeout(1)], ids=str
)
@simulated
async def test_an_effect_of_the_worker_a_group_and_a_timeout_count_as_catching(
    question: Any,
) -> None:
    body = tolerating(Order().shipping, question)
    assert await life(body, handlers={IsTolerated: lambda _: True}) == "tolerated"


@simulated
async def test_a_bug_in_a_helper_of_the_block_is_stuck_before_the_cleanup() -> None:
    order = Order()
    with pytest.raises(RunStuck):
        await life(tolerating(order.shipping, free_now().map(lambda _: 1 / 0)))
    assert not order.refunds


@simulated
async def test_a_block_that_needs_the_result_of_its_cleanup_needs_refine() -> None:
    def body(step: Any) -> Any:
        receipts: list[str] = []
        shipping = step.on_error(pure("receipt").map(receipts.append))
        return tolerating(shipping, pure(receipts))

    with pytest.raises(RunStuck):
        await life(body(free_call(ship)))
    assert await life(body(free_call(ship).refine(ConnectionError)), path="other.db") == "tolerated"


@simulated
async def test_the_error_of_a_helper_replaces_the_one_that_the_block_has_caught() -> None:
    body = tolerating(Order().shipping, free_now().map(lambda _: 1 / 0))
    assert await life(body.refine(ZeroDivisionError).or_else(pure("caught"))) == "caught"
