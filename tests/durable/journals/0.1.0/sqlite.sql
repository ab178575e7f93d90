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
INSERT INTO "actors" VALUES('tally/cleo',2,'null','tally','cleo',NULL,'',1.79909945073816490172e+09,NULL,NULL);
INSERT INTO "actors" VALUES('account/ada',2,'5','account','ada',NULL,'',1.79909945112160801891e+09,NULL,NULL);
INSERT INTO "actors" VALUES('alarm/ada',2,'null','alarm','ada',NULL,'',1.79909945112768602376e+09,NULL,NULL);
INSERT INTO "actors" VALUES('tally/ada',2,'null','tally','ada',NULL,'',1.79909945113870310779e+09,NULL,NULL);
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
INSERT INTO "channels" VALUES('account/ada','/reader','["actor", "/reader", "", "", ""]','',1.79909945098455095291e+09,2,0);
INSERT INTO "channels" VALUES('account/ada','/virtual/releases.released_features.Reader/one','["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','',1.79909945098453307151e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','program noted','["program", "noted", "", "", ""]','',1.79909945098456501956e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','topic notes','["topic", "effactor", "", "", ""]','',1.79909945098455810548e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer b5d9dafbfdaf4f69a53456eae202cc0d','["virtual", "alarm", "releases.released_features:Alarm", "once", ""]','',1.7990994518918120861e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer from a tick','["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]','',1.79909945097759389875e+09,1,0);
INSERT INTO "channels" VALUES('tally/ada','timer c82e50480a9f458fa7e72ef873fa9716','["virtual", "tally", "releases.released_features:Tally", "once", ""]','',1.79909945190616488456e+09,1,0);
INSERT INTO "channels" VALUES('tally/ada','/virtual/tally/bob','["virtual", "tally", "releases.released_features:Tally", "", ""]','',1.79909945098457098007e+09,1,0);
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
INSERT INTO "checkpoints" VALUES('writing','0f520e22633557c1','fb78ff78a020f40f','','draft','1',1.79909945042198896403e+09,0,'{"$ok":"checkpoint in deployment 1"}');
INSERT INTO "checkpoints" VALUES('writing','8cbf0d9e746ddad0','19bfaaddd232bc82','','help','1',1.79909945042697191237e+09,0,'{"$ok":"subtask in deployment 1"}');
CREATE TABLE children (
    child text  PRIMARY KEY,
    parent text ,
    step text,
    is_awaited boolean
) WITHOUT ROWID;
INSERT INTO "children" VALUES('child','parent','parent/0c9384fc/5',1);
INSERT INTO "children" VALUES('child of a cleanup','cleaning','cleaning/3c4ef688/1',1);
INSERT INTO "children" VALUES('failed child','parent','parent/0c9384fc/3',0);
INSERT INTO "children" VALUES('independent','parent','parent/0c9384fc/0',0);
INSERT INTO "children" VALUES('parent/0c9384fc/1','parent','parent/0c9384fc/1',0);
CREATE TABLE effactor_transactions (journal text, key text, run text, seed text, at bigint, result text, PRIMARY KEY (journal, key));
INSERT INTO "effactor_transactions" VALUES('E0D1030011C293131557114A057D75BD','writing/a0ac1128/0','writing','a0ac1128',915486650,'{"$ok":"transaction in deployment 1"}');
INSERT INTO "effactor_transactions" VALUES('E0D1030011C293131557114A057D75BD','writing/a0ac1128/1/b59077943b1f6608','writing','a0ac1128',915486650,'{"$ok":"transaction in a step in deployment 1"}');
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
INSERT INTO "events" VALUES('child',0,915486650.5325,'start','waiting','waiting()','["8cc5f4d7-5d0a25c81b1f93e4351a5a621495ebd0",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('child of a cleanup',0,1.79909945060083293916e+09,'start','waiting','waiting()','["c0327133-2b84254674d50ec48aa7488316237fe8",[],{},{},"cleanup"]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('cleaning',0,1.79909945039379096033e+09,'start','cleaning','cleaning()','["3c4ef688-e5f09655f1212e8a8580cc773dfc74c5",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}',1,'[["0","signal","signal ''never''",null,""]]');
INSERT INTO "events" VALUES('cleaning',1,1.79909945057845711705e+09,'cancel','','cancel','','','{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}',1,'[["1","step","start the child run waiting() as ''child of a cleanup''",null,""],["","repeatable","",915486650.578457,""]]');
INSERT INTO "events" VALUES('cleaning',2,1.79909945058954191202e+09,'step','1','start the child run waiting() as ''child of a cleanup''','{"$ok":"child of a cleanup"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"]]');
INSERT INTO "events" VALUES('edited',0,1.79909945067674398419e+09,'start','edited','edited()','["e9bbfe76-e0d284613c1e84925b85ec129e7592c6",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}',1,'[["0","step","call effect(''right'')",null,""],["","repeatable","",915486650.676744,""]]');
INSERT INTO "events" VALUES('edited',1,1.79909945068849897384e+09,'step','0','call effect(''right'')','{"$ok":"right in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('failed child',0,1.79909945045701289171e+09,'start','declining','declining()','["8904e8a5-3f0b7b0b4b73c94e77300321d1dbbf36",[],{},{}]','','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('failed child',1,1.79909945046968698504e+09,'end','failed','str: declined','{"$failed":"declined"}','','{}',1,'[]');
INSERT INTO "events" VALUES('failing_cleanup',0,1.79909945039753699303e+09,'start','failing_cleanup','failing_cleanup()','["3f2714af-293a6fcdf50b2d75c4cda2a5f65c269a",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}',1,'[["0","step","call raise_at_first(9)",null,""],["","repeatable","",915486650.397537,""]]');
INSERT INTO "events" VALUES('failing_cleanup',1,915486650.40199,'step','0','call raise_at_first(9)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915486650.60023}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('impatient',0,1.79909945041820406915e+09,'start','impatient','impatient()','["73dadafd-597ec8d358f23096a109827d65c340cb",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915486650.428204,""]]');
INSERT INTO "events" VALUES('impatient',1,1.79909945043776702878e+09,'timeout','0','timeout of 0.01 s','','[0,1,0.01]','{"was_held":true,"continued_at":915486650.829387,"was_ignored":true}',1,'[]');
INSERT INTO "events" VALUES('impatient',2,915486650.84358,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0","signal","signal ''go''",null,""],["","unread","wake up",null,""]]');
INSERT INTO "events" VALUES('in line',0,1.79909945064483904834e+09,'start','limited','limited()','["a6ec8324-ad8c8f4f499376e3e32ede3cab1283d7",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915486650.644839,""]]');
INSERT INTO "events" VALUES('in line',1,915486650.66014,'step','0','take a permit of Limit ''rate''','{"$ok":["in line/a6ec8324/0",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"b413c4034f5542a2","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915486650.66014,""]]');
INSERT INTO "events" VALUES('in line',2,1.79909945066234302525e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""],["","repeatable","",915486650.662343,""]]');
INSERT INTO "events" VALUES('in line',3,1.79909945066488099097e+09,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915486650.664881,""]]');
INSERT INTO "events" VALUES('in line',4,1.79909945067194795603e+09,'step','3','take a permit of Limit ''single''','{"$ok":["in line/a6ec8324/3",null]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/a6ec8324/3","text":"permit of Limit ''single''"}]}',1,'[["4","signal","permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('independent',0,1.79909945039841508867e+09,'start','waiting','waiting()','["db41b324-4daf42892791c6a3f015baafbd23e912",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('limited',0,1.79909945045655703544e+09,'start','limited','limited()','["091c911c-edc0f5a5ff63e11a983ffda04e46eb01",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915486650.456557,""]]');
INSERT INTO "events" VALUES('limited',1,1.79909945049195790292e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["limited/091c911c/0",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"132af85aff263094","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915486650.491958,""]]');
INSERT INTO "events" VALUES('limited',2,1.79909945050720191002e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""],["","repeatable","",915486650.507202,""]]');
INSERT INTO "events" VALUES('limited',3,1.79909945052035593988e+09,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915486650.520356,""]]');
INSERT INTO "events" VALUES('limited',4,1.79909945053270411488e+09,'step','3','take a permit of Limit ''single''','{"$ok":["limited/091c911c/3",0.0]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["4","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('not begun',0,1.79909945096904802324e+09,'start','waiting','waiting()','["31e9cb12-71a995776000c10cd1ad2938b84c5fd1",[],{},{}]','','{}',0,'[]');
INSERT INTO "events" VALUES('other steps',0,1.79909945044555211069e+09,'start','other_steps','other_steps()','["460d1347-2256f1e2500afe74966a60255ad38be9",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}',1,'[["0","step","look up /spare",null,""],["","repeatable","",915486650.445552,""]]');
INSERT INTO "events" VALUES('other steps',1,1.79909945047089409823e+09,'step','0','look up /spare','{"$ok":{"$ActorRef":"/spare"}}','succeeded','{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}',1,'[["1","step","tell /spare ''told''",null,""],["","repeatable","",915486650.470894,""]]');
INSERT INTO "events" VALUES('other steps',2,1.79909945048055911059e+09,'step','1','tell /spare ''told''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}',1,'[["2","step","publish ''open'' to news",null,""],["","repeatable","",915486650.480559,""]]');
INSERT INTO "events" VALUES('other steps',3,1.79909945049622607225e+09,'step','2','publish ''open'' to news','{"$ok":null}','succeeded','{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}',1,'[["3","step","subscribers of news",null,""],["","repeatable","",915486650.496226,""]]');
INSERT INTO "events" VALUES('other steps',4,1.79909945050604510308e+09,'step','3','subscribers of news','{"$ok":{"$tuple":[]}}','succeeded','{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}',1,'[["4","step","stop /spare",null,""],["","repeatable","",915486650.506045,""]]');
INSERT INTO "events" VALUES('other steps',5,1.79909945051256608961e+09,'step','4','stop /spare','{"$ok":null}','succeeded','{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}',1,'[["5","step","join /spare",null,""],["","repeatable","",915486650.512566,""]]');
INSERT INTO "events" VALUES('other steps',6,1.79909945052764892571e+09,'step','5','join /spare','{"$ok":null}','succeeded','{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}',1,'[["6","step","Perform(effect=Quote(item=''tea''))",null,""],["","repeatable","",915486650.527649,""]]');
INSERT INTO "events" VALUES('other steps',7,1.79909945053186488155e+09,'step','6','Perform(effect=Quote(item=''tea''))','{"$ok":"Quote(item=''tea'')"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('other steps',8,1.79909945053208708762e+09,'end','succeeded','','{"$ok":"Quote(item=''tea'')"}','','{}',1,'[]');
INSERT INTO "events" VALUES('parent',0,1.79909945038211798668e+09,'start','parent','parent()','["0c9384fc-d9247b02be1b27ba4bf3584db934d85d",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}',1,'[["0","step","start the run waiting() as ''independent''",null,""],["","repeatable","",915486650.382118,""]]');
INSERT INTO "events" VALUES('parent',1,1.79909945039316511157e+09,'step','0','start the run waiting() as ''independent''','{"$ok":"independent"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}',1,'[["1","step","start the child run noted(''child'')",null,""],["","repeatable","",915486650.393165,""]]');
INSERT INTO "events" VALUES('parent',2,1.79909945039808511738e+09,'step','1','start the child run noted(''child'')','{"$ok":"parent/0c9384fc/1"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/0c9384fc/1","text":"child run ''parent/0c9384fc/1''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''parent/0c9384fc/1''",null,"parent/0c9384fc/1"]]');
INSERT INTO "events" VALUES('parent',3,1.79909945042417907714e+09,'signal','	exit	parent/0c9384fc/1','child run ''parent/0c9384fc/1''','{"$ok":"child in deployment 1"}','succeeded','{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}',1,'[["3","step","start the child run declining() as ''failed child''",null,""],["","repeatable","",915486650.424179,""]]');
INSERT INTO "events" VALUES('parent',4,1.79909945043339705465e+09,'step','3','start the child run declining() as ''failed child''','{"$ok":"failed child"}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}',1,'[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"]]');
INSERT INTO "events" VALUES('parent',5,1.79909945049223399162e+09,'signal','	exit	failed child','child run ''failed child''','{"$failed":"declined"}','failed','{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}',1,'[["5","step","start the child run waiting() as ''child''",null,""],["","repeatable","",915486650.492234,""]]');
INSERT INTO "events" VALUES('parent',6,1.79909945050707411762e+09,'step','5','start the child run waiting() as ''child''','{"$ok":"child"}','succeeded','{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}',1,'[["","only children","",null,""],["6","signal","child run ''child''",null,"child"]]');
INSERT INTO "events" VALUES('parent/0c9384fc/1',0,1.79909945040843200683e+09,'start','noted','noted(''child'')','["6b22513e-20c731d55102ad9dd279dd92330e59de",["child"],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}',1,'[["0","step","call effect(''child'')",null,""],["","repeatable","",915486650.408432,""]]');
INSERT INTO "events" VALUES('parent/0c9384fc/1',1,1.7990994504195079803e+09,'step','0','call effect(''child'')','{"$ok":"child in deployment 1"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('parent/0c9384fc/1',2,1.79909945042045688631e+09,'end','succeeded','','{"$ok":"child in deployment 1"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',0,1.79909945056073689462e+09,'start','patched','patched(is_first=False)','["378e6c749e954862-a8b2ff4cea64379d9d52c38b35ce1800",[],{"is_first":false},{}]','','{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}',1,'[]');
INSERT INTO "events" VALUES('patched',1,1.79909945056073689462e+09,'signal','item','signal ''item''','"no item"','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',2,1.79909945056073689462e+09,'signal','item','signal ''item''','{"name":"tea"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',3,1.79909945056073689462e+09,'signal','never read','signal ''never read''','null','','{}',1,'[["0","step","call report()",null,""],["","unread","item",null,""],["","unread","never read",null,""],["","repeatable","",915486650.560737,""]]');
INSERT INTO "events" VALUES('patched',4,1.79909945057605600354e+09,'step','0','call report()','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}',1,'[["2","signal","signal ''go''",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('resumed',0,915486650.42161,'start','resumed','resumed()','["da0b5ab8-9bf37bf9e70504510912f5bdbc4e4cd8",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915486650.42161,""]]');
INSERT INTO "events" VALUES('resumed',1,1.79909945042563700675e+09,'set aside','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}','resumed','{"was_held":true,"continued_at":915486650.60115,"renews_key":true}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915486650.42161,""]]');
INSERT INTO "events" VALUES('resumed',2,1.79909945060510611538e+09,'step','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}',1,'[["1","step","call raise_at_first(1)",null,""],["","repeatable","",915486650.605106,""]]');
INSERT INTO "events" VALUES('resumed',3,915486650.60982,'step','1','call raise_at_first(1)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"was_held":true}',0,'[["","repeatable","",0.0,""]]');
INSERT INTO "events" VALUES('retrying',0,1.7990994504062280655e+09,'start','retrying','retrying()','["46070ff3-e7e19abff894f00967217fbf10874916",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["0","step","call attempt_number()",null,""],["","repeatable","",915486650.406228,""]]');
INSERT INTO "events" VALUES('retrying',1,1.79909945041885304447e+09,'step','0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}',1,'[["1","step","call attempt_number()",null,""],["","repeatable","",915486650.406228,""]]');
INSERT INTO "events" VALUES('retrying',2,1.7990994504209969043e+09,'step','1','call attempt_number()','{"$ok":2}','succeeded','{"begun":[{"position":"2","kind":"group","name":"race","text":"race"},{"position":"3","kind":"group","name":"gather","text":"gather"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}],"cancelled_pauses":["2.0.0~0"]}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915487250.420997,""],["3.1.0","timer","timer 600.0 s",915487250.420997,""],["","repeatable","",915486650.420997,""]]');
INSERT INTO "events" VALUES('retrying',3,1.79909945042306399342e+09,'continued','3.1.0','waits for a thread','','postponed','{}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915487250.420997,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915486650.420997,""]]');
INSERT INTO "events" VALUES('retrying',4,1.79909945042447090143e+09,'step','3.0.0','call attempt_number()','{"$ok":1}','succeeded','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',5,1.79909945042454409592e+09,'continued','3.1.0','has a thread','','','{}',1,'[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915487250.424544,""],["","repeatable","",915486650.420997,""]]');
INSERT INTO "events" VALUES('retrying',6,1.79909945042653203004e+09,'step','3.1.0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()"}]}',1,'[["4","step","call rare_values()",null,""],["","repeatable","",915486650.426532,""]]');
INSERT INTO "events" VALUES('retrying',7,1.79909945044511103634e+09,'step','4','call rare_values()','{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}','succeeded','{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["5","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('rounds',0,1.79909945091513204578e+09,'start','in_rounds','in_rounds()','["a301073d886ded24-a1945de956a5a9d9b948170f7b99e2e6",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}',1,'[["0","signal","signal ''job''",null,""]]');
INSERT INTO "events" VALUES('rounds',1,1.79909945092811799044e+09,'signal','job','signal ''job''','"wait"','{"effactor-seed":"a301073d886ded24-a1945de956a5a9d9b948170f7b99e2e6/0"}','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('tallying',0,1.7990994504277338982e+09,'start','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','["36576e8b-8645953491817e6ce05bb7bd32e17b05",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1}}],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}',1,'[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""],["","repeatable","",915486650.427734,""]]');
INSERT INTO "events" VALUES('tallying',1,1.79909945049269294741e+09,'step','0','ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)','{"$ok":"a method as a step in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('terminated',0,1.79909945097031497953e+09,'start','waiting','waiting()','["d35562e3-98b6984aad114d9b5a01a99042320195",[],{},{}]','','{}',0,'[]');
INSERT INTO "events" VALUES('terminated',1,1.7990994509775168896e+09,'end','cancelled','it was terminated, without its cleanup','{"$interrupted":null}','','{}',1,'[]');
INSERT INTO "events" VALUES('writing',0,1.79909945040104794506e+09,'start','writing','writing()','["a0ac1128-910de21df639f615b846526cf009ea99",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}',1,'[["0","step","call book(''transaction'')",null,""],["","repeatable","",915486650.401048,""]]');
INSERT INTO "events" VALUES('writing',1,1.79909945041753292086e+09,'step','0','call book(''transaction'')','{"$ok":"transaction in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}',1,'[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""],["","repeatable","",915486650.417533,""]]');
INSERT INTO "events" VALUES('yearly',0,1.79909945038822197916e+09,'start','yearly','yearly()','["dda111fd-72c2f361ca3fff74ede1be5ad7e9a638",[],{},{}]','','{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.53041e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c"},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15304149.611778 s",930790800.0,""]]');
INSERT INTO "events" VALUES('yearly',1,1.79909945083081698421e+09,'timer','0.0.0','new cron expression','','cron changed','{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.53077e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"}}]}',1,'[]');
INSERT INTO "events" VALUES('yearly',2,915486650.83103,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15307749.169183 s",930794400.0,""],["","unread","wake up",null,""]]');
CREATE TABLE identity(identity);
INSERT INTO "identity" VALUES('E0D1030011C293131557114A057D75BD');
CREATE TABLE inbox (
    run text ,
    n bigint,
    at float8,
    kind text,
    key text,
    body text,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;
INSERT INTO "inbox" VALUES('edited',1,1.79909945089056396479e+09,'signal','wake up','null');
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
INSERT INTO "limits" VALUES('rate',5,3600.0,0,0,2,1.79910305066136097908e+09,1.79910305066136097908e+09);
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
INSERT INTO "marks" VALUES('resumed',3,'0',2,1.79909945060194301604e+09,'repeated','ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO "marks" VALUES('writing',3,'',2,915486650.81797,'takeover','by 7cb256d75348');
INSERT INTO "marks" VALUES('writing',3,'1',2,1.79909945082380199428e+09,'repeated','ask a new Author Task(input=''checkpoint'', id=None)');
CREATE TABLE migrations (
    migration bigint,
    statement bigint,
    PRIMARY KEY (migration, statement)
) WITHOUT ROWID;
INSERT INTO "migrations" VALUES(1,48);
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
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/ill',2,0,'cc97ed32c5ee4a6093ed382eb67a42a4',1.79909945087143301961e+09,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/ill","poison",{"id":"cc97ed32c5ee4a6093ed382eb67a42a4","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-3b4ab9ecc73b102bd4ee1313adb2efeb"]',1,'1 attempts have failed, the last with ValueError: poison in deployment 2','set_aside');
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/one',2,1,'2b76f6351cfe464ea2ece79f22013ec1',1.79909945087143301961e+09,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"2b76f6351cfe464ea2ece79f22013ec1","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-ec7646a259fc9470874117e4cb48d6ff"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,2,'2046fa7e21054e219a7fc063bb81ee4e',1.79909945087143301961e+09,'["actor", "/reader", "", "", ""]','["/reader","for a spawned actor",{"id":"2046fa7e21054e219a7fc063bb81ee4e","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-ca72aec6f1c8d2f52950f867b7e985b0"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,3,'511d8ade1f3d42e99869e3e3f513c218',1.79909945087143301961e+09,'["actor", "/reader", "", "", ""]','["/reader","for a topic",{"id":"511d8ade1f3d42e99869e3e3f513c218","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null,"effactor-seed-d33232c3dd3309d9aff6d72211cfae65"]',0,'','waiting');
INSERT INTO "outbox" VALUES('account/ada','topic notes',2,4,'38fceb46ea1e4ec1b476282e5f983105',1.79909945087143301961e+09,'["topic", "effactor", "", "", ""]','["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','program noted',2,5,'from the outbox',1.79909945087143301961e+09,'["program", "noted", "", "", ""]','["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"5775278e-fda69e026dcf9a70ef059e00a53b7b1f\",[\"for a run\"],{},{}]"]]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer b5d9dafbfdaf4f69a53456eae202cc0d',2,0,'timer-0a805460--b5d9dafbfdaf4f69a53456eae202cc0d',1.79909945087752509121e+09,'["virtual", "alarm", "releases.released_features:Alarm", "once", ""]','["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"a5b1fd8587624611a0435971e3c0020f"},null,"effactor-seed-2620e866aa6b27875e76cb87e732aca9"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer from a tick',2,0,'timer-0a805460-6f09da10fb692450-4b555818c04d4240906cdea6d5c0c0dd',1.79909945097759389875e+09,'["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]','["/virtual/alarm/ada","from a tick",{"headers":{}},0.1,"effactor-seed-064ecf9335e78da1ddcdeac6bbf9be8f"]',0,'','waiting');
INSERT INTO "outbox" VALUES('tally/ada','timer c82e50480a9f458fa7e72ef873fa9716',2,0,'timer-bab975e6--c82e50480a9f458fa7e72ef873fa9716',1.7990994508881978989e+09,'["virtual", "tally", "releases.released_features:Tally", "once", ""]','["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1}},{"headers":{},"correlation_id":"229149b206184c439564dd43b586e6f7"},null,"effactor-seed-54a3e84018ad7a14c0c51c9901290d18"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('tally/ada','/virtual/tally/bob',2,0,'bdbee3cb520e434db2349c943fdd3c0a',1.79909945088853311535e+09,'["virtual", "tally", "releases.released_features:Tally", "", ""]','["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1}},{"id":"bdbee3cb520e434db2349c943fdd3c0a","correlation_id":"229149b206184c439564dd43b586e6f7","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-62c972367445ba18b81f1f6f51480ce2"]',0,'ConnectionError','waiting');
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
INSERT INTO "progress" VALUES('patched',2,43,0,2,'bb6c6340931e24ba	1	','"of a step"');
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
INSERT INTO "replies" VALUES('tally/cleo','tallying/36576e8b/0',1.79909945047395706174e+09,'note d9d9b277bf497b5b','{"$ok":"a method as a step in deployment 1"}');
INSERT INTO "replies" VALUES('account/ada','first',1.79909945087143301961e+09,'Add 9f1ba57fa7b346ac','{"$ok":5}');
INSERT INTO "replies" VALUES('alarm/ada','a5b1fd8587624611a0435971e3c0020f',1.79909945087761402125e+09,'str 73a483bef194c1ba','{"$ok":null}');
INSERT INTO "replies" VALUES('tally/ada','229149b206184c439564dd43b586e6f7',1.79909945088853311535e+09,'note_later aaf949423d0b013b','{"$ok":null}');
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
INSERT INTO "rests" VALUES(1,'rate',1.79910305050550699233e+09);
INSERT INTO "rests" VALUES(2,'rate',1.79910305066136097908e+09);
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
INSERT INTO "rounds" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','["",[],{},{}]','',1,1,1.79909945091513204578e+09,'str: of a round','',0);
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
INSERT INTO "runs" VALUES('parent','parent','parent()','6e1a161d0daa29e0','running',1.79909945038211798668e+09,1.79909945038211798668e+09,0,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,6);
INSERT INTO "runs" VALUES('yearly','yearly','yearly()','2c5e02f48c148259','running',1.79909945038822197916e+09,1.79909945038822197916e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('independent','waiting','waiting()','31ab85a061e50c1b','running',1.79909945038888311385e+09,1.79909945038888311385e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('cleaning','cleaning','cleaning()','9298e2d73edcb3bc','running',1.79909945039379096033e+09,1.79909945039379096033e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('parent/0c9384fc/1','noted','noted(''child'')','9318d3dd92ed3757','succeeded',1.79909945039740705487e+09,1.79909945042045688631e+09,0,'','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('failing_cleanup','failing_cleanup','failing_cleanup()','ff17a31447b6c9d7','running',1.79909945039753699303e+09,1.79909945058855104448e+09,0,'','','',NULL,6,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('writing','writing','writing()','7a65d40de57b4691','running',1.79909945040104794506e+09,1.79909945040104794506e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('retrying','retrying','retrying()','947b747b65ef9db1','running',1.7990994504062280655e+09,1.7990994504062280655e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('impatient','impatient','impatient()','9f3ba0cb430f9c56','running',1.79909945041820406915e+09,1.79909945084852600097e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('resumed','resumed','resumed()','6717ce105ba7d817','stuck',915486650.42161,1.79909945061058688161e+09,0,'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run','','{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 353, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 353, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/da0b5ab8/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,6,NULL,'7cb256d75348',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('limited','limited','limited()','38a3a2eeca68cfa7','running',1.79909945042472505568e+09,1.79909945042472505568e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('failed child','declining','declining()','1ff9c0206d123e9b','failed',1.79909945042761588093e+09,1.79909945046968698504e+09,0,'str: declined','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('tallying','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','e969e74abcf413ac','running',1.7990994504277338982e+09,1.7990994504277338982e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('other steps','other_steps','other_steps()','f6090a8f4bfc4d2f','succeeded',1.79909945044555211069e+09,1.79909945053208708762e+09,0,'','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('child','waiting','waiting()','31ab85a061e50c1b','running',1.799099450505311966e+09,1.799099450505311966e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('patched','patched','patched(is_first=True)','61305ed62462cfdc','running',1.79909945054416394233e+09,1.79909945054416394233e+09,1,'','','',NULL,3,0.0,'',0,0,4,4,0,0,NULL,6);
INSERT INTO "runs" VALUES('child of a cleanup','waiting','waiting()','31ab85a061e50c1b','running',1.79909945058838891982e+09,1.79909945058838891982e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('in line','limited','limited()','38a3a2eeca68cfa7','running',1.79909945064483904834e+09,1.79909945064483904834e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('edited','edited','edited()','0cdf058e5b016fde','stuck',1.79909945067674398419e+09,1.79909945085079503055e+09,0,'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before','{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"7cb256d75348","verbs":""}','',NULL,5,NULL,'7cb256d75348',0,0,1,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','running',1.79909945091513204578e+09,1.79909945091513204578e+09,1,'','','',NULL,2,0.0,'',0,0,2,2,0,1,'if_read',6);
INSERT INTO "runs" VALUES('not begun','waiting','waiting()','31ab85a061e50c1b','running',1.79909945096904802324e+09,1.79909945096904802324e+09,0,'','','',NULL,0,1.79909945096904802324e+09,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('terminated','waiting','waiting()','31ab85a061e50c1b','cancelled',1.79909945097031497953e+09,1.7990994509775168896e+09,0,'it was terminated, without its cleanup','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,6);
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
INSERT INTO "signal_keys" VALUES('patched','first','item',1,1.79909945054580211638e+09);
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
INSERT INTO "tickets" VALUES(2,'limited/091c911c/3','single','limited',1.79909945052915692326e+09,0.0,NULL);
INSERT INTO "tickets" VALUES(4,'in line/a6ec8324/3','single','in line',1.7990994506699140072e+09,NULL,NULL);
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
