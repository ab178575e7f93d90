import asyncio
from datetime import UTC, datetime

from kettle import brew, serve

from effactor import ActorSystem


async def main() -> None:
    began = datetime.now(UTC)
    async with ActorSystem() as system:
        print(await system.run_free(brew()))
    print(await serve(cups=2))
    print(f"after {(datetime.now(UTC) - began).total_seconds():.2f} s")


asyncio.run(main())
