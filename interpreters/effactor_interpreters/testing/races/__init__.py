"""Find races without an assertion: operations at once must end as they would one after the other.

That is the oracle of Line-Up (Burckhardt et al., PLDI 2010). From the top:

`pytest --races`

* `session`: the hooks; what has been tried; the table at the end
* `recording`, `requests`: the requests of a test with the rows before each; ASGI and WSGI
* `overrides`: the mocks and settings that a request had
* `pairs`, `report`: which requests are raced, from which state; a finding as text
* `named_databases`: what `--races` may rewrite
* `child_process`: the copy of pytest's process in which requests are sent again

The oracle, which needs no pytest

* `exploring`: `explore_races`
* `search`: the serial runs, the search, and the confirmation of a finding
* `scenario`: one run of the operations, and the databases that it uses
* `statement_orders`: the strategy that tries the orders of statements
* `serial_outcomes`: the kinds of findings
* `generated`: which values are generated, and outcomes without them
* `outcomes`: results and rows as plain data
* `databases`: read and restore Postgres, SQLite and Redis

Does not belong here: how a statement becomes a step (that is in `simulation.servers`).
"""
