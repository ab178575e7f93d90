"""Persistent actors, the stores that a system has open, and how it encodes values.

Does not belong here: SQLite and Postgres themselves (they are in `storage`); durable workflows
(they are in `durable`).
"""
