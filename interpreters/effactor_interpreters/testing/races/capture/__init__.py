"""Records the requests of a test, and isolates its connections so that they can be sent again.

* `requests`, `routes`: record and resend ASGI and WSGI requests; find the route for a path
* `operations`: distinguishes the operations of one route by the changes that they make
* `recording`: which of a test's requests can be raced, and the database state before each request
* `mock_answers`: rewinds mocks that have a list of results
* `django_support`: all that is specific to Django, including test clients, users and transactions
* `named_databases`: which Postgres and Redis databases may be rewritten
* `shared_connections`: the connections and open transactions that a test shares with its requests
* `own_connections`: gives each raced request its own connection and session
* `sqlite_copies`: races SQLite in private copies; their size limit
* `child_process`: the forked child process, which is cut off from the parent's sockets
* `private_names`: checks the private names that we use from other libraries
"""
