"""Count the prime numbers below a limit on all cores: `python primes.py 5000000 [--ray]`."""

import argparse
import asyncio
import os
import time
from math import isqrt

from effactor import Actor, ActorSystem, actormethod, pool
from effactor.hosts import ProcessHosts, RayHosts

PARTS = 100  # more than there are workers, so that all are busy until the end


class Counter(Actor):
    @actormethod
    def count(self, numbers: range) -> int:
        return sum(map(is_prime, numbers))


def is_prime(number: int) -> bool:
    if number % 2 == 0:
        return number == 2
    return number > 1 and all(number % odd for odd in range(3, isqrt(number) + 1, 2))


async def count_primes(limit: int, workers: int, hosts: ProcessHosts | RayHosts) -> int:
    parts = [range(limit * part // PARTS, limit * (part + 1) // PARTS) for part in range(PARTS)]
    async with ActorSystem("primes", dispatchers={"process": hosts}) as system:
        counters = await system.spawn(pool(Counter, workers), "counters", dispatcher="process")
        replies = asyncio.as_completed([counters.ask(Counter.count(part)) for part in parts])
        found = 0
        for done, reply in enumerate(replies, 1):
            found += await reply
            if done % 10 == 0:
                print(f"{done / PARTS:4.0%} {found:>11,} found", flush=True)
        return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("limit", type=int)
    parser.add_argument("--workers", type=int, default=os.cpu_count(), help="one for each core")
    parser.add_argument("--ray", action="store_true", help="use the Ray cluster that is running")
    options = parser.parse_args()
    if options.ray:
        import ray

        ray.init(address="auto")  # pyright: ignore[reportUnknownMemberType]
    hosts = RayHosts(options.workers) if options.ray else ProcessHosts(options.workers)
    began = time.monotonic()
    found = asyncio.run(count_primes(options.limit, options.workers, hosts))
    print(f"{found:,} primes below {options.limit:,}, in {time.monotonic() - began:.1f} s")


if __name__ == "__main__":  # each child process imports this file
    main()
