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
INSERT INTO "actors" VALUES('tally/cleo',2,'null','tally','cleo',NULL,'',1.79916069885617899894e+09,NULL,NULL);
INSERT INTO "actors" VALUES('account/ada',2,'5','account','ada',NULL,'',1.79916069975550603869e+09,NULL,NULL);
INSERT INTO "actors" VALUES('alarm/ada',2,'null','alarm','ada',NULL,'',1.79916069980279707913e+09,NULL,NULL);
INSERT INTO "actors" VALUES('tally/ada',2,'null','tally','ada',NULL,'',1.79916069985331511494e+09,NULL,NULL);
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
INSERT INTO "channels" VALUES('account/ada','/reader','["actor", "/reader", "", "", "", "1"]','',1.7991607005210180283e+09,2,0);
INSERT INTO "channels" VALUES('account/ada','/virtual/releases.released_features.Reader/one','["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", "", "1"]','',1.79916070052094602587e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','program noted','["program", "noted", "", "", "", "1"]','',1.7991607005211560726e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','topic notes','["topic", "effactor", "", "", "9de9f17ae1124f77b028062bb86bcf7d", "1"]','',1.79916070052106904985e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer 9927e88329af4456927cba173e4123e1','["virtual", "alarm", "releases.released_features:Alarm", "once", "", "1"]','',1.79916070059282302861e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer from a tick','["virtual", "alarm", "releases.released_features:Alarm", "periodic", "", "1"]','',1.79916070071619296072e+09,1,0);
INSERT INTO "channels" VALUES('tally/ada','timer af9699f62a794384bb0a93501edff58f','["virtual", "tally", "releases.released_features:Tally", "once", "", "1"]','',1.79916070067733311656e+09,1,0);
INSERT INTO "channels" VALUES('tally/ada','/virtual/tally/bob','["virtual", "tally", "releases.released_features:Tally", "", "", "1"]','',1.79916070064001703265e+09,1,0);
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
INSERT INTO "checkpoints" VALUES('writing','c369ac463aec32ee','886f91e261b43e2c','','draft','1',1.79916069839349198342e+09,0,'{"$ok":"checkpoint in deployment 1"}');
INSERT INTO "checkpoints" VALUES('writing','72352a91164f2b99','2e302020f2c5c0dd','','help','1',1.79916069849118304257e+09,0,'{"$ok":"subtask in deployment 1"}');
CREATE TABLE children (
    child text  PRIMARY KEY,
    parent text ,
    step text,
    is_awaited boolean
) WITHOUT ROWID;
INSERT INTO "children" VALUES('child','parent','parent/185c4b2a/5',1);
INSERT INTO "children" VALUES('child of a cleanup','cleaning','cleaning/5b451f46/1',1);
INSERT INTO "children" VALUES('failed child','parent','parent/185c4b2a/3',0);
INSERT INTO "children" VALUES('independent','parent','parent/185c4b2a/0',0);
INSERT INTO "children" VALUES('parent/185c4b2a/1','parent','parent/185c4b2a/1',0);
CREATE TABLE effactor_transactions (journal text, key text, run text, seed text, at bigint, result text, PRIMARY KEY (journal, key));
INSERT INTO "effactor_transactions" VALUES('3D7428D6C5B7F432ED65D9837F5E8ADF','writing/160a8265/0','writing','160a8265',915547898,'{"$ok":"transaction in deployment 1"}');
INSERT INTO "effactor_transactions" VALUES('3D7428D6C5B7F432ED65D9837F5E8ADF','writing/160a8265/1/c6be95ad2a22636d','writing','160a8265',915547898,'{"$ok":"transaction in a step in deployment 1"}');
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
INSERT INTO "events" VALUES('child',0,1.79916069862745904919e+09,'start','waiting','waiting()','["6c384af0-0a944216f84f7c41563c800666d358c1",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('child of a cleanup',0,1.79916069884017491343e+09,'start','waiting','waiting()','["beeb786b-895c2d90ec916401a038474ac2608fd5",[],{},{},7,"cleanup"]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('cleaning',0,1.79916069813893198968e+09,'start','cleaning','cleaning()','["5b451f46-c543b45c6f2b0cdeba5fe85941c500b9",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}',1,'[["0","signal","signal ''never''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('cleaning',1,1.79916069877115702632e+09,'cancel','','cancel','','','{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}',1,'[["1","step","start the child run waiting() as ''child of a cleanup''",null,""],["","repeatable","",915547898.771157,""]]');
INSERT INTO "events" VALUES('cleaning',2,1.79916069879145789148e+09,'step','1','start the child run waiting() as ''child of a cleanup''','{"$ok":"child of a cleanup"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('edited',0,1.79916069902149796484e+09,'start','edited','edited()','["75270cdc-363cbaffb7655ff10101f4aa053b04d3",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}',1,'[["0","step","call effect(''right'')",null,""],["","repeatable","",915547899.021498,""]]');
INSERT INTO "events" VALUES('edited',1,1.79916069904084897045e+09,'step','0','call effect(''right'')','{"$ok":"right in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('failed child',0,1.79916069853522300713e+09,'start','declining','declining()','["c4120005-7d0aed62a8c44e89b40ed1e79dce95a9",[],{},{},7]','','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('failed child',1,1.79916069854154801362e+09,'end','failed','str: declined','{"$failed":"declined"}','','{}',1,'[]');
INSERT INTO "events" VALUES('failing_cleanup',0,1.79916069816336703299e+09,'start','failing_cleanup','failing_cleanup()','["bf2f14d0-7425de6521d30b83245e69ca04948a94",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}',1,'[["0","step","call raise_at_first(9)",null,""],["","repeatable","",915547898.163367,""]]');
INSERT INTO "events" VALUES('failing_cleanup',1,1.79916069819821405409e+09,'step','0','call raise_at_first(9)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915547898.826442}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('filling',0,1.7991606990938959122e+09,'start','filling','filling()','["cb76b237-5fab7347fefea712bf561de04818f253",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call fill","digest":"611eb5348b3198ba","text":"call fill([])","arguments":{"items":"[]"}}]}',1,'[["0","step","call fill([])",null,""],["","repeatable","",915547899.093896,""]]');
INSERT INTO "events" VALUES('filling',1,1.79916069911359405514e+09,'step','0','call fill([])','{"$ok":1}','succeeded','{"was_held":true,"has_changed_arguments":true}',0,'[["","repeatable","",0.0,""]]');
INSERT INTO "events" VALUES('impatient',0,915547898.28426,'start','impatient','impatient()','["e8267d14-8a24a8384b9df2632561959232a94b86",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915547898.29426,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('impatient',1,1.79916069842396688458e+09,'timeout','0','timeout of 0.01 s','','[0,1,0.01]','{"was_held":true,"continued_at":915547899.361893,"was_ignored":true}',1,'[]');
INSERT INTO "events" VALUES('impatient',2,915547899.40119,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO "events" VALUES('in line',0,1.79916069892279505736e+09,'start','limited','limited()','["ece9c089-f8189957e651a878bab1533225d95ba8",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915547898.922795,""]]');
INSERT INTO "events" VALUES('in line',1,1.79916069895634102822e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["in line/ece9c089/0p",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"a567ff4d49f8a684","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915547898.956341,""]]');
INSERT INTO "events" VALUES('in line',2,1.7991606989704151153e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""],["","repeatable","",915547898.970415,""]]');
INSERT INTO "events" VALUES('in line',3,915547898.98007,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915547898.98007,""]]');
INSERT INTO "events" VALUES('in line',4,1.79916069899853396413e+09,'step','3','take a permit of Limit ''single''','{"$ok":["in line/ece9c089/3p",null]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/ece9c089/3p","text":"permit of Limit ''single''"}]}',1,'[["4","signal","permit of Limit ''single''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('independent',0,1.79916069817363691329e+09,'start','waiting','waiting()','["7228abdf-d195d6fa5c95b78ff03eda6a7cdf0a4b",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('limited',0,915547898.39179,'start','limited','limited()','["f3797352-9270c64a8d6e4feb47ea2f9a11d5b97f",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915547898.39179,""]]');
INSERT INTO "events" VALUES('limited',1,1.79916069849755811695e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["limited/f3797352/0p",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"d8735e96633018eb","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915547898.497558,""]]');
INSERT INTO "events" VALUES('limited',2,1.7991606985401821136e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""],["","repeatable","",915547898.540182,""]]');
INSERT INTO "events" VALUES('limited',3,1.79916069855939793594e+09,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915547898.559398,""]]');
INSERT INTO "events" VALUES('limited',4,1.79916069859065794948e+09,'step','3','take a permit of Limit ''single''','{"$ok":["limited/f3797352/3p",0.0]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["4","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('not begun',0,1.79916069984490299225e+09,'start','waiting','waiting()','["4edde11d-6085d8933bab0f449b97f2faa5b9edbf",[],{},{},7]','','{}',0,'[]');
INSERT INTO "events" VALUES('other steps',0,1.79916069848808097839e+09,'start','other_steps','other_steps()','["c50a3c70-36f56ae43aad78888652d42a182db982",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}',1,'[["0","step","look up /spare",null,""],["","repeatable","",915547898.488081,""]]');
INSERT INTO "events" VALUES('other steps',1,1.79916069852041411399e+09,'step','0','look up /spare','{"$ok":{"$ActorRef":"/spare"}}','succeeded','{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}',1,'[["1","step","tell /spare ''told''",null,""],["","repeatable","",915547898.520414,""]]');
INSERT INTO "events" VALUES('other steps',2,1.79916069854240798947e+09,'step','1','tell /spare ''told''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}',1,'[["2","step","publish ''open'' to news",null,""],["","repeatable","",915547898.542408,""]]');
INSERT INTO "events" VALUES('other steps',3,915547898.5602,'step','2','publish ''open'' to news','{"$ok":null}','succeeded','{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}',1,'[["3","step","subscribers of news",null,""],["","repeatable","",915547898.5602,""]]');
INSERT INTO "events" VALUES('other steps',4,1.79916069858057093623e+09,'step','3','subscribers of news','{"$ok":{"$tuple":[]}}','succeeded','{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}',1,'[["4","step","stop /spare",null,""],["","repeatable","",915547898.580571,""]]');
INSERT INTO "events" VALUES('other steps',5,1.79916069859214806554e+09,'step','4','stop /spare','{"$ok":null}','succeeded','{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}',1,'[["5","step","join /spare",null,""],["","repeatable","",915547898.592148,""]]');
INSERT INTO "events" VALUES('other steps',6,1.79916069861227297783e+09,'step','5','join /spare','{"$ok":null}','succeeded','{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}',1,'[["6","step","Perform(effect=Quote(item=''tea''))",null,""],["","repeatable","",915547898.612273,""]]');
INSERT INTO "events" VALUES('other steps',7,1.79916069863264203075e+09,'step','6','Perform(effect=Quote(item=''tea''))','{"$ok":"Quote(item=''tea'')"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('other steps',8,1.79916069863628792758e+09,'end','succeeded','','{"$ok":"Quote(item=''tea'')"}','','{}',1,'[]');
INSERT INTO "events" VALUES('parent',0,1.79916069807768201835e+09,'start','parent','parent()','["185c4b2a-0e1eae6cb6f58c8053db1ab8faf8813b",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}',1,'[["0","step","start the run waiting() as ''independent''",null,""],["","repeatable","",915547898.077682,""]]');
INSERT INTO "events" VALUES('parent',1,1.79916069813346600533e+09,'step','0','start the run waiting() as ''independent''','{"$ok":"independent"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}',1,'[["1","step","start the child run noted(''child'')",null,""],["","repeatable","",915547898.133466,""]]');
INSERT INTO "events" VALUES('parent',2,1.79916069817280602455e+09,'step','1','start the child run noted(''child'')','{"$ok":"parent/185c4b2a/1"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/185c4b2a/1","text":"child run ''parent/185c4b2a/1''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''parent/185c4b2a/1''",null,"parent/185c4b2a/1"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent',3,915547898.39233,'signal','	exit	parent/185c4b2a/1','child run ''parent/185c4b2a/1''','{"$ok":"child in deployment 1"}','succeeded','{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}',1,'[["3","step","start the child run declining() as ''failed child''",null,""],["","repeatable","",915547898.39233,""]]');
INSERT INTO "events" VALUES('parent',4,1.79916069849148392676e+09,'step','3','start the child run declining() as ''failed child''','{"$ok":"failed child"}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}',1,'[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent',5,1.79916069855464291578e+09,'signal','	exit	failed child','child run ''failed child''','{"$failed":"declined"}','failed','{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}',1,'[["5","step","start the child run waiting() as ''child''",null,""],["","repeatable","",915547898.554643,""]]');
INSERT INTO "events" VALUES('parent',6,1.7991606985825629234e+09,'step','5','start the child run waiting() as ''child''','{"$ok":"child"}','succeeded','{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}',1,'[["","only children","",null,""],["6","signal","child run ''child''",null,"child"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent/185c4b2a/1',0,1.79916069823257207876e+09,'start','noted','noted(''child'')','["6033382f-94609e87da7792388c472baddba89a7f",["child"],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}',1,'[["0","step","call effect(''child'')",null,""],["","repeatable","",915547898.232572,""]]');
INSERT INTO "events" VALUES('parent/185c4b2a/1',1,1.799160698261343956e+09,'step','0','call effect(''child'')','{"$ok":"child in deployment 1"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('parent/185c4b2a/1',2,1.79916069832396101953e+09,'end','succeeded','','{"$ok":"child in deployment 1"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',0,1.79916069874145889283e+09,'start','patched','patched(is_first=False)','["9911c2e6cb3b5284-f074f2c40b6f7669875a723c993abcbd",[],{"is_first":false},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}',1,'[]');
INSERT INTO "events" VALUES('patched',1,1.79916069874145889283e+09,'signal','item','signal ''item''','"no item"','{"effactor-key":"1/first"}','{}',1,'[]');
INSERT INTO "events" VALUES('patched',2,1.79916069874145889283e+09,'signal','item','signal ''item''','{"name":"tea"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',3,1.79916069874145889283e+09,'signal','never read','signal ''never read''','null','{"effactor-key":"3/second"}','{}',1,'[["0","step","call report()",null,""],["","repeatable","",915547898.741459,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('patched',4,1.79916069876023507114e+09,'step','0','call report()','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}',1,'[["2","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('resumed',0,1.79916069835491800304e+09,'start','resumed','resumed()','["39f399e7-f799aa73a9671762fe40733aab000d10",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915547898.354918,""]]');
INSERT INTO "events" VALUES('resumed',1,1.79916069842695093162e+09,'set aside','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}','resumed','{"was_held":true,"continued_at":915547898.84476,"renews_key":true}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915547898.354918,""]]');
INSERT INTO "events" VALUES('resumed',2,1.79916069886918592447e+09,'step','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}',1,'[["1","step","call raise_at_first(1)",null,""],["","repeatable","",915547898.869186,""]]');
INSERT INTO "events" VALUES('resumed',3,1.79916069888123893736e+09,'step','1','call raise_at_first(1)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"was_held":true}',0,'[["","repeatable","",0.0,""]]');
INSERT INTO "events" VALUES('retrying',0,1.79916069821959495548e+09,'start','retrying','retrying()','["3ae63db8-7c54a8d1702c10212a8dac11b212d1ea",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["0","step","call attempt_number()",null,""],["","repeatable","",915547898.219595,""]]');
INSERT INTO "events" VALUES('retrying',1,1.7991606982618989944e+09,'step','0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}',1,'[["1","step","call attempt_number()",null,""],["","repeatable","",915547898.219595,""]]');
INSERT INTO "events" VALUES('retrying',2,1.79916069836462903025e+09,'step','1','call attempt_number()','{"$ok":2}','succeeded','{"begun":[{"position":"2","kind":"group","name":"race","text":"race","key":"1"},{"position":"3","kind":"group","name":"gather","text":"gather","key":"2"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.0.0"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.1.0"}],"cancelled_pauses":["2.0.0~0"]}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915548498.364629,""],["3.1.0","timer","timer 600.0 s",915548498.364629,""],["","repeatable","",915547898.364629,""]]');
INSERT INTO "events" VALUES('retrying',3,1.79916069840628695488e+09,'continued','3.1.0','waits for a thread','','postponed','{}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915548498.364629,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915547898.364629,""]]');
INSERT INTO "events" VALUES('retrying',4,1.79916069845084810249e+09,'step','3.0.0','call attempt_number()','{"$ok":1}','succeeded','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',5,1.79916069845104908942e+09,'continued','3.1.0','has a thread','','','{}',1,'[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915548498.451049,""],["","repeatable","",915547898.364629,""]]');
INSERT INTO "events" VALUES('retrying',6,1.79916069847317194939e+09,'step','3.1.0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()","key":"3"}]}',1,'[["4","step","call rare_values()",null,""],["","repeatable","",915547898.473172,""]]');
INSERT INTO "events" VALUES('retrying',7,1.79916069851016497608e+09,'step','4','call rare_values()','{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}','succeeded','{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["5","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('rounds',0,1.79916069973114204402e+09,'start','in_rounds','in_rounds()','["ba42383b0f74e0ae-25230c5054dcdb7f46bb12204d0ac94d",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}',1,'[["0","signal","signal ''job''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('rounds',1,1.79916069976678895947e+09,'signal','job','signal ''job''','"wait"','{"effactor-start":"","effactor-seed":"ba42383b0f74e0ae-25230c5054dcdb7f46bb12204d0ac94d/1"}','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('sorting',0,1.79916069868543696398e+09,'start','sorting','sorting(is_first=False)','["744c4369a18a36d5-c2d47ff3c11a4397fa6dc009604bac6c",[],{"is_first":false},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('tallying',0,1.79916069853380107884e+09,'start','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','["deb94013-9763efd037c3911801702420cc7d6765",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1}}],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}',1,'[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""],["","repeatable","",915547898.533801,""]]');
INSERT INTO "events" VALUES('tallying',1,1.79916069862631297108e+09,'step','0','ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)','{"$ok":"a method as a step in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('terminated',0,1.79916069985226607323e+09,'start','waiting','waiting()','["a2d40779-a1d68c68f4d4930c86af953261cf4941",[],{},{},7]','','{}',0,'[]');
INSERT INTO "events" VALUES('terminated',1,1.79916069988460898404e+09,'end','cancelled','it was terminated, without its cleanup','{"$interrupted":null}','','{}',1,'[]');
INSERT INTO "events" VALUES('writing',0,1.79916069818557691579e+09,'start','writing','writing()','["160a8265-652cf25f9ead04e62865750a060a7a34",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}',1,'[["0","step","call book(''transaction'')",null,""],["","repeatable","",915547898.185577,""]]');
INSERT INTO "events" VALUES('writing',1,1.79916069828632307057e+09,'step','0','call book(''transaction'')','{"$ok":"transaction in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}',1,'[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""],["","repeatable","",915547898.286323,""]]');
INSERT INTO "events" VALUES('yearly',0,1.7991606980922069549e+09,'start','yearly','yearly()','["415479a8-2e0d5812fce1a16214e0a13043b667f3",[],{},{},7]','','{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.52429e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c","due":930790800},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15242901.907793 s",930790800.0,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('yearly',1,1.79916069936833500865e+09,'timer','0.0.0','new cron expression','','cron changed','{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.52465e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"},"due":930794400}]}',1,'[]');
INSERT INTO "events" VALUES('yearly',2,1.79916069936888194081e+09,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15246500.631665 s",930794400.0,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
CREATE TABLE identity(identity);
INSERT INTO "identity" VALUES('3D7428D6C5B7F432ED65D9837F5E8ADF');
CREATE TABLE inbox (
    run text ,
    n bigint,
    at float8,
    kind text,
    key text,
    body text,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;
INSERT INTO "inbox" VALUES('edited',1,1.7991606996405758858e+09,'signal','wake up','null');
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
INSERT INTO "limits" VALUES('rate',5,3600.0,0,0,2,1.79916429896448898319e+09,1.79916429896448898319e+09);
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
INSERT INTO "marks" VALUES('resumed',3,'0',2,1.79916069885337305067e+09,'repeated','ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO "marks" VALUES('writing',3,'',2,1.79916069932004904748e+09,'takeover','by 9b3d51cdb0a5');
INSERT INTO "marks" VALUES('writing',3,'1',2,1.79916069933525800709e+09,'repeated','ask a new Author Task(input=''checkpoint'', id=None)');
CREATE TABLE migrations (
    migration bigint,
    statement bigint,
    PRIMARY KEY (migration, statement)
) WITHOUT ROWID;
INSERT INTO "migrations" VALUES(2,5);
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
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/ill',2,0,'a78404a194f140f68e55ff0771d57f19',1.79916069950506210322e+09,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/ill","poison",{"id":"a78404a194f140f68e55ff0771d57f19","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-dcc124d3af6043a9c09cbfe557c3471a"]',1,'1 attempts have failed, the last with ValueError: poison in deployment 2','set_aside');
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/one',2,1,'ce55b4d3f79d4e7593bcf2bb7f9b6e72',1.79916069950506210322e+09,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"ce55b4d3f79d4e7593bcf2bb7f9b6e72","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-2904f201bc7cde89678fd1891e01d5b1"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,2,'51470e6bdcdb4bf0b02f8466dc16060a',1.79916069950506210322e+09,'["actor", "/reader", "", "", ""]','["/reader","for a spawned actor",{"id":"51470e6bdcdb4bf0b02f8466dc16060a","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-c73dc9ce30610c7c4add781308f001ee"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,3,'d29bb67427184a69a7046fb66f8bdc10',1.79916069950506210322e+09,'["actor", "/reader", "", "", ""]','["/reader","for a topic",{"id":"d29bb67427184a69a7046fb66f8bdc10","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null,"effactor-seed-b3ca4a3e6d0ce4e3a76c434a7fd288d9"]',0,'','waiting');
INSERT INTO "outbox" VALUES('account/ada','topic notes',2,4,'91cfb57a58854963a1b0b65c1f7f5839',1.79916069950506210322e+09,'["topic", "effactor", "", "", ""]','["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','program noted',2,5,'from the outbox',1.79916069950506210322e+09,'["program", "noted", "", "", ""]','["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"6b7022df-030d1badfd2529a77fc45a2f548d08ea\",[\"for a run\"],{},{}]"],true]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer 9927e88329af4456927cba173e4123e1',2,0,'timer-0a805460--9927e88329af4456927cba173e4123e1',915547899.5523,'["virtual", "alarm", "releases.released_features:Alarm", "once", ""]','["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"d27ceb20bd3f4d6d85c262ffd94b8a1b"},null,"effactor-seed-7c5118ef62e4559094e1e39e3c44607c"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer from a tick',2,0,'timer-0a805460-6f09da10fb692450-c64ac6ad8b1a4269b4001040d68a241d',1.79916069965249586105e+09,'["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]','["/virtual/alarm/ada","from a tick",{"headers":{}},0.1,"effactor-seed-91c5a404835f30424b2388ec5389ccae"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('tally/ada','timer af9699f62a794384bb0a93501edff58f',2,0,'timer-bab975e6--af9699f62a794384bb0a93501edff58f',1.79916069960212206841e+09,'["virtual", "tally", "releases.released_features:Tally", "once", ""]','["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1}},{"headers":{},"correlation_id":"f85a4d9c73c14d469a812802d72f9bc4"},null,"effactor-seed-eabad60b3b74a6b6e8a1cba146c1730c"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('tally/ada','/virtual/tally/bob',2,0,'fdc1310192f7457a889230c39a94bd30',1.7991606996028609276e+09,'["virtual", "tally", "releases.released_features:Tally", "", ""]','["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1}},{"id":"fdc1310192f7457a889230c39a94bd30","correlation_id":"f85a4d9c73c14d469a812802d72f9bc4","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-611ee6f54511ec51e891569b54186559"]',0,'ConnectionError','waiting');
CREATE TABLE owners (
    subject text PRIMARY KEY,
    name text NOT NULL
);
INSERT INTO "owners" VALUES('classes','lives+releases');
INSERT INTO "owners" VALUES('class tally','releases');
INSERT INTO "owners" VALUES('class account','releases');
INSERT INTO "owners" VALUES('class alarm','releases');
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
INSERT INTO "progress" VALUES('patched',2,43,0,2,'532fa32b8edcd9d2	1	','"of a step"');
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
INSERT INTO "replies" VALUES('tally/cleo','tallying/deb94013/0',1.7991606985992889405e+09,'note d9d9b277bf497b5b','{"$ok":"a method as a step in deployment 1"}');
INSERT INTO "replies" VALUES('account/ada','first',1.79916069950506210322e+09,'Add 9f1ba57fa7b346ac','{"$ok":5}');
INSERT INTO "replies" VALUES('alarm/ada','d27ceb20bd3f4d6d85c262ffd94b8a1b',915547899.55254,'str 73a483bef194c1ba','{"$ok":null}');
INSERT INTO "replies" VALUES('tally/ada','f85a4d9c73c14d469a812802d72f9bc4',1.7991606996028609276e+09,'note_later aaf949423d0b013b','{"$ok":null}');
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
INSERT INTO "rests" VALUES(1,'rate',1.79916429852843689921e+09);
INSERT INTO "rests" VALUES(2,'rate',1.79916429896448898319e+09);
CREATE TABLE rounds (
    run text  PRIMARY KEY,
    program text,
    call text,
    digest text,
    body text,
    unread text DEFAULT '',
    ended bigint DEFAULT 0,
    failed bigint DEFAULT 0,
    failed_at float8,
    failure text DEFAULT '',
    failure_traceback text DEFAULT '',
    left_waiting bigint DEFAULT 0
);
INSERT INTO "rounds" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','["",[],{},{}]','',1,1,1.79916069973114204402e+09,'str: of a round','',0);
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
INSERT INTO "runs" VALUES('parent','parent','parent()','6e1a161d0daa29e0','running',1.79916069807768201835e+09,1.79916069807768201835e+09,0,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,7);
INSERT INTO "runs" VALUES('yearly','yearly','yearly()','2c5e02f48c148259','running',1.7991606980922069549e+09,1.7991606980922069549e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('independent','waiting','waiting()','31ab85a061e50c1b','running',1.79916069810035610197e+09,1.79916069810035610197e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('cleaning','cleaning','cleaning()','9298e2d73edcb3bc','running',1.79916069813893198968e+09,1.79916069813893198968e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('parent/185c4b2a/1','noted','noted(''child'')','9318d3dd92ed3757','succeeded',1.79916069816292691226e+09,1.79916069832396101953e+09,0,'','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('failing_cleanup','failing_cleanup','failing_cleanup()','ff17a31447b6c9d7','running',1.79916069816336703299e+09,1.79916069878537893296e+09,0,'','','',NULL,6,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('writing','writing','writing()','7a65d40de57b4691','running',1.79916069818557691579e+09,1.79916069818557691579e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('retrying','retrying','retrying()','947b747b65ef9db1','running',1.79916069821959495548e+09,1.79916069821959495548e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('impatient','impatient','impatient()','9f3ba0cb430f9c56','running',915547898.28426,1.79916069940820097915e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('resumed','resumed','resumed()','6717ce105ba7d817','stuck',1.79916069835491800304e+09,1.79916069888282203681e+09,0,'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run','','{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 361, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 361, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/39f399e7/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,6,NULL,'9b3d51cdb0a5',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('limited','limited','limited()','38a3a2eeca68cfa7','running',915547898.39179,915547898.39179,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('tallying','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','e969e74abcf413ac+9fe068807fe16c5e','running',915547898.46439,915547898.46439,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('failed child','declining','declining()','1ff9c0206d123e9b','failed',1.79916069848040509216e+09,1.79916069854154801362e+09,0,'str: declined','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('other steps','other_steps','other_steps()','f6090a8f4bfc4d2f','succeeded',1.79916069848808097839e+09,1.79916069863628792758e+09,0,'','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('child','waiting','waiting()','31ab85a061e50c1b','running',1.79916069857208609579e+09,1.79916069857208609579e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('sorting','sorting','sorting(is_first=True)','fad79732a8b03a7a','running',1.79916069864040899274e+09,1.79916069864040899274e+09,1,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,7);
INSERT INTO "runs" VALUES('patched','patched','patched(is_first=True)','61305ed62462cfdc','running',1.79916069868624806408e+09,1.79916069868624806408e+09,1,'','','',NULL,3,0.0,'',0,0,4,4,0,0,NULL,7);
INSERT INTO "runs" VALUES('child of a cleanup','waiting','waiting()','31ab85a061e50c1b','running',1.79916069878504705434e+09,1.79916069878504705434e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('in line','limited','limited()','38a3a2eeca68cfa7','running',1.79916069892279505736e+09,1.79916069892279505736e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('edited','edited','edited()','0cdf058e5b016fde','stuck',1.79916069902149796484e+09,1.7991606994285669327e+09,0,'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before','{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"9b3d51cdb0a5","verbs":"","stop":""}','',NULL,5,NULL,'9b3d51cdb0a5',0,0,1,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('filling','filling','filling()','2cb07eeaf846a7e0','stuck',1.7991606990938959122e+09,1.79916069912532711029e+09,0,'its step `fill` has changed its arguments, and a replay would not see that change; let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run','','{"event":1,"cause":"its step `fill` has changed its arguments, and a replay would not see that change","way_out":"let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run","body":"{\"$died\":{\"$effactor.interpreters:WorkflowRefused\":{\"!args\":[\"its step `fill` has changed its arguments, and a replay would not see that change\"],\".has_line\":false,\"!unnamed\":[[\"Exception\"],\"its step `fill` has changed its arguments, and a replay would not see that change\"]}}}","traceback":"effactor_interpreters.fibers.outcomes.WorkflowRefused: its step `fill` has changed its arguments, and a replay would not see that change","position":"","step":"","key":"","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,3,NULL,'9b3d51cdb0a5',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','running',1.79916069973114204402e+09,1.79916069973114204402e+09,1,'','','',NULL,2,0.0,'',0,0,2,2,0,1,'if_read',7);
INSERT INTO "runs" VALUES('not begun','waiting','waiting()','31ab85a061e50c1b','running',1.79916069984490299225e+09,1.79916069984490299225e+09,0,'','','',NULL,0,1.79916069984490299225e+09,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('terminated','waiting','waiting()','31ab85a061e50c1b','cancelled',1.79916069985226607323e+09,1.79916069988460898404e+09,0,'it was terminated, without its cleanup','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,7);
CREATE TABLE service (
    id bigint PRIMARY KEY,
    name text NOT NULL
);
INSERT INTO "service" VALUES(0,'releases');
CREATE TABLE signal_keys (
    run text ,
    key text ,
    name text,
    n bigint,
    at float8,
    PRIMARY KEY (run, key)
) WITHOUT ROWID;
INSERT INTO "signal_keys" VALUES('patched','second','never read',3,1.79916069872212600706e+09);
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
INSERT INTO "tickets" VALUES(2,'limited/f3797352/3p','single','limited',1.79916069858129692082e+09,0.0,NULL);
INSERT INTO "tickets" VALUES(4,'in line/ece9c089/3p','single','in line',915547898.98882,NULL,NULL);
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
CREATE INDEX outbox_waiting ON outbox (at) WHERE state = 'waiting';
CREATE INDEX outbox_set_aside ON outbox (at)
    WHERE state = 'set_aside';
CREATE INDEX channels_by_expiry
    ON channels (needs, expires, sender, receiver);
CREATE INDEX channels_by_holder ON channels (holder);
CREATE INDEX channels_of_timers
    ON channels (sender, expires, receiver) WHERE receiver LIKE 'timer %';
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('tickets',4);
INSERT INTO "sqlite_sequence" VALUES('rests',2);
COMMIT;
