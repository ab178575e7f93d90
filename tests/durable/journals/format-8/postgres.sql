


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



INSERT INTO effactor.effactor_actors VALUES ('tally/cleo', 2, 'null', 'tally', 'cleo', NULL, '', 915911359.995611, NULL, 26697);
INSERT INTO effactor.effactor_actors VALUES ('account/ada', 2, '5', 'account', 'ada', NULL, '', 915911361.0719, NULL, 26722);
INSERT INTO effactor.effactor_actors VALUES ('alarm/ada', 2, 'null', 'alarm', 'ada', NULL, '', 915911361.121511, NULL, 26722);
INSERT INTO effactor.effactor_actors VALUES ('tally/ada', 2, 'null', 'tally', 'ada', NULL, '', 915911361.149515, NULL, 26722);
INSERT INTO effactor.effactor_actors VALUES ('desk/one', 4, '[{"$ActorRef":"inbox:queueing/queueing/e9bd8b2dcc73606f934abaa4"}]', 'desk', 'one', NULL, '', 915911361.179451, NULL, 26722);



INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'program noted', '["program", "noted", "", "", "", "1"]', '', 915911361.8331375, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", "", "1"]', '', 915911361.83285, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', '/reader', '["actor", "/reader", "", "", "", "1"]', '', 915911361.832953, 2, 0);
INSERT INTO effactor.effactor_channels VALUES ('account/ada', 'topic notes', '["topic", "effactor", "", "", "1274fbaf78254364bd45c7120e78fb22", "1"]', '', 915911361.833039, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer 62b7c36da6474814a44c5f74655d568a', '["virtual", "alarm", "releases.released_features:Alarm", "once", "", "1"]', '', 915911361.9011858, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('tally/ada', '/virtual/tally/bob', '["virtual", "tally", "releases.released_features:Tally", "", "", "1"]', '', 915911361.9119563, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('tally/ada', 'timer bc7a48e79a084834ae69a460f940e5c9', '["virtual", "tally", "releases.released_features:Tally", "once", "", "1"]', '', 915911361.9293551, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('desk/one', 'inbox:queueing/queueing/e9bd8b2dcc73606f934abaa4', '["inbox", "queueing", "", "", "", "1"]', '', 915911361.9305346, 1, 0);
INSERT INTO effactor.effactor_channels VALUES ('alarm/ada', 'timer from a tick', '["virtual", "alarm", "releases.released_features:Alarm", "periodic", "", "1"]', '', 915911361.993869, 1, 0);



INSERT INTO effactor.effactor_checkpoints VALUES ('writing', '910357a4fa8dfe04', 'b8d9c57cbe0a9cba', '', 'draft', '1', 915911359.529627, 0, '{"$ok":"checkpoint in deployment 1"}');
INSERT INTO effactor.effactor_checkpoints VALUES ('writing', 'cb6bf26f946ff2d0', 'c5507ba6f9385979', '', 'help', '1', 915911359.5412, 0, '{"$ok":"subtask in deployment 1"}');



INSERT INTO effactor.effactor_children VALUES ('independent', 'parent', 'parent/97d3b8a4/0', false);
INSERT INTO effactor.effactor_children VALUES ('parent/97d3b8a4/1', 'parent', 'parent/97d3b8a4/1', false);
INSERT INTO effactor.effactor_children VALUES ('failed child', 'parent', 'parent/97d3b8a4/3', false);
INSERT INTO effactor.effactor_children VALUES ('child', 'parent', 'parent/97d3b8a4/5', true);
INSERT INTO effactor.effactor_children VALUES ('child of a cleanup', 'cleaning', 'cleaning/a063135f/1', true);



INSERT INTO effactor.effactor_events VALUES ('parent', 0, 915911359.213129, 'start', 'parent', 'parent()', '["97d3b8a4-2b3be979f5610bdc78919c94349a0f4d",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}', true, '[["0","step","start the run waiting() as ''independent''",null,""],["","repeatable","",915911359.213129,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 1, 915911359.245811, 'step', '0', 'start the run waiting() as ''independent''', '{"$ok":"independent"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}', true, '[["1","step","start the child run noted(''child'')",null,""],["","repeatable","",915911359.245811,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 0, 915911359.264968, 'start', 'yearly', 'yearly()', '["c7a7c5a4-6704325bf1036653033606a2eeee75bf",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.48794e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c","due":930790800},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 14879440.735032 s",930790800.0,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 2, 915911359.294226, 'step', '1', 'start the child run noted(''child'')', '{"$ok":"parent/97d3b8a4/1"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/97d3b8a4/1","text":"child run ''parent/97d3b8a4/1''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''parent/97d3b8a4/1''",null,"parent/97d3b8a4/1"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 0, 915911359.293033, 'start', 'cleaning', 'cleaning()', '["a063135f-3f909b11a0e6561dd0ad9e300a471fb1",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}', true, '[["0","signal","signal ''never''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/97d3b8a4/1', 0, 915911359.325113, 'start', 'noted', 'noted(''child'')', '["7b05d56f-f7c5bf4849fa54fde8fbf3c6cdaf8f2e",["child"],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}', true, '[["0","step","call effect(''child'')",null,""],["","repeatable","",915911359.325113,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 0, 915911359.319048, 'start', 'failing_cleanup', 'failing_cleanup()', '["352783bc-0f1abc24e0ce0682ce79d812e64397af",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}', true, '[["0","step","call raise_at_first(9)",null,""],["","repeatable","",915911359.319048,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent/97d3b8a4/1', 1, 915911359.337444, 'step', '0', 'call effect(''child'')', '{"$ok":"child in deployment 1"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('parent/97d3b8a4/1', 2, 915911359.340975, 'end', 'succeeded', '', '{"$ok":"child in deployment 1"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('writing', 0, 915911359.353303, 'start', 'writing', 'writing()', '["25861dac-60cbf8262c8cf7b464389332d4cd1482",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}', true, '[["0","step","call book(''transaction'')",null,""],["","repeatable","",915911359.353303,""]]');
INSERT INTO effactor.effactor_events VALUES ('independent', 0, 915911359.295994, 'start', 'waiting', 'waiting()', '["97e6b87a-fee4021a05ba44c6ebf8be18592a2bef",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 3, 915911359.38528, 'signal', '	exit	parent/97d3b8a4/1', 'child run ''parent/97d3b8a4/1''', '{"$ok":"child in deployment 1"}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}', true, '[["3","step","start the child run declining() as ''failed child''",null,""],["","repeatable","",915911359.38528,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 0, 915911359.377149, 'start', 'retrying', 'retrying()', '["3b4275e5-9282b36878edbdcc8809a4470b918e7b",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["0","step","call attempt_number()",null,""],["","repeatable","",915911359.377149,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 1, 915911359.414198, 'step', '0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}', true, '[["1","step","call attempt_number()",null,""],["","repeatable","",915911359.377149,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 2, 915911359.418243, 'step', '1', 'call attempt_number()', '{"$ok":2}', 'succeeded', '{"begun":[{"position":"2","kind":"group","name":"race","text":"race","key":"1"},{"position":"3","kind":"group","name":"gather","text":"gather","key":"2"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.0.0"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.1.0"}],"cancelled_pauses":["2.0.0~0"]}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915911959.418243,""],["3.1.0","timer","timer 600.0 s",915911959.418243,""],["","repeatable","",915911359.418243,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 0, 915911359.414828, 'start', 'impatient', 'impatient()', '["110ab6ee-23c04d2cc6fde5ba8d54212a79ddb777",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915911359.424828,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 3, 915911359.430371, 'continued', '3.0.0', 'waits for a thread', '', 'postponed', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 4, 915911359.430472, 'continued', '3.1.0', 'waits for a thread', '', 'postponed', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",null,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915911359.418243,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 4, 915911359.476273, 'step', '3', 'start the child run declining() as ''failed child''', '{"$ok":"failed child"}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}', true, '[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 0, 915911359.537558, 'start', 'declining', 'declining()', '["6824f16a-6f11b010700b7d1bfd1e7f4c5600b11a",[],{},{},7]', '', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('tallying', 0, 915911359.58935, 'start', 'tallying', 'tallying(Tally.note(text=''a method as an argument'', times=1))', '["b0d71b78-ca0c7eb86cabf235e1bef5c381261142",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1,"._effactor_spelling":{"$hidden":"text"}}}],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}', true, '[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""],["","repeatable","",915911359.58935,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 1, 915911359.694338, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["limited/816d5585/0p",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"e2afa1d8443a8f77","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915911359.694338,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 2, 915911359.719849, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""],["","repeatable","",915911359.719849,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 3, 915911359.721134, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915911359.721134,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 4, 915911359.742044, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["limited/816d5585/3p",0.0]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["4","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 4, 915911359.905604, 'step', '0', 'call report()', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}', true, '[["2","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('sorting', 0, 915911359.757111, 'start', 'sorting', 'sorting(is_first=False)', '["b58adc12851586a6-f4706e6695d7b2597048bc9c468a7a49",[],{"is_first":false},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 1, 915911359.446306, 'timeout', '0', 'timeout of 0.01 s', '', '[0,1,0.01]', '{"was_held":true,"continued_at":915911360.661529,"was_ignored":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 6, 915911359.514264, 'step', '3.0.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 7, 915911359.514458, 'continued', '3.1.0', 'has a thread', '', '', '{}', true, '[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915911959.514458,""],["","repeatable","",915911359.418243,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 8, 915911359.518048, 'step', '3.1.0', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()","key":"3"}]}', true, '[["4","step","call rare_values()",null,""],["","repeatable","",915911359.518048,""]]');
INSERT INTO effactor.effactor_events VALUES ('paging', 0, 915911359.565708, 'start', 'paging', 'paging()', '["4850036e-8d7b556fe1ff9d94c0dea94a8adaef87",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call values_of_format_8","digest":"0406a3da341ab5b8","text":"call values_of_format_8()"}]}', true, '[["0","step","call values_of_format_8()",null,""],["","repeatable","",915911359.565708,""]]');
INSERT INTO effactor.effactor_events VALUES ('paging', 1, 915911359.586374, 'step', '0', 'call values_of_format_8()', '{"$ok":[{"$generic releases.released_features/Page[typing/Union[int,NoneType]]":{"items":[1],"made":{"$datetime":"2027-01-01 00:00:00+01:00"}}},{"$unlisted releases.released_features/Decline":["OTHER",57]}]}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('writing', 1, 915911359.501826, 'step', '0', 'call book(''transaction'')', '{"$ok":"transaction in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}', true, '[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""],["","repeatable","",915911359.501826,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 9, 915911359.543496, 'step', '4', 'call rare_values()', '{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}', 'succeeded', '{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["5","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('retrying', 5, 915911359.502306, 'continued', '3.0.0', 'has a thread', '', '', '{}', true, '[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915911959.502306,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915911359.418243,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 0, 915911359.599213, 'start', 'other_steps', 'other_steps()', '["763b7c56-7f5d925cffcd02bf10bc7213bf0d1cc1",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}', true, '[["0","step","look up /spare",null,""],["","repeatable","",915911359.599213,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 1, 915911359.61966, 'step', '0', 'look up /spare', '{"$ok":{"$ActorRef":"/spare"}}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}', true, '[["1","step","tell /spare ''told''",null,""],["","repeatable","",915911359.61966,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 5, 915911359.677655, 'step', '4', 'stop /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}', true, '[["5","step","join /spare",null,""],["","repeatable","",915911359.677655,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 6, 915911359.685181, 'step', '5', 'join /spare', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}', true, '[["6","step","Perform(effect=Quote(item=''tea''))",null,""],["","repeatable","",915911359.685181,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 7, 915911359.689614, 'step', '6', 'Perform(effect=Quote(item=''tea''))', '{"$ok":"Quote(item=''tea'')"}', 'succeeded', '{"has_ended":true}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 8, 915911359.693902, 'end', 'succeeded', '', '{"$ok":"Quote(item=''tea'')"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('queueing', 1, 915911359.731941, 'step', '0', 'ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/e9bd8b2d87b983ca3b6905ad''), numbers=ActorRef.at(''inbox:queueing/queueing/e9bd8b2dcc73606f934abaa4''))', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal \tinbox e9bd8b2d87b983ca3b6905ad","text":"message in the inbox of str"}]}', true, '[["1","signal","a message in the inbox of str",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('queueing', 0, 915911359.529167, 'start', 'queueing', 'queueing()', '["053cb829-919b40487a7ee32ff3d6c05ed7d54606",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /virtual/desk/one enter","digest":"1ce70977a443ea9b","text":"ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/e9bd8b2d87b983ca3b6905ad''), numbers=ActorRef.at(''inbox:queueing/queueing/e9bd8b2dcc73606f934abaa4''))","arguments":{"message":"Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/e9bd8b2d87b983ca3b6905ad''), numbers=ActorRef.at(''inbox:queueing/queueing/e9bd8b2dcc73606f934abaa4''))"}}]}', true, '[["0","step","ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/e9bd8b2d87b983ca3b6905ad''), numbers=ActorRef.at(''inbox:queueing/queueing/e9bd8b2dcc73606f934abaa4''))",null,""],["","repeatable","",915911359.529167,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 2, 915911360.176212, 'step', '1', 'return a permit of Limit ''rate''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}', true, '[["2","step","call attempt_number()",null,""],["","repeatable","",915911360.176212,""]]');
INSERT INTO effactor.effactor_events VALUES ('limited', 0, 915911359.643105, 'start', 'limited', 'limited()', '["816d5585-d8809f03addfff7858044af26eacfbe1",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915911359.643105,""]]');
INSERT INTO effactor.effactor_events VALUES ('patched', 0, 915911359.860265, 'start', 'patched', 'patched(is_first=False)', '["cb471e53edc86017-a357a89ed3548ce9b86876015bdcdde8",[],{"is_first":false},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 1, 915911359.860265, 'signal', 'item', 'signal ''item''', '"no item"', '{"effactor-key":"1/first"}', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 2, 915911359.860265, 'signal', 'item', 'signal ''item''', '{"name":"tea"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('patched', 3, 915911359.860265, 'signal', 'never read', 'signal ''never read''', 'null', '{"effactor-key":"3/second"}', '{}', true, '[["0","step","call report()",null,""],["","repeatable","",915911359.860265,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 3, 915911360.177497, 'step', '2', 'call attempt_number()', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}', true, '[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915911360.177497,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 1, 915911359.606087, 'set aside', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}', 'resumed', '{"was_held":true,"continued_at":915911359.981497,"renews_key":true}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915911359.573242,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 2, 915911359.998385, 'step', '0', 'ask /moody Charge(cents=1, currency=''EUR'')', '{"$ok":1}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}', true, '[["1","step","call raise_at_first(1)",null,""],["","repeatable","",915911359.998385,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 0, 915911360.132325, 'start', 'limited', 'limited()', '["ff5ccaaa-21d3ad00b5e37a12ac1384f3be17d57f",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}', true, '[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915911360.132325,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 1, 915911360.173004, 'step', '0', 'take a permit of Limit ''rate''', '{"$ok":["in line/ff5ccaaa/0p",0.0]}', 'succeeded', '{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"dee578dde8ce4ec2","text":"return a permit of Limit ''rate''"}]}', true, '[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915911360.173004,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 0, 915911360.225008, 'start', 'edited', 'edited()', '["a58e5cb3-6020392e9b1a1491cdb9594ed8a63fc2",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}', true, '[["0","step","call effect(''right'')",null,""],["","repeatable","",915911360.225008,""]]');
INSERT INTO effactor.effactor_events VALUES ('edited', 1, 915911360.23521, 'step', '0', 'call effect(''right'')', '{"$ok":"right in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('filling', 0, 915911360.249157, 'start', 'filling', 'filling()', '["90c813e7-6d83e9e5283b4511d53bdbac37f40b6c",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"call fill","digest":"611eb5348b3198ba","text":"call fill([])","arguments":{"items":"[]"}}]}', true, '[["0","step","call fill([])",null,""],["","repeatable","",915911360.249157,""]]');
INSERT INTO effactor.effactor_events VALUES ('filling', 1, 915911360.258618, 'step', '0', 'call fill([])', '{"$ok":1}', 'succeeded', '{"was_held":true,"has_changed_arguments":true}', false, '[["","repeatable","",0.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('child', 0, 915911359.701034, 'start', 'waiting', 'waiting()', '["33f2495a-76ddeed998764c126278b9ca016f8e94",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 3, 915911359.999986, 'step', '1', 'call raise_at_first(1)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"was_held":true}', false, '[["","repeatable","",0.0,""]]');
INSERT INTO effactor.effactor_events VALUES ('in line', 4, 915911360.189169, 'step', '3', 'take a permit of Limit ''single''', '{"$ok":["in line/ff5ccaaa/3p",null]}', 'succeeded', '{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/ff5ccaaa/3p","text":"permit of Limit ''single''"}]}', true, '[["4","signal","permit of Limit ''single''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('failed child', 1, 915911359.542218, 'end', 'failed', 'str: declined', '{"$failed":"declined"}', '', '{}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('resumed', 0, 915911359.573242, 'start', 'resumed', 'resumed()', '["abc0b1d3-fead463db35cf992fe74a3ad787fedc8",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}', true, '[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915911359.573242,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 5, 915911359.637429, 'signal', '	exit	failed child', 'child run ''failed child''', '{"$failed":"declined"}', 'failed', '{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}', true, '[["5","step","start the child run waiting() as ''child''",null,""],["","repeatable","",915911359.637429,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 2, 915911359.625912, 'step', '1', 'tell /spare ''told''', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}', true, '[["2","step","publish ''open'' to news",null,""],["","repeatable","",915911359.625912,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 3, 915911359.664339, 'step', '2', 'publish ''open'' to news', '{"$ok":null}', 'succeeded', '{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}', true, '[["3","step","subscribers of news",null,""],["","repeatable","",915911359.664339,""]]');
INSERT INTO effactor.effactor_events VALUES ('other steps', 4, 915911359.671697, 'step', '3', 'subscribers of news', '{"$ok":{"$tuple":[]}}', 'succeeded', '{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}', true, '[["4","step","stop /spare",null,""],["","repeatable","",915911359.671697,""]]');
INSERT INTO effactor.effactor_events VALUES ('failing_cleanup', 1, 915911359.343495, 'step', '0', 'call raise_at_first(9)', '{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}', 'failed', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915911359.962178}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 1, 915911359.897289, 'cancel', '', 'cancel', '', '', '{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}', true, '[["1","step","start the child run waiting() as ''child of a cleanup''",null,""],["","repeatable","",915911359.897289,""]]');
INSERT INTO effactor.effactor_events VALUES ('child of a cleanup', 0, 915911359.931693, 'start', 'waiting', 'waiting()', '["a8f9044d-1400a115a0d5073da1709e2ac0ce03c8",[],{},{},7,"cleanup"]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('parent', 6, 915911359.677253, 'step', '5', 'start the child run waiting() as ''child''', '{"$ok":"child"}', 'succeeded', '{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}', true, '[["","only children","",null,""],["6","signal","child run ''child''",null,"child"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('tallying', 1, 915911359.749541, 'step', '0', 'ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)', '{"$ok":"a method as a step in deployment 1"}', 'succeeded', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('queueing', 2, 915911359.773172, 'signal', '	inbox e9bd8b2d87b983ca3b6905ad', 'message for an inbox', '"welcome"', '{"effactor-message":"5b99ba8686a3a0bdb459ac50"}', '{"begun":[{"position":"2","kind":"signal","name":"signal \tinbox e9bd8b2dcc73606f934abaa4","text":"message in the inbox of int"}],"received":{"1":2}}', true, '[["2","signal","a message in the inbox of int",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('cleaning', 2, 915911359.914458, 'step', '1', 'start the child run waiting() as ''child of a cleanup''', '{"$ok":"child of a cleanup"}', 'succeeded', '{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}', true, '[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('impatient', 2, 915911360.673465, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 1, 915911360.673801, 'timer', '0.0.0', 'new cron expression', '', 'cron changed', '{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.4883e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"},"due":930794400}]}', true, '[]');
INSERT INTO effactor.effactor_events VALUES ('yearly', 2, 915911360.674149, 'signal', 'wake up', 'signal ''wake up''', 'null', '', '{}', true, '[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 14883039.326199 s",930794400.0,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 0, 915911360.994996, 'start', 'in_rounds', 'in_rounds()', '["8cceef875c4b7cc6-084bf35de998c8cee4685d9d4ef77742",[],{},{},7]', '', '{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}', true, '[["0","signal","signal ''job''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('rounds', 1, 915911361.018865, 'signal', 'job', 'signal ''job''', '"wait"', '{"effactor-start":"02c7652d4d73760a","effactor-seed":"8cceef875c4b7cc6-084bf35de998c8cee4685d9d4ef77742/1"}', '{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}', true, '[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO effactor.effactor_events VALUES ('not begun', 0, 915911361.071752, 'start', 'waiting', 'waiting()', '["b2c88c05-d8a6dd73eec29f5dbd35c443b97c28a9",[],{},{},7]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 0, 915911361.073461, 'start', 'waiting', 'waiting()', '["c5c8d9cf-179a62cfcbabffa0bfb5682a6307e072",[],{},{},7]', '', '{}', false, '[]');
INSERT INTO effactor.effactor_events VALUES ('terminated', 1, 915911361.082533, 'end', 'cancelled', 'it was terminated, without its cleanup', '{"$interrupted":null}', '', '{}', true, '[]');



INSERT INTO effactor.effactor_format VALUES (6, 'bfff6bb3-b5bd-44d6-a29d-a0db2a7b7b65');



INSERT INTO effactor.effactor_inbox VALUES ('edited', 1, 915911360.937546, 'signal', 'wake up', 'null');



INSERT INTO effactor.effactor_limits VALUES ('rate', 5, 3600, 0, 0, 2, 915914960.174732, 915914960.174732);
INSERT INTO effactor.effactor_limits VALUES ('single', 1, 0, 1, 1, 0, 0, NULL);



INSERT INTO effactor.effactor_marks VALUES ('resumed', 4, '0', 2, 915911359.981838, 'repeated', 'ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '', 2, 915911360.636035, 'takeover', 'by a202c2c19a9c');
INSERT INTO effactor.effactor_marks VALUES ('writing', 3, '1', 2, 915911360.654591, 'repeated', 'ask a new Author Task(input=''checkpoint'', id=None)');



INSERT INTO effactor.effactor_migrations VALUES (2, 5);



INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 3, 'd69fabf1f2ae4374a4309a8de5a8ce5b', 915911360.8221886, '["actor", "/reader", "", "", ""]', '["/reader","for a topic",{"id":"d69fabf1f2ae4374a4309a8de5a8ce5b","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null,"effactor-seed-41703d7d8b219cf4b36223f35d1e2383"]', 0, '', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/one', 2, 1, '4378075abc2149ce8828d5ca51df535a', 915911360.8221886, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"4378075abc2149ce8828d5ca51df535a","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-7cb05fc27e8317a77ce34b1260fcffba"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'program noted', 2, 5, 'from the outbox', 915911360.8221886, '["program", "noted", "", "", ""]', '["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"b82e716b-7b902fc0dd45c428b1c9cc06ae864d85\",[\"for a run\"],{},{}]"],true]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/virtual/releases.released_features.Reader/ill', 2, 0, 'a1c1cfc8541f4046a956d6ca1fc8815a', 915911360.8221886, '["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]', '["/virtual/releases.released_features.Reader/ill","poison",{"id":"a1c1cfc8541f4046a956d6ca1fc8815a","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-4752825e5c13cc63156fd06f60273bf1"]', 1, '1 attempts have failed, the last with ValueError: poison in deployment 2', 'set_aside');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', 'topic notes', 2, 4, '98b3396c0b46493f9eeed64e04db9128', 915911360.8221886, '["topic", "effactor", "", "", ""]', '["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('account/ada', '/reader', 2, 2, '7740331df7684d28b1d2edaeaebdee91', 915911360.8221886, '["actor", "/reader", "", "", ""]', '["/reader","for a spawned actor",{"id":"7740331df7684d28b1d2edaeaebdee91","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-c942c97b00b57a3b3fa7ec6855f69593"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer 62b7c36da6474814a44c5f74655d568a', 2, 0, 'timer-0a805460--62b7c36da6474814a44c5f74655d568a', 915911360.8703961, '["virtual", "alarm", "releases.released_features:Alarm", "once", ""]', '["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"88c825081c18467c94c020eac9db2fe5"},null,"effactor-seed-22b5844808da9cbaccdd11c6b1b2b214"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('tally/ada', '/virtual/tally/bob', 2, 0, 'b8acb872a7be499fae232529b16dccd0', 915911360.910918, '["virtual", "tally", "releases.released_features:Tally", "", ""]', '["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1,"._effactor_spelling":{"$hidden":"text"}}},{"id":"b8acb872a7be499fae232529b16dccd0","correlation_id":"09165dcaf0704d008c123a9235e735bf","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-b30fdbc66999a00f2ff605a019bb0e96"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('tally/ada', 'timer bc7a48e79a084834ae69a460f940e5c9', 2, 0, 'timer-bab975e6--bc7a48e79a084834ae69a460f940e5c9', 915911360.8981082, '["virtual", "tally", "releases.released_features:Tally", "once", ""]', '["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1,"._effactor_spelling":{"$hidden":"text"}}},{"headers":{},"correlation_id":"09165dcaf0704d008c123a9235e735bf"},null,"effactor-seed-2c5bdc010c22afecf0b781b24fdfffa2"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('desk/one', 'inbox:queueing/queueing/e9bd8b2dcc73606f934abaa4', 4, 0, '523beeeb7ad5443d8e444dea086f1588', 915911360.9296327, '["inbox", "queueing", "", "", ""]', '["inbox:queueing/queueing/e9bd8b2dcc73606f934abaa4",1,{"id":"523beeeb7ad5443d8e444dea086f1588","correlation_id":"b405c5b4eb8b40ca85a8b2f2ea5fa854","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-136d4eb209b1a5c66eee77454fd8f2ff"]', 0, 'ConnectionError', 'waiting');
INSERT INTO effactor.effactor_outbox VALUES ('alarm/ada', 'timer from a tick', 2, 0, 'timer-0a805460-6f09da10fb692450-80c20594688145dbbdebbb78b1e653d5', 915911360.9710188, '["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]', '["/virtual/alarm/ada","from a tick",{"headers":{}},0.1,"effactor-seed-0940bbfbd25b68846e402660135675d1"]', 0, 'ConnectionError', 'waiting');



INSERT INTO effactor.effactor_owners VALUES ('classes', 'lives+releases');
INSERT INTO effactor.effactor_owners VALUES ('class desk', 'releases');
INSERT INTO effactor.effactor_owners VALUES ('class tally', 'releases');
INSERT INTO effactor.effactor_owners VALUES ('class account', 'releases');
INSERT INTO effactor.effactor_owners VALUES ('class alarm', 'releases');



INSERT INTO effactor.effactor_progress VALUES ('patched', 1, 13, 0, 1, '	0	', '{"done":1}');
INSERT INTO effactor.effactor_progress VALUES ('patched', 2, 43, 0, 2, 'db3101d20f643500	1	', '"of a step"');



INSERT INTO effactor.effactor_replicas VALUES ('dead', 0, '', NULL, 6);



INSERT INTO effactor.effactor_replies VALUES ('desk/one', 'queueing/053cb829/0', 915911359.686565, 'enter 05b0f83b5d5a285a', '{"$ok":null}');
INSERT INTO effactor.effactor_replies VALUES ('tally/cleo', 'tallying/b0d71b78/0', 915911359.730196, 'note d9d9b277bf497b5b', '{"$ok":"a method as a step in deployment 1"}');
INSERT INTO effactor.effactor_replies VALUES ('account/ada', 'first', 915911360.81844, 'Add 9f1ba57fa7b346ac', '{"$ok":5}');
INSERT INTO effactor.effactor_replies VALUES ('alarm/ada', '88c825081c18467c94c020eac9db2fe5', 915911360.870164, 'str 73a483bef194c1ba', '{"$ok":null}');
INSERT INTO effactor.effactor_replies VALUES ('tally/ada', '09165dcaf0704d008c123a9235e735bf', 915911360.897939, 'note_later aaf949423d0b013b', '{"$ok":null}');
INSERT INTO effactor.effactor_replies VALUES ('desk/one', 'b405c5b4eb8b40ca85a8b2f2ea5fa854', 915911360.925412, 'call 5ed582dd3df6f8ad', '{"$ok":null}');



INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (1, 'requested', 915911361.114342, 'start', NULL, NULL, NULL, NULL, NULL, 'waiting', 'waiting()', '31ab85a061e50c1b', '["6e653a3b-b5427635c6d72a0b9df3e6110742eac9",[],{},{}]', NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (2, 'requested', 915911361.132567, 'signal', 'go', '"requested"', '', '"once"', '803cf0aeaab06fb6-34a5f825bfc98574090149a572e57258', NULL, NULL, NULL, NULL, NULL);
INSERT INTO effactor.effactor_requests OVERRIDING SYSTEM VALUE VALUES (3, 'requested round', 915911361.145559, 'signal', 'job', 'null', '', NULL, '9be5b8cef711d433-dc5ae13aad8f6da6f1729543aef3b10d', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', NULL);



INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (1, 'rate', 915914959.704923);
INSERT INTO effactor.effactor_rests OVERRIDING SYSTEM VALUE VALUES (2, 'rate', 915914960.174732);



INSERT INTO effactor.effactor_rounds VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', '["",[],{},{}]', '', 1, 1, 915911360.994996, 'str: of a round', '', 0);



INSERT INTO effactor.effactor_runs VALUES ('parent/97d3b8a4/1', 'noted', 'noted(''child'')', '9318d3dd92ed3757', 'succeeded', 915911359.289356, 915911359.340975, 0, '', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('failed child', 'declining', 'declining()', '1ff9c0206d123e9b', 'failed', 915911359.437329, 915911359.542218, 0, 'str: declined', '', '', NULL, 2, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('other steps', 'other_steps', 'other_steps()', 'f6090a8f4bfc4d2f', 'succeeded', 915911359.599213, 915911359.693902, 0, '', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('filling', 'filling', 'filling()', '2cb07eeaf846a7e0', 'stuck', 915911360.249157, 915911360.270683, 0, 'its step `fill` has changed its arguments, and a replay would not see that change; let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run', '', '{"event":1,"cause":"its step `fill` has changed its arguments, and a replay would not see that change","way_out":"let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run","body":"{\"$died\":{\"$effactor.interpreters:WorkflowRefused\":{\"!args\":[\"its step `fill` has changed its arguments, and a replay would not see that change\"],\".has_line\":false,\"!unnamed\":[[\"Exception\"],\"its step `fill` has changed its arguments, and a replay would not see that change\"]}}}","traceback":"effactor_interpreters.fibers.outcomes.WorkflowRefused: its step `fill` has changed its arguments, and a replay would not see that change","position":"","step":"","key":"","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}', NULL, 3, NULL, 'a202c2c19a9c', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('impatient', 'impatient', 'impatient()', '9f3ba0cb430f9c56', 'running', 915911359.414828, 915911360.677238, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('yearly', 'yearly', 'yearly()', '2c5e02f48c148259', 'running', 915911359.264968, 915911359.264968, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('parent', 'parent', 'parent()', '6e1a161d0daa29e0', 'running', 915911359.213129, 915911359.213129, 0, '', '', '', NULL, 3, 0, '', 0, 0, 2, 2, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('resumed', 'resumed', 'resumed()', '6717ce105ba7d817', 'stuck', 915911359.481708, 915911360.030606, 0, 'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run', '', '{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 410, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 410, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/abc0b1d3/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}', NULL, 7, NULL, 'a202c2c19a9c', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('child', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915911359.66546, 915911359.66546, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('child of a cleanup', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915911359.911665, 915911359.911665, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('patched', 'patched', 'patched(is_first=True)', '61305ed62462cfdc', 'running', 915911359.753437, 915911359.753437, 1, '', '', '', NULL, 3, 0, '', 0, 0, 4, 4, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('independent', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915911359.241964, 915911359.241964, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('paging', 'paging', 'paging()', 'b1fbeb2e2517f767', 'running', 915911359.565708, 915911359.565708, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 8);
INSERT INTO effactor.effactor_runs VALUES ('retrying', 'retrying', 'retrying()', '947b747b65ef9db1', 'running', 915911359.377149, 915911359.377149, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('writing', 'writing', 'writing()', '7a65d40de57b4691', 'running', 915911359.353303, 915911359.353303, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('limited', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915911359.501347, 915911359.501347, 0, '', '', '', NULL, 4, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('sorting', 'sorting', 'sorting(is_first=True)', 'fad79732a8b03a7a', 'running', 915911359.707326, 915911359.707326, 1, '', '', '', NULL, 3, 0, '', 0, 0, 2, 2, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('cleaning', 'cleaning', 'cleaning()', '9298e2d73edcb3bc', 'running', 915911359.293033, 915911359.293033, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('queueing', 'queueing', 'queueing()', '4abec1094988942d', 'running', 915911359.529167, 915911359.529167, 0, '', '', '', NULL, 3, 0, '', 0, 0, 1, 1, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('tallying', 'tallying', 'tallying(Tally.note(text=''a method as an argument'', times=1))', 'e969e74abcf413ac+9fe068807fe16c5e', 'running', 915911359.58935, 915911359.58935, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('failing_cleanup', 'failing_cleanup', 'failing_cleanup()', 'ff17a31447b6c9d7', 'running', 915911359.319048, 915911359.929482, 0, '', '', '', NULL, 6, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('rounds', 'in_rounds', 'in_rounds()', '02c7652d4d73760a', 'running', 915911360.994996, 915911360.994996, 1, '', '', '', NULL, 2, 0, '', 0, 0, 2, 2, 0, 1, 'if_read', 7);
INSERT INTO effactor.effactor_runs VALUES ('in line', 'limited', 'limited()', '38a3a2eeca68cfa7', 'running', 915911360.132325, 915911360.132325, 0, '', '', '', NULL, 3, 0, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('edited', 'edited', 'edited()', '0cdf058e5b016fde', 'stuck', 915911360.225008, 915911360.623384, 0, 'at event 1 its journal has `call effect`, but this code begins it with other arguments; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before', '{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect`, but this code begins it with other arguments; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"a202c2c19a9c","verbs":"","stop":""}', '', NULL, 5, NULL, 'a202c2c19a9c', 0, 0, 1, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('not begun', 'waiting', 'waiting()', '31ab85a061e50c1b', 'running', 915911361.071752, 915911361.071752, 0, '', '', '', NULL, 0, 915911361.071752, '', 0, 0, 0, 0, 0, 0, NULL, 7);
INSERT INTO effactor.effactor_runs VALUES ('terminated', 'waiting', 'waiting()', '31ab85a061e50c1b', 'cancelled', 915911361.073461, 915911361.082533, 0, 'it was terminated, without its cleanup', '', '', NULL, 1, NULL, '', 0, 0, 0, 0, 0, 0, NULL, 7);



INSERT INTO effactor.effactor_service VALUES (0, 'releases');



INSERT INTO effactor.effactor_signal_keys VALUES ('patched', 'second', 'never read', 3, 915911359.807098);



INSERT INTO effactor.effactor_terminations VALUES ('dead', 'terminated', 0);



INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (2, 'limited/816d5585/3p', 'single', 'limited', 915911359.731562, 0, NULL);
INSERT INTO effactor.effactor_tickets OVERRIDING SYSTEM VALUE VALUES (4, 'in line/ff5ccaaa/3p', 'single', 'in line', 915911360.179197, NULL, NULL);



INSERT INTO effactor.effactor_transactions VALUES ('bfff6bb3-b5bd-44d6-a29d-a0db2a7b7b65', 'writing/25861dac/0', 'writing', '25861dac', 915911359, '{"$ok":"transaction in deployment 1"}');
INSERT INTO effactor.effactor_transactions VALUES ('bfff6bb3-b5bd-44d6-a29d-a0db2a7b7b65', 'writing/25861dac/1/1cc1f7d1b20e2895', 'writing', '25861dac', 915911359, '{"$ok":"transaction in a step in deployment 1"}');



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




