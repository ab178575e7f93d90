"""The network of a simulation: sockets in memory, which stand in for the real ones.

* `selector`: the network of one run, which is the loop's selector; the sockets that a crash
  ends
* `addresses`: host names, and which node answers at which address
* `sockets`: the addresses, owner and callbacks of a socket; calls that would block
* `tcp`: connections, including how packets are joined, split, delayed and held by a partition
* `udp`: datagrams
* `descriptor_flags`: `fcntl` on those sockets
* `patches`: the lookup of host names, `select`, and asyncio's transports on those sockets

Does not belong here: the refusal of real sockets (that is in `guard`).
"""
