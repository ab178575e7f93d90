"""Turns: the state machine of a cell, and the cell as asyncio's current task.

Nothing here knows of messages. Begin with `turn.py`.
"""
