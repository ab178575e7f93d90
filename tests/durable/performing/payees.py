"""Arguments that have the same digest in keys, and a step that pays them.

As a script, it is a worker on SQLite that dies during one payment.
"""

import asyncio
import builtins
import json
import os
import sys
from dataclasses import dataclass
from enum import StrEnum
from functools import cache

from effactor import ActorSystem, Durable, free_call, program
from effactor.programs import checkpoint, step_key


class Payee(StrEnum):
    OTHER = "other"

    @classmethod
    @cache
    def _missing_(cls, value):
        member = str.__new__(cls, value)
        member._name_ = "OTHER"
        member._value_ = value
        return member


@dataclass(frozen=True)
class Invoice:
    details: object


# Each function makes an argument from the name of a payee.
ARGUMENTS = {"unlisted member": Payee}
if sys.version_info >= (3, 15):

    class FrozenInvoice(builtins.frozendict):
        pass

    ARGUMENTS |= {
        "frozendict": lambda name: builtins.frozendict(to=name),
        "subclass of frozendict": lambda name: FrozenInvoice(to=name),
        "frozendict in a field": lambda name: [Invoice(builtins.frozendict(to=name))],
        "frozendict in an exception": lambda name: ValueError(builtins.frozendict(to=name)),
        "sentinel": cache(builtins.sentinel),
    }


async def pay_all(kind):
    """Pay those whom the command line names, and die after the payment of a name with a "!"."""

    def pay(name):
        print(json.dumps([name.removesuffix("!"), step_key()]), flush=True)  # noqa: T201
        if name.endswith("!"):
            os._exit(0)

    for name in sys.argv[3:]:
        await checkpoint("pay", lambda _, name=name: pay(name), ARGUMENTS[kind](name.rstrip("!")))


@program
def month_end(kind):
    yield from free_call(pay_all, kind)


async def work(file, kind):
    async with ActorSystem() as system, Durable(system, file, [month_end]) as durable:
        await durable.run(month_end(kind), id="march")


if __name__ == "__main__":
    asyncio.run(work(*sys.argv[1:3]))
