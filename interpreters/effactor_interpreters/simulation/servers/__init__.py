"""Real Postgres and Redis behind the simulated network: each request is one step.

The simulator decides the order of the requests, and the server decides what they mean.

* `connections`: what one run has opened, and what it could not control
* `proxies`: a connection to a real server, and the step of a request; the timeout for a server that
  does not reply
* `postgres`: where a request ends, who waits for whose lock, deadlocks, implicit commits, TLS
* `redis`: where a command ends; MULTI, commands that block, published messages
* `postgres_messages`, `redis_messages`: parse the two wire protocols
* `redis_expiry`: keys expire on virtual time
* `requests`: a request in the trace, and how much it matters to a report
* `sql_text`: SQL in one line, without its values and secrets; notices the server's random numbers
* `interleaving`: whether the requests of two tasks have interleaved

Does not belong here: changes to drivers (they are in `drivers`); the arguments `servers` and
`reset` (they are in `choices.servers`, and are used by `scenario.server_setup`); the two
statements that cause a failure (they are in `reports.statement_order`).
"""
