"""Sources that say what is done with them."""

import asyncio
from collections.abc import AsyncIterator, Iterable


class Watched[A]:
    """An async iterable that counts its runs, its items, and how often it was left."""

    def __init__(self, items: Iterable[A], seconds: float = 0) -> None:
        """Keep the items, and how many seconds pass before each."""
        self.items = items
        self.seconds = seconds
        self.opened = 0
        self.given = 0
        self.closed = 0

    async def __aiter__(self) -> AsyncIterator[A]:
        """Give the items, in one task."""
        self.opened += 1
        task = asyncio.current_task()
        try:
            for item in self.items:
                if self.seconds:
                    await asyncio.sleep(self.seconds)
                self.given += 1
                yield item
                assert asyncio.current_task() is task
        finally:
            await asyncio.sleep(self.seconds)  # whoever leaves it waits for its finalizers
            self.closed += 1
