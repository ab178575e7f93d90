"""A durable workflow with a signal, the time, a child run and a limit."""

from datetime import UTC, datetime, timedelta

from effactor import (
    free_call,
    free_now,
    free_run_child,
    free_sleep,
    free_uuid,
    free_wait_for_signal,
    program,
)
from effactor.coordination import Limit
from effactor.programs import step_key

VALID_FOR = timedelta(days=1)
PRINTING_TIME = 60
PRINTER = Limit("printer", 1)

mails = {}  # by their idempotency keys
contracts = {}


def reset():
    mails.clear()
    contracts.clear()


def heading() -> str:
    return f"Contract of {datetime.now(UTC).year}"


async def mail(customer: str, text: str) -> None:
    mails[step_key()] = f"{customer}: {text}"


async def print_contract(customer: str) -> str:
    contracts[step_key()] = f"{heading()} with {customer}"
    return f"contract-{customer}"


@program
def draw_up(customer: str):
    contract = yield from PRINTER.with_permit(free_call(print_contract, customer))
    yield from free_sleep(PRINTING_TIME)
    return contract


@program
def offer(customer: str):
    made = yield from free_now()
    code = yield from free_uuid()
    yield from free_call(mail, customer, f"your code is {code}")
    yield from free_wait_for_signal("accepted")
    now = yield from free_now()
    if now > made + VALID_FOR:
        return "expired"
    contract = yield from free_run_child(draw_up(customer))
    yield from free_call(mail, customer, f"please sign {contract}")
    return "honoured"
