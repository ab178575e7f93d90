"""Hosts: other processes that have the objects of actors, and the engines that start them.

The mailbox, supervision, watchers, middleware, pool and stop policy of a placed actor stay in the
system that spawned it, its *home*. Only its object is on a host.
"""
