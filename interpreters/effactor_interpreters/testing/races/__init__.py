"""Find races without an assertion: operations at once must end as they would one after the other.

That is the oracle of Line-Up (Burckhardt et al., PLDI 2010). From the top:

`pytest --races`

* `start`, `session`: the hooks; when a process is forked, and when it gets its turn
* `requests`, `routes`: ASGI and WSGI; the route of a path
* `recording`, `operations`: the requests of a test, the rows before each, and what each changes
* `shared_connections`, `own_connections`: what fixtures share; a connection for each request
* `sqlite_copies`, `named_databases`: SQLite in private files; which servers may be rewritten
* `pairs`: which requests are raced, from which state
* `pair_race`, `child_process`: the race of one pair, with a copy of the process for each run
* `findings`, `ledger`: one finding for each cause; what has been tried
* `report`, `fixes`, `summary`: a finding as text; its usual fix; the table at the end
* `private_names`: the check of the private names of other libraries

The oracle, which needs no pytest

* `exploring`: `explore_races`
* `search`: the serial runs, the search, and the confirmation of a finding
* `scenario`: one run of the operations, and the databases that it uses
* `statement_orders`: the strategy that tries the orders of statements
* `serial_outcomes`: the kinds of findings
* `generated`: which values are generated, and outcomes without them
* `outcomes`: results and rows as plain data
* `databases`: read Postgres, SQLite and Redis, and restore the servers

Does not belong here: how a statement becomes a step (that is in `simulation.servers`).
"""
