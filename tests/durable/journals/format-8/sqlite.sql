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
INSERT INTO "actors" VALUES('desk/one',4,'[{"$ActorRef":"inbox:queueing/queueing/b9f527171303ab99a79cd2c2"}]','desk','one',NULL,'',915911350.8570809,NULL,NULL);
INSERT INTO "actors" VALUES('tally/cleo',2,'null','tally','cleo',NULL,'',915911349.7470441,NULL,NULL);
INSERT INTO "actors" VALUES('account/ada',2,'5','account','ada',NULL,'',915911350.791708,NULL,NULL);
INSERT INTO "actors" VALUES('alarm/ada',2,'null','alarm','ada',NULL,'',915911350.807977,NULL,NULL);
INSERT INTO "actors" VALUES('tally/ada',2,'null','tally','ada',NULL,'',915911350.8264561,NULL,NULL);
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
INSERT INTO "channels" VALUES('account/ada','/reader','["actor", "/reader", "", "", "", "1"]','',915911351.5495629,2,0);
INSERT INTO "channels" VALUES('account/ada','/virtual/releases.released_features.Reader/one','["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", "", "1"]','',915911351.5495009,1,0);
INSERT INTO "channels" VALUES('account/ada','program noted','["program", "noted", "", "", "", "1"]','',915911351.54968,1,0);
INSERT INTO "channels" VALUES('account/ada','topic notes','["topic", "effactor", "", "", "c1a3d7e00c6f4e1a80909b3ca7c43826", "1"]','',915911351.549619,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer b3638800faf04c18a56aa1c42bb46cdb','["virtual", "alarm", "releases.released_features:Alarm", "once", "", "1"]','',915911351.569324,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer from a tick','["virtual", "alarm", "releases.released_features:Alarm", "periodic", "", "1"]','',915911351.685158,1,0);
INSERT INTO "channels" VALUES('tally/ada','timer 3514d5bbe88d4622b3654de7e10039e5','["virtual", "tally", "releases.released_features:Tally", "once", "", "1"]','',915911351.6069019,1,0);
INSERT INTO "channels" VALUES('tally/ada','/virtual/tally/bob','["virtual", "tally", "releases.released_features:Tally", "", "", "1"]','',915911351.5814829,1,0);
INSERT INTO "channels" VALUES('desk/one','inbox:queueing/queueing/b9f527171303ab99a79cd2c2','["inbox", "queueing", "", "", "", "1"]','',915911351.6119931,1,0);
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
INSERT INTO "checkpoints" VALUES('writing','d803141b4530331c','0ffb31956eaa43b9','','draft','1',915911349.1374121,0,'{"$ok":"checkpoint in deployment 1"}');
INSERT INTO "checkpoints" VALUES('writing','b9f07af221d881f9','4893eeb99b44bd7a','','help','1',915911349.2091341,0,'{"$ok":"subtask in deployment 1"}');
CREATE TABLE children (
    child text  PRIMARY KEY,
    parent text ,
    step text,
    is_awaited boolean
) WITHOUT ROWID;
INSERT INTO "children" VALUES('child','parent','parent/cdd8fc2d/5',1);
INSERT INTO "children" VALUES('child of a cleanup','cleaning','cleaning/b5d9771d/1',1);
INSERT INTO "children" VALUES('failed child','parent','parent/cdd8fc2d/3',0);
INSERT INTO "children" VALUES('independent','parent','parent/cdd8fc2d/0',0);
INSERT INTO "children" VALUES('parent/cdd8fc2d/1','parent','parent/cdd8fc2d/1',0);
CREATE TABLE effactor_transactions (journal text, key text, run text, seed text, at bigint, result text, PRIMARY KEY (journal, key));
INSERT INTO "effactor_transactions" VALUES('EE9C29B992B54AFD92DA821275376A7C','writing/6d6fb26a/0','writing','6d6fb26a',915911349,'{"$ok":"transaction in deployment 1"}');
INSERT INTO "effactor_transactions" VALUES('EE9C29B992B54AFD92DA821275376A7C','writing/6d6fb26a/1/8763216b647357c0','writing','6d6fb26a',915911349,'{"$ok":"transaction in a step in deployment 1"}');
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
INSERT INTO "events" VALUES('child',0,915911349.601315,'start','waiting','waiting()','["0010a0b9-32c6d1a7da643183bb7354bfedc4702a",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('child of a cleanup',0,915911349.826674,'start','waiting','waiting()','["75581126-18b3a4058f56b03f36ec5d40358aaafc",[],{},{},7,"cleanup"]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('cleaning',0,915911348.9131441,'start','cleaning','cleaning()','["b5d9771d-c28428c0d634b349da9501e2bd3cd9ec",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}',1,'[["0","signal","signal ''never''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('cleaning',1,915911349.7575991,'cancel','','cancel','','','{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}',1,'[["1","step","start the child run waiting() as ''child of a cleanup''",null,""],["","repeatable","",915911349.757599,""]]');
INSERT INTO "events" VALUES('cleaning',2,915911349.7770121,'step','1','start the child run waiting() as ''child of a cleanup''','{"$ok":"child of a cleanup"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('edited',0,915911350.162627,'start','edited','edited()','["09b3ade9-c28b28da988a4e892fcf0f5cb2efac13",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}',1,'[["0","step","call effect(''right'')",null,""],["","repeatable","",915911350.162627,""]]');
INSERT INTO "events" VALUES('edited',1,915911350.181617,'step','0','call effect(''right'')','{"$ok":"right in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('failed child',0,915911349.4453991,'start','declining','declining()','["85ea1e2d-62762316f22a5f5b5d7c6d42da3f4e3a",[],{},{},7]','','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('failed child',1,915911349.4614439,'end','failed','str: declined','{"$failed":"declined"}','','{}',1,'[]');
INSERT INTO "events" VALUES('failing_cleanup',0,915911348.930681,'start','failing_cleanup','failing_cleanup()','["e12db312-b424a1eaf4f14a0dffc7d8b3927a093a",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}',1,'[["0","step","call raise_at_first(9)",null,""],["","repeatable","",915911348.930681,""]]');
INSERT INTO "events" VALUES('failing_cleanup',1,915911348.9823301,'step','0','call raise_at_first(9)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915911349.825614}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('filling',0,915911350.233042,'start','filling','filling()','["06a93119-4e502c92311e830e55e49d88d9524d70",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call fill","digest":"611eb5348b3198ba","text":"call fill([])","arguments":{"items":"[]"}}]}',1,'[["0","step","call fill([])",null,""],["","repeatable","",915911350.233042,""]]');
INSERT INTO "events" VALUES('filling',1,915911350.2537229,'step','0','call fill([])','{"$ok":1}','succeeded','{"was_held":true,"has_changed_arguments":true}',0,'[["","repeatable","",0.0,""]]');
INSERT INTO "events" VALUES('impatient',0,915911349.07322,'start','impatient','impatient()','["eb5f36a7-fc9ff4a7b8139241ea6ceea16acdf2b0",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915911349.08322,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('impatient',1,915911349.1612239,'timeout','0','timeout of 0.01 s','','[0,1,0.01]','{"was_held":true,"continued_at":915911350.491679,"was_ignored":true}',1,'[]');
INSERT INTO "events" VALUES('impatient',2,915911350.5224359,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO "events" VALUES('in line',0,915911350.0789969,'start','limited','limited()','["68916d72-c7aa17d3141418769e653fdc8c8fea08",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915911350.078997,""]]');
INSERT INTO "events" VALUES('in line',1,915911350.101059,'step','0','take a permit of Limit ''rate''','{"$ok":["in line/68916d72/0p",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"46f049b8570ac4f8","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915911350.101059,""]]');
INSERT INTO "events" VALUES('in line',2,915911350.1171179,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""],["","repeatable","",915911350.117118,""]]');
INSERT INTO "events" VALUES('in line',3,915911350.1251299,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915911350.12513,""]]');
INSERT INTO "events" VALUES('in line',4,915911350.139024,'step','3','take a permit of Limit ''single''','{"$ok":["in line/68916d72/3p",null]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/68916d72/3p","text":"permit of Limit ''single''"}]}',1,'[["4","signal","permit of Limit ''single''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('independent',0,915911349.0016291,'start','waiting','waiting()','["935aadfb-03ff016599cdd2a726d20b9322bfbb67",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('limited',0,915911349.145237,'start','limited','limited()','["f40dbeae-70be0718f7388791874fd4d7efba2cb0",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915911349.145237,""]]');
INSERT INTO "events" VALUES('limited',1,915911349.253329,'step','0','take a permit of Limit ''rate''','{"$ok":["limited/f40dbeae/0p",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"a64d3049a54bd3f5","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915911349.253329,""]]');
INSERT INTO "events" VALUES('limited',2,915911349.321409,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""],["","repeatable","",915911349.321409,""]]');
INSERT INTO "events" VALUES('limited',3,915911349.3582389,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915911349.358239,""]]');
INSERT INTO "events" VALUES('limited',4,915911349.421696,'step','3','take a permit of Limit ''single''','{"$ok":["limited/f40dbeae/3p",0.0]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["4","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('not begun',0,915911350.709367,'start','waiting','waiting()','["4139e748-4758514356f497442a5c6fe2e042b9e7",[],{},{},7]','','{}',0,'[]');
INSERT INTO "events" VALUES('other steps',0,915911349.357125,'start','other_steps','other_steps()','["5d50536c-7ee76a66c86430675de033ffc076566e",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}',1,'[["0","step","look up /spare",null,""],["","repeatable","",915911349.357125,""]]');
INSERT INTO "events" VALUES('other steps',1,915911349.402144,'step','0','look up /spare','{"$ok":{"$ActorRef":"/spare"}}','succeeded','{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}',1,'[["1","step","tell /spare ''told''",null,""],["","repeatable","",915911349.402144,""]]');
INSERT INTO "events" VALUES('other steps',2,915911349.432981,'step','1','tell /spare ''told''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}',1,'[["2","step","publish ''open'' to news",null,""],["","repeatable","",915911349.432981,""]]');
INSERT INTO "events" VALUES('other steps',3,915911349.4623921,'step','2','publish ''open'' to news','{"$ok":null}','succeeded','{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}',1,'[["3","step","subscribers of news",null,""],["","repeatable","",915911349.462392,""]]');
INSERT INTO "events" VALUES('other steps',4,915911349.48474,'step','3','subscribers of news','{"$ok":{"$tuple":[]}}','succeeded','{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}',1,'[["4","step","stop /spare",null,""],["","repeatable","",915911349.48474,""]]');
INSERT INTO "events" VALUES('other steps',5,915911349.5048289,'step','4','stop /spare','{"$ok":null}','succeeded','{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}',1,'[["5","step","join /spare",null,""],["","repeatable","",915911349.504829,""]]');
INSERT INTO "events" VALUES('other steps',6,915911349.537617,'step','5','join /spare','{"$ok":null}','succeeded','{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}',1,'[["6","step","Perform(effect=Quote(item=''tea''))",null,""],["","repeatable","",915911349.537617,""]]');
INSERT INTO "events" VALUES('other steps',7,915911349.561434,'step','6','Perform(effect=Quote(item=''tea''))','{"$ok":"Quote(item=''tea'')"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('other steps',8,915911349.5671921,'end','succeeded','','{"$ok":"Quote(item=''tea'')"}','','{}',1,'[]');
INSERT INTO "events" VALUES('paging',0,915911349.2849691,'start','paging','paging()','["40135b42-cf65e76ae3df47e1faa4e7e777b54fed",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call values_of_format_8","digest":"0406a3da341ab5b8","text":"call values_of_format_8()"}]}',1,'[["0","step","call values_of_format_8()",null,""],["","repeatable","",915911349.284969,""]]');
INSERT INTO "events" VALUES('paging',1,915911349.3234849,'step','0','call values_of_format_8()','{"$ok":[{"$generic releases.released_features/Page[typing/Union[int,NoneType]]":{"items":[1],"made":{"$datetime":"2027-01-01 00:00:00+01:00"}}},{"$unlisted releases.released_features/Decline":["OTHER",57]}]}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent',0,915911348.8819339,'start','parent','parent()','["cdd8fc2d-7a1b82eca30dcb0ca9d2c05ac3fa7633",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}',1,'[["0","step","start the run waiting() as ''independent''",null,""],["","repeatable","",915911348.881934,""]]');
INSERT INTO "events" VALUES('parent',1,915911348.9134159,'step','0','start the run waiting() as ''independent''','{"$ok":"independent"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}',1,'[["1","step","start the child run noted(''child'')",null,""],["","repeatable","",915911348.913416,""]]');
INSERT INTO "events" VALUES('parent',2,915911348.9678969,'step','1','start the child run noted(''child'')','{"$ok":"parent/cdd8fc2d/1"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/cdd8fc2d/1","text":"child run ''parent/cdd8fc2d/1''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''parent/cdd8fc2d/1''",null,"parent/cdd8fc2d/1"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent',3,915911349.297534,'signal','	exit	parent/cdd8fc2d/1','child run ''parent/cdd8fc2d/1''','{"$ok":"child in deployment 1"}','succeeded','{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}',1,'[["3","step","start the child run declining() as ''failed child''",null,""],["","repeatable","",915911349.297534,""]]');
INSERT INTO "events" VALUES('parent',4,915911349.357362,'step','3','start the child run declining() as ''failed child''','{"$ok":"failed child"}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}',1,'[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent',5,915911349.4973049,'signal','	exit	failed child','child run ''failed child''','{"$failed":"declined"}','failed','{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}',1,'[["5","step","start the child run waiting() as ''child''",null,""],["","repeatable","",915911349.497305,""]]');
INSERT INTO "events" VALUES('parent',6,915911349.549155,'step','5','start the child run waiting() as ''child''','{"$ok":"child"}','succeeded','{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}',1,'[["","only children","",null,""],["6","signal","child run ''child''",null,"child"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent/cdd8fc2d/1',0,915911349.164099,'start','noted','noted(''child'')','["b3327bac-4155e0f0fe1356b8e5c7e3610606e4fa",["child"],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}',1,'[["0","step","call effect(''child'')",null,""],["","repeatable","",915911349.164099,""]]');
INSERT INTO "events" VALUES('parent/cdd8fc2d/1',1,915911349.20947,'step','0','call effect(''child'')','{"$ok":"child in deployment 1"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('parent/cdd8fc2d/1',2,915911349.2260981,'end','succeeded','','{"$ok":"child in deployment 1"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',0,915911349.7022829,'start','patched','patched(is_first=False)','["3da57d7f10d84ada-87b8c1b9d918ec2d5b93a7dae0eedf68",[],{"is_first":false},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}',1,'[]');
INSERT INTO "events" VALUES('patched',1,915911349.7022829,'signal','item','signal ''item''','"no item"','{"effactor-key":"1/first"}','{}',1,'[]');
INSERT INTO "events" VALUES('patched',2,915911349.7022829,'signal','item','signal ''item''','{"name":"tea"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',3,915911349.7022829,'signal','never read','signal ''never read''','null','{"effactor-key":"3/second"}','{}',1,'[["0","step","call report()",null,""],["","repeatable","",915911349.702283,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('patched',4,915911349.739445,'step','0','call report()','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}',1,'[["2","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('queueing',0,915911349.205019,'start','queueing','queueing()','["10c7a1cf-64f003ceb29fcd39a169097fd699714f",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"ask /virtual/desk/one enter","digest":"8bb4adbf66d93ca5","text":"ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/b9f5271705ae8420e2dbb989''), numbers=ActorRef.at(''inbox:queueing/queueing/b9f527171303ab99a79cd2c2''))","arguments":{"message":"Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/b9f5271705ae8420e2dbb989''), numbers=ActorRef.at(''inbox:queueing/queueing/b9f527171303ab99a79cd2c2''))"}}]}',1,'[["0","step","ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/b9f5271705ae8420e2dbb989''), numbers=ActorRef.at(''inbox:queueing/queueing/b9f527171303ab99a79cd2c2''))",null,""],["","repeatable","",915911349.205019,""]]');
INSERT INTO "events" VALUES('queueing',1,915911349.4223411,'step','0','ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/b9f5271705ae8420e2dbb989''), numbers=ActorRef.at(''inbox:queueing/queueing/b9f527171303ab99a79cd2c2''))','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal \tinbox b9f5271705ae8420e2dbb989","text":"message in the inbox of str"}]}',1,'[["1","signal","a message in the inbox of str",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('queueing',2,915911349.4773369,'signal','	inbox b9f5271705ae8420e2dbb989','message for an inbox','"welcome"','{"effactor-message":"2f2f54776d298b432e293142"}','{"begun":[{"position":"2","kind":"signal","name":"signal \tinbox b9f527171303ab99a79cd2c2","text":"message in the inbox of int"}],"received":{"1":2}}',1,'[["2","signal","a message in the inbox of int",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('resumed',0,915911349.1092091,'start','resumed','resumed()','["12c8f95b-347110d76b0bc620c3fa39f8ed47f09c",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915911349.109209,""]]');
INSERT INTO "events" VALUES('resumed',1,915911349.1466391,'set aside','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}','resumed','{"was_held":true,"continued_at":915911349.827201,"renews_key":true}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915911349.109209,""]]');
INSERT INTO "events" VALUES('resumed',2,915911349.8574851,'step','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}',1,'[["1","step","call raise_at_first(1)",null,""],["","repeatable","",915911349.857485,""]]');
INSERT INTO "events" VALUES('resumed',3,915911349.8659589,'step','1','call raise_at_first(1)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"was_held":true}',0,'[["","repeatable","",0.0,""]]');
INSERT INTO "events" VALUES('retrying',0,915911349.0011931,'start','retrying','retrying()','["bdee4abc-62b06d43926effb205b4e616b22def5c",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["0","step","call attempt_number()",null,""],["","repeatable","",915911349.001193,""]]');
INSERT INTO "events" VALUES('retrying',1,915911349.094193,'step','0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}',1,'[["1","step","call attempt_number()",null,""],["","repeatable","",915911349.001193,""]]');
INSERT INTO "events" VALUES('retrying',2,915911349.1216111,'step','1','call attempt_number()','{"$ok":2}','succeeded','{"begun":[{"position":"2","kind":"group","name":"race","text":"race","key":"1"},{"position":"3","kind":"group","name":"gather","text":"gather","key":"2"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.0.0"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.1.0"}],"cancelled_pauses":["2.0.0~0"]}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915911949.121611,""],["3.1.0","timer","timer 600.0 s",915911949.121611,""],["","repeatable","",915911349.121611,""]]');
INSERT INTO "events" VALUES('retrying',3,915911349.1483159,'continued','3.1.0','waits for a thread','','postponed','{}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915911949.121611,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915911349.121611,""]]');
INSERT INTO "events" VALUES('retrying',4,915911349.149118,'step','3.0.0','call attempt_number()','{"$ok":1}','succeeded','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',5,915911349.149327,'continued','3.1.0','has a thread','','','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',6,915911349.1496379,'step','3.1.0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()","key":"3"}]}',1,'[["4","step","call rare_values()",null,""],["","repeatable","",915911349.149638,""]]');
INSERT INTO "events" VALUES('retrying',7,915911349.247925,'step','4','call rare_values()','{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}','succeeded','{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["5","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('rounds',0,915911350.6466479,'start','in_rounds','in_rounds()','["95a890d7812d0a56-ee691dc85245e2b744ff98eec9edb236",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}',1,'[["0","signal","signal ''job''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('rounds',1,915911350.6653149,'signal','job','signal ''job''','"wait"','{"effactor-start":"02c7652d4d73760a","effactor-seed":"95a890d7812d0a56-ee691dc85245e2b744ff98eec9edb236/1"}','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('sorting',0,915911349.6379919,'start','sorting','sorting(is_first=False)','["9bebe275aade18b6-dbaa26b579f9a733903876cd021f9ba1",[],{"is_first":false},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('tallying',0,915911349.3210399,'start','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','["12fabdc1-d758cf9bf497b885f7e277d542bd06f6",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1,"._effactor_spelling":{"$hidden":"text"}}}],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}',1,'[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""],["","repeatable","",915911349.32104,""]]');
INSERT INTO "events" VALUES('tallying',1,915911349.505127,'step','0','ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)','{"$ok":"a method as a step in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('terminated',0,915911350.723202,'start','waiting','waiting()','["0b9d4685-865708c02171effd5126825cd669c682",[],{},{},7]','','{}',0,'[]');
INSERT INTO "events" VALUES('terminated',1,915911350.745178,'end','cancelled','it was terminated, without its cleanup','{"$interrupted":null}','','{}',1,'[]');
INSERT INTO "events" VALUES('writing',0,915911348.967499,'start','writing','writing()','["6d6fb26a-1342f103758333deef6ccae47f6e9016",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}',1,'[["0","step","call book(''transaction'')",null,""],["","repeatable","",915911348.967499,""]]');
INSERT INTO "events" VALUES('writing',1,915911349.073597,'step','0','call book(''transaction'')','{"$ok":"transaction in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}',1,'[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""],["","repeatable","",915911349.073597,""]]');
INSERT INTO "events" VALUES('yearly',0,915911348.8970611,'start','yearly','yearly()','["442e329d-2283afcb090f19f4b4c9df135b4e054c",[],{},{},7]','','{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.48795e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c","due":930790800},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 14879451.102939 s",930790800.0,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('yearly',1,915911350.503144,'timer','0.0.0','new cron expression','','cron changed','{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.4883e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"},"due":930794400}]}',1,'[]');
INSERT INTO "events" VALUES('yearly',2,915911350.5034771,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 14883049.496856 s",930794400.0,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
CREATE TABLE identity(identity);
INSERT INTO "identity" VALUES('EE9C29B992B54AFD92DA821275376A7C');
CREATE TABLE inbox (
    run text ,
    n bigint,
    at float8,
    kind text,
    key text,
    body text,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;
INSERT INTO "inbox" VALUES('edited',1,915911350.612242,'signal','wake up','null');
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
INSERT INTO "limits" VALUES('rate',5,3600.0,0,0,2,915914950.109226,915914950.109226);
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
INSERT INTO "marks" VALUES('resumed',3,'0',2,915911349.827718,'repeated','ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO "marks" VALUES('writing',3,'',2,915911350.4673109,'takeover','by b1982fb34871');
INSERT INTO "marks" VALUES('writing',3,'1',2,915911350.4750781,'repeated','ask a new Author Task(input=''checkpoint'', id=None)');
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
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/ill',2,0,'d6391d6bda364b5ea20e132be1378731',915911350.5414901,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/ill","poison",{"id":"d6391d6bda364b5ea20e132be1378731","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-ed8468dc9040e43e623989e043006b05"]',1,'1 attempts have failed, the last with ValueError: poison in deployment 2','set_aside');
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/one',2,1,'89109cf29798430f9d93996155f84d45',915911350.5414901,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"89109cf29798430f9d93996155f84d45","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-0567a1834d1116d62895719b31904c9c"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,2,'fd62b34a3c9d4f1181bcbf11064fce31',915911350.5414901,'["actor", "/reader", "", "", ""]','["/reader","for a spawned actor",{"id":"fd62b34a3c9d4f1181bcbf11064fce31","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-9fe2fe8c3694caa8d676e9c4857fd4d1"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,3,'4748d21cce9a46ccbe148a3333894de2',915911350.5414901,'["actor", "/reader", "", "", ""]','["/reader","for a topic",{"id":"4748d21cce9a46ccbe148a3333894de2","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null,"effactor-seed-a33c237fc6e16378c3c7b2b8694bb8dd"]',0,'','waiting');
INSERT INTO "outbox" VALUES('account/ada','topic notes',2,4,'f0f46dde779a411da2071a110c667c49',915911350.5414901,'["topic", "effactor", "", "", ""]','["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','program noted',2,5,'from the outbox',915911350.5414901,'["program", "noted", "", "", ""]','["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"34740248-ba8adca6af68eeafc014197d7afca7e8\",[\"for a run\"],{},{}]"],true]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer b3638800faf04c18a56aa1c42bb46cdb',2,0,'timer-0a805460--b3638800faf04c18a56aa1c42bb46cdb',915911350.5576899,'["virtual", "alarm", "releases.released_features:Alarm", "once", ""]','["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"c3e4ec2154024af3987eabb4c751ae49"},null,"effactor-seed-19d933c0408b997042c951ecb3e8905e"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer from a tick',2,0,'timer-0a805460-6f09da10fb692450-3ae590aee1aa426cb7c2d4cc36caab61',915911350.657809,'["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]','["/virtual/alarm/ada","from a tick",{"headers":{}},0.1,"effactor-seed-6bc13e66735b637d27948b136b35ec7f"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('tally/ada','timer 3514d5bbe88d4622b3654de7e10039e5',2,0,'timer-bab975e6--3514d5bbe88d4622b3654de7e10039e5',915911350.5701549,'["virtual", "tally", "releases.released_features:Tally", "once", ""]','["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1,"._effactor_spelling":{"$hidden":"text"}}},{"headers":{},"correlation_id":"97f24e9251e74dbaa911d028fc0a6327"},null,"effactor-seed-06b976d188177d298c5a3865435f4cf8"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('tally/ada','/virtual/tally/bob',2,0,'0d97cf37bab34b8587042bdfdea7c72a',915911350.570605,'["virtual", "tally", "releases.released_features:Tally", "", ""]','["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1,"._effactor_spelling":{"$hidden":"text"}}},{"id":"0d97cf37bab34b8587042bdfdea7c72a","correlation_id":"97f24e9251e74dbaa911d028fc0a6327","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-b03ac624d4d481660b2715dfb3ab2203"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('desk/one','inbox:queueing/queueing/b9f527171303ab99a79cd2c2',4,0,'ae4816495865435390d9101467e95adf',915911350.6066821,'["inbox", "queueing", "", "", ""]','["inbox:queueing/queueing/b9f527171303ab99a79cd2c2",1,{"id":"ae4816495865435390d9101467e95adf","correlation_id":"ea690b396e9b42d38dfb4ac7f3ce3aff","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-70a893df93d05b145eb7c5295646f1b7"]',0,'ConnectionError','waiting');
CREATE TABLE owners (
    subject text PRIMARY KEY,
    name text NOT NULL
);
INSERT INTO "owners" VALUES('classes','lives+releases');
INSERT INTO "owners" VALUES('class desk','releases');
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
INSERT INTO "progress" VALUES('patched',2,43,0,2,'a5257d0cf7d66269	1	','"of a step"');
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
INSERT INTO "replies" VALUES('desk/one','queueing/10c7a1cf/0',915911349.3897171,'enter 0f706622310416b9','{"$ok":null}');
INSERT INTO "replies" VALUES('tally/cleo','tallying/12fabdc1/0',915911349.4843731,'note d9d9b277bf497b5b','{"$ok":"a method as a step in deployment 1"}');
INSERT INTO "replies" VALUES('account/ada','first',915911350.5414901,'Add 9f1ba57fa7b346ac','{"$ok":5}');
INSERT INTO "replies" VALUES('alarm/ada','c3e4ec2154024af3987eabb4c751ae49',915911350.5578451,'str 73a483bef194c1ba','{"$ok":null}');
INSERT INTO "replies" VALUES('tally/ada','97f24e9251e74dbaa911d028fc0a6327',915911350.570605,'note_later aaf949423d0b013b','{"$ok":null}');
INSERT INTO "replies" VALUES('desk/one','ea690b396e9b42d38dfb4ac7f3ce3aff',915911350.6066821,'call 5ed582dd3df6f8ad','{"$ok":null}');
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
INSERT INTO "rests" VALUES(1,'rate',915914949.2993369);
INSERT INTO "rests" VALUES(2,'rate',915914950.109226);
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
INSERT INTO "rounds" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','["",[],{},{}]','',1,1,915911350.6466479,'str: of a round','',0);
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
INSERT INTO "runs" VALUES('parent','parent','parent()','6e1a161d0daa29e0','running',915911348.8819339,915911348.8819339,0,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,7);
INSERT INTO "runs" VALUES('yearly','yearly','yearly()','2c5e02f48c148259','running',915911348.8970611,915911348.8970611,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('independent','waiting','waiting()','31ab85a061e50c1b','running',915911348.8978529,915911348.8978529,0,'','','',NULL,2,915997750.0669091,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('cleaning','cleaning','cleaning()','9298e2d73edcb3bc','running',915911348.9131441,915911348.9131441,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('failing_cleanup','failing_cleanup','failing_cleanup()','ff17a31447b6c9d7','running',915911348.930681,915911349.7698951,0,'','','',NULL,6,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('parent/cdd8fc2d/1','noted','noted(''child'')','9318d3dd92ed3757','succeeded',915911348.9456711,915911349.2260981,0,'','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('writing','writing','writing()','7a65d40de57b4691','running',915911348.967499,915911348.967499,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('retrying','retrying','retrying()','947b747b65ef9db1','running',915911349.0011931,915911349.0011931,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('impatient','impatient','impatient()','9f3ba0cb430f9c56','running',915911349.07322,915911350.5258031,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('resumed','resumed','resumed()','6717ce105ba7d817','stuck',915911349.1092091,915911350.0213399,0,'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run','','{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 410, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 410, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/12c8f95b/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,6,NULL,'b1982fb34871',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('limited','limited','limited()','38a3a2eeca68cfa7','running',915911349.145237,915911349.145237,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('queueing','queueing','queueing()','4abec1094988942d','running',915911349.205019,915911349.205019,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('paging','paging','paging()','b1fbeb2e2517f767','running',915911349.2849691,915911349.2849691,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,8);
INSERT INTO "runs" VALUES('tallying','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','e969e74abcf413ac+9fe068807fe16c5e','running',915911349.3210399,915911349.3210399,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('failed child','declining','declining()','1ff9c0206d123e9b','failed',915911349.3370509,915911349.4614439,0,'str: declined','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('other steps','other_steps','other_steps()','f6090a8f4bfc4d2f','succeeded',915911349.357125,915911349.5671921,0,'','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('child','waiting','waiting()','31ab85a061e50c1b','running',915911349.5370629,915911349.5370629,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('sorting','sorting','sorting(is_first=True)','fad79732a8b03a7a','running',915911349.5877791,915911349.5877791,1,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,7);
INSERT INTO "runs" VALUES('patched','patched','patched(is_first=True)','61305ed62462cfdc','running',915911349.6386039,915911349.6386039,1,'','','',NULL,3,0.0,'',0,0,4,4,0,0,NULL,7);
INSERT INTO "runs" VALUES('child of a cleanup','waiting','waiting()','31ab85a061e50c1b','running',915911349.7696879,915911349.7696879,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('in line','limited','limited()','38a3a2eeca68cfa7','running',915911350.0789969,915911350.0789969,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('edited','edited','edited()','0cdf058e5b016fde','stuck',915911350.162627,915911350.5218351,0,'at event 1 its journal has `call effect`, but this code begins it with other arguments; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before','{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect`, but this code begins it with other arguments; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"b1982fb34871","verbs":"","stop":""}','',NULL,5,NULL,'b1982fb34871',0,0,1,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('filling','filling','filling()','2cb07eeaf846a7e0','stuck',915911350.233042,915911350.2560661,0,'its step `fill` has changed its arguments, and a replay would not see that change; let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run','','{"event":1,"cause":"its step `fill` has changed its arguments, and a replay would not see that change","way_out":"let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run","body":"{\"$died\":{\"$effactor.interpreters:WorkflowRefused\":{\"!args\":[\"its step `fill` has changed its arguments, and a replay would not see that change\"],\".has_line\":false,\"!unnamed\":[[\"Exception\"],\"its step `fill` has changed its arguments, and a replay would not see that change\"]}}}","traceback":"effactor_interpreters.fibers.outcomes.WorkflowRefused: its step `fill` has changed its arguments, and a replay would not see that change","position":"","step":"","key":"","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,3,NULL,'b1982fb34871',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','running',915911350.6466479,915911350.6466479,1,'','','',NULL,2,0.0,'',0,0,2,2,0,1,'if_read',7);
INSERT INTO "runs" VALUES('not begun','waiting','waiting()','31ab85a061e50c1b','running',915911350.709367,915911350.709367,0,'','','',NULL,0,915911350.709367,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('terminated','waiting','waiting()','31ab85a061e50c1b','cancelled',915911350.723202,915911350.745178,0,'it was terminated, without its cleanup','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,7);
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
INSERT INTO "signal_keys" VALUES('patched','second','never read',3,915911349.669282);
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
INSERT INTO "tickets" VALUES(2,'limited/f40dbeae/3p','single','limited',915911349.4016509,0.0,NULL);
INSERT INTO "tickets" VALUES(4,'in line/68916d72/3p','single','in line',915911350.1331821,NULL,NULL);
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
