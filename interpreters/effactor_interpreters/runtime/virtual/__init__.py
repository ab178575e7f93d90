"""The registry through which users reach virtual actors.

* `registry`: `VirtualActorRegistry`, which asks, lists and deactivates virtual actors; also handles
  `idle_seconds` and `actors=`

Does not belong here: how a virtual actor is started and restarted (that is in
`actors/virtual_actors.py`); the store at Redis (that is in `redis`).
"""
