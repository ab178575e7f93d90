PRAGMA application_id = 1162232131;
PRAGMA user_version = 6;
BEGIN TRANSACTION;
CREATE TABLE actors (
    name text  PRIMARY KEY,
    version bigint,
    state text,
    kind text ,
    id text ,
    whole_id text,
    holder text DEFAULT '',
    expires float8 DEFAULT 0,
    wanted float8,
    backend bigint
);
INSERT INTO "actors" VALUES('account/ada',2,'5','account','ada',NULL,'',1.7988838929345118999e+09,NULL,NULL);
INSERT INTO "actors" VALUES('alarm/ada',2,'null','alarm','ada',NULL,'',1.79888389294043111801e+09,NULL,NULL);
CREATE TABLE channels (
    sender text ,
    receiver text ,
    needs text,
    holder text,
    expires float8,
    length bigint,
    crashes bigint DEFAULT 0,
    PRIMARY KEY (sender, receiver)
);
INSERT INTO "channels" VALUES('account/ada','/virtual/released_features.Reader/one','["virtual", "released_features.Reader", "released_features:Reader", ""]','',1.79888389276561498639e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','/reader','["actor", "/reader", "", ""]','',915271092.76569,2,0);
INSERT INTO "channels" VALUES('account/ada','topic notes','["topic", "notes", "released_features:Account", ""]','',1.79888389276571106908e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','program noted','["program", "noted", "", ""]','',1.79888389276572895048e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer 84f72038d38c4cbf9bbc6e2f7587b80a','["virtual", "alarm", "released_features:Alarm", "once"]','',1.7988838937002871037e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer from a tick','["virtual", "alarm", "released_features:Alarm", "periodic"]','',1.79888389279017400744e+09,1,0);
CREATE TABLE checkpoints (
    run text ,
    work text ,
    path text ,
    within text,
    name text,
    step text,
    at float8,
    n bigint,
    body text,
    PRIMARY KEY (run, work, path)
);
INSERT INTO "checkpoints" VALUES('writing','51058435f5f72968','93bb60fa3047fc19','','draft','1',1.79888389237039494515e+09,0,'{"$ok":"checkpoint in deployment 1"}');
INSERT INTO "checkpoints" VALUES('writing','7bb20d11c52b13a3','ad8edc91837da84e','','help','1',1.79888389238635301586e+09,0,'{"$ok":"subtask in deployment 1"}');
CREATE TABLE children (
    child text  PRIMARY KEY,
    parent text ,
    step text,
    is_awaited boolean
) WITHOUT ROWID;
INSERT INTO "children" VALUES('child','parent','parent/0dee8eef/5',1);
INSERT INTO "children" VALUES('child of a cleanup','cleaning','cleaning/d1460eff/1',1);
INSERT INTO "children" VALUES('failed child','parent','parent/0dee8eef/3',0);
INSERT INTO "children" VALUES('independent','parent','parent/0dee8eef/0',0);
INSERT INTO "children" VALUES('parent/0dee8eef/1','parent','parent/0dee8eef/1',0);
CREATE TABLE effactor_transactions (journal text, key text, run text, seed text, at bigint, result text, PRIMARY KEY (journal, key));
INSERT INTO "effactor_transactions" VALUES('05DAD55103DE7C6B8D3A4E24F49FFA69','writing/3e12b577/0','writing','3e12b577',915271092,'{"$ok":"transaction in deployment 1"}');
INSERT INTO "effactor_transactions" VALUES('05DAD55103DE7C6B8D3A4E24F49FFA69','writing/3e12b577/1/7d100a5e59ee5330','writing','3e12b577',915271092,'{"$ok":"transaction in a step in deployment 1"}');
CREATE TABLE events (
    run text ,
    n bigint,
    at float8,
    kind text,
    key text,
    what text,
    body text,
    detail text,
    reaction text,
    is_settled boolean,
    waits text,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;
INSERT INTO "events" VALUES('child',0,1.79888389242950797082e+09,'start','waiting','waiting()','["65239bd1-c76977723bf7c08c1fa0c5a24e989f9d",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('child of a cleanup',0,915271092.4547,'start','waiting','waiting()','["7b31c408-afd1b6aa3c6e37d9730eebb1352dbfc5",[],{},{},"cleanup"]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('cleaning',0,1.79888389233048391342e+09,'start','cleaning','cleaning()','["d1460eff-24a69027d7e6115d1a44feddf39f4122",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}',1,'[["0","signal","signal ''never''",null,""]]');
INSERT INTO "events" VALUES('cleaning',1,1.79888389244477391246e+09,'cancel','','cancel','','','{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}',1,'[["1","step","start the child run waiting() as ''child of a cleanup''",null,""]]');
INSERT INTO "events" VALUES('cleaning',2,1.79888389244871902466e+09,'step','1','start the child run waiting() as ''child of a cleanup''','{"$ok":"child of a cleanup"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"]]');
INSERT INTO "events" VALUES('edited',0,1.79888389253159403794e+09,'start','edited','edited()','["318aea76-e4d99cf13633209dc3cec9c3c57f0ebf",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}',1,'[["0","step","call effect(''right'')",null,""]]');
INSERT INTO "events" VALUES('edited',1,1.79888389253780102729e+09,'step','0','call effect(''right'')','{"$ok":"right in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('failed child',0,1.79888389241202306745e+09,'start','declining','declining()','["05711bb6-387ebb7bd3ae73a796d818b57ba5d636",[],{},{}]','','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('failed child',1,1.79888389241359710696e+09,'end','failed','str: declined','{"$failed":"declined"}','','{}',1,'[]');
INSERT INTO "events" VALUES('failing_cleanup',0,1.79888389233427906034e+09,'start','failing_cleanup','failing_cleanup()','["4dcae055-a10450978d2f697e771b9b3a4d688a78",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}',1,'[["0","step","call raise_at_first(9)",null,""]]');
INSERT INTO "events" VALUES('failing_cleanup',1,1.79888389233932399747e+09,'step','0','call raise_at_first(9)','{"$died":{"$released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/released_runs.py\", line 333, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/released_runs.py\\\", line 333, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915271092.453531}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('impatient',0,1.7988838923592140674e+09,'start','impatient','impatient()','["4c68fcee-23de48031e772fc90db5f1e55af97da0",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915271092.369214,""]]');
INSERT INTO "events" VALUES('impatient',1,1.79888389237723398208e+09,'timeout','0','timeout of 0.01 s','','[0,1,0.01]','{"was_held":true,"continued_at":915271092.645778,"was_ignored":true}',1,'[]');
INSERT INTO "events" VALUES('impatient',2,1.79888389266025710104e+09,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0","signal","signal ''go''",null,""],["","unread","wake up",null,""]]');
INSERT INTO "events" VALUES('in line',0,1.79888389250587296492e+09,'start','limited','limited()','["b69d16d7-2608f709b322cd60c499c22052c8be25",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('in line',1,1.79888389251039695739e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["in line/b69d16d7/0",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"485de6e4f62a6798","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('in line',2,1.79888389251533389089e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('in line',3,915271092.51785,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('in line',4,1.79888389252078509331e+09,'step','3','take a permit of Limit ''single''','{"$ok":["in line/b69d16d7/3",null]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/b69d16d7/3","text":"permit of Limit ''single''"}]}',1,'[["4","signal","permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('independent',0,1.79888389233582091336e+09,'start','waiting','waiting()','["afdc76ca-d7f5f5b6cd2af20159b8ab63261b261c",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('limited',0,1.79888389237308788303e+09,'start','limited','limited()','["4d6a4113-876302f7576fb6086acd4bbc3ffbfe8d",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('limited',1,1.798883892397384882e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["limited/4d6a4113/0",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"ccdaaa6f68e8891b","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('limited',2,1.79888389240876698498e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('limited',3,915271092.41315,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('limited',4,1.79888389241886091228e+09,'step','3','take a permit of Limit ''single''','{"$ok":["limited/4d6a4113/3",0.0]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["4","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('not begun',0,1.7988838927586269378e+09,'start','waiting','waiting()','["9e8b5259-ce6573ad38ddcf198161bdec55a038dc",[],{},{}]','','{}',0,'[]');
INSERT INTO "events" VALUES('other steps',0,1.79888389238609695437e+09,'start','other_steps','other_steps()','["e9ec07e4-c0ebdcf2cc32ff469839de5d98d4b5c7",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}',1,'[["0","step","look up /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',1,1.79888389240123105052e+09,'step','0','look up /spare','{"$ok":{"$ActorRef":"/spare"}}','succeeded','{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}',1,'[["1","step","tell /spare ''told''",null,""]]');
INSERT INTO "events" VALUES('other steps',2,1.79888389240698194507e+09,'step','1','tell /spare ''told''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}',1,'[["2","step","publish ''open'' to news",null,""]]');
INSERT INTO "events" VALUES('other steps',3,1.79888389241117405896e+09,'step','2','publish ''open'' to news','{"$ok":null}','succeeded','{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}',1,'[["3","step","subscribers of news",null,""]]');
INSERT INTO "events" VALUES('other steps',4,1.79888389241435408595e+09,'step','3','subscribers of news','{"$ok":{"$tuple":[]}}','succeeded','{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}',1,'[["4","step","stop /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',5,1.79888389241696405405e+09,'step','4','stop /spare','{"$ok":null}','succeeded','{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}',1,'[["5","step","join /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',6,1.79888389242005801199e+09,'step','5','join /spare','{"$ok":null}','succeeded','{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}',1,'[["6","step","Perform(effect=Quote(item=''tea''))",null,""]]');
INSERT INTO "events" VALUES('other steps',7,1.79888389242263293261e+09,'step','6','Perform(effect=Quote(item=''tea''))','{"$ok":"Quote(item=''tea'')"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('other steps',8,1.79888389242356896407e+09,'end','succeeded','','{"$ok":"Quote(item=''tea'')"}','','{}',1,'[]');
INSERT INTO "events" VALUES('parent',0,1.79888389231935501093e+09,'start','parent','parent()','["0dee8eef-9d0e8c9c51101fec1f77f9655ebb65ee",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}',1,'[["0","step","start the run waiting() as ''independent''",null,""]]');
INSERT INTO "events" VALUES('parent',1,1.79888389232932496071e+09,'step','0','start the run waiting() as ''independent''','{"$ok":"independent"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}',1,'[["1","step","start the child run noted(''child'')",null,""]]');
INSERT INTO "events" VALUES('parent',2,1.7988838923354110718e+09,'step','1','start the child run noted(''child'')','{"$ok":"parent/0dee8eef/1"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/0dee8eef/1","text":"child run ''parent/0dee8eef/1''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''parent/0dee8eef/1''",null,"parent/0dee8eef/1"]]');
INSERT INTO "events" VALUES('parent',3,1.79888389237662410739e+09,'signal','	exit	parent/0dee8eef/1','child run ''parent/0dee8eef/1''','{"$ok":"child in deployment 1"}','succeeded','{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}',1,'[["3","step","start the child run declining() as ''failed child''",null,""]]');
INSERT INTO "events" VALUES('parent',4,1.79888389239707088473e+09,'step','3','start the child run declining() as ''failed child''','{"$ok":"failed child"}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}',1,'[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"]]');
INSERT INTO "events" VALUES('parent',5,1.79888389241821289058e+09,'signal','	exit	failed child','child run ''failed child''','{"$failed":"declined"}','failed','{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}',1,'[["5","step","start the child run waiting() as ''child''",null,""]]');
INSERT INTO "events" VALUES('parent',6,1.79888389242402505874e+09,'step','5','start the child run waiting() as ''child''','{"$ok":"child"}','succeeded','{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}',1,'[["","only children","",null,""],["6","signal","child run ''child''",null,"child"]]');
INSERT INTO "events" VALUES('parent/0dee8eef/1',0,915271092.3504,'start','noted','noted(''child'')','["204af25d-129bb93e778a3797e1ef94fc0b5913d2",["child"],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}',1,'[["0","step","call effect(''child'')",null,""]]');
INSERT INTO "events" VALUES('parent/0dee8eef/1',1,1.79888389236203598978e+09,'step','0','call effect(''child'')','{"$ok":"child in deployment 1"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('parent/0dee8eef/1',2,1.79888389236698508256e+09,'end','succeeded','','{"$ok":"child in deployment 1"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',0,1.79888389243571090699e+09,'start','patched','patched(is_first=False)','["89df3e8c662f5197-38139433c22f718f4317e5651eb92f35",[],{"is_first":false},{}]','','{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}',1,'[]');
INSERT INTO "events" VALUES('patched',1,1.79888389243571090699e+09,'signal','item','signal ''item''','"no item"','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',2,1.79888389243571090699e+09,'signal','item','signal ''item''','{"name":"tea"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',3,1.79888389243571090699e+09,'signal','never read','signal ''never read''','null','','{}',1,'[["0","step","call report()",null,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('patched',4,915271092.44097,'step','0','call report()','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}',1,'[["2","signal","signal ''go''",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('resumed',0,1.79888389236774897577e+09,'start','resumed','resumed()','["f59d2774-6cb4db4fe0edeefd185a980e8f6c5586",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO "events" VALUES('resumed',1,1.79888389238002204895e+09,'set aside','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$failed":{"$released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}','resumed','{"was_held":true,"continued_at":915271092.455107,"renews_key":true}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO "events" VALUES('resumed',2,1.79888389245780897134e+09,'step','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}',1,'[["1","step","call raise_at_first(1)",null,""]]');
INSERT INTO "events" VALUES('resumed',3,1.79888389245952701571e+09,'step','1','call raise_at_first(1)','{"$died":{"$released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/released_runs.py\", line 333, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"was_held":true}',0,'[]');
INSERT INTO "events" VALUES('retrying',0,1.79888389234568190572e+09,'start','retrying','retrying()','["cb8858db-05336a2b3def7c0be237d65cd0c180f0",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["0","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('retrying',1,1.79888389236008191108e+09,'step','0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}',1,'[["1","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('retrying',2,1.79888389236819791795e+09,'step','1','call attempt_number()','{"$ok":2}','succeeded','{"begun":[{"position":"2","kind":"group","name":"race","text":"race"},{"position":"3","kind":"group","name":"gather","text":"gather"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}],"cancelled_pauses":["2.0.0~0"]}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915271692.368198,""],["3.1.0","timer","timer 600.0 s",915271692.368198,""]]');
INSERT INTO "events" VALUES('retrying',3,1.79888389237393689149e+09,'continued','3.1.0','waits for a thread','','postponed','{}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915271692.368198,""],["3.1.0","timer","timer 600.0 s",null,""]]');
INSERT INTO "events" VALUES('retrying',4,1.79888389237455701826e+09,'step','3.0.0','call attempt_number()','{"$ok":1}','succeeded','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',5,1.79888389237475204468e+09,'continued','3.1.0','has a thread','','','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',6,1.79888389237521195414e+09,'step','3.1.0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()"}]}',1,'[["4","step","call rare_values()",null,""]]');
INSERT INTO "events" VALUES('retrying',7,915271092.39433,'step','4','call rare_values()','{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["released_features:Money","1 EUR","1 EUR"]},{"$released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}','succeeded','{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["5","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('rounds',0,1.79888389270638608934e+09,'start','in_rounds','in_rounds()','["86129f727eda1f96-eaa9288e74c911f67f698b1235fa550e",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}',1,'[["0","signal","signal ''job''",null,""]]');
INSERT INTO "events" VALUES('rounds',1,1.79888389271003699305e+09,'signal','job','signal ''job''','"wait"','','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('terminated',0,1.79888389276008105275e+09,'start','waiting','waiting()','["91b4bc39-fae52b480814069d6ca698784db97ef2",[],{},{}]','','{}',0,'[]');
INSERT INTO "events" VALUES('terminated',1,915271092.76275,'end','cancelled','it was terminated, without its cleanup','{"$interrupted":null}','','{}',1,'[]');
INSERT INTO "events" VALUES('writing',0,1.79888389233805203433e+09,'start','writing','writing()','["3e12b577-11167d3e1cfca0f327c0cc9de049749e",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}',1,'[["0","step","call book(''transaction'')",null,""]]');
INSERT INTO "events" VALUES('writing',1,1.79888389235640311237e+09,'step','0','call book(''transaction'')','{"$ok":"transaction in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}',1,'[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""]]');
INSERT INTO "events" VALUES('yearly',0,1.7988838923239090443e+09,'start','yearly','yearly()','["da63a6d1-1fc7f1390cc91e1e23c2f5128f5c4c4a",[],{},{}]','','{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.55197e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c"},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15519707.676091 s",930790800.0,""]]');
INSERT INTO "events" VALUES('yearly',1,1.79888389264958310125e+09,'timer','0.0.0','new cron expression','','cron changed','{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.55233e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"}}]}',1,'[]');
INSERT INTO "events" VALUES('yearly',2,1.79888389265001797682e+09,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15523307.350417 s",930794400.0,""],["","unread","wake up",null,""]]');
CREATE TABLE identity(identity);
INSERT INTO "identity" VALUES('05DAD55103DE7C6B8D3A4E24F49FFA69');
CREATE TABLE inbox (
    run text ,
    n bigint,
    at float8,
    kind text,
    key text,
    body text,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;
INSERT INTO "inbox" VALUES('edited',1,915271092.69237,'signal','wake up','null');
CREATE TABLE limits (
    name text  PRIMARY KEY,
    size bigint,
    per float8,
    holding bigint DEFAULT 0,
    waiting bigint DEFAULT 0,
    resting bigint DEFAULT 0,
    rests_until float8 DEFAULT 0,
    idle_at float8
);
INSERT INTO "limits" VALUES('rate',5,3600.0,0,0,2,1.79888749251393508911e+09,1.79888749251393508911e+09);
INSERT INTO "limits" VALUES('single',1,0.0,1,1,0,0.0,NULL);
CREATE TABLE marks (
    run text ,
    epoch bigint,
    position text ,
    n bigint,
    at float8,
    kind text,
    what text,
    PRIMARY KEY (run, epoch, position)
) WITHOUT ROWID;
INSERT INTO "marks" VALUES('resumed',3,'0',2,1.79888389245590901372e+09,'repeated','ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO "marks" VALUES('writing',3,'',2,1.79888389263074707988e+09,'takeover','by 2522dac72c72');
INSERT INTO "marks" VALUES('writing',3,'1',2,1.79888389264184594146e+09,'repeated','ask a new Author Task(input=''checkpoint'', id=None)');
CREATE TABLE migrations (
    migration bigint,
    statement bigint,
    PRIMARY KEY (migration, statement)
) WITHOUT ROWID;
INSERT INTO "migrations" VALUES(1,45);
CREATE TABLE outbox (
    sender text ,
    receiver text ,
    version bigint,
    n bigint,
    id text ,
    at float8,
    needs text,
    body text,
    attempts bigint DEFAULT 0,
    error text DEFAULT '',
    state text DEFAULT 'waiting',
    PRIMARY KEY (sender, receiver, version, n)
);
INSERT INTO "outbox" VALUES('account/ada','/virtual/released_features.Reader/ill',2,0,'37ab04a44ffc49d29c625899cf7d96b9',1.79888389268286490443e+09,'["virtual", "released_features.Reader", "released_features:Reader", ""]','["/virtual/released_features.Reader/ill","poison",{"id":"37ab04a44ffc49d29c625899cf7d96b9","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',1,'1 attempts have failed, the last with ValueError: poison in deployment 2','set_aside');
INSERT INTO "outbox" VALUES('account/ada','/virtual/released_features.Reader/one',2,1,'8b45867b91744f548ad169fe78e02c0f',1.79888389268286490443e+09,'["virtual", "released_features.Reader", "released_features:Reader", ""]','["/virtual/released_features.Reader/one","for a virtual actor",{"id":"8b45867b91744f548ad169fe78e02c0f","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,2,'aa2c7fda3408432b98440a1a2deecd3f',1.79888389268286490443e+09,'["actor", "/reader", "", ""]','["/reader","for a spawned actor",{"id":"aa2c7fda3408432b98440a1a2deecd3f","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,3,'98bad8c901c747428bfbb5d5d4fb89a1',1.79888389268286490443e+09,'["actor", "/reader", "", ""]','["/reader","for a topic",{"id":"98bad8c901c747428bfbb5d5d4fb89a1","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null]',0,'','waiting');
INSERT INTO "outbox" VALUES('account/ada','topic notes',2,4,'b94acf8cdc4345b09329b3dac32e5e4b',1.79888389268286490443e+09,'["topic", "notes", "released_features:Account", ""]','["for a topic",null,["/virtual/account/ada","/reader"]]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','program noted',2,5,'from the outbox',1.79888389268286490443e+09,'["program", "noted", "", ""]','["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"fa756f1a-a34ba5528bf8794ce7657a7c30f4c072\",[\"for a run\"],{},{}]"]]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer 84f72038d38c4cbf9bbc6e2f7587b80a',2,0,'timer-0a805460--84f72038d38c4cbf9bbc6e2f7587b80a',1.79888389269002199177e+09,'["virtual", "alarm", "released_features:Alarm", "once"]','["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"3147403f074d487bbf67526589e645c5"},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer from a tick',2,0,'timer-0a805460-6f09da10fb692450-b5b28e7a075040c1b7f8324bdc0cb36c',1.79888389279017400744e+09,'["virtual", "alarm", "released_features:Alarm", "periodic"]','["/virtual/alarm/ada","from a tick",{"headers":{}},0.1]',0,'','waiting');
CREATE TABLE progress (
    run text ,
    n bigint,
    size bigint,
    epoch bigint,
    batch bigint,
    head text,
    latest text,
    PRIMARY KEY (run, n)
);
INSERT INTO "progress" VALUES('patched',1,13,0,1,'	0	','{"done":1}');
INSERT INTO "progress" VALUES('patched',2,43,0,2,'fa5fb5c7e9a76a39	1	','"of a step"');
CREATE TABLE replicas (
    name text PRIMARY KEY,
    expires float8 NOT NULL,
    programs text DEFAULT '',
    only_programs text,
    latest_format bigint NOT NULL DEFAULT 6
);
INSERT INTO "replicas" VALUES('dead',0.0,'',NULL,6);
CREATE TABLE replies (
    name text ,
    id text ,
    at float8,
    message text,
    body text,
    PRIMARY KEY (name, id)
);
INSERT INTO "replies" VALUES('account/ada','first',1.79888389268286490443e+09,'Add 9f1ba57fa7b346ac','{"$ok":5}');
INSERT INTO "replies" VALUES('alarm/ada','3147403f074d487bbf67526589e645c5',1.79888389269022297856e+09,'str 73a483bef194c1ba','{"$ok":null}');
CREATE TABLE requests (
    n INTEGER PRIMARY KEY AUTOINCREMENT,
    run text  NOT NULL,
    at float8,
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
CREATE TABLE rests (
    n INTEGER PRIMARY KEY AUTOINCREMENT,
    limit_name text ,
    usable_at float8
);
INSERT INTO "rests" VALUES(1,'rate',915274692.405);
INSERT INTO "rests" VALUES(2,'rate',1.79888749251393508911e+09);
CREATE TABLE rounds (
    run text  PRIMARY KEY,
    program text,
    call text,
    digest text,
    body text,
    unread text DEFAULT '',
    ended bigint DEFAULT 0,
    items_at_end bigint DEFAULT 0,
    failed bigint DEFAULT 0,
    failed_at float8,
    failure text DEFAULT '',
    failure_traceback text DEFAULT '',
    left_waiting bigint DEFAULT 0
);
INSERT INTO "rounds" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','["",[],{},{}]','',1,2,1,1.79888389270638608934e+09,'str: of a round','',0);
CREATE TABLE runs (
    id text  PRIMARY KEY,
    program text,
    call text,
    digest text,
    state text,
    started float8,
    state_changed float8,
    generation bigint DEFAULT 0,
    reason text DEFAULT '',
    difference text DEFAULT '',
    exception text DEFAULT '',
    owner text,
    epoch bigint DEFAULT 0,
    wake float8,
    refused_by text DEFAULT '',
    crashes bigint DEFAULT 0,
    strikes bigint DEFAULT 0,
    inbox_count bigint DEFAULT 0,
    inbox_read bigint DEFAULT 0,
    first_epoch bigint NOT NULL DEFAULT 0,
    first_generation bigint DEFAULT 0,
    next_round text,
    format bigint NOT NULL DEFAULT 6
);
INSERT INTO "runs" VALUES('parent','parent','parent()','6e1a161d0daa29e0','running',1.79888389231935501093e+09,1.79888389231935501093e+09,0,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,6);
INSERT INTO "runs" VALUES('yearly','yearly','yearly()','2c5e02f48c148259','running',1.7988838923239090443e+09,1.7988838923239090443e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('independent','waiting','waiting()','31ab85a061e50c1b','running',1.79888389232486295703e+09,1.79888389232486295703e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('cleaning','cleaning','cleaning()','9298e2d73edcb3bc','running',1.79888389233048391342e+09,1.79888389233048391342e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('parent/0dee8eef/1','noted','noted(''child'')','9318d3dd92ed3757','succeeded',1.79888389233398199081e+09,1.79888389236698508256e+09,0,'','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('failing_cleanup','failing_cleanup','failing_cleanup()','ff17a31447b6c9d7','running',1.79888389233427906034e+09,1.79888389244737792018e+09,0,'','','',NULL,6,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('writing','writing','writing()','7a65d40de57b4691','running',1.79888389233805203433e+09,1.79888389233805203433e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('retrying','retrying','retrying()','947b747b65ef9db1','running',1.79888389234568190572e+09,1.79888389234568190572e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('impatient','impatient','impatient()','9f3ba0cb430f9c56','running',1.7988838923592140674e+09,1.79888389266618394846e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('resumed','resumed','resumed()','6717ce105ba7d817','stuck',1.79888389236774897577e+09,1.79888389246113204952e+09,0,'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run','','{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/released_runs.py\\\", line 333, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/released_features.py\\\", line 332, in resumed\\n  File \\\"tests/support/released_runs.py\\\", line 333, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/released_features.py\", line 332, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/released_runs.py\", line 333, in raise_at_first\n    raise DeclinedError(1)\nreleased_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/f59d2774/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,6,NULL,'2522dac72c72',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('limited','limited','limited()','38a3a2eeca68cfa7','running',1.79888389237308788303e+09,1.79888389237308788303e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('other steps','other_steps','other_steps()','f6090a8f4bfc4d2f','succeeded',1.79888389238609695437e+09,1.79888389242356896407e+09,0,'','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('failed child','declining','declining()','1ff9c0206d123e9b','failed',1.79888389239127111434e+09,1.79888389241359710696e+09,0,'str: declined','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('child','waiting','waiting()','31ab85a061e50c1b','running',1.79888389242184495919e+09,1.79888389242184495919e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('patched','patched','patched(is_first=True)','61305ed62462cfdc','running',1.79888389242547297474e+09,1.79888389242547297474e+09,1,'','','',NULL,3,0.0,'',0,0,4,4,0,0,NULL,6);
INSERT INTO "runs" VALUES('child of a cleanup','waiting','waiting()','31ab85a061e50c1b','running',1.79888389244709300993e+09,1.79888389244709300993e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('in line','limited','limited()','38a3a2eeca68cfa7','running',1.79888389250587296492e+09,1.79888389250587296492e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('edited','edited','edited()','0cdf058e5b016fde','stuck',1.79888389253159403794e+09,1.79888389265918207165e+09,0,'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before','{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"2522dac72c72","verbs":""}','',NULL,5,NULL,'2522dac72c72',0,0,1,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','running',1.79888389270638608934e+09,1.79888389270638608934e+09,1,'','','',NULL,2,0.0,'',0,0,2,2,0,1,'if_read',6);
INSERT INTO "runs" VALUES('not begun','waiting','waiting()','31ab85a061e50c1b','running',1.7988838927586269378e+09,1.7988838927586269378e+09,0,'','','',NULL,0,1.7988838927586269378e+09,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('terminated','waiting','waiting()','31ab85a061e50c1b','cancelled',1.79888389276008105275e+09,915271092.76275,0,'it was terminated, without its cleanup','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,6);
CREATE TABLE service (
    id bigint PRIMARY KEY,
    name text NOT NULL
);
INSERT INTO "service" VALUES(0,'released_features');
CREATE TABLE signal_keys (
    run text ,
    key text ,
    name text,
    n bigint,
    at float8,
    PRIMARY KEY (run, key)
) WITHOUT ROWID;
INSERT INTO "signal_keys" VALUES('patched','first','item',1,1.79888389242800688736e+09);
CREATE TABLE terminations (
    owner text,
    run text ,
    epoch bigint,
    PRIMARY KEY (owner, run)
) WITHOUT ROWID;
INSERT INTO "terminations" VALUES('dead','terminated',0);
CREATE TABLE tickets (
    n INTEGER PRIMARY KEY AUTOINCREMENT,
    ticket text  UNIQUE,
    limit_name text ,
    run text ,
    taken float8,
    usable_at float8,
    granted_by text
);
INSERT INTO "tickets" VALUES(2,'limited/4d6a4113/3','single','limited',1.79888389241626310346e+09,0.0,NULL);
INSERT INTO "tickets" VALUES(4,'in line/b69d16d7/3','single','in line',1.79888389251952791206e+09,NULL,NULL);
CREATE INDEX runs_due ON runs (wake)
    WHERE owner IS NULL AND wake IS NOT NULL AND epoch > first_epoch;
CREATE INDEX runs_new ON runs (wake)
    WHERE owner IS NULL AND wake IS NOT NULL AND first_epoch >= coalesce(epoch, 0);
CREATE INDEX runs_queued
    ON runs (program, (CASE WHEN epoch > first_epoch THEN 0 ELSE 1 END), wake)
    WHERE owner IS NULL AND wake IS NOT NULL AND program IS NOT NULL;
CREATE INDEX runs_owned ON runs (owner) WHERE owner IS NOT NULL;
CREATE INDEX runs_by_start ON runs (started, id);
CREATE INDEX runs_by_state ON runs (state, started, id);
CREATE INDEX runs_by_program ON runs (program, state, started, id);
CREATE INDEX inbox_internal ON inbox ((run || ''))
    WHERE CASE WHEN n <= 0 OR kind = 'signal' AND substr(key, 1, 1) <> '	' THEN 0 ELSE 1 END = 1;
CREATE INDEX inbox_by_name ON inbox ((run || ''), key, n)
    WHERE kind = 'signal' AND substr(key, 1, 1) <> '	';
CREATE INDEX requests_of_run ON requests (run, n)
    WHERE error IS NULL;
CREATE INDEX requests_line ON requests (kind, n)
    WHERE error IS NULL;
CREATE UNIQUE INDEX requests_start ON requests (run)
    WHERE CASE WHEN error IS NULL THEN kind END = 'start';
CREATE INDEX rounds_left_waiting ON rounds (run)
    WHERE left_waiting > 0;
CREATE INDEX rounds_failed ON rounds (failed_at)
    WHERE failed_at IS NOT NULL;
CREATE INDEX children_of_parent ON children (parent, is_awaited);
CREATE INDEX limits_idle ON limits (idle_at)
    WHERE idle_at IS NOT NULL;
CREATE INDEX tickets_line ON tickets (limit_name, n)
    WHERE usable_at IS NULL;
CREATE INDEX tickets_holding ON tickets (limit_name, granted_by)
    WHERE usable_at IS NOT NULL;
CREATE INDEX tickets_of_run ON tickets (run);
CREATE INDEX rests_by_end ON rests (limit_name, usable_at);
CREATE INDEX actors_by_kind ON actors (kind, id);
CREATE INDEX replies_at ON replies (at);
CREATE INDEX outbox_by_id ON outbox (id);
CREATE INDEX channels_by_expiry
    ON channels (needs, expires, sender, receiver);
CREATE INDEX channels_by_holder ON channels (holder);
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('tickets',4);
INSERT INTO "sqlite_sequence" VALUES('rests',2);
COMMIT;
