"""One real replica of the oracle: `python -m replicas.replica_process NAME STORE HISTORY`.

Each line of its input has a number and some pickled requests. It prints the number when these
requests have ended, and shuts down at the end of its input.
"""

import asyncio
import logging
import pickle
import sys
from pathlib import Path

import forced_batches
from replicas.application import Replica, open_replica
from replicas.history import HistoryFile


async def _send(replica: Replica, line: str) -> None:
    number, requests = line.split()
    await asyncio.gather(*map(replica.send, pickle.loads(bytes.fromhex(requests))))
    print(number, flush=True)  # noqa: T201


async def _serve(name: str, store: str, history: str) -> None:
    logging.basicConfig(format=f"%(asctime)s {name} %(levelname)s %(message)s")
    lines = asyncio.StreamReader()
    loop = asyncio.get_running_loop()
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    record = HistoryFile(Path(history)).append
    async with open_replica(name, store, record) as replica, asyncio.TaskGroup() as tasks:
        async for line in lines:
            tasks.create_task(_send(replica, line.decode()))


if __name__ == "__main__":
    forced_batches.force_if_requested()
    asyncio.run(_serve(*sys.argv[1:]))
