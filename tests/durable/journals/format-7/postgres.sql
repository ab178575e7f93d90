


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



INSERT INTO effactor.effactor_actors VALUES ('tally/cleo', 2, 'null', 'tally', 'cleo', NULL, '', 915547914.634091, NULL, 24705);
INSERT INTO effactor.effactor_actors VALUES ('account/ada', 2, '5', 'account', 'ada', NULL, '', 915547916.410114, NULL, 24746);
INSERT INTO effactor.effactor_actors VALUES ('alarm/ada', 2, 'null', 'alarm', 'ada', NULL, '', 915547916.494381, NULL, 24746);
INSERT INTO effactor.effactor_actors VALUES ('tally/ada', 2, 'null', 'tally', 'ada', NULL, '', 915547916.576366, NULL, 24746);



INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/reader', '["actor", "/reader", "", "", "", "1"]', '', 915547917.1767714, 2, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", "", "1"]', '', 915547917.1765578, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'program noted', '["program", "noted", "", "", "", "1"]', '', 915547917.1794574, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'topic notes', '["topic", "effactor", "", "", "d3dba0426df5480498284f9320f6f3b4", "1"]', '', 915547917.1791966, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer f4db0b2ec50143d2bf46c47259c2ba01', '["virtual", "alarm", "releases.released_features:Alarm", "once", "", "1"]', '', 915547917.3176584, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('tally/ada', '/virtual/tally/bob', '["virtual", "tally", "releases.released_features:Tally", "", "", "1"]', '', 915547917.3493497, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer from a tick', '["virtual", "alarm", "releases.released_features:Alarm", "periodic", "", "1"]', '', 915547917.3604794, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('tally/ada', 'timer dc991074bf2b485382aab2b6b85f4dca', '["virtual", "tally", "releases.released_features:Tally", "once", "", "1"]', '', 915547917.3812854, 1, 0);



INSERT INTO effactor.effactor_checkpoints VALUES ('writing', '6390f0873c18c69c', '5f1fbb7f447d0401', '', 'draft', '1', 915547914.008736, 0, '{"$ok":"checkpoint in deployment 1"}');
INSERT INTO effactor.effactor_checkpoints VALUES ('writing', '2b6044095b03d3ca', '57a546ae1a07f1a7', '', 'help', '1', 915547914.096742, 0, '{"$ok":"subtask in deployment 1"}');



INSERT INTO effactor.effactor_children VALUES ('independent', 'parent', 'parent/5b4f3789/0', false);
INSERT INTO effactor.effactor_children VALUES ('parent/5b4f3789/1', 'parent', 'parent/5b4f3789/1', false);
INSERT INTO effactor.effactor_children VALUES ('failed child', 'parent', 'parent/5b4f3789/3', false);
INSERT INTO effactor.effactor_children VALUES ('child', 'parent', 'parent/5b4f3789/5', true);
INSERT INTO effactor.effactor_children VALUES ('child of a cleanup', 'cleaning', 'cleaning/8e4b0b2e/1', true);



INSERT INTO effactor.effactor_events VALUES ('parent', 0, 915547913.512077, 'start', 'parent', 'parent()', '["5b4f3789-2a7d1c1752250b1a66dbe38fcbb07775",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}', true, '[["0","step","start the run waiting() as ''independent''",null,""],["","repeatable","",915547913.512077,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 1, 915547913.584374, 'step', '0', 'start the run waiting() as ''independent''', '{"$ok":"independent"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}', true, '[["1","step","start the child run noted(''child'')",null,""],["","repeatable","",915547913.584374,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 0, 915547913.596247, 'start', 'yearly', 'yearly()', '["c700e621-819f76f2160a9a865ccd786796056370",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.52429e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c","due":930790800},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15242886.403753 s",930790800.0,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('independent', 0, 915547913.620354, 'start', 'waiting', 'waiting()', '["7e9df9b5-4d8f81114edc0f9e6f02d1a15a24e86e",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 0, 915547913.630297, 'start', 'cleaning', 'cleaning()', '["8e4b0b2e-851fb430b2797ef9aaaf70d6fd0a4b72",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}', true, '[["0","signal","signal ''never''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 2, 915547913.648535, 'step', '1', 'start the child run noted(''child'')', '{"$ok":"parent/5b4f3789/1"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/5b4f3789/1","text":"child run ''parent/5b4f3789/1''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''parent/5b4f3789/1''",null,"parent/5b4f3789/1"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 0, 915547913.661967, 'start', 'failing_cleanup', 'failing_cleanup()', '["10bdef2b-e3935ab66f689b83246ad0a73dfa62e2",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}', true, '[["0","step","call raise_at_first(9)",null,""],["","repeatable","",915547913.661967,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/5b4f3789/1', 0, 915547913.676863, 'start', 'noted', 'noted(''child'')', '["447b8151-6cce8f5c70f57fee19c71b56da79dcf4",["child"],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}', true, '[["0","step","call effect(''child'')",null,""],["","repeatable","",915547913.676863,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/5b4f3789/1', 1, 915547913.692142, 'step', '0', 'call effect(''child'')', '{"$ok":"child in deployment 1"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent/5b4f3789/1', 2, 915547913.697475, 'end', 'succeeded', '', '{"$ok":"child in deployment 1"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('writing', 0, 915547913.697864, 'start', 'writing', 'writing()', '["d5078751-d7dbd65344b63046a011cd16b093e7dc",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}', true, '[["0","step","call book(''transaction'')",null,""],["","repeatable","",915547913.697864,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 1, 915547913.910411, 'step', '0', 'call book(''transaction'')', '{"$ok":"transaction in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}', true, '[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""],["","repeatable","",915547913.910411,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 0, 915547913.747902, 'start', 'retrying', 'retrying()', '["ba3be9c2-4dc2c0916ee3d889a00dbd091c9d71fc",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["0","step","call attempt_number()",null,""],["","repeatable","",915547913.747902,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 1, 915547913.785573, 'step', '0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}', true, '[["1","step","call attempt_number()",null,""],["","repeatable","",915547913.747902,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 2, 915547913.81906, 'step', '1', 'call attempt_number()', '{"$ok":2}', 'succeeded', '{"begun":[{"position":"2","kind":"group","name":"race","text":"race","key":"1"},{"position":"3","kind":"group","name":"gather","text":"gather","key":"2"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.0.0"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.1.0"}],"cancelled_pauses":["2.0.0~0"]}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915548513.81906,""],["3.1.0","timer","timer 600.0 s",915548513.81906,""],["","repeatable","",915547913.81906,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 3, 915547913.837002, 'continued', '3.0.0', 'waits for a thread', '', 'postponed', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 4, 915547913.837205, 'continued', '3.1.0', 'waits for a thread', '', 'postponed', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",null,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915547913.81906,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 3, 915547913.835806, 'signal', '	exit	parent/5b4f3789/1', 'child run ''parent/5b4f3789/1''', '{"$ok":"child in deployment 1"}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}', true, '[["3","step","start the child run declining() as ''failed child''",null,""],["","repeatable","",915547913.835806,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 5, 915547913.911481, 'continued', '3.0.0', 'has a thread', '', '', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915548513.911481,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915547913.81906,""]]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 0, 915547914.1536, 'start', 'declining', 'declining()', '["03eee78d-ef0f88367e0304af9d35e1df30e0690b",[],{},{},7]', '', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 0, 915547913.873805, 'start', 'impatient', 'impatient()', '["90134855-2a19b610a75c04f514c05efc9a93a002",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915547913.883805,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 6, 915547913.938532, 'step', '3.0.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 7, 915547913.939153, 'continued', '3.1.0', 'has a thread', '', '', '{}', true, '[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915548513.939153,""],["","repeatable","",915547913.81906,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 8, 915547913.980712, 'step', '3.1.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()","key":"3"}]}', true, '[["4","step","call rare_values()",null,""],["","repeatable","",915547913.980712,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 6, 915547914.317439, 'step', '5', 'join /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}', true, '[["6","step","Perform(effect=Quote(item=''tea''))",null,""],["","repeatable","",915547914.317439,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 0, 915547914.031358, 'start', 'limited', 'limited()', '["a35d3d56-cd69a662147cfac0955f86c09d86c507",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915547914.031358,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 0, 915547914.162338, 'start', 'resumed', 'resumed()', '["60e12220-469ed3410ca4926316d5823cc4acb82a",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915547914.162338,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 0, 915547914.257944, 'start', 'other_steps', 'other_steps()', '["24458110-84fb46035d5f00b4c429305dd824d621",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}', true, '[["0","step","look up /spare",null,""],["","repeatable","",915547914.257944,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 1, 915547914.282785, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["limited/a35d3d56/0p",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"6828ccc0ed189228","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915547914.282785,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 2, 915547914.289647, 'step', '1', 'tell /spare ''told''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}', true, '[["2","step","publish ''open'' to news",null,""],["","repeatable","",915547914.289647,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 3, 915547914.294865, 'step', '2', 'publish ''open'' to news', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}', true, '[["3","step","subscribers of news",null,""],["","repeatable","",915547914.294865,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 4, 915547914.305125, 'step', '3', 'subscribers of news', '{"$ok":{"$tuple":[]}}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}', true, '[["4","step","stop /spare",null,""],["","repeatable","",915547914.305125,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 5, 915547914.310661, 'step', '4', 'stop /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}', true, '[["5","step","join /spare",null,""],["","repeatable","",915547914.310661,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 4, 915547913.953897, 'step', '3', 'start the child run declining() as ''failed child''', '{"$ok":"failed child"}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}', true, '[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 7, 915547914.329232, 'step', '6', 'Perform(effect=Quote(item=''tea''))', '{"$ok":"Quote(item=''tea'')"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 8, 915547914.335043, 'end', 'succeeded', '', '{"$ok":"Quote(item=''tea'')"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 1, 915547914.770589, 'cancel', '', 'cancel', '', '', '{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}', true, '[["1","step","start the child run waiting() as ''child of a cleanup''",null,""],["","repeatable","",915547914.770589,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 1, 915547914.259078, 'set aside', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}', 'resumed', '{"was_held":true,"continued_at":915547914.839369,"renews_key":true}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915547914.162338,""]]');
INSERT INTO effactor.effactor_events VALUES ('child of a cleanup', 0, 915547914.8577, 'start', 'waiting', 'waiting()', '["9c7d2efa-163562394500ff569d437e1c1abb2d5e",[],{},{},7,"cleanup"]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 1, 915547913.988321, 'timeout', '0', 'timeout of 0.01 s', '', '[0,1,0.01]', '{"was_held":true,"continued_at":915547915.918431,"was_ignored":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 9, 915547914.085652, 'step', '4', 'call rare_values()', '{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}', 'succeeded', '{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["5","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('tallying', 0, 915547914.146404, 'start', 'tallying', 'tallying(Tally.note(text=''a method as an argument'', times=1))', '["04fe876d-7bebb2c120c607dfb3d6807c16ef2d83",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1}}],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}', true, '[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""],["","repeatable","",915547914.146404,""]]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 1, 915547914.176951, 'end', 'failed', 'str: declined', '{"$failed":"declined"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent', 5, 915547914.335139, 'signal', '	exit	failed child', 'child run ''failed child''', '{"$failed":"declined"}', 'failed', '{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}', true, '[["5","step","start the child run waiting() as ''child''",null,""],["","repeatable","",915547914.335139,""]]');
INSERT INTO effactor.effactor_events VALUES ('child', 0, 915547914.450934, 'start', 'waiting', 'waiting()', '["0d3dd732-2eb1bf7020961d5f99941e31d06327ee",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 4, 915547914.711879, 'step', '0', 'call report()', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}', true, '[["2","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('sorting', 0, 915547914.49638, 'start', 'sorting', 'sorting(is_first=False)', '["b4f3410bb86344fd-791a1dafc20aec52d80d91dadbb01fcf",[],{"is_first":false},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 1, 915547914.283997, 'step', '0', 'look up /spare', '{"$ok":{"$ActorRef":"/spare"}}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}', true, '[["1","step","tell /spare ''told''",null,""],["","repeatable","",915547914.283997,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 2, 915547914.334172, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""],["","repeatable","",915547914.334172,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 3, 915547914.345261, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915547914.345261,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 0, 915547914.631766, 'start', 'patched', 'patched(is_first=False)', '["0e5e99055c623f04-f598ea85fe983fd6d7dc371125504315",[],{"is_first":false},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 1, 915547914.631766, 'signal', 'item', 'signal ''item''', '"no item"', '{"effactor-key":"1/first"}', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 2, 915547914.631766, 'signal', 'item', 'signal ''item''', '{"name":"tea"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 3, 915547914.631766, 'signal', 'never read', 'signal ''never read''', 'null', '{"effactor-key":"3/second"}', '{}', true, '[["0","step","call report()",null,""],["","repeatable","",915547914.631766,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 2, 915547914.86762, 'step', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}', true, '[["1","step","call raise_at_first(1)",null,""],["","repeatable","",915547914.86762,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 0, 915547915.018535, 'start', 'limited', 'limited()', '["2b3d6fdc-77df76e56618bbca03fe3577712a9d23",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915547915.018535,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 1, 915547915.068745, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["in line/2b3d6fdc/0p",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"5c25f855d24d3cc5","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915547915.068745,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 2, 915547915.095353, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""],["","repeatable","",915547915.095353,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 3, 915547915.0973, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915547915.0973,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 0, 915547915.19718, 'start', 'edited', 'edited()', '["4f6070eb-83519cab8becbe8f62cbf6283fe82046",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}', true, '[["0","step","call effect(''right'')",null,""],["","repeatable","",915547915.19718,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 1, 915547915.202644, 'step', '0', 'call effect(''right'')', '{"$ok":"right in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 4, 915547914.373518, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["limited/a35d3d56/3p",0.0]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["4","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 3, 915547914.877511, 'step', '1', 'call raise_at_first(1)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"was_held":true}', false, '[["","repeatable","",0.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('filling', 0, 915547915.287314, 'start', 'filling', 'filling()', '["b6684d4f-a9d7ccfb81c2abd278c712e4b8c04794",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call fill","digest":"611eb5348b3198ba","text":"call fill([])","arguments":{"items":"[]"}}]}', true, '[["0","step","call fill([])",null,""],["","repeatable","",915547915.287314,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 6, 915547914.424436, 'step', '5', 'start the child run waiting() as ''child''', '{"$ok":"child"}', 'succeeded', '{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}', true, '[["","only children","",null,""],["6","signal","child run ''child''",null,"child"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 1, 915547913.683652, 'step', '0', 'call raise_at_first(9)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915547914.810217}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('tallying', 1, 915547914.394511, 'step', '0', 'ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)', '{"$ok":"a method as a step in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('filling', 1, 915547915.307807, 'step', '0', 'call fill([])', '{"$ok":1}', 'succeeded', '{"was_held":true,"has_changed_arguments":true}', false, '[["","repeatable","",0.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 4, 915547915.135225, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["in line/2b3d6fdc/3p",null]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/2b3d6fdc/3p","text":"permit of Limit ''single''"}]}', true, '[["4","signal","permit of Limit ''single''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 2, 915547914.830525, 'step', '1', 'start the child run waiting() as ''child of a cleanup''', '{"$ok":"child of a cleanup"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 2, 915547915.948414, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 1, 915547915.933968, 'timer', '0.0.0', 'new cron expression', '', 'cron changed', '{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.52465e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"},"due":930794400}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 2, 915547915.934476, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15246484.066032 s",930794400.0,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 0, 915547916.466094, 'start', 'in_rounds', 'in_rounds()', '["87199f13c340e2b3-9e9fb0b0613124cfecb15bf84208e41d",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}', true, '[["0","signal","signal ''job''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 1, 915547916.541643, 'signal', 'job', 'signal ''job''', '"wait"', '{"effactor-start":"","effactor-seed":"87199f13c340e2b3-9e9fb0b0613124cfecb15bf84208e41d/1"}', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('not begun', 0, 915547916.648952, 'start', 'waiting', 'waiting()', '["e98b51fb-4fe09c4dda2147ec6209cfd96c9830c5",[],{},{},7]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 0, 915547916.671484, 'start', 'waiting', 'waiting()', '["9858b380-4c166b50bf22ee8400b23c07bd2f91cc",[],{},{},7]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 1, 915547916.704053, 'end', 'cancelled', 'it was terminated, without its cleanup', '{"$interrupted":null}', '', '{}', true, '[]');



INSERT INTO effactor.effactor_format VALUES (6, '06ae57f6-f91d-473e-818b-03f99d6ca791');



INSERT INTO effactor.effactor_inbox VALUES ('edited', 1, 915547916.351977, 'signal', 'wake up', 'null');



INSERT INTO effactor.effactor_limits VALUES ('rate', 5, 3600, 0, 0, 2, 915551515.08024, 915551515.08024);
INSERT INTO effactor.effactor_limits VALUES ('single', 1, 0, 1, 1, 0, 0, NULL);



INSERT INTO effactor.effactor_marks VALUES ('resumed', 4, '0', 2, 915547914.844061, 'repeated', 'ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '', 2, 915547915.873176, 'takeover', 'by 226768dc1444');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '1', 2, 915547915.888444, 'repeated', 'ask a new Author Task(input=''checkpoint'', id=None)');



INSERT INTO effactor.effactor_migrations VALUES (2, 5);



INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 3, '1809376091cd4ffea4395d4b4a3a7eae', 915547916.1636174, '["actor", "/reader", "", "", ""]', '["/reader","for a topic",{"id":"1809376091cd4ffea4395d4b4a3a7eae","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null,"effactor-seed-d4ea60cd09f6df3b875db4c50358d5ca"]', 0, '', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/ill', 2, 0, 'b04de380c7a6459381c4e48778f7b472', 915547916.1636174, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '["/virtual/releases.released_features.Reader/ill","poison",{"id":"b04de380c7a6459381c4e48778f7b472","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-940eeb64948dc6dd382296a8a889cfb7"]', 1, '1 attempts have failed, the last with ValueError: poison in deployment 2', 'set_aside');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'topic notes', 2, 4, 'a3fe55d916004c2489dab6a89f81c74f', 915547916.1636174, '["topic", "effactor", "", "", ""]', '["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', 2, 1, '48683ece1118458a80c849699eaae85c', 915547916.1636174, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"48683ece1118458a80c849699eaae85c","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-56ccafb82b0f47b98a37754f28075684"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'program noted', 2, 5, 'from the outbox', 915547916.1636174, '["program", "noted", "", "", ""]', '["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"4d695959-a80dfdff88d9073e087830668be1be74\",[\"for a run\"],{},{}]"],true]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 2, '48a8384d43844eef9da025da72ce3c30', 915547916.1636174, '["actor", "/reader", "", "", ""]', '["/reader","for a spawned actor",{"id":"48a8384d43844eef9da025da72ce3c30","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-b1c2aff3fc66d447b2cf226508ef797f"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer f4db0b2ec50143d2bf46c47259c2ba01', 2, 0, 'timer-0a805460--f4db0b2ec50143d2bf46c47259c2ba01', 915547916.236822, '["virtual", "alarm", "releases.released_features:Alarm", "once", ""]', '["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"870225035aba45ca9e69870100d29d15"},null,"effactor-seed-722e81e41c9f38dd585f9e336b50b2e6"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('tally/ada', '/virtual/tally/bob', 2, 0, '518edcbda9fc4764aa0fccb23b31766b', 915547916.3453074, '["virtual", "tally", "releases.released_features:Tally", "", ""]', '["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1}},{"id":"518edcbda9fc4764aa0fccb23b31766b","correlation_id":"905c7db022f640d2916ad035091ba4c1","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-96e9ff8edf8046cf3312570c8074e3e0"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer from a tick', 2, 0, 'timer-0a805460-6f09da10fb692450-9a2494407c7f421783743548d5bec022', 915547916.3414898, '["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]', '["/virtual/alarm/ada","from a tick",{"headers":{}},0.1,"effactor-seed-2f7ca18d7cfe58d849c4b520c8cc3e29"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('tally/ada', 'timer dc991074bf2b485382aab2b6b85f4dca', 2, 0, 'timer-bab975e6--dc991074bf2b485382aab2b6b85f4dca', 915547916.3233612, '["virtual", "tally", "releases.released_features:Tally", "once", ""]', '["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1}},{"headers":{},"correlation_id":"905c7db022f640d2916ad035091ba4c1"},null,"effactor-seed-db3e43428618ecab178f4c8782c2ec3a"]', 0, 'ConnectionError', 'waiting');



INSERT INTO effactor.effactor_owners VALUES ('classes', 'lives+releases');
INSERT INTO effactor.effactor_owners VALUES ('class tally', 'releases');
INSERT INTO effactor.effactor_owners VALUES ('class account', 'releases');
INSERT INTO effactor.effactor_owners VALUES ('class alarm', 'releases');



INSERT INTO effactor.effactor_progress VALUES ('patched', 1, 13, 0, 1, '	0	', '{"done":1}');
INSERT INTO effactor.effactor_progress VALUES ('patched', 2, 43, 0, 2, '6dd27102680f1e0b	1	', '"of a step"');



INSERT INTO effactor.effactor_replicas VALUES ('dead', 0, '', NULL, 6);



INSERT INTO effactor.effactor_replies VALUES ('tally/cleo', 'tallying/04fe876d/0', 915547914.365505, 'note d9d9b277bf497b5b', '{"$ok":"a method as a step in deployment 1"}');
INSERT INTO effactor.effactor_replies VALUES ('account/ada', 'first', 915547916.144219, 'Add 9f1ba57fa7b346ac', '{"$ok":5}');
INSERT INTO effactor.effactor_replies VALUES ('alarm/ada', '870225035aba45ca9e69870100d29d15', 915547916.234946, 'str 73a483bef194c1ba', '{"$ok":null}');
INSERT INTO effactor.effactor_replies VALUES ('tally/ada', '905c7db022f640d2916ad035091ba4c1', 915547916.321173, 'note_later aaf949423d0b013b', '{"$ok":null}');



INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (1, 'requested', 915547916.769651, 'start', NULL, NULL, NULL, NULL, NULL, 'waiting', 'waiting()', '31ab85a061e50c1b', '["fcea7583-e8dcf19edfa493a9a21c76cd37f0dd41",[],{},{}]', NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (2, 'requested', 915547916.792282, 'signal', 'go', '"requested"', '', '"once"', '83baf9add6d40806-24a8c95faf98a6834986c91e1ce4534a', NULL, NULL, NULL, NULL, NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (3, 'requested round', 915547916.824929, 'signal', 'job', 'null', '', NULL, 'b613243cd013463b-e03dc852498bf318af350b342bbd7602', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', NULL);



INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (1, 'rate', 915551514.295456);
INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (2, 'rate', 915551515.08024);



INSERT INTO effactor.effactor_rounds VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', '', 1, 1, 915547916.466094, 'str: of a round', '', 0);



INSERT INTO effactor.effactor_runs VALUES ('parent/5b4f3789/1', 'noted', 'noted(''child'')', '9318d3dd92ed3757', 'succeeded', 915547913.626153, 915547913.697475, 0, '', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('failed child', 'declining', 'declining()', '1ff9c0206d123e9b', 'failed', 915547913.911245, 915547914.176951, 0, 'str: declined', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('independent', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915547913.571245, 915547913.571245, 0, '', '', '', NULL, 2, 915634314.689111, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('retrying', 'retrying', 'retrying()', '947b747b65ef9db1', 'running', 915547913.747902, 915547913.747902, 0, '', '', '', NULL, 1, 915634315.237751, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('yearly', 'yearly', 'yearly()', '2c5e02f48c148259', 'running', 915547913.596247, 915547913.596247, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('writing', 'writing', 'writing()', '7a65d40de57b4691', 'running', 915547913.697864, 915547913.697864, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('sorting', 'sorting', 'sorting(is_first=True)', 'fad79732a8b03a7a', 'running', 915547914.388558, 915547914.388558, 1, '', '', '', NULL, 3, 0, '', 0, 0, 2, 2, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('limited', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915547914.031358, 915547914.031358, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('parent', 'parent', 'parent()', '6e1a161d0daa29e0', 'running', 915547913.512077, 915547913.512077, 0, '', '', '', NULL, 3, 0, '', 0, 0, 2, 2, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('tallying', 'tallying', 'tallying(Tally.note(text=''a method as an argument'', times=1))', 'e969e74abcf413ac+9fe068807fe16c5e', 'running', 915547914.146404, 915547914.146404, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('other steps', 'other_steps', 'other_steps()', 'f6090a8f4bfc4d2f', 'succeeded', 915547914.257944, 915547914.335043, 0, '', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('edited', 'edited', 'edited()', '0cdf058e5b016fde', 'stuck', 915547915.19718, 915547915.857581, 0, 'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before', '{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"226768dc1444","verbs":"","stop":""}', '', NULL, 5, NULL, '226768dc1444', 0, 0, 1, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('child', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915547914.409358, 915547914.409358, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('child of a cleanup', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915547914.80747, 915547914.80747, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('cleaning', 'cleaning', 'cleaning()', '9298e2d73edcb3bc', 'running', 915547913.630297, 915547913.630297, 0, '', '', '', NULL, 5, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('patched', 'patched', 'patched(is_first=True)', '61305ed62462cfdc', 'running', 915547914.465191, 915547914.465191, 1, '', '', '', NULL, 3, 0, '', 0, 0, 4, 4, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('failing_cleanup', 'failing_cleanup', 'failing_cleanup()', 'ff17a31447b6c9d7', 'running', 915547913.661967, 915547914.761039, 0, '', '', '', NULL, 6, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('in line', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915547915.018535, 915547915.018535, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('filling', 'filling', 'filling()', '2cb07eeaf846a7e0', 'stuck', 915547915.287314, 915547915.337851, 0, 'its step `fill` has changed its arguments, and a replay would not see that change; let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run', '', '{"event":1,"cause":"its step `fill` has changed its arguments, and a replay would not see that change","way_out":"let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run","body":"{\"$died\":{\"$effactor.interpreters:WorkflowRefused\":{\"!args\":[\"its step `fill` has changed its arguments, and a replay would not see that change\"],\".has_line\":false,\"!unnamed\":[[\"Exception\"],\"its step `fill` has changed its arguments, and a replay would not see that change\"]}}}","traceback":"effactor_interpreters.fibers.outcomes.WorkflowRefused: its step `fill` has changed its arguments, and a replay would not see that change","position":"","step":"","key":"","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}', NULL, 3, NULL, '226768dc1444', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('resumed', 'resumed', 'resumed()', '6717ce105ba7d817', 'stuck', 915547913.938804, 915547914.902812, 0, 'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run', '', '{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 361, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 361, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/60e12220/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}', NULL, 7, NULL, '226768dc1444', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('impatient', 'impatient', 'impatient()', '9f3ba0cb430f9c56', 'running', 915547913.873805, 915547915.95673, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', 'running', 915547916.466094, 915547916.466094, 1, '', '', '', NULL, 2, 0, '', 0, 0, 2, 2, 0, 1, 'if_read', 7);
INSERT INTO effactor.effactor_runs VALUES ('not begun', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915547916.648952, 915547916.648952, 0, '', '', '', NULL, 0, 915547916.648952, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('terminated', 'waiting', 'waiting()', '31ab85a061e50c1b', 'cancelled', 915547916.671484, 915547916.704053, 0, 'it was terminated, without its cleanup', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);



INSERT INTO effactor.effactor_service VALUES (0, 'releases');



INSERT INTO effactor.effactor_signal_keys VALUES ('patched', 'second', 'never read', 3, 915547914.552959);



INSERT INTO effactor.effactor_terminations VALUES ('dead', 'terminated', 0);



INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (2, 'limited/a35d3d56/3p', 'single', 'limited', 915547914.36254, 0, NULL);
INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (4, 'in line/2b3d6fdc/3p', 'single', 'in line', 915547915.106852, NULL, NULL);



INSERT INTO effactor.effactor_transactions VALUES ('06ae57f6-f91d-473e-818b-03f99d6ca791', 'writing/d5078751/0', 'writing', 'd5078751', 915547913, '{"$ok":"transaction in deployment 1"}');
INSERT INTO effactor.effactor_transactions VALUES ('06ae57f6-f91d-473e-818b-03f99d6ca791', 'writing/d5078751/1/7ff72780c2c256e1', 'writing', 'd5078751', 915547914, '{"$ok":"transaction in a step in deployment 1"}');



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




