from effactor import Actor, actormethod, free_ask, program


class TooHot(Exception):
    pass


class Device(Actor):
    timeout = 3600

    def __init__(self):
        self.history = ["new"]

    @actormethod(raises=TooHot)
    def report(self, degrees: int) -> str:
        if degrees > 100:
            raise TooHot(degrees)
        self.mark("online")
        self.context.schedule_once(self.timeout, Device.silence(), name="silence")
        return f"{degrees} degrees"

    @actormethod
    def mark(self, status: str) -> None:
        self.history.append(status)

    @actormethod
    def silence(self) -> None:
        self.context.self_ref.tell_nowait(Device.mark("silent"))

    @actormethod
    def describe(self, name: str) -> str:
        return f"{name} is {self.history[-1]}"


@program
def measure(device, degrees):
    yield from free_ask(device, Device.report(degrees))
    return (yield from free_ask(device, Device.describe("the oven")))
