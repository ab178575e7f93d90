"""A Raft on TCP with six planted bugs, which effactor, simloop and detangle all run unchanged.

* `server`: the server, in plain asyncio, and its bugs
* `safety`: the safety properties of Raft
* `scenario`: the test, which restarts and isolates servers at random
* `simulators`: runs that test in each simulator
* `figures`: the rows of the table
"""
