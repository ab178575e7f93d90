"""How well the simulator finds the bugs of clusters, which need a fault.

Each model is our own small version of a published bug, and has a fixed twin.

* `with_actors`: models whose nodes send the messages of actors
* `on_tcp`, `on_udp`: models whose nodes are plain asyncio programs
* `nodes`: the actor that runs such a program, and the requests that the programs send
* `held_out`: two more models, on which the search was not tuned
* `catalogue`: all models
* `figures`: the rows of the table
"""
