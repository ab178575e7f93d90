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
INSERT INTO "actors" VALUES('account/ada',2,'5','account','ada',NULL,'',1.79888243914585089686e+09,NULL,NULL);
INSERT INTO "actors" VALUES('alarm/ada',2,'null','alarm','ada',NULL,'',1.79888243916954207422e+09,NULL,NULL);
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
INSERT INTO "channels" VALUES('account/ada','/virtual/released_features.Reader/one','["virtual", "released_features.Reader", "released_features:Reader", ""]','',1.7988824390713710785e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','/reader','["actor", "/reader", "", ""]','',1.7988824390714309216e+09,2,0);
INSERT INTO "channels" VALUES('account/ada','topic notes','["topic", "notes", "released_features:Account", ""]','',1.79888243907144904131e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','program noted','["program", "noted", "", ""]','',1.79888243907146501542e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer a9ccfd914d0641d0aa9584832778aaec','["virtual", "alarm", "released_features:Alarm", "once"]','',1.7988824399595220089e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer from a tick','["virtual", "alarm", "released_features:Alarm", "periodic"]','',1.79888244004259204868e+09,1,0);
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
INSERT INTO "checkpoints" VALUES('writing','8f313dbb8bdd4778','fc06ccb51069cd64','','draft','1',1.79888243773829197879e+09,0,'{"$ok":"checkpoint in deployment 1"}');
INSERT INTO "checkpoints" VALUES('writing','eda6cb09c41738c8','c2f1da2adb179d78','','help','1',915269637.80147,0,'{"$ok":"subtask in deployment 1"}');
CREATE TABLE children (
    child text  PRIMARY KEY,
    parent text ,
    step text,
    is_awaited boolean
) WITHOUT ROWID;
INSERT INTO "children" VALUES('child','parent','parent/56fef642/5',1);
INSERT INTO "children" VALUES('child of a cleanup','cleaning','cleaning/952f350d/1',1);
INSERT INTO "children" VALUES('failed child','parent','parent/56fef642/3',0);
INSERT INTO "children" VALUES('independent','parent','parent/56fef642/0',0);
INSERT INTO "children" VALUES('parent/56fef642/1','parent','parent/56fef642/1',0);
CREATE TABLE effactor_transactions (journal text, key text, run text, seed text, at bigint, result text, PRIMARY KEY (journal, key));
INSERT INTO "effactor_transactions" VALUES('C309C1C4A0B9B2173B24CD9A6AE852D2','writing/40a8b81b/0','writing','40a8b81b',915269637,'{"$ok":"transaction in deployment 1"}');
INSERT INTO "effactor_transactions" VALUES('C309C1C4A0B9B2173B24CD9A6AE852D2','writing/40a8b81b/1/af64be650c8fa72f','writing','40a8b81b',915269637,'{"$ok":"transaction in a step in deployment 1"}');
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
INSERT INTO "events" VALUES('child',0,915269638.07029,'start','waiting','waiting()','["5ce032f7-13f243f970014415675183c3718778d5",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('child of a cleanup',0,1.7988824383799378872e+09,'start','waiting','waiting()','["f663a271-b7e9d8b9acba836790c1319fb1eac6cf",[],{},{},"cleanup"]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('cleaning',0,1.79888243756148695951e+09,'start','cleaning','cleaning()','["952f350d-197db43b448d18bed099f4792804ab92",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}',1,'[["0","signal","signal ''never''",null,""]]');
INSERT INTO "events" VALUES('cleaning',1,1.79888243824747705466e+09,'cancel','','cancel','','','{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}',1,'[["1","step","start the child run waiting() as ''child of a cleanup''",null,""]]');
INSERT INTO "events" VALUES('cleaning',2,1.7988824383541810513e+09,'step','1','start the child run waiting() as ''child of a cleanup''','{"$ok":"child of a cleanup"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"]]');
INSERT INTO "events" VALUES('edited',0,1.79888243858515310289e+09,'start','edited','edited()','["3e9449ed-ac2c208252945d5965dc188c487842b6",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}',1,'[["0","step","call effect(''right'')",null,""]]');
INSERT INTO "events" VALUES('edited',1,1.79888243861064195633e+09,'step','0','call effect(''right'')','{"$ok":"right in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('failed child',0,915269637.92277,'start','declining','declining()','["58b73e58-ecffc448f34c249629409e10199be674",[],{},{}]','','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('failed child',1,1.79888243792418289182e+09,'end','failed','str: declined','{"$failed":"declined"}','','{}',1,'[]');
INSERT INTO "events" VALUES('failing_cleanup',0,915269637.57308,'start','failing_cleanup','failing_cleanup()','["880197dc-57104fd705728aef50d133793e945616",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}',1,'[["0","step","call raise_at_first(9)",null,""]]');
INSERT INTO "events" VALUES('failing_cleanup',1,915269637.59565,'step','0','call raise_at_first(9)','{"$died":{"$released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/released_runs.py\", line 333, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/released_runs.py\\\", line 333, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915269638.378783}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('impatient',0,1.79888243769410300252e+09,'start','impatient','impatient()','["8b5ff82c-626ec4be67fe5cd2a9d393f622fff7a0",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915269637.704103,""]]');
INSERT INTO "events" VALUES('impatient',1,1.79888243777454710009e+09,'timeout','0','timeout of 0.01 s','','[0,1,0.01]','{"was_held":true,"continued_at":915269638.82507,"was_ignored":true}',1,'[]');
INSERT INTO "events" VALUES('impatient',2,1.79888243885043406494e+09,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0","signal","signal ''go''",null,""],["","unread","wake up",null,""]]');
INSERT INTO "events" VALUES('in line',0,1.79888243848830795285e+09,'start','limited','limited()','["df230599-fd59591fcdc26907aefed189db91a17c",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('in line',1,1.7988824385179278851e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["in line/df230599/0",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"206ff37cfec24c33","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('in line',2,1.79888243853841710089e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('in line',3,1.79888243854621791839e+09,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('in line',4,1.79888243856191897386e+09,'step','3','take a permit of Limit ''single''','{"$ok":["in line/df230599/3",null]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/df230599/3","text":"permit of Limit ''single''"}]}',1,'[["4","signal","permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('independent',0,915269637.583,'start','waiting','waiting()','["91d7ec2c-0f24b0c1acc16391d93cd42836945a0b",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('limited',0,1.79888243787426805493e+09,'start','limited','limited()','["501a5ace-5cb18908e9ac9c73e8b52d371db22261",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('limited',1,1.79888243792219710342e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["limited/501a5ace/0",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"d5655655b010e9b4","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('limited',2,1.79888243796286106113e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('limited',3,1.79888243797920608516e+09,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('limited',4,1.79888243802891206746e+09,'step','3','take a permit of Limit ''single''','{"$ok":["limited/501a5ace/3",0.0]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["4","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('not begun',0,1.79888243902696299547e+09,'start','waiting','waiting()','["323266af-0cbc0de141e3b7360cdea8e3eb966faa",[],{},{}]','','{}',0,'[]');
INSERT INTO "events" VALUES('other steps',0,915269637.80976,'start','other_steps','other_steps()','["f963a053-4840da5f7bdb2e406c2979e0c6912b2f",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}',1,'[["0","step","look up /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',1,1.79888243787716794012e+09,'step','0','look up /spare','{"$ok":{"$ActorRef":"/spare"}}','succeeded','{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}',1,'[["1","step","tell /spare ''told''",null,""]]');
INSERT INTO "events" VALUES('other steps',2,1.79888243790282797811e+09,'step','1','tell /spare ''told''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}',1,'[["2","step","publish ''open'' to news",null,""]]');
INSERT INTO "events" VALUES('other steps',3,1.79888243792370605472e+09,'step','2','publish ''open'' to news','{"$ok":null}','succeeded','{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}',1,'[["3","step","subscribers of news",null,""]]');
INSERT INTO "events" VALUES('other steps',4,1.79888243795882701867e+09,'step','3','subscribers of news','{"$ok":{"$tuple":[]}}','succeeded','{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}',1,'[["4","step","stop /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',5,1.79888243797810292246e+09,'step','4','stop /spare','{"$ok":null}','succeeded','{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}',1,'[["5","step","join /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',6,1.79888243800608611105e+09,'step','5','join /spare','{"$ok":null}','succeeded','{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}',1,'[["6","step","Perform(effect=Quote(item=''tea''))",null,""]]');
INSERT INTO "events" VALUES('other steps',7,915269638.02208,'step','6','Perform(effect=Quote(item=''tea''))','{"$ok":"Quote(item=''tea'')"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('other steps',8,1.79888243802837109568e+09,'end','succeeded','','{"$ok":"Quote(item=''tea'')"}','','{}',1,'[]');
INSERT INTO "events" VALUES('parent',0,1.79888243751498198503e+09,'start','parent','parent()','["56fef642-9008d85f7478bc5d29477e156c6c2cb2",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}',1,'[["0","step","start the run waiting() as ''independent''",null,""]]');
INSERT INTO "events" VALUES('parent',1,1.79888243756052899359e+09,'step','0','start the run waiting() as ''independent''','{"$ok":"independent"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}',1,'[["1","step","start the child run noted(''child'')",null,""]]');
INSERT INTO "events" VALUES('parent',2,1.79888243758227801315e+09,'step','1','start the child run noted(''child'')','{"$ok":"parent/56fef642/1"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/56fef642/1","text":"child run ''parent/56fef642/1''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''parent/56fef642/1''",null,"parent/56fef642/1"]]');
INSERT INTO "events" VALUES('parent',3,1.79888243775894093512e+09,'signal','	exit	parent/56fef642/1','child run ''parent/56fef642/1''','{"$ok":"child in deployment 1"}','succeeded','{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}',1,'[["3","step","start the child run declining() as ''failed child''",null,""]]');
INSERT INTO "events" VALUES('parent',4,1.79888243784196305268e+09,'step','3','start the child run declining() as ''failed child''','{"$ok":"failed child"}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}',1,'[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"]]');
INSERT INTO "events" VALUES('parent',5,1.79888243796323299408e+09,'signal','	exit	failed child','child run ''failed child''','{"$failed":"declined"}','failed','{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}',1,'[["5","step","start the child run waiting() as ''child''",null,""]]');
INSERT INTO "events" VALUES('parent',6,1.79888243800676798827e+09,'step','5','start the child run waiting() as ''child''','{"$ok":"child"}','succeeded','{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}',1,'[["","only children","",null,""],["6","signal","child run ''child''",null,"child"]]');
INSERT INTO "events" VALUES('parent/56fef642/1',0,1.79888243764626693725e+09,'start','noted','noted(''child'')','["46fd92a4-36886119871676ed3987ee96496d761f",["child"],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}',1,'[["0","step","call effect(''child'')",null,""]]');
INSERT INTO "events" VALUES('parent/56fef642/1',1,1.79888243771096611022e+09,'step','0','call effect(''child'')','{"$ok":"child in deployment 1"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('parent/56fef642/1',2,915269637.71316,'end','succeeded','','{"$ok":"child in deployment 1"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',0,1.79888243812360906596e+09,'start','patched','patched(is_first=False)','["4c2d19cf917b9a13-9319f4f1d1558d5657a4b4d1fd21e934",[],{"is_first":false},{}]','','{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}',1,'[]');
INSERT INTO "events" VALUES('patched',1,1.79888243812360906596e+09,'signal','item','signal ''item''','"no item"','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',2,1.79888243812360906596e+09,'signal','item','signal ''item''','{"name":"tea"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',3,1.79888243812360906596e+09,'signal','never read','signal ''never read''','null','','{}',1,'[["0","step","call report()",null,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('patched',4,1.79888243817028498647e+09,'step','0','call report()','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}',1,'[["2","signal","signal ''go''",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('resumed',0,1.79888243773403191569e+09,'start','resumed','resumed()','["77aac2e6-b8c48b7a39ed40dd086ab5385a098947",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO "events" VALUES('resumed',1,1.79888243777742695803e+09,'set aside','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$failed":{"$released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}','resumed','{"was_held":true,"continued_at":915269638.406725,"renews_key":true}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO "events" VALUES('resumed',2,1.79888243841865205765e+09,'step','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}',1,'[["1","step","call raise_at_first(1)",null,""]]');
INSERT INTO "events" VALUES('resumed',3,1.79888243843302106858e+09,'step','1','call raise_at_first(1)','{"$died":{"$released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/released_runs.py\", line 333, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"was_held":true}',0,'[]');
INSERT INTO "events" VALUES('retrying',0,1.79888243762998104088e+09,'start','retrying','retrying()','["17ddfc26-73aa54579d92625267c1b1ab4d542e8b",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["0","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('retrying',1,915269637.69515,'step','0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}',1,'[["1","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('retrying',2,1.79888243772701406477e+09,'step','1','call attempt_number()','{"$ok":2}','succeeded','{"begun":[{"position":"2","kind":"group","name":"race","text":"race"},{"position":"3","kind":"group","name":"gather","text":"gather"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}],"cancelled_pauses":["2.0.0~0"]}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915270237.727014,""],["3.1.0","timer","timer 600.0 s",915270237.727014,""]]');
INSERT INTO "events" VALUES('retrying',3,1.79888243774715399746e+09,'continued','3.1.0','waits for a thread','','postponed','{}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915270237.727014,""],["3.1.0","timer","timer 600.0 s",null,""]]');
INSERT INTO "events" VALUES('retrying',4,1.79888243780040693285e+09,'step','3.0.0','call attempt_number()','{"$ok":1}','succeeded','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',5,1.79888243780105495451e+09,'continued','3.1.0','has a thread','','','{}',1,'[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915270237.801055,""]]');
INSERT INTO "events" VALUES('retrying',6,1.79888243782207608227e+09,'step','3.1.0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()"}]}',1,'[["4","step","call rare_values()",null,""]]');
INSERT INTO "events" VALUES('retrying',7,915269637.87657,'step','4','call rare_values()','{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["released_features:Money","1 EUR","1 EUR"]},{"$released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}','succeeded','{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["5","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('rounds',0,1.79888243898409295085e+09,'start','in_rounds','in_rounds()','["afdc13dd8a009e7d-c85d6a6c76ffc648d46b0f6ec103470c",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}',1,'[["0","signal","signal ''job''",null,""]]');
INSERT INTO "events" VALUES('rounds',1,915269639.00593,'signal','job','signal ''job''','"wait"','','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('terminated',0,1.79888243903810501099e+09,'start','waiting','waiting()','["4dafffd0-4d9a20f4e31ce7247d64e9afb1fc4878",[],{},{}]','','{}',0,'[]');
INSERT INTO "events" VALUES('terminated',1,1.79888243905783796311e+09,'end','cancelled','it was terminated, without its cleanup','{"$interrupted":null}','','{}',1,'[]');
INSERT INTO "events" VALUES('writing',0,1.79888243759428405766e+09,'start','writing','writing()','["40a8b81b-2fd0b958176c41fe2e13be9f9a389127",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}',1,'[["0","step","call book(''transaction'')",null,""]]');
INSERT INTO "events" VALUES('writing',1,1.79888243767489290235e+09,'step','0','call book(''transaction'')','{"$ok":"transaction in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}',1,'[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""]]');
INSERT INTO "events" VALUES('yearly',0,1.79888243753013706213e+09,'start','yearly','yearly()','["a7456f3a-1e3cefba83a9845a49a2c9393291ae74",[],{},{}]','','{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.55212e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c"},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15521162.469863 s",930790800.0,""]]');
INSERT INTO "events" VALUES('yearly',1,1.79888243884228897096e+09,'timer','0.0.0','new cron expression','','cron changed','{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.55248e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"}}]}',1,'[]');
INSERT INTO "events" VALUES('yearly',2,1.79888243884365892416e+09,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15524761.157711 s",930794400.0,""],["","unread","wake up",null,""]]');
CREATE TABLE identity(identity);
INSERT INTO "identity" VALUES('C309C1C4A0B9B2173B24CD9A6AE852D2');
CREATE TABLE inbox (
    run text ,
    n bigint,
    at float8,
    kind text,
    key text,
    body text,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;
INSERT INTO "inbox" VALUES('edited',1,1.79888243892642402652e+09,'signal','wake up','null');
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
INSERT INTO "limits" VALUES('rate',5,3600.0,0,0,2,1.798886038526170969e+09,1.798886038526170969e+09);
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
INSERT INTO "marks" VALUES('resumed',3,'0',2,1.79888243840706396102e+09,'repeated','ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO "marks" VALUES('writing',3,'',2,1.7988824388150529861e+09,'takeover','by 62f6d8447be1');
INSERT INTO "marks" VALUES('writing',3,'1',2,1.79888243882316398625e+09,'repeated','ask a new Author Task(input=''checkpoint'', id=None)');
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
INSERT INTO "outbox" VALUES('account/ada','/virtual/released_features.Reader/ill',2,0,'34a171e0e90948b5b388a31976b8930c',1.7988824388954958916e+09,'["virtual", "released_features.Reader", "released_features:Reader", ""]','["/virtual/released_features.Reader/ill","poison",{"id":"34a171e0e90948b5b388a31976b8930c","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',1,'1 attempts have failed, the last with ValueError: poison in deployment 2','set_aside');
INSERT INTO "outbox" VALUES('account/ada','/virtual/released_features.Reader/one',2,1,'68bc816e96a64293b4972b9cacfc11eb',1.7988824388954958916e+09,'["virtual", "released_features.Reader", "released_features:Reader", ""]','["/virtual/released_features.Reader/one","for a virtual actor",{"id":"68bc816e96a64293b4972b9cacfc11eb","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,2,'1675ef0240a5444bbf60040d21b36f19',1.7988824388954958916e+09,'["actor", "/reader", "", ""]','["/reader","for a spawned actor",{"id":"1675ef0240a5444bbf60040d21b36f19","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,3,'b8db65d810a9425ab1bfa197afe6f261',1.7988824388954958916e+09,'["actor", "/reader", "", ""]','["/reader","for a topic",{"id":"b8db65d810a9425ab1bfa197afe6f261","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null]',0,'','waiting');
INSERT INTO "outbox" VALUES('account/ada','topic notes',2,4,'f6ef8f6739e140ac9605ed00829beecc',1.7988824388954958916e+09,'["topic", "notes", "released_features:Account", ""]','["for a topic",null,["/virtual/account/ada","/reader"]]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','program noted',2,5,'from the outbox',1.7988824388954958916e+09,'["program", "noted", "", ""]','["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"ea4dcb03-e8ec377c80d9656cb3b780dfe835d2ec\",[\"for a run\"],{},{}]"]]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer a9ccfd914d0641d0aa9584832778aaec',2,0,'timer-0a805460--a9ccfd914d0641d0aa9584832778aaec',1.79888243891915392868e+09,'["virtual", "alarm", "released_features:Alarm", "once"]','["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"b1e2026dd5024bdc8909810687e4cb82"},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer from a tick',2,0,'timer-0a805460-6f09da10fb692450-dacb752e19a14bc496dd66a3da41abef',1.79888243901929187774e+09,'["virtual", "alarm", "released_features:Alarm", "periodic"]','["/virtual/alarm/ada","from a tick",{"headers":{}},0.1]',0,'ConnectionError','waiting');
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
INSERT INTO "progress" VALUES('patched',2,43,0,2,'8e5d199eee1a6867	1	','"of a step"');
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
INSERT INTO "replies" VALUES('account/ada','first',1.7988824388954958916e+09,'Add 9f1ba57fa7b346ac','{"$ok":5}');
INSERT INTO "replies" VALUES('alarm/ada','b1e2026dd5024bdc8909810687e4cb82',1.79888243891933894162e+09,'str 73a483bef194c1ba','{"$ok":null}');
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
INSERT INTO "rests" VALUES(1,'rate',1.79888603795796704295e+09);
INSERT INTO "rests" VALUES(2,'rate',1.798886038526170969e+09);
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
INSERT INTO "rounds" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','["",[],{},{}]','',1,2,1,1.79888243898409295085e+09,'str: of a round','',0);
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
INSERT INTO "runs" VALUES('parent','parent','parent()','6e1a161d0daa29e0','running',1.79888243751498198503e+09,1.79888243751498198503e+09,0,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,6);
INSERT INTO "runs" VALUES('yearly','yearly','yearly()','2c5e02f48c148259','running',1.79888243753013706213e+09,1.79888243753013706213e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('independent','waiting','waiting()','31ab85a061e50c1b','running',1.79888243753801608084e+09,1.79888243753801608084e+09,0,'','','',NULL,2,1.79896883864225888257e+09,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('cleaning','cleaning','cleaning()','9298e2d73edcb3bc','running',1.79888243756148695951e+09,1.79888243756148695951e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('parent/56fef642/1','noted','noted(''child'')','9318d3dd92ed3757','succeeded',1.79888243757276105878e+09,915269637.71316,0,'','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('failing_cleanup','failing_cleanup','failing_cleanup()','ff17a31447b6c9d7','running',915269637.57308,1.79888243830701899522e+09,0,'','','',NULL,6,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('writing','writing','writing()','7a65d40de57b4691','running',1.79888243759428405766e+09,1.79888243759428405766e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('retrying','retrying','retrying()','947b747b65ef9db1','running',1.79888243762998104088e+09,1.79888243762998104088e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('impatient','impatient','impatient()','9f3ba0cb430f9c56','running',1.79888243769410300252e+09,1.7988824388518741131e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('resumed','resumed','resumed()','6717ce105ba7d817','stuck',1.79888243773403191569e+09,1.79888243843497705456e+09,0,'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run','','{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/released_runs.py\\\", line 333, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/released_features.py\\\", line 331, in resumed\\n  File \\\"tests/support/released_runs.py\\\", line 333, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/released_features.py\", line 331, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/released_runs.py\", line 333, in raise_at_first\n    raise DeclinedError(1)\nreleased_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/77aac2e6/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,6,NULL,'62f6d8447be1',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('limited','limited','limited()','38a3a2eeca68cfa7','running',1.79888243775472307208e+09,1.79888243775472307208e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('other steps','other_steps','other_steps()','f6090a8f4bfc4d2f','succeeded',915269637.80976,1.79888243802837109568e+09,0,'','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('failed child','declining','declining()','1ff9c0206d123e9b','failed',1.7988824378229420185e+09,1.79888243792418289182e+09,0,'str: declined','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('child','waiting','waiting()','31ab85a061e50c1b','running',915269637.99795,915269637.99795,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('patched','patched','patched(is_first=True)','61305ed62462cfdc','running',1.79888243805399894717e+09,1.79888243805399894717e+09,1,'','','',NULL,3,0.0,'',0,0,4,4,0,0,NULL,6);
INSERT INTO "runs" VALUES('child of a cleanup','waiting','waiting()','31ab85a061e50c1b','running',1.79888243830670905114e+09,1.79888243830670905114e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('in line','limited','limited()','38a3a2eeca68cfa7','running',1.79888243848830795285e+09,1.79888243848830795285e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('edited','edited','edited()','0cdf058e5b016fde','stuck',1.79888243858515310289e+09,1.79888243887053608889e+09,0,'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before','{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"62f6d8447be1","verbs":""}','',NULL,5,NULL,'62f6d8447be1',0,0,1,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','running',1.79888243898409295085e+09,1.79888243898409295085e+09,1,'','','',NULL,2,0.0,'',0,0,2,2,0,1,'if_read',6);
INSERT INTO "runs" VALUES('not begun','waiting','waiting()','31ab85a061e50c1b','running',1.79888243902696299547e+09,1.79888243902696299547e+09,0,'','','',NULL,0,1.79888243902696299547e+09,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('terminated','waiting','waiting()','31ab85a061e50c1b','cancelled',1.79888243903810501099e+09,1.79888243905783796311e+09,0,'it was terminated, without its cleanup','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,6);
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
INSERT INTO "signal_keys" VALUES('patched','first','item',1,1.79888243808189511301e+09);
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
INSERT INTO "tickets" VALUES(2,'limited/501a5ace/3','single','limited',1.79888243801815295216e+09,0.0,NULL);
INSERT INTO "tickets" VALUES(4,'in line/df230599/3','single','in line',1.79888243855856490129e+09,NULL,NULL);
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
