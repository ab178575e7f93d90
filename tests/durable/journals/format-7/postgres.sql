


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



INSERT INTO effactor.effactor_actors VALUES ('tally/cleo', 2, 'null', 'tally', 'cleo', NULL, '', 915547442.926956, NULL, 13002);
INSERT INTO effactor.effactor_actors VALUES ('account/ada', 2, '5', 'account', 'ada', NULL, '', 915547444.16984, NULL, 13017);
INSERT INTO effactor.effactor_actors VALUES ('alarm/ada', 2, 'null', 'alarm', 'ada', NULL, '', 915547444.282062, NULL, 13017);
INSERT INTO effactor.effactor_actors VALUES ('tally/ada', 2, 'null', 'tally', 'ada', NULL, '', 915547444.350163, NULL, 13017);



INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'program noted', '["program", "noted", "", "", "", "1"]', '', 915547444.9525259, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", "", "1"]', '', 915547444.9522116, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'topic notes', '["topic", "effactor", "", "", "f456958c7af34ebb864ab699ecd49529", "1"]', '', 915547444.9524057, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/reader', '["actor", "/reader", "", "", "", "1"]', '', 915547444.9523299, 2, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer 0f8f90ca0a1e46bea8bc77873e532f4c', '["virtual", "alarm", "releases.released_features:Alarm", "once", "", "1"]', '', 915547445.1012843, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('tally/ada', '/virtual/tally/bob', '["virtual", "tally", "releases.released_features:Tally", "", "", "1"]', '', 915547445.1076517, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('tally/ada', 'timer e97dfffef8714f6995d0d6541110c746', '["virtual", "tally", "releases.released_features:Tally", "once", "", "1"]', '', 915547445.1397855, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer from a tick', '["virtual", "alarm", "releases.released_features:Alarm", "periodic", "", "1"]', '', 915547445.15625, 1, 0);



INSERT INTO effactor.effactor_checkpoints VALUES ('writing', 'f8cdb52a73399256', '19448083733add57', '', 'draft', '1', 915547442.478731, 0, '{"$ok":"checkpoint in deployment 1"}');
INSERT INTO effactor.effactor_checkpoints VALUES ('writing', '5488f7fb261d2cf1', '861c0f9ab0eb9eb5', '', 'help', '1', 915547442.512853, 0, '{"$ok":"subtask in deployment 1"}');



INSERT INTO effactor.effactor_children VALUES ('independent', 'parent', 'parent/eacedd2c/0', false);
INSERT INTO effactor.effactor_children VALUES ('parent/eacedd2c/1', 'parent', 'parent/eacedd2c/1', false);
INSERT INTO effactor.effactor_children VALUES ('failed child', 'parent', 'parent/eacedd2c/3', false);
INSERT INTO effactor.effactor_children VALUES ('child', 'parent', 'parent/eacedd2c/5', true);
INSERT INTO effactor.effactor_children VALUES ('child of a cleanup', 'cleaning', 'cleaning/ddf3c57d/1', true);



INSERT INTO effactor.effactor_events VALUES ('parent', 0, 915547442.115522, 'start', 'parent', 'parent()', '["eacedd2c-cc911eba95b60c2fbd9a2d05c2c38ea8",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}', true, '[["0","step","start the run waiting() as ''independent''",null,""],["","repeatable","",915547442.115522,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 1, 915547442.166495, 'step', '0', 'start the run waiting() as ''independent''', '{"$ok":"independent"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}', true, '[["1","step","start the child run noted(''child'')",null,""],["","repeatable","",915547442.166495,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 0, 915547442.16519, 'start', 'yearly', 'yearly()', '["504a3d8e-aa4e492076a4375d4e4164484b1bd507",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.52434e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c","due":930790800},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15243357.83481 s",930790800.0,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 2, 915547442.214617, 'step', '1', 'start the child run noted(''child'')', '{"$ok":"parent/eacedd2c/1"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/eacedd2c/1","text":"child run ''parent/eacedd2c/1''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''parent/eacedd2c/1''",null,"parent/eacedd2c/1"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 0, 915547442.209608, 'start', 'cleaning', 'cleaning()', '["ddf3c57d-305dec88c362325c9439f7dabb32f928",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}', true, '[["0","signal","signal ''never''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/eacedd2c/1', 0, 915547442.257686, 'start', 'noted', 'noted(''child'')', '["a13ec173-cf1f2f348898ae01c3624c8a78d10578",["child"],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}', true, '[["0","step","call effect(''child'')",null,""],["","repeatable","",915547442.257686,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 0, 915547442.24539, 'start', 'failing_cleanup', 'failing_cleanup()', '["52f9d88f-584d36e5e8bfcf4a01e015e16bfd493b",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}', true, '[["0","step","call raise_at_first(9)",null,""],["","repeatable","",915547442.24539,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/eacedd2c/1', 1, 915547442.261953, 'step', '0', 'call effect(''child'')', '{"$ok":"child in deployment 1"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent/eacedd2c/1', 2, 915547442.271452, 'end', 'succeeded', '', '{"$ok":"child in deployment 1"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('independent', 0, 915547442.243818, 'start', 'waiting', 'waiting()', '["57953df3-a5bb9b17b62ada6962b6b376fab0f90e",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 0, 915547442.280781, 'start', 'writing', 'writing()', '["307c11cd-91b52b1327f3e8bf66ad2ca8740828f6",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}', true, '[["0","step","call book(''transaction'')",null,""],["","repeatable","",915547442.280781,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 3, 915547442.321235, 'signal', '	exit	parent/eacedd2c/1', 'child run ''parent/eacedd2c/1''', '{"$ok":"child in deployment 1"}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}', true, '[["3","step","start the child run declining() as ''failed child''",null,""],["","repeatable","",915547442.321235,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 0, 915547442.326466, 'start', 'retrying', 'retrying()', '["7ccbd17d-cc19950a8d4a0afa1aa3bbc4213b7e2f",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["0","step","call attempt_number()",null,""],["","repeatable","",915547442.326466,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 1, 915547442.349332, 'step', '0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}', true, '[["1","step","call attempt_number()",null,""],["","repeatable","",915547442.326466,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 2, 915547442.357885, 'step', '1', 'call attempt_number()', '{"$ok":2}', 'succeeded', '{"begun":[{"position":"2","kind":"group","name":"race","text":"race","key":"1"},{"position":"3","kind":"group","name":"gather","text":"gather","key":"2"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.0.0"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.1.0"}],"cancelled_pauses":["2.0.0~0"]}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915548042.357885,""],["3.1.0","timer","timer 600.0 s",915548042.357885,""],["","repeatable","",915547442.357885,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 3, 915547442.364609, 'continued', '3.0.0', 'waits for a thread', '', 'postponed', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 4, 915547442.364765, 'continued', '3.1.0', 'waits for a thread', '', 'postponed', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",null,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915547442.357885,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 4, 915547442.396082, 'step', '3', 'start the child run declining() as ''failed child''', '{"$ok":"failed child"}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}', true, '[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 0, 915547442.584284, 'start', 'limited', 'limited()', '["3ac33f2b-b2c4b2d6e3ac2d77000da0f07361f2a6",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915547442.584284,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 0, 915547442.363903, 'start', 'impatient', 'impatient()', '["5407ffcf-573a7347320adcb595eafd25f3449f8e",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915547442.373903,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 6, 915547442.620742, 'step', '5', 'start the child run waiting() as ''child''', '{"$ok":"child"}', 'succeeded', '{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}', true, '[["","only children","",null,""],["6","signal","child run ''child''",null,"child"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 1, 915547442.38775, 'timeout', '0', 'timeout of 0.01 s', '', '[0,1,0.01]', '{"was_held":true,"continued_at":915547443.728373,"was_ignored":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 0, 915547442.501429, 'start', 'declining', 'declining()', '["491d5052-6105e98509ed63af26f535bcf68cf330",[],{},{},7]', '', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 1, 915547442.512513, 'end', 'failed', 'str: declined', '{"$failed":"declined"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent', 5, 915547442.572151, 'signal', '	exit	failed child', 'child run ''failed child''', '{"$failed":"declined"}', 'failed', '{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}', true, '[["5","step","start the child run waiting() as ''child''",null,""],["","repeatable","",915547442.572151,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 2, 915547442.776241, 'step', '1', 'start the child run waiting() as ''child of a cleanup''', '{"$ok":"child of a cleanup"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 0, 915547442.710699, 'start', 'patched', 'patched(is_first=False)', '["4bbe3b8020863fc9-5c13ad52cdd17ab639f11f81a69d92bf",[],{"is_first":false},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 1, 915547442.710699, 'signal', 'item', 'signal ''item''', '"no item"', '{"effactor-key":"1/first"}', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 2, 915547442.710699, 'signal', 'item', 'signal ''item''', '{"name":"tea"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 3, 915547442.710699, 'signal', 'never read', 'signal ''never read''', 'null', '{"effactor-key":"3/second"}', '{}', true, '[["0","step","call report()",null,""],["","repeatable","",915547442.710699,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 2, 915547442.824226, 'step', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}', true, '[["1","step","call raise_at_first(1)",null,""],["","repeatable","",915547442.824226,""]]');
INSERT INTO effactor.effactor_events VALUES ('child', 0, 915547442.645376, 'start', 'waiting', 'waiting()', '["69f1242a-77cff6ef3adbdc1f0623b046f0558224",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 1, 915547442.269047, 'step', '0', 'call raise_at_first(9)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915547442.791709}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 3, 915547442.826622, 'step', '1', 'call raise_at_first(1)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"was_held":true}', false, '[["","repeatable","",0.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 4, 915547442.740872, 'step', '0', 'call report()', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}', true, '[["2","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 1, 915547442.442812, 'step', '0', 'call book(''transaction'')', '{"$ok":"transaction in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}', true, '[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""],["","repeatable","",915547442.442812,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 5, 915547442.443385, 'continued', '3.0.0', 'has a thread', '', '', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915548042.443385,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915547442.357885,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 0, 915547442.52304, 'start', 'other_steps', 'other_steps()', '["4738402c-44c356baa7aff54ca65ecab3e05fc074",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}', true, '[["0","step","look up /spare",null,""],["","repeatable","",915547442.52304,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 1, 915547442.529243, 'step', '0', 'look up /spare', '{"$ok":{"$ActorRef":"/spare"}}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}', true, '[["1","step","tell /spare ''told''",null,""],["","repeatable","",915547442.529243,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 2, 915547442.53563, 'step', '1', 'tell /spare ''told''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}', true, '[["2","step","publish ''open'' to news",null,""],["","repeatable","",915547442.53563,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 3, 915547442.541328, 'step', '2', 'publish ''open'' to news', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}', true, '[["3","step","subscribers of news",null,""],["","repeatable","",915547442.541328,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 4, 915547442.54702, 'step', '3', 'subscribers of news', '{"$ok":{"$tuple":[]}}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}', true, '[["4","step","stop /spare",null,""],["","repeatable","",915547442.54702,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 6, 915547442.459881, 'step', '3.0.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 7, 915547442.46057, 'continued', '3.1.0', 'has a thread', '', '', '{}', true, '[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915548042.46057,""],["","repeatable","",915547442.357885,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 8, 915547442.476837, 'step', '3.1.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()","key":"3"}]}', true, '[["4","step","call rare_values()",null,""],["","repeatable","",915547442.476837,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 0, 915547442.540061, 'start', 'resumed', 'resumed()', '["f82f1616-506a482f2db08693e940ad1d3ac8e49c",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915547442.540061,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 5, 915547442.555964, 'step', '4', 'stop /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}', true, '[["5","step","join /spare",null,""],["","repeatable","",915547442.555964,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 6, 915547442.574505, 'step', '5', 'join /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}', true, '[["6","step","Perform(effect=Quote(item=''tea''))",null,""],["","repeatable","",915547442.574505,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 7, 915547442.581037, 'step', '6', 'Perform(effect=Quote(item=''tea''))', '{"$ok":"Quote(item=''tea'')"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 8, 915547442.584029, 'end', 'succeeded', '', '{"$ok":"Quote(item=''tea'')"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('limited', 1, 915547442.628509, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["limited/3ac33f2b/0p",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"53ebcc7b85bde00b","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915547442.628509,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 0, 915547442.890167, 'start', 'limited', 'limited()', '["ee3cd29f-adc6e5f1230e79eca8aeb68c5e0e2fd9",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915547442.890167,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 2, 915547442.661225, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""],["","repeatable","",915547442.661225,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 3, 915547442.66864, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915547442.66864,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 1, 915547442.747029, 'cancel', '', 'cancel', '', '', '{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}', true, '[["1","step","start the child run waiting() as ''child of a cleanup''",null,""],["","repeatable","",915547442.747029,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 1, 915547442.905494, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["in line/ee3cd29f/0p",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"169c2fe21e7335a9","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915547442.905494,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 4, 915547442.93389, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["in line/ee3cd29f/3p",null]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/ee3cd29f/3p","text":"permit of Limit ''single''"}]}', true, '[["4","signal","permit of Limit ''single''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 1, 915547442.550509, 'set aside', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}', 'resumed', '{"was_held":true,"continued_at":915547442.814211,"renews_key":true}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915547442.540061,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 2, 915547442.915016, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""],["","repeatable","",915547442.915016,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 3, 915547442.920865, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915547442.920865,""]]');
INSERT INTO effactor.effactor_events VALUES ('child of a cleanup', 0, 915547442.807186, 'start', 'waiting', 'waiting()', '["cc82a142-24e1b71a143add054be1a95189c193c8",[],{},{},7,"cleanup"]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('tallying', 0, 915547442.593738, 'start', 'tallying', 'tallying(Tally.note(text=''a method as an argument'', times=1))', '["694452aa-93b816e9d43d2411e4172132d4decfbc",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1}}],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}', true, '[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""],["","repeatable","",915547442.593738,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 0, 915547442.971786, 'start', 'edited', 'edited()', '["cbfc02f8-82a888b6075a8fdc2ee56dfe172ca625",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}', true, '[["0","step","call effect(''right'')",null,""],["","repeatable","",915547442.971786,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 1, 915547442.978817, 'step', '0', 'call effect(''right'')', '{"$ok":"right in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('filling', 0, 915547443.042244, 'start', 'filling', 'filling()', '["fc63d4d6-5294b75ed59caca7891bad9eb85b1d11",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call fill","digest":"611eb5348b3198ba","text":"call fill([])","arguments":{"items":"[]"}}]}', true, '[["0","step","call fill([])",null,""],["","repeatable","",915547443.042244,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 4, 915547442.687724, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["limited/3ac33f2b/3p",0.0]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["4","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 9, 915547442.49609, 'step', '4', 'call rare_values()', '{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}', 'succeeded', '{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["5","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('tallying', 1, 915547442.688829, 'step', '0', 'ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)', '{"$ok":"a method as a step in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('filling', 1, 915547443.05572, 'step', '0', 'call fill([])', '{"$ok":1}', 'succeeded', '{"was_held":true,"has_changed_arguments":true}', false, '[["","repeatable","",0.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 2, 915547443.754848, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 1, 915547443.75519, 'timer', '0.0.0', 'new cron expression', '', 'cron changed', '{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.5247e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"},"due":930794400}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 2, 915547443.760806, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15246956.24481 s",930794400.0,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 0, 915547444.239738, 'start', 'in_rounds', 'in_rounds()', '["bf4005b355b5a3d5-ddeeec9d724de20d1c4ae8d61ae3832b",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}', true, '[["0","signal","signal ''job''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 1, 915547444.316941, 'signal', 'job', 'signal ''job''', '"wait"', '{"effactor-start":"","effactor-seed":"bf4005b355b5a3d5-ddeeec9d724de20d1c4ae8d61ae3832b/1"}', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('not begun', 0, 915547444.437777, 'start', 'waiting', 'waiting()', '["0c5bd5b1-3f1e436dc5f0a64cfb7514cd74539c97",[],{},{},7]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 0, 915547444.441449, 'start', 'waiting', 'waiting()', '["e47f34b1-e560430bfd25efbe7380c5084af4b973",[],{},{},7]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 1, 915547444.470395, 'end', 'cancelled', 'it was terminated, without its cleanup', '{"$interrupted":null}', '', '{}', true, '[]');



INSERT INTO effactor.effactor_format VALUES (6, '525f01e8-fd35-48f5-901a-0f56da6dee4b');



INSERT INTO effactor.effactor_inbox VALUES ('edited', 1, 915547444.117999, 'signal', 'wake up', 'null');



INSERT INTO effactor.effactor_limits VALUES ('rate', 5, 3600, 0, 0, 2, 915551042.9095, 915551042.9095);
INSERT INTO effactor.effactor_limits VALUES ('single', 1, 0, 1, 1, 0, 0, NULL);



INSERT INTO effactor.effactor_marks VALUES ('resumed', 4, '0', 2, 915547442.814648, 'repeated', 'ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '', 2, 915547443.716098, 'takeover', 'by f67097644085');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '1', 2, 915547443.741971, 'repeated', 'ask a new Author Task(input=''checkpoint'', id=None)');



INSERT INTO effactor.effactor_migrations VALUES (2, 5);



INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 3, 'd24699c0839c4f699c026809a3a6ab7e', 915547443.9272501, '["actor", "/reader", "", "", ""]', '["/reader","for a topic",{"id":"d24699c0839c4f699c026809a3a6ab7e","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null,"effactor-seed-fdf7344d5f4db5271854f1755a7d54d5"]', 0, '', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'program noted', 2, 5, 'from the outbox', 915547443.9272501, '["program", "noted", "", "", ""]', '["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"91e2c43c-afffd6b0d9179f781c4ffcabf720a89a\",[\"for a run\"],{},{}]"],true]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', 2, 1, '8db90c5fc69540b78a8ac396aefdd51c', 915547443.9272501, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"8db90c5fc69540b78a8ac396aefdd51c","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-906e2b4e6d0e2b59ac8cc043639857cc"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'topic notes', 2, 4, 'b7370ba7666f4560a81d2f4da591560a', 915547443.9272501, '["topic", "effactor", "", "", ""]', '["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 2, '93ada564200a42e19f8f263185ea8880', 915547443.9272501, '["actor", "/reader", "", "", ""]', '["/reader","for a spawned actor",{"id":"93ada564200a42e19f8f263185ea8880","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-e8718113e6757451c5aff1971badacdd"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/ill', 2, 0, 'f9b8c3a3b8174c61a4e1f822cd7c07f1', 915547443.9272501, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '["/virtual/releases.released_features.Reader/ill","poison",{"id":"f9b8c3a3b8174c61a4e1f822cd7c07f1","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-3bb9e777f2de1208bb4a1be3c975f7bc"]', 1, '1 attempts have failed, the last with ValueError: poison in deployment 2', 'set_aside');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer 0f8f90ca0a1e46bea8bc77873e532f4c', 2, 0, 'timer-0a805460--0f8f90ca0a1e46bea8bc77873e532f4c', 915547444.020128, '["virtual", "alarm", "releases.released_features:Alarm", "once", ""]', '["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"c92b805943ba4cd8ba006e0f9f5be8c1"},null,"effactor-seed-769356651555e38135c2750652aca663"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('tally/ada', '/virtual/tally/bob', 2, 0, 'f4a151e0af5e4f7d9939c78ce251f24a', 915547444.103429, '["virtual", "tally", "releases.released_features:Tally", "", ""]', '["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1}},{"id":"f4a151e0af5e4f7d9939c78ce251f24a","correlation_id":"a5f8e3101baa429ea30ee541b8169f53","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-b243208348f20bc4b066e3d26c7b85ec"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('tally/ada', 'timer e97dfffef8714f6995d0d6541110c746', 2, 0, 'timer-bab975e6--e97dfffef8714f6995d0d6541110c746', 915547444.092046, '["virtual", "tally", "releases.released_features:Tally", "once", ""]', '["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1}},{"headers":{},"correlation_id":"a5f8e3101baa429ea30ee541b8169f53"},null,"effactor-seed-3856c33fdedb8e32dbefe92ff9dba5fb"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer from a tick', 2, 0, 'timer-0a805460-6f09da10fb692450-868586560e884902abcab3952a827401', 915547444.130682, '["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]', '["/virtual/alarm/ada","from a tick",{"headers":{}},0.1,"effactor-seed-ca25699347c133b8134058ab9146bcb2"]', 0, 'ConnectionError', 'waiting');



INSERT INTO effactor.effactor_owners VALUES ('classes', 'lives+releases');
INSERT INTO effactor.effactor_owners VALUES ('class tally', 'releases');
INSERT INTO effactor.effactor_owners VALUES ('class account', 'releases');
INSERT INTO effactor.effactor_owners VALUES ('class alarm', 'releases');



INSERT INTO effactor.effactor_progress VALUES ('patched', 1, 13, 0, 1, '	0	', '{"done":1}');
INSERT INTO effactor.effactor_progress VALUES ('patched', 2, 43, 0, 2, '78422102e5aed5b6	1	', '"of a step"');



INSERT INTO effactor.effactor_replicas VALUES ('dead', 0, '', NULL, 6);



INSERT INTO effactor.effactor_replies VALUES ('tally/cleo', 'tallying/694452aa/0', 915547442.664975, 'note d9d9b277bf497b5b', '{"$ok":"a method as a step in deployment 1"}');
INSERT INTO effactor.effactor_replies VALUES ('account/ada', 'first', 915547443.892559, 'Add 9f1ba57fa7b346ac', '{"$ok":5}');
INSERT INTO effactor.effactor_replies VALUES ('alarm/ada', 'c92b805943ba4cd8ba006e0f9f5be8c1', 915547444.013452, 'str 73a483bef194c1ba', '{"$ok":null}');
INSERT INTO effactor.effactor_replies VALUES ('tally/ada', 'a5f8e3101baa429ea30ee541b8169f53', 915547444.092117, 'note_later aaf949423d0b013b', '{"$ok":null}');



INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (1, 'requested', 915547444.513819, 'start', NULL, NULL, NULL, NULL, NULL, 'waiting', 'waiting()', '31ab85a061e50c1b', '["a6835bd2-584240cbe84abf1b3c9dceb9790b3d39",[],{},{}]', NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (2, 'requested', 915547444.536441, 'signal', 'go', '"requested"', '', '"once"', '8c6d3522c64f25c5-6009e2a0a01a430f874ca7fd93158333', NULL, NULL, NULL, NULL, NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (3, 'requested round', 915547444.58854, 'signal', 'job', 'null', '', NULL, '9ef08f1be04147c1-07f56ef3f40f0d3bc77060074d5d5c52', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', NULL);



INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (1, 'rate', 915551042.644442);
INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (2, 'rate', 915551042.9095);



INSERT INTO effactor.effactor_rounds VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', '', 1, 1, 915547444.239738, 'str: of a round', '', 0);



INSERT INTO effactor.effactor_runs VALUES ('parent/eacedd2c/1', 'noted', 'noted(''child'')', '9318d3dd92ed3757', 'succeeded', 915547442.19238, 915547442.271452, 0, '', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('failed child', 'declining', 'declining()', '1ff9c0206d123e9b', 'failed', 915547442.384822, 915547442.512513, 0, 'str: declined', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('other steps', 'other_steps', 'other_steps()', 'f6090a8f4bfc4d2f', 'succeeded', 915547442.52304, 915547442.584029, 0, '', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('independent', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915547442.155208, 915547442.155208, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('yearly', 'yearly', 'yearly()', '2c5e02f48c148259', 'running', 915547442.16519, 915547442.16519, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('retrying', 'retrying', 'retrying()', '947b747b65ef9db1', 'running', 915547442.326466, 915547442.326466, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('writing', 'writing', 'writing()', '7a65d40de57b4691', 'running', 915547442.280781, 915547442.280781, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('parent', 'parent', 'parent()', '6e1a161d0daa29e0', 'running', 915547442.115522, 915547442.115522, 0, '', '', '', NULL, 3, 0, '', 0, 0, 2, 2, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('cleaning', 'cleaning', 'cleaning()', '9298e2d73edcb3bc', 'running', 915547442.209608, 915547442.209608, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('edited', 'edited', 'edited()', '0cdf058e5b016fde', 'stuck', 915547442.971786, 915547443.682322, 0, 'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before', '{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"f67097644085","verbs":"","stop":""}', '', NULL, 5, NULL, 'f67097644085', 0, 0, 1, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('limited', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915547442.428495, 915547442.428495, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('child', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915547442.611027, 915547442.611027, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('child of a cleanup', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915547442.772724, 915547442.772724, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('patched', 'patched', 'patched(is_first=True)', '61305ed62462cfdc', 'running', 915547442.617433, 915547442.617433, 1, '', '', '', NULL, 3, 0, '', 0, 0, 4, 4, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('tallying', 'tallying', 'tallying(Tally.note(text=''a method as an argument'', times=1))', 'e969e74abcf413ac+9fe068807fe16c5e', 'running', 915547442.441676, 915547442.441676, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('impatient', 'impatient', 'impatient()', '9f3ba0cb430f9c56', 'running', 915547442.363903, 915547443.76648, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('in line', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915547442.890167, 915547442.890167, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('filling', 'filling', 'filling()', '2cb07eeaf846a7e0', 'stuck', 915547443.042244, 915547443.086043, 0, 'its step `fill` has changed its arguments, and a replay would not see that change; let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run', '', '{"event":1,"cause":"its step `fill` has changed its arguments, and a replay would not see that change","way_out":"let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run","body":"{\"$died\":{\"$effactor.interpreters:WorkflowRefused\":{\"!args\":[\"its step `fill` has changed its arguments, and a replay would not see that change\"],\".has_line\":false,\"!unnamed\":[[\"Exception\"],\"its step `fill` has changed its arguments, and a replay would not see that change\"]}}}","traceback":"effactor_interpreters.fibers.outcomes.WorkflowRefused: its step `fill` has changed its arguments, and a replay would not see that change","position":"","step":"","key":"","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}', NULL, 3, NULL, 'f67097644085', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('resumed', 'resumed', 'resumed()', '6717ce105ba7d817', 'stuck', 915547442.400622, 915547442.83422, 0, 'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run', '', '{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 361, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 361, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/f82f1616/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}', NULL, 7, NULL, 'f67097644085', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('terminated', 'waiting', 'waiting()', '31ab85a061e50c1b', 'cancelled', 915547444.441449, 915547444.470395, 0, 'it was terminated, without its cleanup', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('failing_cleanup', 'failing_cleanup', 'failing_cleanup()', 'ff17a31447b6c9d7', 'running', 915547442.24539, 915547442.761998, 0, '', '', '', NULL, 6, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', 'running', 915547444.239738, 915547444.239738, 1, '', '', '', NULL, 2, 0, '', 0, 0, 2, 2, 0, 1, 'if_read', 7);
INSERT INTO effactor.effactor_runs VALUES ('not begun', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915547444.437777, 915547444.437777, 0, '', '', '', NULL, 0, 915547444.437777, '', 0, 0, 0, 0, 0, 0, NULL, 7);



INSERT INTO effactor.effactor_service VALUES (0, 'releases');



INSERT INTO effactor.effactor_signal_keys VALUES ('patched', 'second', 'never read', 3, 915547442.681224);



INSERT INTO effactor.effactor_terminations VALUES ('dead', 'terminated', 0);



INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (2, 'limited/3ac33f2b/3p', 'single', 'limited', 915547442.676006, 0, NULL);
INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (4, 'in line/ee3cd29f/3p', 'single', 'in line', 915547442.922561, NULL, NULL);



INSERT INTO effactor.effactor_transactions VALUES ('525f01e8-fd35-48f5-901a-0f56da6dee4b', 'writing/307c11cd/0', 'writing', '307c11cd', 915547442, '{"$ok":"transaction in deployment 1"}');
INSERT INTO effactor.effactor_transactions VALUES ('525f01e8-fd35-48f5-901a-0f56da6dee4b', 'writing/307c11cd/1/49c7d8564ebf741b', 'writing', '307c11cd', 915547442, '{"$ok":"transaction in a step in deployment 1"}');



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




