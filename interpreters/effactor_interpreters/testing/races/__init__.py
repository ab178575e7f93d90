"""Find races without assertions, by comparing concurrent runs with sequential runs.

Concurrent operations must have the same outcome as some serial (sequential) order of them. This
test oracle comes from Line-Up (Burckhardt et al., PLDI 2010). To *race* two requests is to run them
concurrently in the simulator, with many orders of their SQL statements.

`pytest --races`, from the highest level to the lowest:

* `start`: runs before pytest is configured; turns off pytest-xdist's workers
* `session`: the hooks; when child processes are forked and run; the default number of schedules
* `progress`: the progress bar, and the lines of progress for a log
* `requests`, `routes`: record and resend ASGI and WSGI requests; find the route for a path
* `recording`: which of a test's requests can be raced, and the database state before each request
* `users`: identifies who sent a request
* `mock_answers`: rewinds mocks that have a list of results
* `blocked_sockets`: lets effactor connect in a test suite that blocks sockets
* `operations`: distinguishes the operations of one route by the changes that they make
* `shared_connections`: the connections and open transactions that a test shares with its requests
* `own_connections`: gives each raced request its own connection and session
* `sqlite_copies`: races SQLite in private copies; their size limit
* `named_databases`: which Postgres and Redis databases may be rewritten
* `pairs`: which requests are raced with each other, also across tests, and from which state
* `later_rows`: adds to that state the rows that the test has added later, such as a second user
* `pair_race`: races one pair; the reasons why a pair is not raced
* `pair_runs`: one run of a pair, in a forked process; the time limit
* `workers`: races an `async def` with a blocking driver as two workers of a server would run it
* `separate_memory`: gives each of those workers its own variables, to confirm a finding
* `child_process`: the forked child process, which is cut off from the parent's sockets
* `run_state`: the child's patches
* `owners`: which endpoint or middleware made a write
* `classifier`: turns a concurrent run into a finding, even if a crash was only logged
* `findings`: when two findings are the same; parses `effactor_accepted_races`
* `ledger`: the pairs that the session has tried and reported; how often a pair is retried
* `report`, `fixes`, `summary`: a finding's report; the suggested fix; the summary table
* `stale_reads`: finds the query whose result became outdated
* `statements`: inspects SQL text
* `django_support`: all that is specific to Django, including test clients, users, transactions,
  example code
* `private_names`: checks the private names that we use from other libraries

The comparison itself, which does not need pytest:

* `exploring`, `errors`: `explore_races` and its defaults; `RaceFound`
* `search`: runs the serial orders, searches, and confirms a finding
* `scenario`: runs the operations once, and tracks the databases that they use
* `statement_orders`: the strategy that tries different orders of statements
* `serial_outcomes`: decides whether an outcome is a race, and of which kind
* `generated`: detects ids, timestamps and salts, whose exact values are not compared
* `outcomes`: results and rows as plain data; which parts of a response are compared
* `databases`: reads Postgres, SQLite and Redis, and restores the servers; the row limit

Does not belong here: how a statement becomes a step (that is in `simulation.servers`).
"""
