


SELECT pg_catalog.set_config('search_path', '', false);


CREATE SCHEMA effactor;





CREATE TABLE effactor.effactor_actors (
    name text NOT NULL COLLATE pg_catalog."C",
    version bigint,
    state text,
    kind text COLLATE pg_catalog."C",
    id text COLLATE pg_catalog."C",
    whole_id text,
    holder text DEFAULT ''::text,
    expires double precision DEFAULT 0,
    wanted double precision,
    backend bigint
);



CREATE TABLE effactor.effactor_channels (
    sender text NOT NULL COLLATE pg_catalog."C",
    receiver text NOT NULL COLLATE pg_catalog."C",
    needs text,
    holder text,
    expires double precision,
    length bigint,
    crashes bigint DEFAULT 0
);



CREATE TABLE effactor.effactor_checkpoints (
    run text NOT NULL COLLATE pg_catalog."C",
    work text NOT NULL COLLATE pg_catalog."C",
    path text NOT NULL COLLATE pg_catalog."C",
    within text,
    name text,
    step text,
    at double precision,
    n bigint,
    body text
);



CREATE TABLE effactor.effactor_children (
    child text NOT NULL COLLATE pg_catalog."C",
    parent text COLLATE pg_catalog."C",
    step text,
    is_awaited boolean
);



CREATE TABLE effactor.effactor_events (
    run text NOT NULL COLLATE pg_catalog."C",
    n bigint NOT NULL,
    at double precision,
    kind text,
    key text,
    what text,
    body text,
    detail text,
    reaction text,
    is_settled boolean,
    waits text
);



CREATE TABLE effactor.effactor_format (
    format bigint,
    identity text NOT NULL
);



CREATE TABLE effactor.effactor_inbox (
    run text NOT NULL COLLATE pg_catalog."C",
    n bigint NOT NULL,
    at double precision,
    kind text,
    key text,
    body text
);



CREATE TABLE effactor.effactor_limits (
    name text NOT NULL COLLATE pg_catalog."C",
    size bigint,
    per double precision,
    holding bigint DEFAULT 0,
    waiting bigint DEFAULT 0,
    resting bigint DEFAULT 0,
    rests_until double precision DEFAULT 0,
    idle_at double precision
);



CREATE TABLE effactor.effactor_marks (
    run text NOT NULL COLLATE pg_catalog."C",
    epoch bigint NOT NULL,
    "position" text NOT NULL COLLATE pg_catalog."C",
    n bigint,
    at double precision,
    kind text,
    what text
);



CREATE TABLE effactor.effactor_migrations (
    migration bigint NOT NULL,
    statement bigint NOT NULL
);



CREATE TABLE effactor.effactor_outbox (
    sender text NOT NULL COLLATE pg_catalog."C",
    receiver text NOT NULL COLLATE pg_catalog."C",
    version bigint NOT NULL,
    n bigint NOT NULL,
    id text COLLATE pg_catalog."C",
    at double precision,
    needs text,
    body text,
    attempts bigint DEFAULT 0,
    error text DEFAULT ''::text,
    state text DEFAULT 'waiting'::text
);



CREATE TABLE effactor.effactor_owners (
    subject text NOT NULL,
    name text NOT NULL
);



CREATE TABLE effactor.effactor_progress (
    run text NOT NULL COLLATE pg_catalog."C",
    n bigint NOT NULL,
    size bigint,
    epoch bigint,
    batch bigint,
    head text,
    latest text
);



CREATE TABLE effactor.effactor_replicas (
    name text NOT NULL,
    expires double precision NOT NULL,
    programs text DEFAULT ''::text,
    only_programs text,
    latest_format bigint DEFAULT 6 NOT NULL
);



CREATE TABLE effactor.effactor_replies (
    name text NOT NULL COLLATE pg_catalog."C",
    id text NOT NULL COLLATE pg_catalog."C",
    at double precision,
    message text,
    body text
);



CREATE TABLE effactor.effactor_requests (
    n bigint NOT NULL,
    run text NOT NULL COLLATE pg_catalog."C",
    at double precision,
    kind text,
    name text,
    body text,
    link text,
    key text,
    seed text,
    program text,
    call text,
    digest text,
    call_body text,
    error text
);



ALTER TABLE effactor.effactor_requests ALTER COLUMN n ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME effactor.effactor_requests_n_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);



CREATE TABLE effactor.effactor_rests (
    n bigint NOT NULL,
    limit_name text COLLATE pg_catalog."C",
    usable_at double precision
);



ALTER TABLE effactor.effactor_rests ALTER COLUMN n ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME effactor.effactor_rests_n_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);



CREATE TABLE effactor.effactor_rounds (
    run text NOT NULL COLLATE pg_catalog."C",
    program text,
    call text,
    digest text,
    body text,
    unread text DEFAULT ''::text,
    ended bigint DEFAULT 0,
    failed bigint DEFAULT 0,
    failed_at double precision,
    failure text DEFAULT ''::text,
    failure_traceback text DEFAULT ''::text,
    left_waiting bigint DEFAULT 0
);



CREATE TABLE effactor.effactor_runs (
    id text NOT NULL COLLATE pg_catalog."C",
    program text,
    call text,
    digest text,
    state text,
    started double precision,
    state_changed double precision,
    generation bigint DEFAULT 0,
    reason text DEFAULT ''::text,
    difference text DEFAULT ''::text,
    exception text DEFAULT ''::text,
    owner text,
    epoch bigint DEFAULT 0,
    wake double precision,
    refused_by text DEFAULT ''::text,
    crashes bigint DEFAULT 0,
    strikes bigint DEFAULT 0,
    inbox_count bigint DEFAULT 0,
    inbox_read bigint DEFAULT 0,
    first_epoch bigint DEFAULT 0 NOT NULL,
    first_generation bigint DEFAULT 0,
    next_round text,
    format bigint DEFAULT 6 NOT NULL
);



CREATE TABLE effactor.effactor_service (
    id bigint NOT NULL,
    name text NOT NULL
);



CREATE TABLE effactor.effactor_signal_keys (
    run text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    name text,
    n bigint,
    at double precision
);



CREATE TABLE effactor.effactor_terminations (
    owner text NOT NULL,
    run text NOT NULL COLLATE pg_catalog."C",
    epoch bigint
);



CREATE TABLE effactor.effactor_tickets (
    n bigint NOT NULL,
    ticket text COLLATE pg_catalog."C",
    limit_name text COLLATE pg_catalog."C",
    run text COLLATE pg_catalog."C",
    taken double precision,
    usable_at double precision,
    granted_by text
);



ALTER TABLE effactor.effactor_tickets ALTER COLUMN n ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME effactor.effactor_tickets_n_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);



CREATE TABLE effactor.effactor_transactions (
    journal text NOT NULL,
    key text NOT NULL,
    run text,
    seed text,
    at bigint,
    result text
);



INSERT INTO effactor.effactor_actors VALUES ('tally/cleo', 2, 'null', 'tally', 'cleo', NULL, '', 915964983.009021, NULL, 14190);
INSERT INTO effactor.effactor_actors VALUES ('account/ada', 2, '5', 'account', 'ada', NULL, '', 915964983.666601, NULL, 14204);
INSERT INTO effactor.effactor_actors VALUES ('alarm/ada', 2, 'null', 'alarm', 'ada', NULL, '', 915964983.698904, NULL, 14204);
INSERT INTO effactor.effactor_actors VALUES ('tally/ada', 2, 'null', 'tally', 'ada', NULL, '', 915964983.731738, NULL, 14204);
INSERT INTO effactor.effactor_actors VALUES ('desk/one', 4, '[{"$ActorRef":"inbox:queueing/queueing/3a1fde422ff70522182f7f8a"}]', 'desk', 'one', NULL, '', 915964983.75345, NULL, 14204);



INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", "", "1"]', '', 915964984.4209933, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/reader', '["actor", "/reader", "", "", "", "1"]', '', 915964984.4212978, 2, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'program noted', '["program", "noted", "", "", "", "1"]', '', 915964984.422083, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'topic notes', '["topic", "effactor", "", "", "3e6dc2e592614fc7985c911c0a6ba2df", "1"]', '', 915964984.4218001, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer 08884bc48b12410292ff2fa58abc6b58', '["virtual", "alarm", "releases.released_features:Alarm", "once", "", "1"]', '', 915964984.4679954, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('tally/ada', '/virtual/tally/bob', '["virtual", "tally", "releases.released_features:Tally", "", "", "1"]', '', 915964984.4884865, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('tally/ada', 'timer b6939e9e7d2344ebb6342ba00c8e9cfd', '["virtual", "tally", "releases.released_features:Tally", "once", "", "1"]', '', 915964984.5041113, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('desk/one', 'inbox:queueing/queueing/3a1fde422ff70522182f7f8a', '["inbox", "queueing", "", "", "", "1"]', '', 915964984.5067627, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer from a tick', '["virtual", "alarm", "releases.released_features:Alarm", "periodic", "", "1"]', '', 915964984.5640132, 1, 0);



INSERT INTO effactor.effactor_checkpoints VALUES ('writing', '2fd55f97e2653a2a', '71408ded9b5e610e', '', 'draft', '1', 915964982.626754, 0, '{"$ok":"checkpoint in deployment 1"}');
INSERT INTO effactor.effactor_checkpoints VALUES ('writing', '7e4f0e1382dfaf69', 'de947de391cb2106', '', 'help', '1', 915964982.633563, 0, '{"$ok":"subtask in deployment 1"}');



INSERT INTO effactor.effactor_children VALUES ('independent', 'parent', 'parent/5954de76/0', false);
INSERT INTO effactor.effactor_children VALUES ('parent/5954de76/1', 'parent', 'parent/5954de76/1', false);
INSERT INTO effactor.effactor_children VALUES ('failed child', 'parent', 'parent/5954de76/3', false);
INSERT INTO effactor.effactor_children VALUES ('child', 'parent', 'parent/5954de76/5', true);
INSERT INTO effactor.effactor_children VALUES ('child of a cleanup', 'cleaning', 'cleaning/cfc7c0b1/1', true);



INSERT INTO effactor.effactor_events VALUES ('retrying', 1, 915964982.532224, 'step', '0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}', true, '[["1","step","call attempt_number()",null,""],["","repeatable","",915964982.513922,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 2, 915964982.537573, 'step', '1', 'call attempt_number()', '{"$ok":2}', 'succeeded', '{"begun":[{"position":"2","kind":"group","name":"race","text":"race","key":"1"},{"position":"3","kind":"group","name":"gather","text":"gather","key":"2"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.0.0"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.1.0"}],"cancelled_pauses":["2.0.0~0"]}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915965582.537573,""],["3.1.0","timer","timer 600.0 s",915965582.537573,""],["","repeatable","",915964982.537573,""]]');
INSERT INTO effactor.effactor_events VALUES ('plain answer', 0, 915964981.876215, 'start', 'waiting', 'waiting()', '["b6fccac0-35f33ef57cb6dd5cba5cf98d244e1e81",[],{},{},7]', '', '{"interrupts":true,"unwindings":{"0":[{"point":1,"error":""}]},"was_held":true,"continued_at":915964982.006587,"has_ended":true,"plain_answers":["Signal 1"]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('plain answer', 1, 915964982.008163, 'end', 'cancelled', '', '{"$interrupted":null}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent', 0, 915964982.397622, 'start', 'parent', 'parent()', '["5954de76-d65d6e21acc49e21ae68479d4d41599f",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}', true, '[["0","step","start the run waiting() as ''independent''",null,""],["","repeatable","",915964982.397622,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 1, 915964982.424579, 'step', '0', 'start the run waiting() as ''independent''', '{"$ok":"independent"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}', true, '[["1","step","start the child run noted(''child'')",null,""],["","repeatable","",915964982.424579,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 0, 915964982.436005, 'start', 'yearly', 'yearly()', '["65cecab5-aa095157d4c2a129d4edd5c94f97559f",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.48258e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c","due":930790800},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 14825817.563995 s",930790800.0,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 2, 915964982.466308, 'step', '1', 'start the child run noted(''child'')', '{"$ok":"parent/5954de76/1"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/5954de76/1","text":"child run ''parent/5954de76/1''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''parent/5954de76/1''",null,"parent/5954de76/1"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 0, 915964982.456012, 'start', 'cleaning', 'cleaning()', '["cfc7c0b1-e3c4f21dbe68fe2dbd2c099129583e12",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}', true, '[["0","signal","signal ''never''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/5954de76/1', 0, 915964982.482963, 'start', 'noted', 'noted(''child'')', '["ca43701d-2bbf4e271be615bdb50d72b5110efa60",["child"],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}', true, '[["0","step","call effect(''child'')",null,""],["","repeatable","",915964982.482963,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/5954de76/1', 1, 915964982.485706, 'step', '0', 'call effect(''child'')', '{"$ok":"child in deployment 1"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent/5954de76/1', 2, 915964982.486533, 'end', 'succeeded', '', '{"$ok":"child in deployment 1"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent', 3, 915964982.496453, 'signal', '	exit	parent/5954de76/1', 'child run ''parent/5954de76/1''', '{"$ok":"child in deployment 1"}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}', true, '[["3","step","start the child run declining() as ''failed child''",null,""],["","repeatable","",915964982.496453,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 0, 915964982.502442, 'start', 'writing', 'writing()', '["5a7b1e20-808a90fcab299106f3793fb88eef614a",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}', true, '[["0","step","call book(''transaction'')",null,""],["","repeatable","",915964982.502442,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 0, 915964982.492663, 'start', 'failing_cleanup', 'failing_cleanup()', '["7d0088fc-850e7e959b27c4005dc32ebd0fc98e9b",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}', true, '[["0","step","call raise_at_first(9)",null,""],["","repeatable","",915964982.492663,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 4, 915964982.51495, 'step', '3', 'start the child run declining() as ''failed child''', '{"$ok":"failed child"}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}', true, '[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 0, 915964982.513922, 'start', 'retrying', 'retrying()', '["edf9370c-3253b3fe98232cfb30c291cc918cba2b",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["0","step","call attempt_number()",null,""],["","repeatable","",915964982.513922,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 0, 915964982.536776, 'start', 'impatient', 'impatient()', '["0052db6e-38aaca719252f8ad45fda4dda443a153",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915964982.546776,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 3, 915964982.543508, 'continued', '3.0.0', 'waits for a thread', '', 'postponed', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('independent', 0, 915964982.460203, 'start', 'waiting', 'waiting()', '["67280621-8915c328da6d43b8222808b3982c67b4",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 0, 915964982.542102, 'start', 'declining', 'declining()', '["2ce4f5fb-1a299cdf7442afc521a6304850706fa2",[],{},{},7]', '', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 1, 915964982.544089, 'end', 'failed', 'str: declined', '{"$failed":"declined"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 5, 915964982.608055, 'continued', '3.0.0', 'has a thread', '', '', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915965582.608055,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915964982.537573,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 4, 915964982.54369, 'continued', '3.1.0', 'waits for a thread', '', 'postponed', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",null,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915964982.537573,""]]');
INSERT INTO effactor.effactor_events VALUES ('paging', 0, 915964982.696326, 'start', 'paging', 'paging()', '["b0231f12-f5ebbd82c601db6fa100724061c0992e",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call values_of_format_8","digest":"0406a3da341ab5b8","text":"call values_of_format_8()"}]}', true, '[["0","step","call values_of_format_8()",null,""],["","repeatable","",915964982.696326,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 0, 915964982.695747, 'start', 'other_steps', 'other_steps()', '["1041f688-32928d03737f6b29dfe99e3d3ab7d57e",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}', true, '[["0","step","look up /spare",null,""],["","repeatable","",915964982.695747,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 1, 915964982.706658, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["limited/bc553eae/0p",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"92443fe5ffff812d","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915964982.706658,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 1, 915964982.712484, 'step', '0', 'look up /spare', '{"$ok":{"$ActorRef":"/spare"}}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}', true, '[["1","step","tell /spare ''told''",null,""],["","repeatable","",915964982.712484,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 2, 915964982.715603, 'step', '1', 'tell /spare ''told''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}', true, '[["2","step","publish ''open'' to news",null,""],["","repeatable","",915964982.715603,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 3, 915964982.717431, 'step', '2', 'publish ''open'' to news', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}', true, '[["3","step","subscribers of news",null,""],["","repeatable","",915964982.717431,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 4, 915964982.725401, 'step', '3', 'subscribers of news', '{"$ok":{"$tuple":[]}}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}', true, '[["4","step","stop /spare",null,""],["","repeatable","",915964982.725401,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 6, 915964982.615033, 'step', '3.0.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 7, 915964982.616926, 'continued', '3.1.0', 'has a thread', '', '', '{}', true, '[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915965582.616926,""],["","repeatable","",915964982.537573,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 8, 915964982.625437, 'step', '3.1.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()","key":"3"}]}', true, '[["4","step","call rare_values()",null,""],["","repeatable","",915964982.625437,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 0, 915964982.650428, 'start', 'resumed', 'resumed()', '["6f567baa-7f306ad60d7d8bb876d6840a2cded798",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915964982.650428,""]]');
INSERT INTO effactor.effactor_events VALUES ('child of a cleanup', 0, 915964982.878505, 'start', 'waiting', 'waiting()', '["445e9280-3ae7c6ee8d7acdc84b46228b51d4efec",[],{},{},7,"cleanup"]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 9, 915964982.639469, 'step', '4', 'call rare_values()', '{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}', 'succeeded', '{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["5","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 5, 915964982.597967, 'signal', '	exit	failed child', 'child run ''failed child''', '{"$failed":"declined"}', 'failed', '{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}', true, '[["5","step","start the child run waiting() as ''child''",null,""],["","repeatable","",915964982.597967,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 0, 915964982.642002, 'start', 'limited', 'limited()', '["bc553eae-8c70c675324412e34ec73f722b40e986",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915964982.642002,""]]');
INSERT INTO effactor.effactor_events VALUES ('queueing', 0, 915964982.68207, 'start', 'queueing', 'queueing()', '["00026a2e-8709720a2c8ad11818805b08bc46a850",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /virtual/desk/one enter","digest":"1a1af8b8ad94cc59","text":"ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/3a1fde4204cdeb202b257faf''), numbers=ActorRef.at(''inbox:queueing/queueing/3a1fde422ff70522182f7f8a''))","arguments":{"message":"Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/3a1fde4204cdeb202b257faf''), numbers=ActorRef.at(''inbox:queueing/queueing/3a1fde422ff70522182f7f8a''))"}}]}', true, '[["0","step","ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/3a1fde4204cdeb202b257faf''), numbers=ActorRef.at(''inbox:queueing/queueing/3a1fde422ff70522182f7f8a''))",null,""],["","repeatable","",915964982.68207,""]]');
INSERT INTO effactor.effactor_events VALUES ('child', 0, 915964982.72762, 'start', 'waiting', 'waiting()', '["d8ad3c1f-07241803676b996f28c7d5bd81405904",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 6, 915964982.63289, 'step', '5', 'start the child run waiting() as ''child''', '{"$ok":"child"}', 'succeeded', '{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}', true, '[["","only children","",null,""],["6","signal","child run ''child''",null,"child"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('queueing', 1, 915964982.767809, 'step', '0', 'ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/3a1fde4204cdeb202b257faf''), numbers=ActorRef.at(''inbox:queueing/queueing/3a1fde422ff70522182f7f8a''))', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal \tinbox 3a1fde4204cdeb202b257faf","text":"message in the inbox of str"}]}', true, '[["1","signal","a message in the inbox of str",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 0, 915964982.824813, 'start', 'patched', 'patched(is_first=False)', '["06976bbf99d1f0fe-9b169b2548fbe62fab2cfbc7299dd41a",[],{"is_first":false},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 1, 915964982.824813, 'signal', 'item', 'signal ''item''', '"no item"', '{"effactor-key":"1/first"}', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 2, 915964982.824813, 'signal', 'item', 'signal ''item''', '{"name":"tea"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 3, 915964982.824813, 'signal', 'never read', 'signal ''never read''', 'null', '{"effactor-key":"3/second"}', '{}', true, '[["0","step","call report()",null,""],["","repeatable","",915964982.824813,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 1, 915964982.848934, 'cancel', '', 'cancel', '', '', '{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}', true, '[["1","step","start the child run waiting() as ''child of a cleanup''",null,""],["","repeatable","",915964982.848934,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 1, 915964982.658067, 'set aside', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}', 'resumed', '{"was_held":true,"continued_at":915964982.89324,"renews_key":true}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915964982.650428,""]]');
INSERT INTO effactor.effactor_events VALUES ('sorting', 0, 915964982.790523, 'start', 'sorting', 'sorting(is_first=False)', '["7d5e49ad298b9eba-3cf41252342ad5c9897a462aa5c4d60a",[],{"is_first":false},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('tallying', 1, 915964982.762433, 'step', '0', 'ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)', '{"$ok":"a method as a step in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 1, 915964982.55677, 'timeout', '0', 'timeout of 0.01 s', '', '[0,1,0.01]', '{"was_held":true,"continued_at":915964983.320847,"was_ignored":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 2, 915964982.861361, 'step', '1', 'start the child run waiting() as ''child of a cleanup''', '{"$ok":"child of a cleanup"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('tallying', 0, 915964982.670034, 'start', 'tallying', 'tallying(Tally.note(text=''a method as an argument'', times=1))', '["e2476d3f-d4831b903c0c7c7e2a255cca24855089",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1,"._effactor_spelling":{"$hidden":"text"}}}],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}', true, '[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""],["","repeatable","",915964982.670034,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 2, 915964982.742268, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""],["","repeatable","",915964982.742268,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 3, 915964982.744871, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915964982.744871,""]]');
INSERT INTO effactor.effactor_events VALUES ('filling', 0, 915964983.000086, 'start', 'filling', 'filling()', '["a69f32bd-abcc1432c20d944b09f47f9f5ae60c83",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call fill","digest":"611eb5348b3198ba","text":"call fill([])","arguments":{"items":"[]"}}]}', true, '[["0","step","call fill([])",null,""],["","repeatable","",915964983.000086,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 4, 915964982.759519, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["limited/bc553eae/3p",0.0]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["4","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 4, 915964982.842492, 'step', '0', 'call report()', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}', true, '[["2","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('queueing', 2, 915964982.786944, 'signal', '	inbox 3a1fde4204cdeb202b257faf', 'message for an inbox', '"welcome"', '{"effactor-message":"ba13c02d735875f187d6117e"}', '{"begun":[{"position":"2","kind":"signal","name":"signal \tinbox 3a1fde422ff70522182f7f8a","text":"message in the inbox of int"}],"received":{"1":2}}', true, '[["2","signal","a message in the inbox of int",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 1, 915964982.519225, 'step', '0', 'call raise_at_first(9)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 330, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 330, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915964982.887014}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 1, 915964983.315371, 'timer', '0.0.0', 'new cron expression', '', 'cron changed', '{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.48294e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"},"due":930794400}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 2, 915964983.315977, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 14829416.684629 s",930794400.0,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 0, 915964983.572954, 'start', 'in_rounds', 'in_rounds()', '["872734c6769a647e-d05b39d40b3a0a91c7323e4aaf81cb49",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}', true, '[["0","signal","signal ''job''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 1, 915964983.590016, 'signal', 'job', 'signal ''job''', '"wait"', '{"effactor-start":"02c7652d4d73760a","effactor-seed":"872734c6769a647e-d05b39d40b3a0a91c7323e4aaf81cb49/1"}', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('not begun', 0, 915964983.642175, 'start', 'waiting', 'waiting()', '["53fdf07e-2eedf9314215db1d2da9ce12c34c4e59",[],{},{},7]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 0, 915964983.64473, 'start', 'waiting', 'waiting()', '["dfb81372-e436298820b25ca2b55a795ecba2be64",[],{},{},7]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 1, 915964983.649999, 'end', 'cancelled', 'it was terminated, without its cleanup', '{"$interrupted":null}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 2, 915964983.330931, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 5, 915964982.730054, 'step', '4', 'stop /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}', true, '[["5","step","join /spare",null,""],["","repeatable","",915964982.730054,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 6, 915964982.732868, 'step', '5', 'join /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}', true, '[["6","step","Perform(effect=Quote(item=''tea''))",null,""],["","repeatable","",915964982.732868,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 7, 915964982.736391, 'step', '6', 'Perform(effect=Quote(item=''tea''))', '{"$ok":"Quote(item=''tea'')"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 8, 915964982.738306, 'end', 'succeeded', '', '{"$ok":"Quote(item=''tea'')"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('edited', 0, 915964982.993508, 'start', 'edited', 'edited()', '["cede15c3-a60cd132a0d5d7e5d9a7b6ffe22958a4",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}', true, '[["0","step","call effect(''right'')",null,""],["","repeatable","",915964982.993508,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 2, 915964982.897742, 'step', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}', true, '[["1","step","call raise_at_first(1)",null,""],["","repeatable","",915964982.897742,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 0, 915964982.957976, 'start', 'limited', 'limited()', '["d01c006c-a1c8b7e7e8db7f06d59930e0acf25c10",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915964982.957976,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 1, 915964982.964861, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["in line/d01c006c/0p",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"0c17238436156191","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915964982.964861,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 2, 915964982.96961, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""],["","repeatable","",915964982.96961,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 3, 915964982.971097, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915964982.971097,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 1, 915964982.99671, 'step', '0', 'call effect(''right'')', '{"$ok":"right in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('paging', 1, 915964982.701697, 'step', '0', 'call values_of_format_8()', '{"$ok":[{"$generic releases.released_features/Page[typing/Union[int,NoneType]]":{"items":[1],"made":{"$datetime":"2027-01-01 00:00:00+01:00"}}},{"$unlisted releases.released_features/Decline":["OTHER",57]}]}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('filling', 1, 915964983.005157, 'step', '0', 'call fill([])', '{"$ok":1}', 'succeeded', '{"was_held":true,"has_changed_arguments":true}', false, '[["","repeatable","",0.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 3, 915964982.899819, 'step', '1', 'call raise_at_first(1)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 330, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"was_held":true}', false, '[["","repeatable","",0.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 1, 915964982.607106, 'step', '0', 'call book(''transaction'')', '{"$ok":"transaction in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}', true, '[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""],["","repeatable","",915964982.607106,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 4, 915964982.975345, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["in line/d01c006c/3p",null]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/d01c006c/3p","text":"permit of Limit ''single''"}]}', true, '[["4","signal","permit of Limit ''single''",null,""],["","repeatable","",null,""]]');



INSERT INTO effactor.effactor_format VALUES (6, '72e64773-1196-4c07-ad5a-4ebe5a3f3df9');



INSERT INTO effactor.effactor_inbox VALUES ('edited', 1, 915964983.510804, 'signal', 'wake up', 'null');



INSERT INTO effactor.effactor_limits VALUES ('rate', 5, 3600, 0, 0, 2, 915968582.967271, 915968582.967271);
INSERT INTO effactor.effactor_limits VALUES ('single', 1, 0, 1, 1, 0, 0, NULL);



INSERT INTO effactor.effactor_marks VALUES ('resumed', 4, '0', 2, 915964982.893925, 'repeated', 'ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '', 2, 915964983.300105, 'takeover', 'by c55315d97007');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '1', 2, 915964983.318213, 'repeated', 'ask a new Author Task(input=''checkpoint'', id=None)');



INSERT INTO effactor.effactor_migrations VALUES (2, 5);



INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 3, '9cfdb8000b3d4dccbf89bc7f5e611a6d', 915964983.4170756, '["actor", "/reader", "", "", ""]', '["/reader","for a topic",{"id":"9cfdb8000b3d4dccbf89bc7f5e611a6d","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null,"effactor-seed-02fc3e48a01c2f022ff8a6a92aee2b66"]', 0, '', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', 2, 1, '5628bfa9fe4e4875bece4cc6ca141257', 915964983.4170756, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"5628bfa9fe4e4875bece4cc6ca141257","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-aff51f89dd61e9cc25a933a6fe5b93fe"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 2, 'a5bbbdfe54e940d7a56bc10fed74fda5', 915964983.4170756, '["actor", "/reader", "", "", ""]', '["/reader","for a spawned actor",{"id":"a5bbbdfe54e940d7a56bc10fed74fda5","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-f17b41e25d9452ec3225aceb244d094d"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'program noted', 2, 5, 'from the outbox', 915964983.4170756, '["program", "noted", "", "", ""]', '["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"f85a7d93-be6dcb4945bdc0ee8bd3780ed9149b83\",[\"for a run\"],{},{}]"],true]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/ill', 2, 0, 'e6b842e336fb4ef5a2ba4b9d8f7c1cff', 915964983.4170756, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '["/virtual/releases.released_features.Reader/ill","poison",{"id":"e6b842e336fb4ef5a2ba4b9d8f7c1cff","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-fc9f52829f387cbe5e1eaaed0fc541e2"]', 1, '1 attempts have failed, the last with ValueError: poison in deployment 2', 'set_aside');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'topic notes', 2, 4, '5016065f323d4cd88ad32a408a20316a', 915964983.4170756, '["topic", "effactor", "", "", ""]', '["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer 08884bc48b12410292ff2fa58abc6b58', 2, 0, 'timer-0a805460--08884bc48b12410292ff2fa58abc6b58', 915964983.4472811, '["virtual", "alarm", "releases.released_features:Alarm", "once", ""]', '["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"8d6a0e2ab6a643f1898f4e61f29bad8c"},null,"effactor-seed-c1331074e8f9e3a3f9a44a38ac2f5cd2"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('tally/ada', '/virtual/tally/bob', 2, 0, 'e28d6b58be5f4dcaa0ae9095ec38fc31', 915964983.4865577, '["virtual", "tally", "releases.released_features:Tally", "", ""]', '["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1,"._effactor_spelling":{"$hidden":"text"}}},{"id":"e28d6b58be5f4dcaa0ae9095ec38fc31","correlation_id":"1cf76882f3c7414fb4674f7c0095f59a","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-064b7ca4c6a9fbe28cf6f1a851880ef1"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('tally/ada', 'timer b6939e9e7d2344ebb6342ba00c8e9cfd', 2, 0, 'timer-bab975e6--b6939e9e7d2344ebb6342ba00c8e9cfd', 915964983.471383, '["virtual", "tally", "releases.released_features:Tally", "once", ""]', '["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1,"._effactor_spelling":{"$hidden":"text"}}},{"headers":{},"correlation_id":"1cf76882f3c7414fb4674f7c0095f59a"},null,"effactor-seed-7b20a1e4b76607d3c90787f34194bb43"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('desk/one', 'inbox:queueing/queueing/3a1fde422ff70522182f7f8a', 4, 0, '709bf2f03f574e5bbd94759515edd538', 915964983.5043008, '["inbox", "queueing", "", "", ""]', '["inbox:queueing/queueing/3a1fde422ff70522182f7f8a",1,{"id":"709bf2f03f574e5bbd94759515edd538","correlation_id":"f83bc74efdbe4241b7e7873ec247d5e8","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-6f436bf2d7057262fbb8766e56495952"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer from a tick', 2, 0, 'timer-0a805460-6f09da10fb692450-8c7e4633cf1b4b03a8e4a688348a39a6', 915964983.5486407, '["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]', '["/virtual/alarm/ada","from a tick",{"headers":{}},0.1,"effactor-seed-e07540e002ed0fe9db4d363c668fcdcb"]', 0, 'ConnectionError', 'waiting');



INSERT INTO effactor.effactor_owners VALUES ('classes', 'lives+releases');
INSERT INTO effactor.effactor_owners VALUES ('class desk', 'releases');
INSERT INTO effactor.effactor_owners VALUES ('class tally', 'releases');
INSERT INTO effactor.effactor_owners VALUES ('class account', 'releases');
INSERT INTO effactor.effactor_owners VALUES ('class alarm', 'releases');



INSERT INTO effactor.effactor_progress VALUES ('patched', 1, 13, 0, 1, '	0	', '{"done":1}');
INSERT INTO effactor.effactor_progress VALUES ('patched', 2, 43, 0, 2, 'ff624075b3965815	1	', '"of a step"');



INSERT INTO effactor.effactor_replicas VALUES ('dead', 0, '', NULL, 6);



INSERT INTO effactor.effactor_replies VALUES ('desk/one', 'queueing/00026a2e/0', 915964982.74779, 'enter 446f126f23bdaffd', '{"$ok":null}');
INSERT INTO effactor.effactor_replies VALUES ('tally/cleo', 'tallying/e2476d3f/0', 915964982.753116, 'note d9d9b277bf497b5b', '{"$ok":"a method as a step in deployment 1"}');
INSERT INTO effactor.effactor_replies VALUES ('account/ada', 'first', 915964983.41461, 'Add 9f1ba57fa7b346ac', '{"$ok":5}');
INSERT INTO effactor.effactor_replies VALUES ('alarm/ada', '8d6a0e2ab6a643f1898f4e61f29bad8c', 915964983.447044, 'str 73a483bef194c1ba', '{"$ok":null}');
INSERT INTO effactor.effactor_replies VALUES ('tally/ada', '1cf76882f3c7414fb4674f7c0095f59a', 915964983.47077, 'note_later aaf949423d0b013b', '{"$ok":null}');
INSERT INTO effactor.effactor_replies VALUES ('desk/one', 'f83bc74efdbe4241b7e7873ec247d5e8', 915964983.499918, 'call 5ed582dd3df6f8ad', '{"$ok":null}');



INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (1, 'requested', 915964983.666424, 'start', NULL, NULL, NULL, NULL, NULL, 'waiting', 'waiting()', '31ab85a061e50c1b', '["dfc9bbc5-a023232bd3434c5ca70ad2e32de04abf",[],{},{}]', NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (2, 'requested', 915964983.673782, 'signal', 'go', '"requested"', '', '"once"', '9722c98a16a97642-32592d280af0c6bb56d0034c7535474d', NULL, NULL, NULL, NULL, NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (3, 'requested round', 915964983.679537, 'signal', 'job', 'null', '', NULL, '896df8b11de36c15-70afbb7e9edea661f261127b4d07f610', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', NULL);



INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (1, 'rate', 915968582.718821);
INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (2, 'rate', 915968582.967271);



INSERT INTO effactor.effactor_rounds VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', '', 1, 1, 915964983.572954, 'str: of a round', '', 0);



INSERT INTO effactor.effactor_runs VALUES ('plain answer', 'waiting', 'waiting()', '31ab85a061e50c1b', 'cancelled', 915964981.876215, 915964982.008163, 0, '', '', '', NULL, 5, NULL, '', 0, 0, 1, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('parent/5954de76/1', 'noted', 'noted(''child'')', '9318d3dd92ed3757', 'succeeded', 915964982.454122, 915964982.486533, 0, '', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('failed child', 'declining', 'declining()', '1ff9c0206d123e9b', 'failed', 915964982.512665, 915964982.544089, 0, 'str: declined', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('other steps', 'other_steps', 'other_steps()', 'f6090a8f4bfc4d2f', 'succeeded', 915964982.695747, 915964982.738306, 0, '', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('edited', 'edited', 'edited()', '0cdf058e5b016fde', 'stuck', 915964982.993508, 915964983.299281, 0, 'at event 1 its journal has `call effect`, but this code begins it with other arguments; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before', '{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect`, but this code begins it with other arguments; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"c55315d97007","verbs":"","stop":""}', '', NULL, 5, NULL, 'c55315d97007', 0, 0, 1, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('child', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915964982.623001, 915964982.623001, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('independent', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915964982.42106, 915964982.42106, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('child of a cleanup', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915964982.858667, 915964982.858667, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('paging', 'paging', 'paging()', 'b1fbeb2e2517f767', 'running', 915964982.601942, 915964982.601942, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 8);
INSERT INTO effactor.effactor_runs VALUES ('yearly', 'yearly', 'yearly()', '2c5e02f48c148259', 'running', 915964982.436005, 915964982.436005, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('filling', 'filling', 'filling()', '2cb07eeaf846a7e0', 'stuck', 915964983.000086, 915964983.010221, 0, 'its step `fill` has changed its arguments, and a replay would not see that change; let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run', '', '{"event":1,"cause":"its step `fill` has changed its arguments, and a replay would not see that change","way_out":"let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run","body":"{\"$died\":{\"$effactor.interpreters:WorkflowRefused\":{\"!args\":[\"its step `fill` has changed its arguments, and a replay would not see that change\"],\".has_line\":false,\"!unnamed\":[[\"Exception\"],\"its step `fill` has changed its arguments, and a replay would not see that change\"]}}}","traceback":"effactor_interpreters.fibers.outcomes.WorkflowRefused: its step `fill` has changed its arguments, and a replay would not see that change","position":"","step":"","key":"","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false,"plain_answer":""}', NULL, 3, NULL, 'c55315d97007', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('tallying', 'tallying', 'tallying(Tally.note(text=''a method as an argument'', times=1))', 'e969e74abcf413ac+9fe068807fe16c5e', 'running', 915964982.670034, 915964982.670034, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('resumed', 'resumed', 'resumed()', '6717ce105ba7d817', 'stuck', 915964982.551377, 915964982.904853, 0, 'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run', '', '{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 330, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 408, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 330, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 408, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 330, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/6f567baa/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false,"plain_answer":""}', NULL, 7, NULL, 'c55315d97007', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('retrying', 'retrying', 'retrying()', '947b747b65ef9db1', 'running', 915964982.513922, 915964982.513922, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('writing', 'writing', 'writing()', '7a65d40de57b4691', 'running', 915964982.502442, 915964982.502442, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('limited', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915964982.568275, 915964982.568275, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('sorting', 'sorting', 'sorting(is_first=True)', 'fad79732a8b03a7a', 'running', 915964982.753739, 915964982.753739, 1, '', '', '', NULL, 3, 0, '', 0, 0, 2, 2, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('parent', 'parent', 'parent()', '6e1a161d0daa29e0', 'running', 915964982.397622, 915964982.397622, 0, '', '', '', NULL, 3, 0, '', 0, 0, 2, 2, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('cleaning', 'cleaning', 'cleaning()', '9298e2d73edcb3bc', 'running', 915964982.456012, 915964982.456012, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('queueing', 'queueing', 'queueing()', '4abec1094988942d', 'running', 915964982.582012, 915964982.582012, 0, '', '', '', NULL, 4, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('patched', 'patched', 'patched(is_first=True)', '61305ed62462cfdc', 'running', 915964982.781862, 915964982.781862, 1, '', '', '', NULL, 3, 0, '', 0, 0, 4, 4, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('failing_cleanup', 'failing_cleanup', 'failing_cleanup()', 'ff17a31447b6c9d7', 'running', 915964982.492663, 915964982.857702, 0, '', '', '', NULL, 6, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', 'running', 915964983.572954, 915964983.572954, 1, '', '', '', NULL, 2, 0, '', 0, 0, 2, 2, 0, 1, 'if_read', 7);
INSERT INTO effactor.effactor_runs VALUES ('impatient', 'impatient', 'impatient()', '9f3ba0cb430f9c56', 'running', 915964982.536776, 915964983.334096, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('in line', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915964982.957976, 915964982.957976, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('not begun', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915964983.642175, 915964983.642175, 0, '', '', '', NULL, 0, 915964983.642175, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('terminated', 'waiting', 'waiting()', '31ab85a061e50c1b', 'cancelled', 915964983.64473, 915964983.649999, 0, 'it was terminated, without its cleanup', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);



INSERT INTO effactor.effactor_service VALUES (0, 'releases');



INSERT INTO effactor.effactor_signal_keys VALUES ('patched', 'second', 'never read', 3, 915964982.810186);



INSERT INTO effactor.effactor_terminations VALUES ('dead', 'terminated', 0);



INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (2, 'limited/bc553eae/3p', 'single', 'limited', 915964982.752701, 0, NULL);
INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (4, 'in line/d01c006c/3p', 'single', 'in line', 915964982.972962, NULL, NULL);



INSERT INTO effactor.effactor_transactions VALUES ('72e64773-1196-4c07-ad5a-4ebe5a3f3df9', 'writing/5a7b1e20/0', 'writing', '5a7b1e20', 915964982, '{"$ok":"transaction in deployment 1"}');
INSERT INTO effactor.effactor_transactions VALUES ('72e64773-1196-4c07-ad5a-4ebe5a3f3df9', 'writing/5a7b1e20/1/411cc8e6ca1c20d7', 'writing', '5a7b1e20', 915964982, '{"$ok":"transaction in a step in deployment 1"}');



SELECT pg_catalog.setval('effactor.effactor_requests_n_seq', 3, true);



SELECT pg_catalog.setval('effactor.effactor_rests_n_seq', 2, true);



SELECT pg_catalog.setval('effactor.effactor_tickets_n_seq', 4, true);



ALTER TABLE ONLY effactor.effactor_actors
    ADD CONSTRAINT effactor_actors_pkey PRIMARY KEY (name);



ALTER TABLE ONLY effactor.effactor_channels
    ADD CONSTRAINT effactor_channels_pkey PRIMARY KEY (sender, receiver);



ALTER TABLE ONLY effactor.effactor_checkpoints
    ADD CONSTRAINT effactor_checkpoints_pkey PRIMARY KEY (run, work, path);



ALTER TABLE ONLY effactor.effactor_children
    ADD CONSTRAINT effactor_children_pkey PRIMARY KEY (child);



ALTER TABLE ONLY effactor.effactor_events
    ADD CONSTRAINT effactor_events_pkey PRIMARY KEY (run, n);



ALTER TABLE ONLY effactor.effactor_format
    ADD CONSTRAINT effactor_format_pkey PRIMARY KEY (identity);



ALTER TABLE ONLY effactor.effactor_inbox
    ADD CONSTRAINT effactor_inbox_pkey PRIMARY KEY (run, n);



ALTER TABLE ONLY effactor.effactor_limits
    ADD CONSTRAINT effactor_limits_pkey PRIMARY KEY (name);



ALTER TABLE ONLY effactor.effactor_marks
    ADD CONSTRAINT effactor_marks_pkey PRIMARY KEY (run, epoch, "position");



ALTER TABLE ONLY effactor.effactor_migrations
    ADD CONSTRAINT effactor_migrations_pkey PRIMARY KEY (migration, statement);



ALTER TABLE ONLY effactor.effactor_outbox
    ADD CONSTRAINT effactor_outbox_pkey PRIMARY KEY (sender, receiver, version, n);



ALTER TABLE ONLY effactor.effactor_owners
    ADD CONSTRAINT effactor_owners_pkey PRIMARY KEY (subject);



ALTER TABLE ONLY effactor.effactor_progress
    ADD CONSTRAINT effactor_progress_pkey PRIMARY KEY (run, n);



ALTER TABLE ONLY effactor.effactor_replicas
    ADD CONSTRAINT effactor_replicas_pkey PRIMARY KEY (name);



ALTER TABLE ONLY effactor.effactor_replies
    ADD CONSTRAINT effactor_replies_pkey PRIMARY KEY (name, id);



ALTER TABLE ONLY effactor.effactor_requests
    ADD CONSTRAINT effactor_requests_pkey PRIMARY KEY (n);



ALTER TABLE ONLY effactor.effactor_rests
    ADD CONSTRAINT effactor_rests_pkey PRIMARY KEY (n);



ALTER TABLE ONLY effactor.effactor_rounds
    ADD CONSTRAINT effactor_rounds_pkey PRIMARY KEY (run);



ALTER TABLE ONLY effactor.effactor_runs
    ADD CONSTRAINT effactor_runs_pkey PRIMARY KEY (id);



ALTER TABLE ONLY effactor.effactor_service
    ADD CONSTRAINT effactor_service_pkey PRIMARY KEY (id);



ALTER TABLE ONLY effactor.effactor_signal_keys
    ADD CONSTRAINT effactor_signal_keys_pkey PRIMARY KEY (run, key);



ALTER TABLE ONLY effactor.effactor_terminations
    ADD CONSTRAINT effactor_terminations_pkey PRIMARY KEY (owner, run);



ALTER TABLE ONLY effactor.effactor_tickets
    ADD CONSTRAINT effactor_tickets_pkey PRIMARY KEY (n);



ALTER TABLE ONLY effactor.effactor_tickets
    ADD CONSTRAINT effactor_tickets_ticket_key UNIQUE (ticket);



ALTER TABLE ONLY effactor.effactor_transactions
    ADD CONSTRAINT effactor_transactions_pkey PRIMARY KEY (journal, key);



CREATE INDEX effactor_actors_by_kind ON effactor.effactor_actors USING btree (kind, id);



CREATE INDEX effactor_channels_by_expiry ON effactor.effactor_channels USING btree (needs, expires, sender, receiver);



CREATE INDEX effactor_channels_by_holder ON effactor.effactor_channels USING btree (holder);



CREATE INDEX effactor_channels_of_timers ON effactor.effactor_channels USING btree (sender, expires, receiver) WHERE (receiver ~~ 'timer %'::text);



CREATE INDEX effactor_children_of_parent ON effactor.effactor_children USING btree (parent, is_awaited);



CREATE INDEX effactor_inbox_by_name ON effactor.effactor_inbox USING btree (((run || ''::text)), key, n) WHERE ((kind = 'signal'::text) AND (substr(key, 1, 1) <> '	'::text));



CREATE INDEX effactor_inbox_internal ON effactor.effactor_inbox USING btree (((run || ''::text))) WHERE (
CASE
    WHEN ((n <= 0) OR ((kind = 'signal'::text) AND (substr(key, 1, 1) <> '	'::text))) THEN 0
    ELSE 1
END = 1);



CREATE INDEX effactor_limits_idle ON effactor.effactor_limits USING btree (idle_at) WHERE (idle_at IS NOT NULL);



CREATE INDEX effactor_outbox_by_id ON effactor.effactor_outbox USING btree (id);



CREATE INDEX effactor_outbox_set_aside ON effactor.effactor_outbox USING btree (at) WHERE (state = 'set_aside'::text);



CREATE INDEX effactor_outbox_waiting ON effactor.effactor_outbox USING btree (at) WHERE (state = 'waiting'::text);



CREATE INDEX effactor_replies_at ON effactor.effactor_replies USING btree (at);



CREATE INDEX effactor_requests_line ON effactor.effactor_requests USING btree (kind, n) WHERE (error IS NULL);



CREATE INDEX effactor_requests_of_run ON effactor.effactor_requests USING btree (run, n) WHERE (error IS NULL);



CREATE UNIQUE INDEX effactor_requests_start ON effactor.effactor_requests USING btree (run) WHERE (
CASE
    WHEN (error IS NULL) THEN kind
    ELSE NULL::text
END = 'start'::text);



CREATE INDEX effactor_rests_by_end ON effactor.effactor_rests USING btree (limit_name, usable_at);



CREATE INDEX effactor_rounds_failed ON effactor.effactor_rounds USING btree (failed_at) WHERE (failed_at IS NOT NULL);



CREATE INDEX effactor_rounds_left_waiting ON effactor.effactor_rounds USING btree (run) WHERE (left_waiting > 0);



CREATE INDEX effactor_runs_by_program ON effactor.effactor_runs USING btree (program, state, started, id);



CREATE INDEX effactor_runs_by_start ON effactor.effactor_runs USING btree (started, id);



CREATE INDEX effactor_runs_by_state ON effactor.effactor_runs USING btree (state, started, id);



CREATE INDEX effactor_runs_due ON effactor.effactor_runs USING btree (wake) WHERE ((owner IS NULL) AND (wake IS NOT NULL) AND (epoch > first_epoch));



CREATE INDEX effactor_runs_new ON effactor.effactor_runs USING btree (wake) WHERE ((owner IS NULL) AND (wake IS NOT NULL) AND (first_epoch >= COALESCE(epoch, (0)::bigint)));



CREATE INDEX effactor_runs_owned ON effactor.effactor_runs USING btree (owner) WHERE (owner IS NOT NULL);



CREATE INDEX effactor_runs_queued ON effactor.effactor_runs USING btree (program, (
CASE
    WHEN (epoch > first_epoch) THEN 0
    ELSE 1
END), wake) WHERE ((owner IS NULL) AND (wake IS NOT NULL) AND (program IS NOT NULL));



CREATE INDEX effactor_tickets_holding ON effactor.effactor_tickets USING btree (limit_name, granted_by) WHERE (usable_at IS NOT NULL);



CREATE INDEX effactor_tickets_line ON effactor.effactor_tickets USING btree (limit_name, n) WHERE (usable_at IS NULL);



CREATE INDEX effactor_tickets_of_run ON effactor.effactor_tickets USING btree (run);




