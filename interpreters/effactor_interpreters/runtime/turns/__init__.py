"""Turns: the state machine of a cell, the cell as asyncio's current task, and the run queue.

Nothing here knows of messages. Begin with `turn.py`.
"""
