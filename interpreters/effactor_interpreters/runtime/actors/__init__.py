"""Actors: the methods of a ref, the kinds of cells, and how actors are spawned, found and watched.

Begin with `actor_cell.py`. A cell is plain, or configured, or one of several that handle the
messages of one actor (routers and pools). Ephemeral and virtual actors are spawned here, too.
Does not belong here: restarting and stopping (that is in `lifecycle`); `self.context` (that is in
`system`).
"""
