-- schema.py says how to change the tables.

-- Under a publication FOR ALL TABLES, Postgres refuses each update of a table without a primary key.
-- This must come first, because the script of each statement updates that table. An administrator
-- may have added a key already.
{ONLY_POSTGRES} ALTER TABLE effactor_format DROP CONSTRAINT IF EXISTS effactor_format_pkey, ADD PRIMARY KEY (identity);

-- Stores of commit d51329ad0 were created from an earlier form of the first file, which lacked these
-- indexes. Writers of the outbox wait while one is built.
CREATE INDEX IF NOT EXISTS effactor_outbox_waiting ON effactor_outbox (at) WHERE state = 'waiting';
CREATE INDEX IF NOT EXISTS effactor_outbox_set_aside ON effactor_outbox (at)
    WHERE state = 'set_aside';
CREATE INDEX IF NOT EXISTS effactor_channels_of_timers
    ON effactor_channels (sender, expires, receiver) WHERE receiver LIKE 'timer %';

-- Whose code may use this store. services.py and effactor/django/_deployments.py explain the rows.
CREATE TABLE IF NOT EXISTS effactor_owners (
    subject text PRIMARY KEY,
    name text NOT NULL
);
