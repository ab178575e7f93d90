import asyncio

from sensors import Device, measure

from effactor import ActorSystem


async def main() -> None:
    async with ActorSystem() as system:
        device = await system.spawn(Device, "oven")
        print(await system.run_free(measure(device, 20)))
        print(await system.run_free(measure(device, 200).attempt()))
        await asyncio.sleep(1)
        print(await device.ask(Device.describe("the oven")))


Device.timeout = 0.5
asyncio.run(main())
