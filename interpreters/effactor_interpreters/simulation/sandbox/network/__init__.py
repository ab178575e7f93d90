"""The network of a simulation: sockets in memory, which stand in for the real ones.

* `sockets`: the network in memory; the addresses, owners and callbacks of its sockets; calls that
  would block
* `tcp`: connections, including how packets are joined, split, delayed and held by a partition
* `udp`: datagrams
* `descriptor_flags`: `fcntl` on those sockets
* `patches`: host names and their addresses, `select`, and asyncio's transports on those sockets

Does not belong here: the refusal of real sockets (that is in `guard`).
"""
