"""What outlives a process: values as tagged JSON, and their stores in SQLite and Postgres.

Persistent actors (in the runtime) and durable programs both stand on it. Nothing imports it until
a system has a store.
"""
