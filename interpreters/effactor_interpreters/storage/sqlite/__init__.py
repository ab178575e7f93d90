"""SQLite: how we open a file, and how our transactions run on it.

* `database`: transactions share a commit; the wait for a lock; only one owner of a file's runs
* `files`: the permissions of a new file; refuses a deleted, replaced or inherited one

Does not belong here: the SQL of actors and runs, which is written once for all databases.
"""
