"""The durable interpreter: a program with an id goes on where it was after a crash.

`machine` is a run without I/O: events go in, steps come out. `performer` performs one step in an
actor system. `driver` connects the two through the `journal`, and `interpreter` is the public API.

On Temporal, `workflow` connects the two, `travel` encodes steps, and `temporal` is the client.
"""
