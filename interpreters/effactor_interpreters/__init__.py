"""The interpreters of effactor: they run actors and programs. Users import `effactor.interpreters`.

* `fibers`: the loop that runs a program
* `brokers`: what carries the messages of topics: memory, Kafka
* `runtime`: the actor runtime, which live and simulated runs share
* `live`: time, timers, randomness and message delivery from asyncio and the machine
* `simulation`: the same on virtual time, in orders that a seed determines; `explore` and `replay`
* `dry_run`: records what a program would do, and performs nothing
* `redis`: a mailbox and a registry store on Redis
* `testing`: the plugin for pytest, and simulated worlds for Hypothesis

Does not belong here: what describes actors, programs and faults as values; agents, flows and the
command line (they are in the package `effactor`).
"""

from __future__ import annotations

import logging

# Without a logging configuration, Python prints errors and warnings to stderr. Simulated actors
# fail by design, so their log lines are not printed.
logging.getLogger("effactor.simulation").addHandler(logging.NullHandler())
