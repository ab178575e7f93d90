"""The interfaces of other agent libraries, for code that moves to effactor from there.

* `autogen`: agents with a type and a key, as in AutoGen's core
* `messaging`: agents, orchestrators, an event bus and a priority queue for plain asyncio code
"""
