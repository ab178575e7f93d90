"""Postgres: how we connect to a server, and how our transactions run on it.

* `database`: runs and repeats transactions; the timeouts of locks and stalled transactions
* `tables`: finds, creates, checks and migrates our tables
* `driver`: sends statements through asyncpg; their timeout; after which errors a transaction is
  repeated; the advice in the text of an error
* `sqlstates`: the error codes that we tell apart
* `url`: reads the text of a URL, and our own options, such as `pool_size`
* `options`: the options of libpq, and which of them we refuse
* `destination`: completes a URL by its service and the environment
* `earlier_address`: the database that version 0.1 has used for a URL
* `connector`: tries the hosts of a URL, each for its own time; names our sessions
* `sessions`: terminates the sessions of paused processes, and those that we have abandoned
* `migrations`: the scripts that create and migrate the tables; the wait for their locks
* `pool`: hands out connections in order; aborts broken ones; copes with a full server
* `batches`: which callers share a transaction, and when each runs alone after all
* `hints`: LISTEN and NOTIFY, which wake other processes before their next poll
* `schema`: puts our tables into a schema of their own
* `lockstep`: makes one transaction out of many, which share their round trips
* `broadcast`: the notifications that carry topics for `broker=`; their pings, and the refusal of
  poolers

Does not belong here: the SQL of actors and runs, which is written once for all databases; which
errors repeat a step's transaction in the user's database (`durable/transactions/attempts.py`).
"""
