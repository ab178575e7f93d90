"""Real Postgres and Redis behind the simulated network: each request is one step.

The simulator decides the order of the requests, and the server decides what they mean.

* `connections`: what one run has opened, and what it could not control
* `postgres`, `redis`: where a request and its reply end, and who waits for whom
* `redis_expiry`: keys expire on virtual time
* `links`: a connection to a real server, and the step of a request
* `requests`, `sql_text`: a request in the trace, in short form
* `interleaving`: whether the requests of two tasks have interleaved

Does not belong here: changes to drivers (they are in `drivers`); the arguments `servers` and
`reset` (they are in `choices.servers`, and are used by `scenario.server_setup`); the two
statements that cause a failure (they are in `reports.statement_order`).
"""
