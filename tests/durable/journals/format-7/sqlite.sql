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
INSERT INTO "actors" VALUES('tally/cleo',2,'null','tally','cleo',NULL,'',1.79916023146480393412e+09,NULL,NULL);
INSERT INTO "actors" VALUES('account/ada',2,'5','account','ada',NULL,'',1.79916023218068599695e+09,NULL,NULL);
INSERT INTO "actors" VALUES('alarm/ada',2,'null','alarm','ada',NULL,'',1.79916023222263693807e+09,NULL,NULL);
INSERT INTO "actors" VALUES('tally/ada',2,'null','tally','ada',NULL,'',1.79916023225895500186e+09,NULL,NULL);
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
INSERT INTO "channels" VALUES('account/ada','/reader','["actor", "/reader", "", "", "", "1"]','',1.79916023294873189926e+09,2,0);
INSERT INTO "channels" VALUES('account/ada','/virtual/releases.released_features.Reader/one','["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", "", "1"]','',1.79916023294867610934e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','program noted','["program", "noted", "", "", "", "1"]','',1.79916023294885301592e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','topic notes','["topic", "effactor", "", "", "f9efc8300cc747e7a9b579f9dde6f5c1", "1"]','',1.79916023294877696044e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer ef5415b0de664725904666ab1220d4fb','["virtual", "alarm", "releases.released_features:Alarm", "once", "", "1"]','',1.79916023300318598751e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer from a tick','["virtual", "alarm", "releases.released_features:Alarm", "periodic", "", "1"]','',1.79916023311654710769e+09,1,0);
INSERT INTO "channels" VALUES('tally/ada','timer 389395f80ab84171ad4b8240f5dda1ea','["virtual", "tally", "releases.released_features:Tally", "once", "", "1"]','',1.79916023308028888696e+09,1,0);
INSERT INTO "channels" VALUES('tally/ada','/virtual/tally/bob','["virtual", "tally", "releases.released_features:Tally", "", "", "1"]','',1.79916023302799201006e+09,1,0);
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
INSERT INTO "checkpoints" VALUES('writing','576d7da9f2745c0c','0511af814b49108d','','draft','1',1.79916023109819102291e+09,0,'{"$ok":"checkpoint in deployment 1"}');
INSERT INTO "checkpoints" VALUES('writing','e3f9a4589444bcc6','7be8cfa8bbf7f402','','help','1',1.79916023111926293371e+09,0,'{"$ok":"subtask in deployment 1"}');
CREATE TABLE children (
    child text  PRIMARY KEY,
    parent text ,
    step text,
    is_awaited boolean
) WITHOUT ROWID;
INSERT INTO "children" VALUES('child','parent','parent/5eedd8ae/5',1);
INSERT INTO "children" VALUES('child of a cleanup','cleaning','cleaning/e0067e73/1',1);
INSERT INTO "children" VALUES('failed child','parent','parent/5eedd8ae/3',0);
INSERT INTO "children" VALUES('independent','parent','parent/5eedd8ae/0',0);
INSERT INTO "children" VALUES('parent/5eedd8ae/1','parent','parent/5eedd8ae/1',0);
CREATE TABLE effactor_transactions (journal text, key text, run text, seed text, at bigint, result text, PRIMARY KEY (journal, key));
INSERT INTO "effactor_transactions" VALUES('4861A36E87A68E2EEB8E93C9D8BD0EF5','writing/6bb6b6a3/0','writing','6bb6b6a3',915547431,'{"$ok":"transaction in deployment 1"}');
INSERT INTO "effactor_transactions" VALUES('4861A36E87A68E2EEB8E93C9D8BD0EF5','writing/6bb6b6a3/1/f13b9615c9e4b83b','writing','6bb6b6a3',915547431,'{"$ok":"transaction in a step in deployment 1"}');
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
INSERT INTO "events" VALUES('child',0,1.79916023124435806275e+09,'start','waiting','waiting()','["2e6ce6eb-12ee0a52fa37bcffcfd5a8fc482c98cb",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('child of a cleanup',0,1.79916023132982611657e+09,'start','waiting','waiting()','["0580934a-e3b64144dd3b1f070cf5f3280915cffd",[],{},{},7,"cleanup"]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('cleaning',0,1.7991602310103230476e+09,'start','cleaning','cleaning()','["e0067e73-a84574b394dd8169477acaa6bfaf2452",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}',1,'[["0","signal","signal ''never''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('cleaning',1,1.7991602313046169281e+09,'cancel','','cancel','','','{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}',1,'[["1","step","start the child run waiting() as ''child of a cleanup''",null,""],["","repeatable","",915547431.304617,""]]');
INSERT INTO "events" VALUES('cleaning',2,1.79916023131592392927e+09,'step','1','start the child run waiting() as ''child of a cleanup''','{"$ok":"child of a cleanup"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('edited',0,1.79916023144751691812e+09,'start','edited','edited()','["ede9a199-587b7f4c31587254d9949fac539ca4f7",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}',1,'[["0","step","call effect(''right'')",null,""],["","repeatable","",915547431.447517,""]]');
INSERT INTO "events" VALUES('edited',1,1.79916023146866297724e+09,'step','0','call effect(''right'')','{"$ok":"right in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('failed child',0,1.79916023117612910268e+09,'start','declining','declining()','["0cace357-c494d49005bbf05a2a538a7b59e3130d",[],{},{},7]','','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('failed child',1,1.79916023117720794673e+09,'end','failed','str: declined','{"$failed":"declined"}','','{}',1,'[]');
INSERT INTO "events" VALUES('failing_cleanup',0,1.79916023101938891406e+09,'start','failing_cleanup','failing_cleanup()','["7decc009-84da2b21bc4b1ba6ee297d3c6b8e57e9",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}',1,'[["0","step","call raise_at_first(9)",null,""],["","repeatable","",915547431.019389,""]]');
INSERT INTO "events" VALUES('failing_cleanup',1,1.79916023103312706942e+09,'step','0','call raise_at_first(9)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915547431.328757}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('filling',0,1.79916023152036905286e+09,'start','filling','filling()','["cadcc3f2-7e40d034f889df7f3dd762bd9840fead",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call fill","digest":"611eb5348b3198ba","text":"call fill([])","arguments":{"items":"[]"}}]}',1,'[["0","step","call fill([])",null,""],["","repeatable","",915547431.520369,""]]');
INSERT INTO "events" VALUES('filling',1,1.79916023153702402115e+09,'step','0','call fill([])','{"$ok":1}','succeeded','{"was_held":true,"has_changed_arguments":true}',0,'[["","repeatable","",0.0,""]]');
INSERT INTO "events" VALUES('impatient',0,1.79916023107997608181e+09,'start','impatient','impatient()','["8e821161-5e89f829a8a1ef297751cfcb3bba2b86",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915547431.089976,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('impatient',1,1.79916023111711406712e+09,'timeout','0','timeout of 0.01 s','','[0,1,0.01]','{"was_held":true,"continued_at":915547431.805965,"was_ignored":true}',1,'[]');
INSERT INTO "events" VALUES('impatient',2,1.79916023184996509546e+09,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO "events" VALUES('in line',0,1.79916023137710809711e+09,'start','limited','limited()','["f053fa9f-a2b6c49ef162673032d5405889a10189",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915547431.377108,""]]');
INSERT INTO "events" VALUES('in line',1,1.79916023139998602865e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["in line/f053fa9f/0p",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"c0ff9b41c74fffd4","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915547431.399986,""]]');
INSERT INTO "events" VALUES('in line',2,915547431.40795,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""],["","repeatable","",915547431.40795,""]]');
INSERT INTO "events" VALUES('in line',3,1.79916023141184592245e+09,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915547431.411846,""]]');
INSERT INTO "events" VALUES('in line',4,915547431.42543,'step','3','take a permit of Limit ''single''','{"$ok":["in line/f053fa9f/3p",null]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/f053fa9f/3p","text":"permit of Limit ''single''"}]}',1,'[["4","signal","permit of Limit ''single''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('independent',0,1.79916023102512907978e+09,'start','waiting','waiting()','["eb27abc7-ecd8cc5a5e4d3b93b15e8dbfb9953e7f",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('limited',0,1.79916023110637211803e+09,'start','limited','limited()','["75d773ea-bfff265c4227f1d207571d31cd8ccd99",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915547431.106372,""]]');
INSERT INTO "events" VALUES('limited',1,1.79916023116088604925e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["limited/75d773ea/0p",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"87d852f24f0ce170","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915547431.160886,""]]');
INSERT INTO "events" VALUES('limited',2,1.79916023118880701071e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""],["","repeatable","",915547431.188807,""]]');
INSERT INTO "events" VALUES('limited',3,1.79916023120200109486e+09,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915547431.202001,""]]');
INSERT INTO "events" VALUES('limited',4,1.79916023122216105463e+09,'step','3','take a permit of Limit ''single''','{"$ok":["limited/75d773ea/3p",0.0]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["4","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('not begun',0,1.7991602322323729992e+09,'start','waiting','waiting()','["6aaff9c7-565acce6a76f78e5673e9dd635f84ae3",[],{},{},7]','','{}',0,'[]');
INSERT INTO "events" VALUES('other steps',0,1.79916023115468597408e+09,'start','other_steps','other_steps()','["a0dba995-8fe7a54dd5e473fde41b6bd957040dd9",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}',1,'[["0","step","look up /spare",null,""],["","repeatable","",915547431.154686,""]]');
INSERT INTO "events" VALUES('other steps',1,1.79916023118412399294e+09,'step','0','look up /spare','{"$ok":{"$ActorRef":"/spare"}}','succeeded','{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}',1,'[["1","step","tell /spare ''told''",null,""],["","repeatable","",915547431.184124,""]]');
INSERT INTO "events" VALUES('other steps',2,1.79916023119085311888e+09,'step','1','tell /spare ''told''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}',1,'[["2","step","publish ''open'' to news",null,""],["","repeatable","",915547431.190853,""]]');
INSERT INTO "events" VALUES('other steps',3,1.79916023120989799501e+09,'step','2','publish ''open'' to news','{"$ok":null}','succeeded','{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}',1,'[["3","step","subscribers of news",null,""],["","repeatable","",915547431.209898,""]]');
INSERT INTO "events" VALUES('other steps',4,1.79916023122043490416e+09,'step','3','subscribers of news','{"$ok":{"$tuple":[]}}','succeeded','{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}',1,'[["4","step","stop /spare",null,""],["","repeatable","",915547431.220435,""]]');
INSERT INTO "events" VALUES('other steps',5,1.79916023122410392758e+09,'step','4','stop /spare','{"$ok":null}','succeeded','{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}',1,'[["5","step","join /spare",null,""],["","repeatable","",915547431.224104,""]]');
INSERT INTO "events" VALUES('other steps',6,915547431.2343,'step','5','join /spare','{"$ok":null}','succeeded','{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}',1,'[["6","step","Perform(effect=Quote(item=''tea''))",null,""],["","repeatable","",915547431.2343,""]]');
INSERT INTO "events" VALUES('other steps',7,1.79916023124551391603e+09,'step','6','Perform(effect=Quote(item=''tea''))','{"$ok":"Quote(item=''tea'')"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('other steps',8,1.79916023124685096738e+09,'end','succeeded','','{"$ok":"Quote(item=''tea'')"}','','{}',1,'[]');
INSERT INTO "events" VALUES('parent',0,1.79916023096967601772e+09,'start','parent','parent()','["5eedd8ae-2004240128e56f99df2ad84c5a090857",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}',1,'[["0","step","start the run waiting() as ''independent''",null,""],["","repeatable","",915547430.969676,""]]');
INSERT INTO "events" VALUES('parent',1,1.79916023100827503202e+09,'step','0','start the run waiting() as ''independent''','{"$ok":"independent"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}',1,'[["1","step","start the child run noted(''child'')",null,""],["","repeatable","",915547431.008275,""]]');
INSERT INTO "events" VALUES('parent',2,1.79916023102475595473e+09,'step','1','start the child run noted(''child'')','{"$ok":"parent/5eedd8ae/1"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/5eedd8ae/1","text":"child run ''parent/5eedd8ae/1''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''parent/5eedd8ae/1''",null,"parent/5eedd8ae/1"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent',3,1.79916023110467910772e+09,'signal','	exit	parent/5eedd8ae/1','child run ''parent/5eedd8ae/1''','{"$ok":"child in deployment 1"}','succeeded','{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}',1,'[["3","step","start the child run declining() as ''failed child''",null,""],["","repeatable","",915547431.104679,""]]');
INSERT INTO "events" VALUES('parent',4,1.79916023114062499999e+09,'step','3','start the child run declining() as ''failed child''','{"$ok":"failed child"}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}',1,'[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent',5,1.79916023120071601865e+09,'signal','	exit	failed child','child run ''failed child''','{"$failed":"declined"}','failed','{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}',1,'[["5","step","start the child run waiting() as ''child''",null,""],["","repeatable","",915547431.200716,""]]');
INSERT INTO "events" VALUES('parent',6,1.79916023122185897821e+09,'step','5','start the child run waiting() as ''child''','{"$ok":"child"}','succeeded','{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}',1,'[["","only children","",null,""],["6","signal","child run ''child''",null,"child"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent/5eedd8ae/1',0,1.79916023104944109919e+09,'start','noted','noted(''child'')','["db76f1dd-080e388a6423cb0dcc0caaee77c7603f",["child"],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}',1,'[["0","step","call effect(''child'')",null,""],["","repeatable","",915547431.049441,""]]');
INSERT INTO "events" VALUES('parent/5eedd8ae/1',1,1.79916023108149099353e+09,'step','0','call effect(''child'')','{"$ok":"child in deployment 1"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('parent/5eedd8ae/1',2,1.79916023108784294123e+09,'end','succeeded','','{"$ok":"child in deployment 1"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',0,1.79916023127760100371e+09,'start','patched','patched(is_first=False)','["331b36065a5efe16-079810496b60c230c75bc55d6e573d07",[],{"is_first":false},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}',1,'[]');
INSERT INTO "events" VALUES('patched',1,1.79916023127760100371e+09,'signal','item','signal ''item''','"no item"','{"effactor-key":"1/first"}','{}',1,'[]');
INSERT INTO "events" VALUES('patched',2,1.79916023127760100371e+09,'signal','item','signal ''item''','{"name":"tea"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',3,1.79916023127760100371e+09,'signal','never read','signal ''never read''','null','{"effactor-key":"3/second"}','{}',1,'[["0","step","call report()",null,""],["","repeatable","",915547431.277601,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('patched',4,1.79916023129274296765e+09,'step','0','call report()','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}',1,'[["2","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('resumed',0,1.79916023109215092662e+09,'start','resumed','resumed()','["0899dc8d-b3e7de63d950f101c0ce7775ac8f0a3a",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915547431.092151,""]]');
INSERT INTO "events" VALUES('resumed',1,1.79916023111081099512e+09,'set aside','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}','resumed','{"was_held":true,"continued_at":915547431.330315,"renews_key":true}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915547431.092151,""]]');
INSERT INTO "events" VALUES('resumed',2,1.79916023134446096416e+09,'step','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}',1,'[["1","step","call raise_at_first(1)",null,""],["","repeatable","",915547431.344461,""]]');
INSERT INTO "events" VALUES('resumed',3,915547431.34854,'step','1','call raise_at_first(1)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"was_held":true}',0,'[["","repeatable","",0.0,""]]');
INSERT INTO "events" VALUES('retrying',0,1.79916023104248499865e+09,'start','retrying','retrying()','["b9e7f697-d2f7ede2b6332aac6caf22ee172231f2",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["0","step","call attempt_number()",null,""],["","repeatable","",915547431.042485,""]]');
INSERT INTO "events" VALUES('retrying',1,1.79916023108190798766e+09,'step','0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}',1,'[["1","step","call attempt_number()",null,""],["","repeatable","",915547431.042485,""]]');
INSERT INTO "events" VALUES('retrying',2,1.79916023109622097019e+09,'step','1','call attempt_number()','{"$ok":2}','succeeded','{"begun":[{"position":"2","kind":"group","name":"race","text":"race","key":"1"},{"position":"3","kind":"group","name":"gather","text":"gather","key":"2"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.0.0"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.1.0"}],"cancelled_pauses":["2.0.0~0"]}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915548031.096221,""],["3.1.0","timer","timer 600.0 s",915548031.096221,""],["","repeatable","",915547431.096221,""]]');
INSERT INTO "events" VALUES('retrying',3,1.79916023110604691506e+09,'continued','3.1.0','waits for a thread','','postponed','{}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915548031.096221,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915547431.096221,""]]');
INSERT INTO "events" VALUES('retrying',4,1.7991602311193640232e+09,'step','3.0.0','call attempt_number()','{"$ok":1}','succeeded','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',5,1.79916023112614607815e+09,'continued','3.1.0','has a thread','','','{}',1,'[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915548031.126146,""],["","repeatable","",915547431.096221,""]]');
INSERT INTO "events" VALUES('retrying',6,1.79916023113998508448e+09,'step','3.1.0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()","key":"3"}]}',1,'[["4","step","call rare_values()",null,""],["","repeatable","",915547431.139985,""]]');
INSERT INTO "events" VALUES('retrying',7,1.79916023116467404369e+09,'step','4','call rare_values()','{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}','succeeded','{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["5","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('rounds',0,1.79916023212968397143e+09,'start','in_rounds','in_rounds()','["99a7b219a49fe0e3-cc53d3b14e996f6bc4fdfa71c5bf8457",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}',1,'[["0","signal","signal ''job''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('rounds',1,1.79916023215570402152e+09,'signal','job','signal ''job''','"wait"','{"effactor-start":"","effactor-seed":"99a7b219a49fe0e3-cc53d3b14e996f6bc4fdfa71c5bf8457/1"}','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('tallying',0,1.79916023113284707065e+09,'start','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','["0b3fb288-783f87f635460fadbff2b620d3d9e08c",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1}}],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}',1,'[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""],["","repeatable","",915547431.132847,""]]');
INSERT INTO "events" VALUES('tallying',1,1.79916023122266411781e+09,'step','0','ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)','{"$ok":"a method as a step in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('terminated',0,1.79916023224441099168e+09,'start','waiting','waiting()','["318e20d1-9d1358a2ea57791b6be0f2a877336a02",[],{},{},7]','','{}',0,'[]');
INSERT INTO "events" VALUES('terminated',1,1.79916023226821708679e+09,'end','cancelled','it was terminated, without its cleanup','{"$interrupted":null}','','{}',1,'[]');
INSERT INTO "events" VALUES('writing',0,1.79916023102727508546e+09,'start','writing','writing()','["6bb6b6a3-ded09aab13e0c8a7b7025a45acf8e851",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}',1,'[["0","step","call book(''transaction'')",null,""],["","repeatable","",915547431.027275,""]]');
INSERT INTO "events" VALUES('writing',1,1.79916023107369804382e+09,'step','0','call book(''transaction'')','{"$ok":"transaction in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}',1,'[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""],["","repeatable","",915547431.073698,""]]');
INSERT INTO "events" VALUES('yearly',0,1.79916023097945904736e+09,'start','yearly','yearly()','["bbd7e02f-39477dc70522173e93639faf8a456335",[],{},{},7]','','{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.52434e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c","due":930790800},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15243369.020541 s",930790800.0,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('yearly',1,1.79916023181840205192e+09,'timer','0.0.0','new cron expression','','cron changed','{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.5247e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"},"due":930794400}]}',1,'[]');
INSERT INTO "events" VALUES('yearly',2,1.79916023181873297688e+09,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15246968.181598 s",930794400.0,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
CREATE TABLE identity(identity);
INSERT INTO "identity" VALUES('4861A36E87A68E2EEB8E93C9D8BD0EF5');
CREATE TABLE inbox (
    run text ,
    n bigint,
    at float8,
    kind text,
    key text,
    body text,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;
INSERT INTO "inbox" VALUES('edited',1,1.79916023202845406529e+09,'signal','wake up','null');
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
INSERT INTO "limits" VALUES('rate',5,3600.0,0,0,2,915551031.40429,915551031.40429);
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
INSERT INTO "marks" VALUES('resumed',3,'0',2,1.79916023133636093136e+09,'repeated','ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO "marks" VALUES('writing',3,'',2,1.79916023177467489244e+09,'takeover','by c28eb5bcec21');
INSERT INTO "marks" VALUES('writing',3,'1',2,1.79916023179484701154e+09,'repeated','ask a new Author Task(input=''checkpoint'', id=None)');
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
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/ill',2,0,'d73aaac826c04e95b46d5dd2cd42a97b',1.79916023193044090269e+09,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/ill","poison",{"id":"d73aaac826c04e95b46d5dd2cd42a97b","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-3bc34478412305d42a14d335785337d7"]',1,'1 attempts have failed, the last with ValueError: poison in deployment 2','set_aside');
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/one',2,1,'b370fa747c1b47e5bf3a2f1a4a1307ae',1.79916023193044090269e+09,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"b370fa747c1b47e5bf3a2f1a4a1307ae","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-2b1647161e28bc9d6213252584c0a733"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,2,'bd0e62200b53455a84753d5118e16baf',1.79916023193044090269e+09,'["actor", "/reader", "", "", ""]','["/reader","for a spawned actor",{"id":"bd0e62200b53455a84753d5118e16baf","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-fb4cea6a9641800ab250fecd9f29392b"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,3,'50027c8cab06422f9ba52d47f40e2d32',1.79916023193044090269e+09,'["actor", "/reader", "", "", ""]','["/reader","for a topic",{"id":"50027c8cab06422f9ba52d47f40e2d32","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null,"effactor-seed-b9f23430ba8a167c69f4655c64babbaf"]',0,'','waiting');
INSERT INTO "outbox" VALUES('account/ada','topic notes',2,4,'24e6ff25fb894bf9856d06e7ba95640e',1.79916023193044090269e+09,'["topic", "effactor", "", "", ""]','["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','program noted',2,5,'from the outbox',1.79916023193044090269e+09,'["program", "noted", "", "", ""]','["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"afc30d36-8107347a3cecdab15e2bdaea93c4ddcd\",[\"for a run\"],{},{}]"],true]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer ef5415b0de664725904666ab1220d4fb',2,0,'timer-0a805460--ef5415b0de664725904666ab1220d4fb',1.79916023197230100626e+09,'["virtual", "alarm", "releases.released_features:Alarm", "once", ""]','["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"f763b1319cad42a9b50a18dbf658d541"},null,"effactor-seed-26e2e01b4a945b62b56ceb0f430f9318"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer from a tick',2,0,'timer-0a805460-6f09da10fb692450-dce6056b254b4c0da698b828d1b6dc64',1.79916023207242488854e+09,'["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]','["/virtual/alarm/ada","from a tick",{"headers":{}},0.1,"effactor-seed-9b1f59bc9829139942b0a0aeae7414e1"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('tally/ada','timer 389395f80ab84171ad4b8240f5dda1ea',2,0,'timer-bab975e6--389395f80ab84171ad4b8240f5dda1ea',1.79916023200798296929e+09,'["virtual", "tally", "releases.released_features:Tally", "once", ""]','["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1}},{"headers":{},"correlation_id":"9978bbab36ca43f4b592409f4044fb25"},null,"effactor-seed-a31ad8e08e91a70ac27299362bd03bfd"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('tally/ada','/virtual/tally/bob',2,0,'7b5a2a08a174427f91fbe4011addeb5d',1.79916023200862598414e+09,'["virtual", "tally", "releases.released_features:Tally", "", ""]','["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1}},{"id":"7b5a2a08a174427f91fbe4011addeb5d","correlation_id":"9978bbab36ca43f4b592409f4044fb25","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-39bd4dfa96677587f015ccc097b09022"]',0,'ConnectionError','waiting');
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
INSERT INTO "progress" VALUES('patched',2,43,0,2,'7679444bdf07cb70	1	','"of a step"');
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
INSERT INTO "replies" VALUES('tally/cleo','tallying/0b3fb288/0',1.79916023121422696115e+09,'note d9d9b277bf497b5b','{"$ok":"a method as a step in deployment 1"}');
INSERT INTO "replies" VALUES('account/ada','first',1.79916023193044090269e+09,'Add 9f1ba57fa7b346ac','{"$ok":5}');
INSERT INTO "replies" VALUES('alarm/ada','f763b1319cad42a9b50a18dbf658d541',1.79916023197246098519e+09,'str 73a483bef194c1ba','{"$ok":null}');
INSERT INTO "replies" VALUES('tally/ada','9978bbab36ca43f4b592409f4044fb25',1.79916023200862598414e+09,'note_later aaf949423d0b013b','{"$ok":null}');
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
INSERT INTO "rests" VALUES(1,'rate',1.79916383117752599713e+09);
INSERT INTO "rests" VALUES(2,'rate',915551031.40429);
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
INSERT INTO "rounds" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','["",[],{},{}]','',1,1,1.79916023212968397143e+09,'str: of a round','',0);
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
INSERT INTO "runs" VALUES('parent','parent','parent()','6e1a161d0daa29e0','running',1.79916023096967601772e+09,1.79916023096967601772e+09,0,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,7);
INSERT INTO "runs" VALUES('yearly','yearly','yearly()','2c5e02f48c148259','running',1.79916023097945904736e+09,1.79916023097945904736e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('independent','waiting','waiting()','31ab85a061e50c1b','running',1.7991602309882009029e+09,1.7991602309882009029e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('cleaning','cleaning','cleaning()','9298e2d73edcb3bc','running',1.7991602310103230476e+09,1.7991602310103230476e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('parent/5eedd8ae/1','noted','noted(''child'')','9318d3dd92ed3757','succeeded',915547431.01911,1.79916023108784294123e+09,0,'','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('failing_cleanup','failing_cleanup','failing_cleanup()','ff17a31447b6c9d7','running',1.79916023101938891406e+09,1.79916023131218910215e+09,0,'','','',NULL,6,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('writing','writing','writing()','7a65d40de57b4691','running',1.79916023102727508546e+09,1.79916023102727508546e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('retrying','retrying','retrying()','947b747b65ef9db1','running',1.79916023104248499865e+09,1.79916023104248499865e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('impatient','impatient','impatient()','9f3ba0cb430f9c56','running',1.79916023107997608181e+09,1.79916023186014199255e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('resumed','resumed','resumed()','6717ce105ba7d817','stuck',1.79916023109215092662e+09,1.7991602313500750065e+09,0,'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run','','{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 361, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 361, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/0899dc8d/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,6,NULL,'c28eb5bcec21',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('limited','limited','limited()','38a3a2eeca68cfa7','running',1.79916023110637211803e+09,1.79916023110637211803e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('failed child','declining','declining()','1ff9c0206d123e9b','failed',1.79916023113238596913e+09,1.79916023117720794673e+09,0,'str: declined','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('tallying','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','e969e74abcf413ac+9fe068807fe16c5e','running',1.79916023113284707065e+09,1.79916023113284707065e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('other steps','other_steps','other_steps()','f6090a8f4bfc4d2f','succeeded',1.79916023115468597408e+09,1.79916023124685096738e+09,0,'','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('child','waiting','waiting()','31ab85a061e50c1b','running',1.79916023121506810185e+09,1.79916023121506810185e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('patched','patched','patched(is_first=True)','61305ed62462cfdc','running',1.79916023125294303889e+09,1.79916023125294303889e+09,1,'','','',NULL,3,0.0,'',0,0,4,4,0,0,NULL,7);
INSERT INTO "runs" VALUES('child of a cleanup','waiting','waiting()','31ab85a061e50c1b','running',1.79916023131196093558e+09,1.79916023131196093558e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('in line','limited','limited()','38a3a2eeca68cfa7','running',1.79916023137710809711e+09,1.79916023137710809711e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('edited','edited','edited()','0cdf058e5b016fde','stuck',1.79916023144751691812e+09,1.79916023184917807584e+09,0,'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before','{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"c28eb5bcec21","verbs":"","stop":""}','',NULL,5,NULL,'c28eb5bcec21',0,0,1,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('filling','filling','filling()','2cb07eeaf846a7e0','stuck',1.79916023152036905286e+09,1.79916023154860496525e+09,0,'its step `fill` has changed its arguments, and a replay would not see that change; let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run','','{"event":1,"cause":"its step `fill` has changed its arguments, and a replay would not see that change","way_out":"let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run","body":"{\"$died\":{\"$effactor.interpreters:WorkflowRefused\":{\"!args\":[\"its step `fill` has changed its arguments, and a replay would not see that change\"],\".has_line\":false,\"!unnamed\":[[\"Exception\"],\"its step `fill` has changed its arguments, and a replay would not see that change\"]}}}","traceback":"effactor_interpreters.fibers.outcomes.WorkflowRefused: its step `fill` has changed its arguments, and a replay would not see that change","position":"","step":"","key":"","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,3,NULL,'c28eb5bcec21',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','running',1.79916023212968397143e+09,1.79916023212968397143e+09,1,'','','',NULL,2,0.0,'',0,0,2,2,0,1,'if_read',7);
INSERT INTO "runs" VALUES('not begun','waiting','waiting()','31ab85a061e50c1b','running',1.7991602322323729992e+09,1.7991602322323729992e+09,0,'','','',NULL,0,1.7991602322323729992e+09,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('terminated','waiting','waiting()','31ab85a061e50c1b','cancelled',1.79916023224441099168e+09,1.79916023226821708679e+09,0,'it was terminated, without its cleanup','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,7);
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
INSERT INTO "signal_keys" VALUES('patched','second','never read',3,1.79916023126822495459e+09);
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
INSERT INTO "tickets" VALUES(2,'limited/75d773ea/3p','single','limited',1.79916023121534895891e+09,0.0,NULL);
INSERT INTO "tickets" VALUES(4,'in line/f053fa9f/3p','single','in line',1.79916023141598105427e+09,NULL,NULL);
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
