"""What outlives a process: values as tagged JSON, and the SQLite file that holds them.

Persistent actors (in the runtime) and durable programs both stand on it. Nothing imports it until
a system has a store.
"""
