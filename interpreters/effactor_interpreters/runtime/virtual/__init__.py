"""The registry through which users reach virtual actors.

Does not belong here: how a virtual actor is started and restarted (that is in
`actors/virtual_actors.py`); the store at Redis (that is in `redis`).
"""
