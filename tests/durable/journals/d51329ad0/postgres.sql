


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
    items_at_end bigint DEFAULT 0,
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



INSERT INTO effactor.effactor_actors VALUES ('account/ada', 2, '5', 'account', 'ada', NULL, '', 915334120.19985, NULL, 387);
INSERT INTO effactor.effactor_actors VALUES ('alarm/ada', 2, 'null', 'alarm', 'ada', NULL, '', 915334120.280172, NULL, 387);



INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer 974cd6d6143d4ba29c69c29034aa4527', '["virtual", "alarm", "releases.released_features:Alarm", "once"]', '', 915334121.064685, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer from a tick', '["virtual", "alarm", "releases.released_features:Alarm", "periodic"]', '', 915334121.140891, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", ""]', '', 915334120.654559, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/reader', '["actor", "/reader", "", ""]', '', 915334120.658465, 2, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'program noted', '["program", "noted", "", ""]', '', 915334120.662827, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'topic notes', '["topic", "notes", "releases.released_features:Account", ""]', '', 915334120.665926, 1, 0);



INSERT INTO effactor.effactor_checkpoints VALUES ('writing', 'bfb9a3ef09872527', '7f9b2ef1ed605063', '', 'draft', '1', 915334117.91604, 0, '{"$ok":"checkpoint in deployment 1"}');
INSERT INTO effactor.effactor_checkpoints VALUES ('writing', '7e3d34eac7df7c68', 'd0ac1e21747ed9b5', '', 'help', '1', 915334117.945976, 0, '{"$ok":"subtask in deployment 1"}');



INSERT INTO effactor.effactor_children VALUES ('independent', 'parent', 'parent/1378a870/0', false);
INSERT INTO effactor.effactor_children VALUES ('parent/1378a870/1', 'parent', 'parent/1378a870/1', false);
INSERT INTO effactor.effactor_children VALUES ('failed child', 'parent', 'parent/1378a870/3', false);
INSERT INTO effactor.effactor_children VALUES ('child', 'parent', 'parent/1378a870/5', true);
INSERT INTO effactor.effactor_children VALUES ('child of a cleanup', 'cleaning', 'cleaning/3da5aaa8/1', true);



INSERT INTO effactor.effactor_events VALUES ('parent', 0, 915334117.387935, 'start', 'parent', 'parent()', '["1378a870-3bbe92448fb805b7a8db486b3806ca7b",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}', true, '[["0","step","start the run waiting() as ''independent''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 1, 915334117.47714, 'step', '0', 'start the run waiting() as ''independent''', '{"$ok":"independent"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}', true, '[["1","step","start the child run noted(''child'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 0, 915334117.494725, 'start', 'yearly', 'yearly()', '["d31efead-f79326f7f6feac20a488eb11226b654c",[],{},{}]', '', '{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.54567e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c"},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15456682.505275 s",930790800.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('independent', 0, 915334117.526548, 'start', 'waiting', 'waiting()', '["a0d52d77-f182712c934fac28edc68352ef1bec52",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 0, 915334117.533854, 'start', 'cleaning', 'cleaning()', '["3da5aaa8-cf30db549e8ab62fdbe2b4f42b5f571f",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}', true, '[["0","signal","signal ''never''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 0, 915334117.553909, 'start', 'failing_cleanup', 'failing_cleanup()', '["cd2800fb-c36f4bb116565ed49f99c32e7d6d508c",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}', true, '[["0","step","call raise_at_first(9)",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 2, 915334117.570066, 'step', '1', 'start the child run noted(''child'')', '{"$ok":"parent/1378a870/1"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/1378a870/1","text":"child run ''parent/1378a870/1''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''parent/1378a870/1''",null,"parent/1378a870/1"]]');
INSERT INTO effactor.effactor_events VALUES ('parent/1378a870/1', 0, 915334117.618604, 'start', 'noted', 'noted(''child'')', '["0d714e51-add962f0f729bc1fc219b8cecc349e98",["child"],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}', true, '[["0","step","call effect(''child'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 1, 915334117.746489, 'timeout', '0', 'timeout of 0.01 s', '', '[0,1,0.01]', '{"was_held":true,"continued_at":915334119.72304,"was_ignored":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent/1378a870/1', 1, 915334117.622524, 'step', '0', 'call effect(''child'')', '{"$ok":"child in deployment 1"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent/1378a870/1', 2, 915334117.629859, 'end', 'succeeded', '', '{"$ok":"child in deployment 1"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('writing', 0, 915334117.631342, 'start', 'writing', 'writing()', '["d8129155-c1f07b1c2a52f03f40a63f996c448b2a",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}', true, '[["0","step","call book(''transaction'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 0, 915334117.665042, 'start', 'retrying', 'retrying()', '["c44f22e5-67f1b137f97fad34406470e21c82f4eb",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["0","step","call attempt_number()",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 1, 915334117.688438, 'step', '0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}', true, '[["1","step","call attempt_number()",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 2, 915334117.694546, 'step', '1', 'call attempt_number()', '{"$ok":2}', 'succeeded', '{"begun":[{"position":"2","kind":"group","name":"race","text":"race"},{"position":"3","kind":"group","name":"gather","text":"gather"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}],"cancelled_pauses":["2.0.0~0"]}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915334717.694546,""],["3.1.0","timer","timer 600.0 s",915334717.694546,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 3, 915334117.715309, 'signal', '	exit	parent/1378a870/1', 'child run ''parent/1378a870/1''', '{"$ok":"child in deployment 1"}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}', true, '[["3","step","start the child run declining() as ''failed child''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 0, 915334117.696052, 'start', 'impatient', 'impatient()', '["05c88782-cac13f2dfea79104283252474ff55d10",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915334117.706052,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 3, 915334117.710133, 'continued', '3.0.0', 'waits for a thread', '', 'postponed', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 4, 915334117.710526, 'continued', '3.1.0', 'waits for a thread', '', 'postponed', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",null,""],["3.1.0","timer","timer 600.0 s",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 4, 915334117.802926, 'step', '3', 'start the child run declining() as ''failed child''', '{"$ok":"failed child"}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}', true, '[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 5, 915334117.88069, 'continued', '3.0.0', 'has a thread', '', '', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915334717.88069,""],["3.1.0","timer","timer 600.0 s",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 0, 915334118.115358, 'start', 'declining', 'declining()', '["77a832c6-fc3af02195c813c4ef8867e7d422085e",[],{},{}]', '', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 1, 915334118.483237, 'cancel', '', 'cancel', '', '', '{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}', true, '[["1","step","start the child run waiting() as ''child of a cleanup''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 1, 915334118.123951, 'set aside', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}', 'resumed', '{"was_held":true,"continued_at":915334118.626666,"renews_key":true}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 2, 915334118.647618, 'step', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}', true, '[["1","step","call raise_at_first(1)",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 0, 915334119.018355, 'start', 'edited', 'edited()', '["798c5099-cc0796d8576d26d493325ad396f6c9b3",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}', true, '[["0","step","call effect(''right'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 1, 915334119.022138, 'step', '0', 'call effect(''right'')', '{"$ok":"right in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('child of a cleanup', 0, 915334118.582662, 'start', 'waiting', 'waiting()', '["c30549be-9b84b3c26ab5f16c2e8494dfc579a0df",[],{},{},"cleanup"]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 1, 915334117.880067, 'step', '0', 'call book(''transaction'')', '{"$ok":"transaction in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}', true, '[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 3, 915334118.649982, 'step', '1', 'call raise_at_first(1)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"was_held":true}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 6, 915334117.885824, 'step', '3.0.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 7, 915334117.886109, 'continued', '3.1.0', 'has a thread', '', '', '{}', true, '[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915334717.886109,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 8, 915334117.890962, 'step', '3.1.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()"}]}', true, '[["4","step","call rare_values()",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 1, 915334118.122083, 'end', 'failed', 'str: declined', '{"$failed":"declined"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent', 6, 915334118.319727, 'step', '5', 'start the child run waiting() as ''child''', '{"$ok":"child"}', 'succeeded', '{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}', true, '[["","only children","",null,""],["6","signal","child run ''child''",null,"child"]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 9, 915334117.920033, 'step', '4', 'call rare_values()', '{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}', 'succeeded', '{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["5","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 0, 915334118.114279, 'start', 'resumed', 'resumed()', '["d5a49fd3-9d08c5367652fffb6707bd504cd651a7",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 1, 915334118.204735, 'step', '0', 'look up /spare', '{"$ok":{"$ActorRef":"/spare"}}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}', true, '[["1","step","tell /spare ''told''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 2, 915334118.218326, 'step', '1', 'tell /spare ''told''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}', true, '[["2","step","publish ''open'' to news",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 3, 915334118.232057, 'step', '2', 'publish ''open'' to news', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}', true, '[["3","step","subscribers of news",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 4, 915334118.242886, 'step', '3', 'subscribers of news', '{"$ok":{"$tuple":[]}}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}', true, '[["4","step","stop /spare",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 5, 915334118.259498, 'step', '4', 'stop /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}', true, '[["5","step","join /spare",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 6, 915334118.271086, 'step', '5', 'join /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}', true, '[["6","step","Perform(effect=Quote(item=''tea''))",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 7, 915334118.281696, 'step', '6', 'Perform(effect=Quote(item=''tea''))', '{"$ok":"Quote(item=''tea'')"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 8, 915334118.286879, 'end', 'succeeded', '', '{"$ok":"Quote(item=''tea'')"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 4, 915334118.510881, 'step', '0', 'call report()', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}', true, '[["2","signal","signal ''go''",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 2, 915334118.548061, 'step', '1', 'start the child run waiting() as ''child of a cleanup''', '{"$ok":"child of a cleanup"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 0, 915334118.15632, 'start', 'limited', 'limited()', '["35d01771-8f07efe97f70d7e20101193643e5865b",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 1, 915334118.241796, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["limited/35d01771/0",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"22e12453fb2eadae","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 2, 915334118.2983, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 3, 915334118.308045, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 4, 915334118.341206, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["limited/35d01771/3",0.0]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["4","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 0, 915334118.186563, 'start', 'other_steps', 'other_steps()', '["f37d5c5c-b9f663ab7bd37ebfe1512d1bd63dd2bd",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}', true, '[["0","step","look up /spare",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 5, 915334118.207938, 'signal', '	exit	failed child', 'child run ''failed child''', '{"$failed":"declined"}', 'failed', '{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}', true, '[["5","step","start the child run waiting() as ''child''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 2, 915334119.753122, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15460280.247554 s",930794400.0,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 0, 915334118.431356, 'start', 'patched', 'patched(is_first=False)', '["32a38b8edf17e0f7-385e102319a5b6a78b5694d336d218fa",[],{"is_first":false},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 1, 915334118.431356, 'signal', 'item', 'signal ''item''', '"no item"', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 2, 915334118.431356, 'signal', 'item', 'signal ''item''', '{"name":"tea"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 3, 915334118.431356, 'signal', 'never read', 'signal ''never read''', 'null', '', '{}', true, '[["0","step","call report()",null,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 0, 915334118.829754, 'start', 'limited', 'limited()', '["15231454-519b8c051617739432858b5ae95574c2",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 1, 915334118.881759, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["in line/15231454/0",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"2910a1fbd551feea","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 2, 915334118.91803, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 3, 915334118.919753, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('child', 0, 915334118.362442, 'start', 'waiting', 'waiting()', '["361f6801-67c7241a011194655acd752e0daf6d39",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 1, 915334117.577173, 'step', '0', 'call raise_at_first(9)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915334118.614682}', true, '[["1","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 4, 915334118.946057, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["in line/15231454/3",null]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/15231454/3","text":"permit of Limit ''single''"}]}', true, '[["4","signal","permit of Limit ''single''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 1, 915334119.752446, 'timer', '0.0.0', 'new cron expression', '', 'cron changed', '{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.54603e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"}}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 2, 915334119.774119, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0","signal","signal ''go''",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 0, 915334120.195412, 'start', 'in_rounds', 'in_rounds()', '["83f723c99512d16c-ee79b4e6f54829154f9630ea1755f0e1",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}', true, '[["0","signal","signal ''job''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 1, 915334120.299236, 'signal', 'job', 'signal ''job''', '"wait"', '', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}', true, '[["1","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('not begun', 0, 915334120.494299, 'start', 'waiting', 'waiting()', '["1f362abf-726079e4b03c6f9463ef46d4a8c272d4",[],{},{}]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 0, 915334120.505827, 'start', 'waiting', 'waiting()', '["1d2f85bd-777e696fd7e07e83486c2af001c04381",[],{},{}]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 1, 915334120.521797, 'end', 'cancelled', 'it was terminated, without its cleanup', '{"$interrupted":null}', '', '{}', true, '[]');



INSERT INTO effactor.effactor_format VALUES (6, '54d559a3-fe1c-4270-ab80-0304d8b197a8');



INSERT INTO effactor.effactor_inbox VALUES ('edited', 1, 915334120.057815, 'signal', 'wake up', 'null');



INSERT INTO effactor.effactor_limits VALUES ('rate', 5, 3600, 0, 0, 2, 915337718.886808, 915337718.886808);
INSERT INTO effactor.effactor_limits VALUES ('single', 1, 0, 1, 1, 0, 0, NULL);



INSERT INTO effactor.effactor_marks VALUES ('resumed', 4, '0', 2, 915334118.627236, 'repeated', 'ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '', 2, 915334119.706413, 'takeover', 'by 6e1585ed599f');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '1', 2, 915334119.719071, 'repeated', 'ask a new Author Task(input=''checkpoint'', id=None)');



INSERT INTO effactor.effactor_migrations VALUES (1, 45);



INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 3, 'e2b9f8a7a48b4651a2bbd72e228e1b51', 915334119.926867, '["actor", "/reader", "", ""]', '["/reader","for a topic",{"id":"e2b9f8a7a48b4651a2bbd72e228e1b51","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null]', 0, '', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'program noted', 2, 5, 'from the outbox', 915334119.926867, '["program", "noted", "", ""]', '["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"b5ba38fe-63060014a724f1c39536c2cf6a14ad60\",[\"for a run\"],{},{}]"]]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/ill', 2, 0, '5667c818eb3a4c7b822652221e5fee83', 915334119.926867, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", ""]', '["/virtual/releases.released_features.Reader/ill","poison",{"id":"5667c818eb3a4c7b822652221e5fee83","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]', 1, '1 attempts have failed, the last with ValueError: poison in deployment 2', 'set_aside');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', 2, 1, '45a0aa82154745b499e1ac8cf24c5459', 915334119.926867, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", ""]', '["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"45a0aa82154745b499e1ac8cf24c5459","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 2, 'b02c7f51980d4a10a580382e3df4c8f6', 915334119.926867, '["actor", "/reader", "", ""]', '["/reader","for a spawned actor",{"id":"b02c7f51980d4a10a580382e3df4c8f6","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'topic notes', 2, 4, 'ac43f1395d6d4b1eb861d23ab80decac', 915334119.926867, '["topic", "notes", "releases.released_features:Account", ""]', '["for a topic",null,["/virtual/account/ada","/reader"]]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer 974cd6d6143d4ba29c69c29034aa4527', 2, 0, 'timer-0a805460--974cd6d6143d4ba29c69c29034aa4527', 915334120.014791, '["virtual", "alarm", "releases.released_features:Alarm", "once"]', '["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"6a80ecf0b7be45e0bfdc2bf03ca968cb"},null]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer from a tick', 2, 0, 'timer-0a805460-6f09da10fb692450-14fabbd3134541fa9373355ef7116509', 915334120.114982, '["virtual", "alarm", "releases.released_features:Alarm", "periodic"]', '["/virtual/alarm/ada","from a tick",{"headers":{}},0.1]', 0, 'ConnectionError', 'waiting');



INSERT INTO effactor.effactor_progress VALUES ('patched', 1, 13, 0, 1, '	0	', '{"done":1}');
INSERT INTO effactor.effactor_progress VALUES ('patched', 2, 43, 0, 2, '9e4b15f83af4ba99	1	', '"of a step"');



INSERT INTO effactor.effactor_replicas VALUES ('dead', 0, '', NULL, 6);



INSERT INTO effactor.effactor_replies VALUES ('account/ada', 'first', 915334119.926867, 'Add 9f1ba57fa7b346ac', '{"$ok":5}');
INSERT INTO effactor.effactor_replies VALUES ('alarm/ada', '6a80ecf0b7be45e0bfdc2bf03ca968cb', 915334120.01503, 'str 73a483bef194c1ba', '{"$ok":null}');



INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (1, 'requested', 915334120.576433, 'start', NULL, NULL, NULL, NULL, NULL, 'waiting', 'waiting()', '31ab85a061e50c1b', '["28310b3e-908573a1baaa92358f937103401c4b1c",[],{},{}]', NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (2, 'requested', 915334120.604473, 'signal', 'go', '"requested"', '', '"once"', 'ae4bd2a9f4f520d5-1cf8f134e30bf72548bfeaa89e52a890', NULL, NULL, NULL, NULL, NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (3, 'requested round', 915334120.638309, 'signal', 'job', 'null', '', NULL, 'ad6c032d33decc60-b2635a88e46eb98a2ea3471b3b583775', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', NULL);



INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (1, 'rate', 915337718.269971);
INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (2, 'rate', 915337718.886808);



INSERT INTO effactor.effactor_rounds VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', '', 1, 2, 1, 915334120.195412, 'str: of a round', '', 0);



INSERT INTO effactor.effactor_runs VALUES ('parent/1378a870/1', 'noted', 'noted(''child'')', '9318d3dd92ed3757', 'succeeded', 915334117.52621, 915334117.629859, 0, '', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('failed child', 'declining', 'declining()', '1ff9c0206d123e9b', 'failed', 915334117.775454, 915334118.122083, 0, 'str: declined', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('independent', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915334117.459723, 915334117.459723, 0, '', '', '', NULL, 2, 915420518.566642, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('other steps', 'other_steps', 'other_steps()', 'f6090a8f4bfc4d2f', 'succeeded', 915334117.813999, 915334118.286879, 0, '', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('writing', 'writing', 'writing()', '7a65d40de57b4691', 'running', 915334117.631342, 915334117.631342, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('limited', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915334117.786533, 915334117.786533, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('parent', 'parent', 'parent()', '6e1a161d0daa29e0', 'running', 915334117.387935, 915334117.387935, 0, '', '', '', NULL, 3, 0, '', 0, 0, 2, 2, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('cleaning', 'cleaning', 'cleaning()', '9298e2d73edcb3bc', 'running', 915334117.533854, 915334117.533854, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('yearly', 'yearly', 'yearly()', '2c5e02f48c148259', 'running', 915334117.494725, 915334117.494725, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('retrying', 'retrying', 'retrying()', '947b747b65ef9db1', 'running', 915334117.665042, 915334117.665042, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('resumed', 'resumed', 'resumed()', '6717ce105ba7d817', 'stuck', 915334117.740661, 915334118.689849, 0, 'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run', '', '{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 332, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 332, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/d5a49fd3/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}', NULL, 7, NULL, '6e1585ed599f', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('patched', 'patched', 'patched(is_first=True)', '61305ed62462cfdc', 'running', 915334118.33483, 915334118.33483, 1, '', '', '', NULL, 3, 0, '', 0, 0, 4, 4, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('child of a cleanup', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915334118.534, 915334118.534, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('edited', 'edited', 'edited()', '0cdf058e5b016fde', 'stuck', 915334119.018355, 915334119.726554, 0, 'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before', '{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"6e1585ed599f","verbs":""}', '', NULL, 5, NULL, '6e1585ed599f', 0, 0, 1, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('child', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915334118.292687, 915334118.292687, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('failing_cleanup', 'failing_cleanup', 'failing_cleanup()', 'ff17a31447b6c9d7', 'running', 915334117.553909, 915334118.521906, 0, '', '', '', NULL, 6, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('impatient', 'impatient', 'impatient()', '9f3ba0cb430f9c56', 'running', 915334117.696052, 915334119.792926, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', 'running', 915334120.195412, 915334120.195412, 1, '', '', '', NULL, 2, 0, '', 0, 0, 2, 2, 0, 1, 'if_read', 6);
INSERT INTO effactor.effactor_runs VALUES ('in line', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915334118.829754, 915334118.829754, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('not begun', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915334120.494299, 915334120.494299, 0, '', '', '', NULL, 0, 915334120.494299, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('terminated', 'waiting', 'waiting()', '31ab85a061e50c1b', 'cancelled', 915334120.505827, 915334120.521797, 0, 'it was terminated, without its cleanup', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);



INSERT INTO effactor.effactor_service VALUES (0, 'releases');



INSERT INTO effactor.effactor_signal_keys VALUES ('patched', 'first', 'item', 1, 915334118.354104);



INSERT INTO effactor.effactor_terminations VALUES ('dead', 'terminated', 0);



INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (2, 'limited/35d01771/3', 'single', 'limited', 915334118.330045, 0, NULL);
INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (4, 'in line/15231454/3', 'single', 'in line', 915334118.933789, NULL, NULL);



INSERT INTO effactor.effactor_transactions VALUES ('54d559a3-fe1c-4270-ab80-0304d8b197a8', 'writing/d8129155/0', 'writing', 'd8129155', 915334117, '{"$ok":"transaction in deployment 1"}');
INSERT INTO effactor.effactor_transactions VALUES ('54d559a3-fe1c-4270-ab80-0304d8b197a8', 'writing/d8129155/1/40b5cec505a8882e', 'writing', 'd8129155', 915334117, '{"$ok":"transaction in a step in deployment 1"}');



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



CREATE INDEX effactor_children_of_parent ON effactor.effactor_children USING btree (parent, is_awaited);



CREATE INDEX effactor_inbox_by_name ON effactor.effactor_inbox USING btree (((run || ''::text)), key, n) WHERE ((kind = 'signal'::text) AND (substr(key, 1, 1) <> '	'::text));



CREATE INDEX effactor_inbox_internal ON effactor.effactor_inbox USING btree (((run || ''::text))) WHERE (
CASE
    WHEN ((n <= 0) OR ((kind = 'signal'::text) AND (substr(key, 1, 1) <> '	'::text))) THEN 0
    ELSE 1
END = 1);



CREATE INDEX effactor_limits_idle ON effactor.effactor_limits USING btree (idle_at) WHERE (idle_at IS NOT NULL);



CREATE INDEX effactor_outbox_by_id ON effactor.effactor_outbox USING btree (id);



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




