-- The tables of persistent actors in Postgres. `StoredActor` and `StoredReply` in store.py explain
-- the columns.
--
-- Even with IF NOT EXISTS, CREATE needs the right to create, and fails beside another CREATE.
-- So this looks for the tables first, and takes a lock.
DO $$ BEGIN
    IF to_regclass('effactor_replies') IS NULL THEN
        PERFORM pg_advisory_xact_lock(hashtext('effactor'));
        CREATE TABLE IF NOT EXISTS effactor_actors (
            name text PRIMARY KEY, version bigint, state text
        );
        CREATE TABLE IF NOT EXISTS effactor_replies (
            name text, id text, at float8, message text, body text, PRIMARY KEY (name, id)
        );
        CREATE INDEX IF NOT EXISTS effactor_replies_at ON effactor_replies (at);
    END IF;
END $$
