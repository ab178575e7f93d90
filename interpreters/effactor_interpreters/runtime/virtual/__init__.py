"""Virtual actors: found by class and id, started by their first message, stopped when idle.

Belongs here: the registry that users call, starting a virtual actor again while messages wait for
it, storing the ids of active ones.
Does not belong here: the classes `VirtualId` and `RegistryStore` (they are in `effactor.actors`);
actors that exist for one ask (that is in `context`).
"""
