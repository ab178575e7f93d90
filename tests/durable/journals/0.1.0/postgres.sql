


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



INSERT INTO effactor.effactor_actors VALUES ('account/ada', 2, '5', 'account', 'ada', NULL, '', 915271096.212921, NULL, 4118);
INSERT INTO effactor.effactor_actors VALUES ('alarm/ada', 2, 'null', 'alarm', 'ada', NULL, '', 915271096.230528, NULL, 4118);



INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer 546743fbf4474fac807cf2f945dc3a7a', '["virtual", "alarm", "released_features:Alarm", "once"]', '', 915271096.993513, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer from a tick', '["virtual", "alarm", "released_features:Alarm", "periodic"]', '', 915271097.092117, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/virtual/released_features.Reader/one', '["virtual", "released_features.Reader", "released_features:Reader", ""]', '', 915271096.13258, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'program noted', '["program", "noted", "", ""]', '', 915271096.133399, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'topic notes', '["topic", "notes", "released_features:Account", ""]', '', 915271096.133553, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/reader', '["actor", "/reader", "", ""]', '', 915271096.135566, 2, 0);



INSERT INTO effactor.effactor_checkpoints VALUES ('writing', 'e1c05eece33022ac', 'c1f36114acd68ef4', '', 'draft', '1', 915271095.376479, 0, '{"$ok":"checkpoint in deployment 1"}');
INSERT INTO effactor.effactor_checkpoints VALUES ('writing', '43481ebd1141c67b', 'dd3405db88738e58', '', 'help', '1', 915271095.395728, 0, '{"$ok":"subtask in deployment 1"}');



INSERT INTO effactor.effactor_children VALUES ('independent', 'parent', 'parent/1b64dba6/0', false);
INSERT INTO effactor.effactor_children VALUES ('parent/1b64dba6/1', 'parent', 'parent/1b64dba6/1', false);
INSERT INTO effactor.effactor_children VALUES ('failed child', 'parent', 'parent/1b64dba6/3', false);
INSERT INTO effactor.effactor_children VALUES ('child', 'parent', 'parent/1b64dba6/5', true);
INSERT INTO effactor.effactor_children VALUES ('child of a cleanup', 'cleaning', 'cleaning/ba391db6/1', true);



INSERT INTO effactor.effactor_events VALUES ('parent', 0, 915271095.211017, 'start', 'parent', 'parent()', '["1b64dba6-948b3f81ec836d1c0f370f0bf6355e43",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}', true, '[["0","step","start the run waiting() as ''independent''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 0, 915271095.229462, 'start', 'yearly', 'yearly()', '["e7499bad-bdf99ad653f0b875b04aabd2ac4dee4a",[],{},{}]', '', '{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.55197e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c"},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15519704.770538 s",930790800.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 1, 915271095.362422, 'step', '0', 'call book(''transaction'')', '{"$ok":"transaction in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}', true, '[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 1, 915271095.236617, 'step', '0', 'start the run waiting() as ''independent''', '{"$ok":"independent"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}', true, '[["1","step","start the child run noted(''child'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 0, 915271095.249387, 'start', 'cleaning', 'cleaning()', '["ba391db6-ac0ca7b2bdc7ef60ddbba8b7134ecc69",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}', true, '[["0","signal","signal ''never''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 0, 915271095.261416, 'start', 'failing_cleanup', 'failing_cleanup()', '["0f356524-82c7ebbb2064d0272c3c8fc4ae679fb2",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}', true, '[["0","step","call raise_at_first(9)",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 2, 915271095.26877, 'step', '1', 'start the child run noted(''child'')', '{"$ok":"parent/1b64dba6/1"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/1b64dba6/1","text":"child run ''parent/1b64dba6/1''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''parent/1b64dba6/1''",null,"parent/1b64dba6/1"]]');
INSERT INTO effactor.effactor_events VALUES ('independent', 0, 915271095.256441, 'start', 'waiting', 'waiting()', '["d697d6fb-f3e9459166b45b6ad63f0e3b3ed8a5a0",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 0, 915271095.272651, 'start', 'writing', 'writing()', '["f662bbe8-7baad114a2825aadd21e53993809a649",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}', true, '[["0","step","call book(''transaction'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/1b64dba6/1', 0, 915271095.28919, 'start', 'noted', 'noted(''child'')', '["b92d2c17-4a82470c9b4a6930f307f1d10b7a3647",["child"],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}', true, '[["0","step","call effect(''child'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 0, 915271095.284172, 'start', 'retrying', 'retrying()', '["3cf13957-d9cd29f72f78fcb5161216f36f481ff4",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["0","step","call attempt_number()",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 1, 915271095.297081, 'step', '0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}', true, '[["1","step","call attempt_number()",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/1b64dba6/1', 1, 915271095.296396, 'step', '0', 'call effect(''child'')', '{"$ok":"child in deployment 1"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent/1b64dba6/1', 2, 915271095.300942, 'end', 'succeeded', '', '{"$ok":"child in deployment 1"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 2, 915271095.302969, 'step', '1', 'call attempt_number()', '{"$ok":2}', 'succeeded', '{"begun":[{"position":"2","kind":"group","name":"race","text":"race"},{"position":"3","kind":"group","name":"gather","text":"gather"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}],"cancelled_pauses":["2.0.0~0"]}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915271695.302969,""],["3.1.0","timer","timer 600.0 s",915271695.302969,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 0, 915271095.303859, 'start', 'impatient', 'impatient()', '["c0e1d97b-9b7617b221cbfaa79c5efc6687a0efc7",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915271095.313859,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 3, 915271095.311266, 'continued', '3.0.0', 'waits for a thread', '', 'postponed', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 4, 915271095.311419, 'continued', '3.1.0', 'waits for a thread', '', 'postponed', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",null,""],["3.1.0","timer","timer 600.0 s",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 3, 915271095.343201, 'signal', '	exit	parent/1b64dba6/1', 'child run ''parent/1b64dba6/1''', '{"$ok":"child in deployment 1"}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}', true, '[["3","step","start the child run declining() as ''failed child''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 5, 915271095.363053, 'continued', '3.0.0', 'has a thread', '', '', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915271695.363053,""],["3.1.0","timer","timer 600.0 s",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 6, 915271095.369094, 'step', '3.0.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 1, 915271095.413887, 'step', '0', 'look up /spare', '{"$ok":{"$ActorRef":"/spare"}}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}', true, '[["1","step","tell /spare ''told''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 4, 915271095.378921, 'step', '3', 'start the child run declining() as ''failed child''', '{"$ok":"failed child"}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}', true, '[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 0, 915271095.411251, 'start', 'other_steps', 'other_steps()', '["0cacb4bd-122c95936793d7602bb17b5475c3d04a",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}', true, '[["0","step","look up /spare",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 6, 915271095.437972, 'step', '5', 'join /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}', true, '[["6","step","Perform(effect=Quote(item=''tea''))",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 0, 915271095.436634, 'start', 'declining', 'declining()', '["f3cf81ef-d925517936829b6954ddc9409b8336da",[],{},{}]', '', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 7, 915271095.440675, 'step', '6', 'Perform(effect=Quote(item=''tea''))', '{"$ok":"Quote(item=''tea'')"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 8, 915271095.441597, 'end', 'succeeded', '', '{"$ok":"Quote(item=''tea'')"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 1, 915271095.266845, 'step', '0', 'call raise_at_first(9)', '{"$died":{"$released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/released_runs.py\", line 333, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/released_runs.py\\\", line 333, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915271095.523982}', true, '[["1","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 2, 915271095.533712, 'step', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}', true, '[["1","step","call raise_at_first(1)",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 0, 915271095.586137, 'start', 'limited', 'limited()', '["3c64db78-5f79cc491fe8e255e05a08809dc23f6f",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 1, 915271095.596362, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["in line/3c64db78/0",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"314fdee32a32e070","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 2, 915271095.603478, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 3, 915271095.604598, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 0, 915271095.620278, 'start', 'edited', 'edited()', '["ba513d48-b243313f35f7b8aa5c2d9f91d48a9e23",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}', true, '[["0","step","call effect(''right'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 1, 915271095.623542, 'step', '0', 'call effect(''right'')', '{"$ok":"right in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 4, 915271095.609842, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["in line/3c64db78/3",null]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/3c64db78/3","text":"permit of Limit ''single''"}]}', true, '[["4","signal","permit of Limit ''single''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 3, 915271095.535287, 'step', '1', 'call raise_at_first(1)', '{"$died":{"$released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/released_runs.py\", line 333, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"was_held":true}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 7, 915271095.369999, 'continued', '3.1.0', 'has a thread', '', '', '{}', true, '[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915271695.369999,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 8, 915271095.377745, 'step', '3.1.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()"}]}', true, '[["4","step","call rare_values()",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 0, 915271095.384262, 'start', 'resumed', 'resumed()', '["074abd83-01ef25840e48bb6fe73fa982bcec91d5",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 0, 915271095.481036, 'start', 'patched', 'patched(is_first=False)', '["8ad88cb244ccd683-cf9dd2e95af6cf0db2bb0665aa44ce78",[],{"is_first":false},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 1, 915271095.481036, 'signal', 'item', 'signal ''item''', '"no item"', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 2, 915271095.481036, 'signal', 'item', 'signal ''item''', '{"name":"tea"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 3, 915271095.481036, 'signal', 'never read', 'signal ''never read''', 'null', '', '{}', true, '[["0","step","call report()",null,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 1, 915271095.393028, 'set aside', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$failed":{"$released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}', 'resumed', '{"was_held":true,"continued_at":915271095.53043,"renews_key":true}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 6, 915271095.451634, 'step', '5', 'start the child run waiting() as ''child''', '{"$ok":"child"}', 'succeeded', '{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}', true, '[["","only children","",null,""],["6","signal","child run ''child''",null,"child"]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 9, 915271095.403974, 'step', '4', 'call rare_values()', '{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["released_features:Money","1 EUR","1 EUR"]},{"$released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}', 'succeeded', '{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["5","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 2, 915271095.504481, 'step', '1', 'start the child run waiting() as ''child of a cleanup''', '{"$ok":"child of a cleanup"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 2, 915271095.416381, 'step', '1', 'tell /spare ''told''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}', true, '[["2","step","publish ''open'' to news",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 3, 915271095.423732, 'step', '2', 'publish ''open'' to news', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}', true, '[["3","step","subscribers of news",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 4, 915271095.429558, 'step', '3', 'subscribers of news', '{"$ok":{"$tuple":[]}}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}', true, '[["4","step","stop /spare",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 5, 915271095.431822, 'step', '4', 'stop /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}', true, '[["5","step","join /spare",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 0, 915271095.43229, 'start', 'limited', 'limited()', '["9aa77af7-f2a0fea843213287e33391241ee2e52b",[],{},{}]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 1, 915271095.438718, 'end', 'failed', 'str: declined', '{"$failed":"declined"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent', 5, 915271095.445773, 'signal', '	exit	failed child', 'child run ''failed child''', '{"$failed":"declined"}', 'failed', '{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}', true, '[["5","step","start the child run waiting() as ''child''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 1, 915271095.456273, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["limited/9aa77af7/0",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"1fd81b7ed69744c3","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 0, 915271096.022656, 'start', 'in_rounds', 'in_rounds()', '["86c1c3a9377810f1-53cf8d5cf6341334af8a8ec5c11b73db",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}', true, '[["0","signal","signal ''job''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 2, 915271095.465209, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 3, 915271095.466416, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 1, 915271095.498251, 'cancel', '', 'cancel', '', '', '{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}', true, '[["1","step","start the child run waiting() as ''child of a cleanup''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 1, 915271096.035705, 'signal', 'job', 'signal ''job''', '"wait"', '', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}', true, '[["1","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('child', 0, 915271095.457309, 'start', 'waiting', 'waiting()', '["574c70df-197bac37dd40721340e8e91f7e127df6",[],{},{}]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 4, 915271095.470773, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["limited/9aa77af7/3",0.0]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["4","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('child of a cleanup', 0, 915271095.509492, 'start', 'waiting', 'waiting()', '["341c3ae0-76666aea743ae1c55cde3f6204d594ee",[],{},{},"cleanup"]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 4, 915271095.4918, 'step', '0', 'call report()', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}', true, '[["2","signal","signal ''go''",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 1, 915271095.875634, 'timer', '0.0.0', 'new cron expression', '', 'cron changed', '{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.55233e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"}}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 2, 915271095.876056, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15523304.124366 s",930794400.0,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 1, 915271095.325854, 'timeout', '0', 'timeout of 0.01 s', '', '[0,1,0.01]', '{"was_held":true,"continued_at":915271095.868187,"was_ignored":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 2, 915271095.885296, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0","signal","signal ''go''",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('not begun', 0, 915271096.091519, 'start', 'waiting', 'waiting()', '["32f9ff6c-3b30b5aa8264052dd5174c383ff09afd",[],{},{}]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 0, 915271096.093968, 'start', 'waiting', 'waiting()', '["20d76204-f5bab568f60fb9366c980e76f3783159",[],{},{}]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 1, 915271096.097829, 'end', 'cancelled', 'it was terminated, without its cleanup', '{"$interrupted":null}', '', '{}', true, '[]');



INSERT INTO effactor.effactor_format VALUES (6, 'df8b1f13-c348-49c4-bbe2-0b442c6a3eb7');



INSERT INTO effactor.effactor_inbox VALUES ('edited', 1, 915271095.988813, 'signal', 'wake up', 'null');



INSERT INTO effactor.effactor_limits VALUES ('rate', 5, 3600, 0, 0, 2, 915274695.597765, 915274695.597765);
INSERT INTO effactor.effactor_limits VALUES ('single', 1, 0, 1, 1, 0, 0, NULL);



INSERT INTO effactor.effactor_marks VALUES ('resumed', 4, '0', 2, 915271095.531218, 'repeated', 'ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '', 2, 915271095.863249, 'takeover', 'by 5851a0b09bdd');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '1', 2, 915271095.874382, 'repeated', 'ask a new Author Task(input=''checkpoint'', id=None)');



INSERT INTO effactor.effactor_migrations VALUES (1, 45);



INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 3, '47f7ccb585f64c95b5758f029001ec32', 915271095.961201, '["actor", "/reader", "", ""]', '["/reader","for a topic",{"id":"47f7ccb585f64c95b5758f029001ec32","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null]', 0, '', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/released_features.Reader/ill', 2, 0, '5cbf534db4604995857385dfe9882bb5', 915271095.961201, '["virtual", "released_features.Reader", "released_features:Reader", ""]', '["/virtual/released_features.Reader/ill","poison",{"id":"5cbf534db4604995857385dfe9882bb5","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]', 1, '1 attempts have failed, the last with ValueError: poison in deployment 2', 'set_aside');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/released_features.Reader/one', 2, 1, '52c60c186b4c4683b77de58cd981f47e', 915271095.961201, '["virtual", "released_features.Reader", "released_features:Reader", ""]', '["/virtual/released_features.Reader/one","for a virtual actor",{"id":"52c60c186b4c4683b77de58cd981f47e","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'topic notes', 2, 4, '48124f651bfc45fa829a28a005b6c4e8', 915271095.961201, '["topic", "notes", "released_features:Account", ""]', '["for a topic",null,["/virtual/account/ada","/reader"]]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 2, 'a06314ddda844c3a8fda5a5221fd30b3', 915271095.961201, '["actor", "/reader", "", ""]', '["/reader","for a spawned actor",{"id":"a06314ddda844c3a8fda5a5221fd30b3","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'program noted', 2, 5, 'from the outbox', 915271095.961201, '["program", "noted", "", ""]', '["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"e87902ff-fad7efced3338d27f6f3b60c601384e3\",[\"for a run\"],{},{}]"]]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer 546743fbf4474fac807cf2f945dc3a7a', 2, 0, 'timer-0a805460--546743fbf4474fac807cf2f945dc3a7a', 915271095.978445, '["virtual", "alarm", "released_features:Alarm", "once"]', '["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"c6f351728ec3446c85cc40b5076dd452"},null]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer from a tick', 2, 0, 'timer-0a805460-6f09da10fb692450-198dc994440e4b25b674ff0518f4c159', 915271096.0786128, '["virtual", "alarm", "released_features:Alarm", "periodic"]', '["/virtual/alarm/ada","from a tick",{"headers":{}},0.1]', 0, 'ConnectionError', 'waiting');



INSERT INTO effactor.effactor_progress VALUES ('patched', 1, 13, 0, 1, '	0	', '{"done":1}');
INSERT INTO effactor.effactor_progress VALUES ('patched', 2, 43, 0, 2, 'fc19e178f0dba85e	1	', '"of a step"');



INSERT INTO effactor.effactor_replicas VALUES ('dead', 0, '', NULL, 6);



INSERT INTO effactor.effactor_replies VALUES ('account/ada', 'first', 915271095.961201, 'Add 9f1ba57fa7b346ac', '{"$ok":5}');
INSERT INTO effactor.effactor_replies VALUES ('alarm/ada', 'c6f351728ec3446c85cc40b5076dd452', 915271095.978665, 'str 73a483bef194c1ba', '{"$ok":null}');



INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (1, 'requested', 915271096.111345, 'start', NULL, NULL, NULL, NULL, NULL, 'waiting', 'waiting()', '31ab85a061e50c1b', '["465e028f-8de1475dafd2bf28d383d9341f9f3d3e",[],{},{}]', NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (2, 'requested', 915271096.11762, 'signal', 'go', '"requested"', '', '"once"', '802c41b1f50afe31-a6096e4a59418a79337af3226212228f', NULL, NULL, NULL, NULL, NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (3, 'requested round', 915271096.121697, 'signal', 'job', 'null', '', NULL, '9a78f376fa8decea-668473ddff9e3712884f51e2648064db', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', NULL);



INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (1, 'rate', 915274695.46039);
INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (2, 'rate', 915274695.597765);



INSERT INTO effactor.effactor_rounds VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', '', 1, 2, 1, 915271096.022656, 'str: of a round', '', 0);



INSERT INTO effactor.effactor_runs VALUES ('parent/1b64dba6/1', 'noted', 'noted(''child'')', '9318d3dd92ed3757', 'succeeded', 915271095.261831, 915271095.300942, 0, '', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('failed child', 'declining', 'declining()', '1ff9c0206d123e9b', 'failed', 915271095.362055, 915271095.438718, 0, 'str: declined', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('other steps', 'other_steps', 'other_steps()', 'f6090a8f4bfc4d2f', 'succeeded', 915271095.344423, 915271095.441597, 0, '', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('child', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915271095.4498, 915271095.4498, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('independent', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915271095.231021, 915271095.231021, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('child of a cleanup', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915271095.502293, 915271095.502293, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('yearly', 'yearly', 'yearly()', '2c5e02f48c148259', 'running', 915271095.229462, 915271095.229462, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('retrying', 'retrying', 'retrying()', '947b747b65ef9db1', 'running', 915271095.284172, 915271095.284172, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('writing', 'writing', 'writing()', '7a65d40de57b4691', 'running', 915271095.272651, 915271095.272651, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('limited', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915271095.340026, 915271095.340026, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('parent', 'parent', 'parent()', '6e1a161d0daa29e0', 'running', 915271095.211017, 915271095.211017, 0, '', '', '', NULL, 3, 0, '', 0, 0, 2, 2, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('cleaning', 'cleaning', 'cleaning()', '9298e2d73edcb3bc', 'running', 915271095.249387, 915271095.249387, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('patched', 'patched', 'patched(is_first=True)', '61305ed62462cfdc', 'running', 915271095.457152, 915271095.457152, 1, '', '', '', NULL, 3, 0, '', 0, 0, 4, 4, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('failing_cleanup', 'failing_cleanup', 'failing_cleanup()', 'ff17a31447b6c9d7', 'running', 915271095.261416, 915271095.50396, 0, '', '', '', NULL, 6, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('in line', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915271095.586137, 915271095.586137, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('impatient', 'impatient', 'impatient()', '9f3ba0cb430f9c56', 'running', 915271095.303859, 915271095.890674, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('resumed', 'resumed', 'resumed()', '6717ce105ba7d817', 'stuck', 915271095.32773, 915271095.542661, 0, 'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run', '', '{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/released_runs.py\\\", line 333, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/released_features.py\\\", line 332, in resumed\\n  File \\\"tests/support/released_runs.py\\\", line 333, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/released_features.py\", line 332, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/released_runs.py\", line 333, in raise_at_first\n    raise DeclinedError(1)\nreleased_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/074abd83/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}', NULL, 7, NULL, '5851a0b09bdd', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('edited', 'edited', 'edited()', '0cdf058e5b016fde', 'stuck', 915271095.620278, 915271095.880437, 0, 'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before', '{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"5851a0b09bdd","verbs":""}', '', NULL, 5, NULL, '5851a0b09bdd', 0, 0, 1, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', 'running', 915271096.022656, 915271096.022656, 1, '', '', '', NULL, 2, 0, '', 0, 0, 2, 2, 0, 1, 'if_read', 6);
INSERT INTO effactor.effactor_runs VALUES ('not begun', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915271096.091519, 915271096.091519, 0, '', '', '', NULL, 0, 915271096.091519, '', 0, 0, 0, 0, 0, 0, NULL, 6);
INSERT INTO effactor.effactor_runs VALUES ('terminated', 'waiting', 'waiting()', '31ab85a061e50c1b', 'cancelled', 915271096.093968, 915271096.097829, 0, 'it was terminated, without its cleanup', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 6);



INSERT INTO effactor.effactor_service VALUES (0, 'released_features');



INSERT INTO effactor.effactor_signal_keys VALUES ('patched', 'first', 'item', 1, 915271095.461915);



INSERT INTO effactor.effactor_terminations VALUES ('dead', 'terminated', 0);



INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (2, 'limited/9aa77af7/3', 'single', 'limited', 915271095.468197, 0, NULL);
INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (4, 'in line/3c64db78/3', 'single', 'in line', 915271095.605945, NULL, NULL);



INSERT INTO effactor.effactor_transactions VALUES ('df8b1f13-c348-49c4-bbe2-0b442c6a3eb7', 'writing/f662bbe8/0', 'writing', 'f662bbe8', 915271095, '{"$ok":"transaction in deployment 1"}');
INSERT INTO effactor.effactor_transactions VALUES ('df8b1f13-c348-49c4-bbe2-0b442c6a3eb7', 'writing/f662bbe8/1/6dc2442f93ee8669', 'writing', 'f662bbe8', 915271095, '{"$ok":"transaction in a step in deployment 1"}');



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




