"""Mailboxes at a Redis server. Each is a topic with one partition and one consumer group.

Belongs here: how messages are stored there, and how they come back to an actor.
"""
