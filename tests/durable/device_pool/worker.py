"""A replica for test_random_pools.py: `worker WHERE STORE`. It prints a line for each grant."""

import asyncio
import sys
from functools import partial

from durable.device_pool.pool import ON_GRANT, Pool, run_job
from durable.device_pool.trial import SERVICE

from effactor import ActorSystem, Durable

GRANTED = "granted"


def new_durable(system: ActorSystem, where: str, store: str) -> Durable:
    return Durable(system, where, [run_job], actors=[Pool], store=store, lease=2)


async def main(where: str, store: str) -> None:
    ON_GRANT.append(partial(print, GRANTED, flush=True))
    async with ActorSystem(service=SERVICE) as system, new_durable(system, where, store):
        await asyncio.to_thread(sys.stdin.read)  # it ends with the test's process


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
