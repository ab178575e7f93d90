from sensors import Device, TooHot, measure


def test_a_device_is_online_until_it_is_silent(sim):
    device = sim.spawn(Device, "oven")
    assert sim.run(measure(device, 20)) == "the oven is online"
    sim.advance(7200)
    assert sim.actor(device).history[-1] == "silent"


def test_a_device_refuses_too_much_heat(sim):
    result = sim.run(measure(sim.spawn(Device, "oven"), 200).attempt())
    assert isinstance(result.failure(), TooHot)
