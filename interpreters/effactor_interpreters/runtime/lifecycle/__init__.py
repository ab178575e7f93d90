"""How an actor starts, fails, restarts and stops, who waits for its end, and how a system ends.

Belongs here: hooks, supervision, restarts, stop policies, joins, canceled handlers, the shutdown.
Does not belong here: strategies and policies as users write them (they are in `effactor.actors`);
spawning and death watch, which find actors by their refs (they are in `actors`).
"""
