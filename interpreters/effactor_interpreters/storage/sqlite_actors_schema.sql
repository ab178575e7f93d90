-- The tables of persistent actors in a SQLite file. `StoredActor` and `StoredReply` in store.py
-- explain the columns. It is a file format: see `_FORMAT` in database.py.

CREATE TABLE IF NOT EXISTS actors (name TEXT PRIMARY KEY, version INTEGER, state TEXT);
CREATE TABLE IF NOT EXISTS replies (name TEXT, id TEXT, at REAL, message TEXT, body TEXT,
    PRIMARY KEY (name, id));
