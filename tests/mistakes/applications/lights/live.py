import asyncio

import lights

from effactor import ActorSystem, free_call


class WatchedLight(lights.Light):
    def __setattr__(self, name, value):
        if name == "on":
            print("on:", value)
        super().__setattr__(name, value)


async def main() -> None:
    async with ActorSystem() as system:
        light = await system.spawn(WatchedLight)
        await system.run_free(lights.light_for_an_hour(light))


lights.free_sleep = lambda seconds: free_call(print, "sleeps for", seconds)
asyncio.run(main())
