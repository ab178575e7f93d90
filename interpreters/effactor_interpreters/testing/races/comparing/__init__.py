"""Compares concurrent runs with sequential runs. This is `explore_races`, which needs no pytest.

* `exploring`, `errors`: `explore_races` and its defaults; `RaceFound`
* `scenario`: runs the operations once, and tracks the databases that they use
* `search`: runs the serial orders, searches, and confirms a finding
* `outcomes`: results and rows as plain data; which parts of a response are compared
* `serial_outcomes`: decides whether an outcome is a race, and of which kind
* `generated`: detects ids, timestamps and salts, whose exact values are not compared
* `statements`: inspects SQL text
* `statement_orders`: the strategy that tries different orders of statements
* `databases`: reads Postgres, SQLite and Redis, and restores the servers; the row limit
* `blocked_sockets`: lets effactor connect in a test suite that blocks sockets
"""
