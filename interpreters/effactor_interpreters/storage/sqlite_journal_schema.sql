-- The journal of durable runs in a SQLite file. durable/journal.py has the queries.
-- It is a file format: see `_FORMAT` in database.py. Times are seconds since 1970.

CREATE TABLE IF NOT EXISTS runs (
    id TEXT PRIMARY KEY,
    program TEXT,  -- the name of its function, since its last Again
    call TEXT,  -- that started it, for readers
    digest TEXT,  -- of that call
    state TEXT,
    started REAL,
    changed REAL,  -- the time of its last event
    state_changed REAL,
    generation INTEGER DEFAULT 0,  -- grows when events are replaced
    resumes INTEGER DEFAULT 0,  -- since its last progress
    waits TEXT DEFAULT '[]',  -- JSON: for each its position, kind, text and due time
    reason TEXT DEFAULT '',  -- why it is stuck or has failed
    difference TEXT DEFAULT ''  -- JSON: the position, and what the journal and the code have there
);

-- What has happened to each run, in order. durable/events.py explains the columns.
CREATE TABLE IF NOT EXISTS events (
    run TEXT, n INTEGER, at REAL, kind TEXT, key TEXT, what TEXT, body TEXT, detail TEXT,
    reaction TEXT, is_settled INTEGER,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;

-- Signals and cancellations that were sent to a run, and are not among its events yet.
CREATE TABLE IF NOT EXISTS inbox (
    n INTEGER PRIMARY KEY AUTOINCREMENT, run TEXT, at REAL, kind TEXT, key TEXT, body TEXT
);
CREATE INDEX IF NOT EXISTS inbox_of_run ON inbox (run);
