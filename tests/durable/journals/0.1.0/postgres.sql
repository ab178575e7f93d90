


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
    identity text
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



INSERT INTO effactor.effactor_actors VALUES ('tally/cleo', 2, 'null', 'tally', 'cleo', NULL, '', 915486654.063576, NULL, 13744);
INSERT INTO effactor.effactor_actors VALUES ('account/ada', 2, '5', 'account', 'ada', NULL, '', 915486654.642419, NULL, 13784);
INSERT INTO effactor.effactor_actors VALUES ('alarm/ada', 2, 'null', 'alarm', 'ada', NULL, '', 915486654.663739, NULL, 13784);
INSERT INTO effactor.effactor_actors VALUES ('tally/ada', 2, 'null', 'tally', 'ada', NULL, '', 915486654.679206, NULL, 13784);



INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer 075788502a4d45518c25cd07158a8960', '["virtual", "alarm", "releases.released_features:Alarm", "once", ""]', '', 915486655.4291854, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('tally/ada', 'timer 6c3eb6962d3e4a4a99452b46790113c7', '["virtual", "tally", "releases.released_features:Tally", "once", ""]', '', 915486655.453559, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer from a tick', '["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]', '', 915486655.5108416, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/reader', '["actor", "/reader", "", "", ""]', '', 915486654.5956671, 2, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '', 915486654.5955427, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('tally/ada', '/virtual/tally/bob', '["virtual", "tally", "releases.released_features:Tally", "", ""]', '', 915486654.5965037, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'program noted', '["program", "noted", "", "", ""]', '', 915486654.596595, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'topic notes', '["topic", "effactor", "", "", ""]', '', 915486654.5972857, 1, 0);



INSERT INTO effactor.effactor_checkpoints VALUES ('writing', 'b803e171c0384aa1', 'e7d4f040de2861ad', '', 'draft', '1', 915486653.504772, 0, '{"$ok":"checkpoint in deployment 1"}');
INSERT INTO effactor.effactor_checkpoints VALUES ('writing', '712149f2b0fdcc0c', '78df1cc846a1d4e3', '', 'help', '1', 915486653.507159, 0, '{"$ok":"subtask in deployment 1"}');



INSERT INTO effactor.effactor_children VALUES ('independent', 'parent', 'parent/330a0328/0', false);
INSERT INTO effactor.effactor_children VALUES ('parent/330a0328/1', 'parent', 'parent/330a0328/1', false);
INSERT INTO effactor.effactor_children VALUES ('failed child', 'parent', 'parent/330a0328/3', false);
INSERT INTO effactor.effactor_children VALUES ('child', 'parent', 'parent/330a0328/5', true);
INSERT INTO effactor.effactor_children VALUES ('child of a cleanup', 'cleaning', 'cleaning/2fd53fd5/1', true);



INSERT INTO effactor.effactor_events VALUES ('parent', 0, 915486653.415445, 'start', 'parent', 'parent()', '["330a0328-dce6d4c278b5b6f2bc4df06ed068a1df",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}', true, '[["0","step","start the run waiting() as ''independent''",null,""],["","repeatable","",915486653.415445,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 1, 915486653.42922, 'step', '0', 'start the run waiting() as ''independent''', '{"$ok":"independent"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}', true, '[["1","step","start the child run noted(''child'')",null,""],["","repeatable","",915486653.42922,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 0, 915486653.433868, 'start', 'yearly', 'yearly()', '["0c23ccc3-5b63d6357ed1a8ad26f259f1ca3b9c0b",[],{},{}]', '', '{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.53041e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c"},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15304146.566132 s",930790800.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 0, 915486653.437908, 'start', 'cleaning', 'cleaning()', '["2fd53fd5-26b2ede91feca2228d257b87bd74b718",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}', true, '[["0","signal","signal ''never''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 2, 915486653.438272, 'step', '1', 'start the child run noted(''child'')', '{"$ok":"parent/330a0328/1"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/330a0328/1","text":"child run ''parent/330a0328/1''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''parent/330a0328/1''",null,"parent/330a0328/1"]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 0, 915486653.440649, 'start', 'failing_cleanup', 'failing_cleanup()', '["aad3b2f9-47b90bcedac2d047b4be959785d31bc0",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}', true, '[["0","step","call raise_at_first(9)",null,""],["","repeatable","",915486653.440649,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 1, 915486653.485083, 'timeout', '0', 'timeout of 0.01 s', '', '[0,1,0.01]', '{"was_held":true,"continued_at":915486654.251441,"was_ignored":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent/330a0328/1', 0, 915486653.452263, 'start', 'noted', 'noted(''child'')', '["756c779f-2a2ea660798bb35464e795d0e55ba028",["child"],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}', true, '[["0","step","call effect(''child'')",null,""],["","repeatable","",915486653.452263,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 0, 915486653.446684, 'start', 'writing', 'writing()', '["6d634169-5c64f6938ad4a200138f0c8a59037b03",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}', true, '[["0","step","call book(''transaction'')",null,""],["","repeatable","",915486653.446684,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/330a0328/1', 1, 915486653.454258, 'step', '0', 'call effect(''child'')', '{"$ok":"child in deployment 1"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent/330a0328/1', 2, 915486653.456641, 'end', 'succeeded', '', '{"$ok":"child in deployment 1"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 0, 915486653.459416, 'start', 'retrying', 'retrying()', '["c784eb07-de5c1975348de485978ab7ca8360d622",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["0","step","call attempt_number()",null,""],["","repeatable","",915486653.459416,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 1, 915486653.469022, 'step', '0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}', true, '[["1","step","call attempt_number()",null,""],["","repeatable","",915486653.459416,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 2, 915486653.471471, 'step', '1', 'call attempt_number()', '{"$ok":2}', 'succeeded', '{"begun":[{"position":"2","kind":"group","name":"race","text":"race"},{"position":"3","kind":"group","name":"gather","text":"gather"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}],"cancelled_pauses":["2.0.0~0"]}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915487253.471471,""],["3.1.0","timer","timer 600.0 s",915487253.471471,""],["","repeatable","",915486653.471471,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 0, 915486653.470603, 'start', 'impatient', 'impatient()', '["2e3684ab-c4da14b996c0c36f5bb4001a8552ef90",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915486653.480603,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 3, 915486653.475348, 'signal', '	exit	parent/330a0328/1', 'child run ''parent/330a0328/1''', '{"$ok":"child in deployment 1"}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}', true, '[["3","step","start the child run declining() as ''failed child''",null,""],["","repeatable","",915486653.475348,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 3, 915486653.476419, 'continued', '3.0.0', 'waits for a thread', '', 'postponed', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 4, 915486653.476467, 'continued', '3.1.0', 'waits for a thread', '', 'postponed', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",null,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915486653.471471,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 4, 915486653.486957, 'step', '3', 'start the child run declining() as ''failed child''', '{"$ok":"failed child"}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}', true, '[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 6, 915486653.502348, 'step', '3.0.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 0, 915486653.757566, 'start', 'declining', 'declining()', '["2aeac3e2-0a5df08039605fce9654fc3e3ce9d9e1",[],{},{}]', '', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('independent', 0, 915486653.445884, 'start', 'waiting', 'waiting()', '["e294a502-a3bde70b30f0c6126ed1473d6cb03af0",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 5, 915486653.498873, 'continued', '3.0.0', 'has a thread', '', '', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915487253.498873,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915486653.471471,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 0, 915486653.756396, 'start', 'resumed', 'resumed()', '["e7e3de01-d09ddd7f223fd2ddf3b598393e082e7e",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915486653.756396,""]]');
INSERT INTO effactor.effactor_events VALUES ('tallying', 0, 915486653.777342, 'start', 'tallying', 'tallying(Tally.note(text=''a method as an argument'', times=1))', '["0968aeaf-fd30186b92816439656c109ba5d2f3a2",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1}}],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}', true, '[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""],["","repeatable","",915486653.777342,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 0, 915486653.830536, 'start', 'other_steps', 'other_steps()', '["81323cc1-7ef6a07bbddb4f1b323e0c374ab17a66",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}', true, '[["0","step","look up /spare",null,""],["","repeatable","",915486653.830536,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 1, 915486653.759386, 'set aside', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}', 'resumed', '{"was_held":true,"continued_at":915486653.923085,"renews_key":true}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915486653.756396,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 2, 915486653.821905, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""],["","repeatable","",915486653.821905,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 3, 915486653.822779, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915486653.822779,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 2, 915486653.931594, 'step', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}', true, '[["1","step","call raise_at_first(1)",null,""],["","repeatable","",915486653.931594,""]]');
INSERT INTO effactor.effactor_events VALUES ('child of a cleanup', 0, 915486653.902805, 'start', 'waiting', 'waiting()', '["932878fc-050c0c7a790efc0aab77735f80623774",[],{},{},"cleanup"]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('tallying', 1, 915486653.816788, 'step', '0', 'ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)', '{"$ok":"a method as a step in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 3, 915486653.932474, 'step', '1', 'call raise_at_first(1)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"was_held":true}', false, '[["","repeatable","",0.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 4, 915486653.885909, 'step', '0', 'call report()', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}', true, '[["2","signal","signal ''go''",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 1, 915486653.49861, 'step', '0', 'call book(''transaction'')', '{"$ok":"transaction in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}', true, '[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""],["","repeatable","",915486653.49861,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 7, 915486653.50244, 'continued', '3.1.0', 'has a thread', '', '', '{}', true, '[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915487253.50244,""],["","repeatable","",915486653.471471,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 8, 915486653.50362, 'step', '3.1.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()"}]}', true, '[["4","step","call rare_values()",null,""],["","repeatable","",915486653.50362,""]]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 1, 915486653.758804, 'end', 'failed', 'str: declined', '{"$failed":"declined"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 9, 915486653.506703, 'step', '4', 'call rare_values()', '{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}', 'succeeded', '{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["5","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 0, 915486653.769296, 'start', 'limited', 'limited()', '["54dedea0-a46998081146b492f07b44c154833641",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915486653.769296,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 1, 915486653.810797, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["limited/54dedea0/0",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"76d6e6db0da6d4fa","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915486653.810797,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 1, 915486653.832287, 'step', '0', 'look up /spare', '{"$ok":{"$ActorRef":"/spare"}}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}', true, '[["1","step","tell /spare ''told''",null,""],["","repeatable","",915486653.832287,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 2, 915486653.834508, 'step', '1', 'tell /spare ''told''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}', true, '[["2","step","publish ''open'' to news",null,""],["","repeatable","",915486653.834508,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 3, 915486653.835286, 'step', '2', 'publish ''open'' to news', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}', true, '[["3","step","subscribers of news",null,""],["","repeatable","",915486653.835286,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 4, 915486653.838713, 'step', '3', 'subscribers of news', '{"$ok":{"$tuple":[]}}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}', true, '[["4","step","stop /spare",null,""],["","repeatable","",915486653.838713,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 5, 915486653.83991, 'step', '4', 'stop /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}', true, '[["5","step","join /spare",null,""],["","repeatable","",915486653.83991,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 6, 915486653.840505, 'step', '5', 'join /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}', true, '[["6","step","Perform(effect=Quote(item=''tea''))",null,""],["","repeatable","",915486653.840505,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 7, 915486653.841334, 'step', '6', 'Perform(effect=Quote(item=''tea''))', '{"$ok":"Quote(item=''tea'')"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 8, 915486653.841996, 'end', 'succeeded', '', '{"$ok":"Quote(item=''tea'')"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 0, 915486653.870015, 'start', 'patched', 'patched(is_first=False)', '["6b797f6b4170798e-9ae8bf63dd1b279022976e7129f085b2",[],{"is_first":false},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 1, 915486653.870015, 'signal', 'item', 'signal ''item''', '"no item"', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 2, 915486653.870015, 'signal', 'item', 'signal ''item''', '{"name":"tea"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 3, 915486653.870015, 'signal', 'never read', 'signal ''never read''', 'null', '', '{}', true, '[["0","step","call report()",null,""],["","unread","item",null,""],["","unread","never read",null,""],["","repeatable","",915486653.870015,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 1, 915486653.890742, 'cancel', '', 'cancel', '', '', '{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}', true, '[["1","step","start the child run waiting() as ''child of a cleanup''",null,""],["","repeatable","",915486653.890742,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 2, 915486653.899581, 'step', '1', 'start the child run waiting() as ''child of a cleanup''', '{"$ok":"child of a cleanup"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 5, 915486653.788733, 'signal', '	exit	failed child', 'child run ''failed child''', '{"$failed":"declined"}', 'failed', '{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}', true, '[["5","step","start the child run waiting() as ''child''",null,""],["","repeatable","",915486653.788733,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 4, 915486654.001671, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["in line/67d0e611/3",null]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/67d0e611/3","text":"permit of Limit ''single''"}]}', true, '[["4","signal","permit of Limit ''single''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 0, 915486653.983579, 'start', 'limited', 'limited()', '["67d0e611-7d7048ba314f316740ea68eb0d5a4684",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915486653.983579,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 1, 915486653.9965, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["in line/67d0e611/0",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"4a046fe7cf1caab3","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915486653.9965,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 2, 915486653.998088, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""],["","repeatable","",915486653.998088,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 3, 915486653.998627, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915486653.998627,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 0, 915486654.011504, 'start', 'edited', 'edited()', '["ad7b583e-cacbd2d44ed38b027b32ff3fa2303fac",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}', true, '[["0","step","call effect(''right'')",null,""],["","repeatable","",915486654.011504,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 1, 915486654.02089, 'step', '0', 'call effect(''right'')', '{"$ok":"right in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('child', 0, 915486653.829675, 'start', 'waiting', 'waiting()', '["dad44d49-b57a750e0613b5eb405f81ea8ce02de8",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 4, 915486653.830393, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["limited/54dedea0/3",0.0]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["4","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 6, 915486653.812939, 'step', '5', 'start the child run waiting() as ''child''', '{"$ok":"child"}', 'succeeded', '{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}', true, '[["","only children","",null,""],["6","signal","child run ''child''",null,"child"]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 2, 915486654.295965, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0","signal","signal ''go''",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 1, 915486653.445232, 'step', '0', 'call raise_at_first(9)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915486653.912977}', true, '[["1","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 1, 915486654.320036, 'timer', '0.0.0', 'new cron expression', '', 'cron changed', '{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.53077e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"}}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 2, 915486654.320277, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15307745.679964 s",930794400.0,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 0, 915486654.473042, 'start', 'in_rounds', 'in_rounds()', '["b3ddaaf95e40208f-bc614d91dfb223e50d3a8490153ed959",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}', true, '[["0","signal","signal ''job''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 1, 915486654.481578, 'signal', 'job', 'signal ''job''', '"wait"', '{"effactor-seed":"b3ddaaf95e40208f-bc614d91dfb223e50d3a8490153ed959/0"}', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}', true, '[["1","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('not begun', 0, 915486654.537595, 'start', 'waiting', 'waiting()', '["c2ef8413-30c80ef0452af5401017f47cbaf1eb92",[],{},{}]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 0, 915486654.538155, 'start', 'waiting', 'waiting()', '["c5358a4a-48508e24e7339f557b63255b405ae4ae",[],{},{}]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 1, 915486654.541768, 'end', 'cancelled', 'it was terminated, without its cleanup', '{"$interrupted":null}', '', '{}', true, '[]');



INSERT INTO effactor.effactor_format VALUES (6, '866a9098-5d2f-4fde-8156-5b550b0b038e');



INSERT INTO effactor.effactor_inbox VALUES ('edited', 1, 915486654.436316, 'signal', 'wake up', 'null');



INSERT INTO effactor.effactor_limits VALUES ('rate', 5, 3600, 0, 0, 2, 915490253.997371, 915490253.997371);
INSERT INTO effactor.effactor_limits VALUES ('single', 1, 0, 1, 1, 0, 0, NULL);



INSERT INTO effactor.effactor_marks VALUES ('resumed', 4, '0', 2, 915486653.923267, 'repeated', 'ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '', 2, 915486654.281063, 'takeover', 'by a91da01a6dcb');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '1', 2, 915486654.302797, 'repeated', 'ask a new Author Task(input=''checkpoint'', id=None)');



INSERT INTO effactor.effactor_migrations VALUES (1, 48);



INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 3, '5555751d69974785a51988c3f3901cb8', 915486654.3925126, '["actor", "/reader", "", "", ""]', '["/reader","for a topic",{"id":"5555751d69974785a51988c3f3901cb8","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null,"effactor-seed-c57e329185d0751a2a5da6eb71eefefc"]', 0, '', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', 2, 1, 'ddb85cd69a034d0cb86abd639b126322', 915486654.3925126, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"ddb85cd69a034d0cb86abd639b126322","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-4de7769a95ef3a700c99b2a2c0a78403"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/ill', 2, 0, 'adf030ce27fb4087ad1738152e72bcdf', 915486654.3925126, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '["/virtual/releases.released_features.Reader/ill","poison",{"id":"adf030ce27fb4087ad1738152e72bcdf","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-53bdb0b80fc45d5d287d20582f18f023"]', 1, '1 attempts have failed, the last with ValueError: poison in deployment 2', 'set_aside');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'topic notes', 2, 4, '10f50fed4bf94804801f36824d08e489', 915486654.3925126, '["topic", "effactor", "", "", ""]', '["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 2, 'd92ec03a1227442ab84831a2c70dfd1e', 915486654.3925126, '["actor", "/reader", "", "", ""]', '["/reader","for a spawned actor",{"id":"d92ec03a1227442ab84831a2c70dfd1e","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-b28a56037e68768ef9af1d3e601eb33b"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'program noted', 2, 5, 'from the outbox', 915486654.3925126, '["program", "noted", "", "", ""]', '["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"150f5c25-e290bf8035657da07f056fb115de2a17\",[\"for a run\"],{},{}]"]]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer 075788502a4d45518c25cd07158a8960', 2, 0, 'timer-0a805460--075788502a4d45518c25cd07158a8960', 915486654.407013, '["virtual", "alarm", "releases.released_features:Alarm", "once", ""]', '["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"d3f19805644c43a28b852a4b241b2ccf"},null,"effactor-seed-3ecca1f473429d2b89119fedaed6308e"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('tally/ada', '/virtual/tally/bob', 2, 0, 'b21dfbf7852c4142adae33072b4ca1e1', 915486654.434986, '["virtual", "tally", "releases.released_features:Tally", "", ""]', '["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1}},{"id":"b21dfbf7852c4142adae33072b4ca1e1","correlation_id":"e8c99b140e154dfd8c833637660e69d2","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-ff206ed75d838d5e6c6df7c844edd611"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('tally/ada', 'timer 6c3eb6962d3e4a4a99452b46790113c7', 2, 0, 'timer-bab975e6--6c3eb6962d3e4a4a99452b46790113c7', 915486654.424736, '["virtual", "tally", "releases.released_features:Tally", "once", ""]', '["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1}},{"headers":{},"correlation_id":"e8c99b140e154dfd8c833637660e69d2"},null,"effactor-seed-909d594d4bda221a4bde49c100252697"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer from a tick', 2, 0, 'timer-0a805460-6f09da10fb692450-fe42dfb66bdc4197a9f9c51063ba5e9b', 915486654.507468, '["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]', '["/virtual/alarm/ada","from a tick",{"headers":{}},0.1,"effactor-seed-7b977f598cf7f3f0bb79f5eed4ad2e6c"]', 0, 'ConnectionError', 'waiting');



INSERT INTO effactor.effactor_progress VALUES ('patched', 1, 13, 0, 1, '	0	', '{"done":1}');
INSERT INTO effactor.effactor_progress VALUES ('patched', 2, 43, 0, 2, '863f66aa8f6cff54	1	', '"of a step"');



INSERT INTO effactor.effactor_replicas VALUES ('dead', 0, '', NULL, 6);



INSERT INTO effactor.effactor_replies VALUES ('tally/cleo', 'tallying/0968aeaf/0', 915486653.802726, 'note d9d9b277bf497b5b', '{"$ok":"a method as a step in deployment 1"}');
INSERT INTO effactor.effactor_replies VALUES ('account/ada', 'first', 915486654.389365, 'Add 9f1ba57fa7b346ac', '{"$ok":5}');
INSERT INTO effactor.effactor_replies VALUES ('alarm/ada', 'd3f19805644c43a28b852a4b241b2ccf', 915486654.406832, 'str 73a483bef194c1ba', '{"$ok":null}');
INSERT INTO effactor.effactor_replies VALUES ('tally/ada', 'e8c99b140e154dfd8c833637660e69d2', 915486654.424841, 'note_later aaf949423d0b013b', '{"$ok":null}');



INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (1, 'requested', 915486654.551906, 'start', NULL, NULL, NULL, NULL, NULL, 'waiting', 'waiting()', '31ab85a061e50c1b', '["0ba5acd1-193670f317a7a415caf6abc783009c67",[],{},{}]', NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (2, 'requested', 915486654.572229, 'signal', 'go', '"requested"', '', '"once"', '9299fc72d68e4efd-57a69fd83edfb7de3336ac914c36f5ec', NULL, NULL, NULL, NULL, NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (3, 'requested round', 915486654.575353, 'signal', 'job', 'null', '', NULL, '9ecccb9bb6113b35-28af53d70c79a687e191ee724ba00983', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', NULL);



INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (1, 'rate', 915490253.814561);
INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (2, 'rate', 915490253.997371);



INSERT INTO effactor.effactor_rounds VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', '', 1, 1, 915486654.473042, 'str: of a round', '', 0);



INSERT INTO effactor.effactor_runs VALUES ('parent/330a0328/1', 'noted', 'noted(''child'')', '9318d3dd92ed3757', 'succeeded', 915486653.434315, 915486653.456641, 0, '', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('failed child', 'declining', 'declining()', '1ff9c0206d123e9b', 'failed', 915486653.484426, 915486653.758804, 0, 'str: declined', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('other steps', 'other_steps', 'other_steps()', 'f6090a8f4bfc4d2f', 'succeeded', 915486653.491946, 915486653.841996, 0, '', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('child', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915486653.809166, 915486653.809166, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('independent', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915486653.426755, 915486653.426755, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('child of a cleanup', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915486653.897781, 915486653.897781, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('yearly', 'yearly', 'yearly()', '2c5e02f48c148259', 'running', 915486653.433868, 915486653.433868, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('retrying', 'retrying', 'retrying()', '947b747b65ef9db1', 'running', 915486653.459416, 915486653.459416, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('writing', 'writing', 'writing()', '7a65d40de57b4691', 'running', 915486653.446684, 915486653.446684, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('limited', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915486653.485043, 915486653.485043, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('parent', 'parent', 'parent()', '6e1a161d0daa29e0', 'running', 915486653.415445, 915486653.415445, 0, '', '', '', NULL, 3, 0, '', 0, 0, 2, 2, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('cleaning', 'cleaning', 'cleaning()', '9298e2d73edcb3bc', 'running', 915486653.437908, 915486653.437908, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('patched', 'patched', 'patched(is_first=True)', '61305ed62462cfdc', 'running', 915486653.848223, 915486653.848223, 1, '', '', '', NULL, 3, 0, '', 0, 0, 4, 4, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('resumed', 'resumed', 'resumed()', '6717ce105ba7d817', 'stuck', 915486653.47886, 915486653.937504, 0, 'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run', '', '{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 353, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 353, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/e7e3de01/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}', NULL, 7, NULL, 'a91da01a6dcb', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('edited', 'edited', 'edited()', '0cdf058e5b016fde', 'stuck', 915486654.011504, 915486654.313336, 0, 'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before', '{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"a91da01a6dcb","verbs":""}', '', NULL, 5, NULL, 'a91da01a6dcb', 0, 0, 1, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('tallying', 'tallying', 'tallying(Tally.note(text=''a method as an argument'', times=1))', 'e969e74abcf413ac', 'running', 915486653.489659, 915486653.489659, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('failing_cleanup', 'failing_cleanup', 'failing_cleanup()', 'ff17a31447b6c9d7', 'running', 915486653.440649, 915486653.903358, 0, '', '', '', NULL, 6, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('impatient', 'impatient', 'impatient()', '9f3ba0cb430f9c56', 'running', 915486653.470603, 915486654.300251, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', 'running', 915486654.473042, 915486654.473042, 1, '', '', '', NULL, 2, 0, '', 0, 0, 2, 2, 0, 1, 'if_read', 6);
INSERT INTO effactor.effactor_runs VALUES ('in line', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915486653.983579, 915486653.983579, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('not begun', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915486654.537595, 915486654.537595, 0, '', '', '', NULL, 0, 915486654.537595, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('terminated', 'waiting', 'waiting()', '31ab85a061e50c1b', 'cancelled', 915486654.538155, 915486654.541768, 0, 'it was terminated, without its cleanup', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);



INSERT INTO effactor.effactor_service VALUES (0, 'releases');



INSERT INTO effactor.effactor_signal_keys VALUES ('patched', 'first', 'item', 1, 915486653.851761);



INSERT INTO effactor.effactor_terminations VALUES ('dead', 'terminated', 0);



INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (2, 'limited/54dedea0/3', 'single', 'limited', 915486653.824288, 0, NULL);
INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (4, 'in line/67d0e611/3', 'single', 'in line', 915486653.999133, NULL, NULL);



INSERT INTO effactor.effactor_transactions VALUES ('866a9098-5d2f-4fde-8156-5b550b0b038e', 'writing/6d634169/0', 'writing', '6d634169', 915486653, '{"$ok":"transaction in deployment 1"}');
INSERT INTO effactor.effactor_transactions VALUES ('866a9098-5d2f-4fde-8156-5b550b0b038e', 'writing/6d634169/1/7c649836837772d1', 'writing', '6d634169', 915486653, '{"$ok":"transaction in a step in deployment 1"}');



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




