"""How an actor starts, fails, restarts and stops, and who is told of its end.

Belongs here: supervision, restart limits and back-off, stop policies, death watch.
Does not belong here: strategies and policies as users write them (that is in `effactor.actors`);
actors for one ask (that is in `context`); the end of a whole system (that is in `shutdown`);
cancelled handlers that go on (that is in `dispatch.suspension`).
"""
