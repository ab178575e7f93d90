"""An operator opens a lot in the live service: `python open_lot.py vase 60`, for 60 seconds."""

import asyncio
import sys
from datetime import timedelta

from auction_service import open_system
from effactor import free_ask, virtual
from lots import Auction


async def main(lot: str, seconds: float) -> None:
    # This script is one more replica: it may be the process that closes another lot.
    async with open_system() as system:
        message = Auction.open(timedelta(seconds=seconds))
        await system.run_free(free_ask(virtual(Auction, lot), message))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], float(sys.argv[2])))
