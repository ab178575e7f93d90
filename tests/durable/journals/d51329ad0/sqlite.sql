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
INSERT INTO "actors" VALUES('account/ada',2,'5','account','ada',NULL,'',915334110.5830891,NULL,NULL);
INSERT INTO "actors" VALUES('alarm/ada',2,'null','alarm','ada',NULL,'',915334110.6240511,NULL,NULL);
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
INSERT INTO "channels" VALUES('account/ada','/virtual/releases.released_features.Reader/one','["virtual", "releases.released_features.Reader", "releases.released_features:Reader", ""]','',915334110.6060791,1,0);
INSERT INTO "channels" VALUES('account/ada','/reader','["actor", "/reader", "", ""]','',915334110.6061821,2,0);
INSERT INTO "channels" VALUES('account/ada','topic notes','["topic", "notes", "releases.released_features:Account", ""]','',915334110.6062181,1,0);
INSERT INTO "channels" VALUES('account/ada','program noted','["program", "noted", "", ""]','',915334110.606251,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer d63c0fb8136e471ea7999954206de76c','["virtual", "alarm", "releases.released_features:Alarm", "once"]','',915334111.420748,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer from a tick','["virtual", "alarm", "releases.released_features:Alarm", "periodic"]','',915334111.526602,1,0);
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
INSERT INTO "checkpoints" VALUES('writing','e20f3f56b28a8d2d','1215856fb31a7487','','draft','1',915334109.3337381,0,'{"$ok":"checkpoint in deployment 1"}');
INSERT INTO "checkpoints" VALUES('writing','937fe957b0412e5b','81b1cf3048a94932','','help','1',915334109.393858,0,'{"$ok":"subtask in deployment 1"}');
CREATE TABLE children (
    child text  PRIMARY KEY,
    parent text ,
    step text,
    is_awaited boolean
) WITHOUT ROWID;
INSERT INTO "children" VALUES('child','parent','parent/50758234/5',1);
INSERT INTO "children" VALUES('child of a cleanup','cleaning','cleaning/e263bcda/1',1);
INSERT INTO "children" VALUES('failed child','parent','parent/50758234/3',0);
INSERT INTO "children" VALUES('independent','parent','parent/50758234/0',0);
INSERT INTO "children" VALUES('parent/50758234/1','parent','parent/50758234/1',0);
CREATE TABLE effactor_transactions (journal text, key text, run text, seed text, at bigint, result text, PRIMARY KEY (journal, key));
INSERT INTO "effactor_transactions" VALUES('B85C7CF0C4F54CEB29397CCC5B7C0681','writing/b5f91da4/0','writing','b5f91da4',915334109,'{"$ok":"transaction in deployment 1"}');
INSERT INTO "effactor_transactions" VALUES('B85C7CF0C4F54CEB29397CCC5B7C0681','writing/b5f91da4/1/90cc70fa5ec7c70b','writing','b5f91da4',915334109,'{"$ok":"transaction in a step in deployment 1"}');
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
INSERT INTO "events" VALUES('child',0,915334109.646353,'start','waiting','waiting()','["a8c7810d-77dbdc2c7e08d36efe8e4b0ec0ee25df",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('child of a cleanup',0,915334109.7920921,'start','waiting','waiting()','["59c17c52-ddc9e506f58a8808b76a760a51a5d897",[],{},{},"cleanup"]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('cleaning',0,915334109.1265931,'start','cleaning','cleaning()','["e263bcda-e2bc2c479f90d80459ae246d146dd8cc",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}',1,'[["0","signal","signal ''never''",null,""]]');
INSERT INTO "events" VALUES('cleaning',1,915334109.7506189,'cancel','','cancel','','','{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}',1,'[["1","step","start the child run waiting() as ''child of a cleanup''",null,""]]');
INSERT INTO "events" VALUES('cleaning',2,915334109.7739899,'step','1','start the child run waiting() as ''child of a cleanup''','{"$ok":"child of a cleanup"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"]]');
INSERT INTO "events" VALUES('edited',0,915334109.9507771,'start','edited','edited()','["d0893ab2-159b439bdbbe0a914fff9045bb7f34ec",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}',1,'[["0","step","call effect(''right'')",null,""]]');
INSERT INTO "events" VALUES('edited',1,915334109.9714191,'step','0','call effect(''right'')','{"$ok":"right in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('failed child',0,915334109.5022039,'start','declining','declining()','["06e2af8e-c708e5269fd15a24bce2c4afd493f610",[],{},{}]','','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('failed child',1,915334109.5144301,'end','failed','str: declined','{"$failed":"declined"}','','{}',1,'[]');
INSERT INTO "events" VALUES('failing_cleanup',0,915334109.148382,'start','failing_cleanup','failing_cleanup()','["a36b172a-030b5dc0b6183b68ed7229e536cb3051",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}',1,'[["0","step","call raise_at_first(9)",null,""]]');
INSERT INTO "events" VALUES('failing_cleanup',1,915334109.1684711,'step','0','call raise_at_first(9)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915334109.790746}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('impatient',0,915334109.2795711,'start','impatient','impatient()','["ee375a16-d5018deb13f7a9c5a33210ce1e74a6d9",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915334109.289571,""]]');
INSERT INTO "events" VALUES('impatient',1,915334109.3641679,'timeout','0','timeout of 0.01 s','','[0,1,0.01]','{"was_held":true,"continued_at":915334110.239995,"was_ignored":true}',1,'[]');
INSERT INTO "events" VALUES('impatient',2,915334110.2641909,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0","signal","signal ''go''",null,""],["","unread","wake up",null,""]]');
INSERT INTO "events" VALUES('in line',0,915334109.8477509,'start','limited','limited()','["0c926395-7031ed69ecb569778d6edd314e0bcdf8",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('in line',1,915334109.8740611,'step','0','take a permit of Limit ''rate''','{"$ok":["in line/0c926395/0",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"eb73d61d15b59b29","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('in line',2,915334109.881985,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('in line',3,915334109.8911691,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('in line',4,915334109.9241509,'step','3','take a permit of Limit ''single''','{"$ok":["in line/0c926395/3",null]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/0c926395/3","text":"permit of Limit ''single''"}]}',1,'[["4","signal","permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('independent',0,915334109.155237,'start','waiting','waiting()','["0d48a412-1b755d0f51d837ee36ad2e2034309c45",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('limited',0,915334109.3382411,'start','limited','limited()','["7890370e-9f453669b586cf39e9395cf642a0bff3",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('limited',1,915334109.419863,'step','0','take a permit of Limit ''rate''','{"$ok":["limited/7890370e/0",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"eb3eafad4101d8c5","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('limited',2,915334109.4896879,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('limited',3,915334109.518116,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('limited',4,915334109.553746,'step','3','take a permit of Limit ''single''','{"$ok":["limited/7890370e/3",0.0]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["4","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('not begun',0,915334110.5517249,'start','waiting','waiting()','["ca183de2-ce2b78e0f3b55e1a39debe199b4e34a6",[],{},{}]','','{}',0,'[]');
INSERT INTO "events" VALUES('other steps',0,915334109.3872941,'start','other_steps','other_steps()','["ff79fbe4-5af58538e3ac17d63596305a0a06c7d0",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}',1,'[["0","step","look up /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',1,915334109.438622,'step','0','look up /spare','{"$ok":{"$ActorRef":"/spare"}}','succeeded','{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}',1,'[["1","step","tell /spare ''told''",null,""]]');
INSERT INTO "events" VALUES('other steps',2,915334109.4737339,'step','1','tell /spare ''told''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}',1,'[["2","step","publish ''open'' to news",null,""]]');
INSERT INTO "events" VALUES('other steps',3,915334109.503382,'step','2','publish ''open'' to news','{"$ok":null}','succeeded','{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}',1,'[["3","step","subscribers of news",null,""]]');
INSERT INTO "events" VALUES('other steps',4,915334109.5309579,'step','3','subscribers of news','{"$ok":{"$tuple":[]}}','succeeded','{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}',1,'[["4","step","stop /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',5,915334109.5507121,'step','4','stop /spare','{"$ok":null}','succeeded','{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}',1,'[["5","step","join /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',6,915334109.571311,'step','5','join /spare','{"$ok":null}','succeeded','{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}',1,'[["6","step","Perform(effect=Quote(item=''tea''))",null,""]]');
INSERT INTO "events" VALUES('other steps',7,915334109.606854,'step','6','Perform(effect=Quote(item=''tea''))','{"$ok":"Quote(item=''tea'')"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('other steps',8,915334109.613904,'end','succeeded','','{"$ok":"Quote(item=''tea'')"}','','{}',1,'[]');
INSERT INTO "events" VALUES('parent',0,915334109.059659,'start','parent','parent()','["50758234-27c77e567850d4aaf1b258b569528258",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}',1,'[["0","step","start the run waiting() as ''independent''",null,""]]');
INSERT INTO "events" VALUES('parent',1,915334109.10952,'step','0','start the run waiting() as ''independent''','{"$ok":"independent"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}',1,'[["1","step","start the child run noted(''child'')",null,""]]');
INSERT INTO "events" VALUES('parent',2,915334109.154614,'step','1','start the child run noted(''child'')','{"$ok":"parent/50758234/1"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/50758234/1","text":"child run ''parent/50758234/1''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''parent/50758234/1''",null,"parent/50758234/1"]]');
INSERT INTO "events" VALUES('parent',3,915334109.3389201,'signal','	exit	parent/50758234/1','child run ''parent/50758234/1''','{"$ok":"child in deployment 1"}','succeeded','{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}',1,'[["3","step","start the child run declining() as ''failed child''",null,""]]');
INSERT INTO "events" VALUES('parent',4,915334109.4082079,'step','3','start the child run declining() as ''failed child''','{"$ok":"failed child"}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}',1,'[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"]]');
INSERT INTO "events" VALUES('parent',5,915334109.542721,'signal','	exit	failed child','child run ''failed child''','{"$failed":"declined"}','failed','{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}',1,'[["5","step","start the child run waiting() as ''child''",null,""]]');
INSERT INTO "events" VALUES('parent',6,915334109.605998,'step','5','start the child run waiting() as ''child''','{"$ok":"child"}','succeeded','{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}',1,'[["","only children","",null,""],["6","signal","child run ''child''",null,"child"]]');
INSERT INTO "events" VALUES('parent/50758234/1',0,915334109.235028,'start','noted','noted(''child'')','["4619a53d-409c88c7f1d314e168a6b6f6b2d7f805",["child"],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}',1,'[["0","step","call effect(''child'')",null,""]]');
INSERT INTO "events" VALUES('parent/50758234/1',1,915334109.2925401,'step','0','call effect(''child'')','{"$ok":"child in deployment 1"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('parent/50758234/1',2,915334109.3092289,'end','succeeded','','{"$ok":"child in deployment 1"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',0,915334109.6961651,'start','patched','patched(is_first=False)','["bc76b9ff76787c0e-3573c4db2d2471f73750c5636323f082",[],{"is_first":false},{}]','','{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}',1,'[]');
INSERT INTO "events" VALUES('patched',1,915334109.6961651,'signal','item','signal ''item''','"no item"','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',2,915334109.6961651,'signal','item','signal ''item''','{"name":"tea"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',3,915334109.6961651,'signal','never read','signal ''never read''','null','','{}',1,'[["0","step","call report()",null,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('patched',4,915334109.7280321,'step','0','call report()','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}',1,'[["2","signal","signal ''go''",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('resumed',0,915334109.3102019,'start','resumed','resumed()','["0721f404-d291807eaf288903d8803ae54d24af6e",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO "events" VALUES('resumed',1,915334109.340368,'set aside','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}','resumed','{"was_held":true,"continued_at":915334109.792513,"renews_key":true}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO "events" VALUES('resumed',2,915334109.81054,'step','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}',1,'[["1","step","call raise_at_first(1)",null,""]]');
INSERT INTO "events" VALUES('resumed',3,915334109.814635,'step','1','call raise_at_first(1)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"was_held":true}',0,'[]');
INSERT INTO "events" VALUES('retrying',0,915334109.215153,'start','retrying','retrying()','["5206967c-88cc39348047cb2187078aafe748bef1",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["0","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('retrying',1,915334109.266391,'step','0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}',1,'[["1","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('retrying',2,915334109.311357,'step','1','call attempt_number()','{"$ok":2}','succeeded','{"begun":[{"position":"2","kind":"group","name":"race","text":"race"},{"position":"3","kind":"group","name":"gather","text":"gather"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}],"cancelled_pauses":["2.0.0~0"]}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915334709.311357,""],["3.1.0","timer","timer 600.0 s",915334709.311357,""]]');
INSERT INTO "events" VALUES('retrying',3,915334109.3344419,'continued','3.1.0','waits for a thread','','postponed','{}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915334709.311357,""],["3.1.0","timer","timer 600.0 s",null,""]]');
INSERT INTO "events" VALUES('retrying',4,915334109.3510411,'step','3.0.0','call attempt_number()','{"$ok":1}','succeeded','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',5,915334109.3512819,'continued','3.1.0','has a thread','','','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',6,915334109.3518951,'step','3.1.0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()"}]}',1,'[["4","step","call rare_values()",null,""]]');
INSERT INTO "events" VALUES('retrying',7,915334109.3960421,'step','4','call rare_values()','{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}','succeeded','{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["5","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('rounds',0,915334110.4601679,'start','in_rounds','in_rounds()','["9ab1102d47d43c28-175b0b79fdd3f64cb34c3f6a326b5a00",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}',1,'[["0","signal","signal ''job''",null,""]]');
INSERT INTO "events" VALUES('rounds',1,915334110.484473,'signal','job','signal ''job''','"wait"','','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('terminated',0,915334110.5623579,'start','waiting','waiting()','["6187b325-411e258c42e17e6db32e592099fb10c6",[],{},{}]','','{}',0,'[]');
INSERT INTO "events" VALUES('terminated',1,915334110.5896161,'end','cancelled','it was terminated, without its cleanup','{"$interrupted":null}','','{}',1,'[]');
INSERT INTO "events" VALUES('writing',0,915334109.1626129,'start','writing','writing()','["b5f91da4-763e02594380479678dba4882828aaae",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}',1,'[["0","step","call book(''transaction'')",null,""]]');
INSERT INTO "events" VALUES('writing',1,915334109.2818949,'step','0','call book(''transaction'')','{"$ok":"transaction in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}',1,'[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""]]');
INSERT INTO "events" VALUES('yearly',0,915334109.0939701,'start','yearly','yearly()','["2bab4ae8-5c460f4a3aef51d9abf614c28eb8107b",[],{},{}]','','{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.54567e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c"},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15456690.90603 s",930790800.0,""]]');
INSERT INTO "events" VALUES('yearly',1,915334110.2541959,'timer','0.0.0','new cron expression','','cron changed','{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.54603e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"}}]}',1,'[]');
INSERT INTO "events" VALUES('yearly',2,915334110.254576,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15460289.745804 s",930794400.0,""],["","unread","wake up",null,""]]');
CREATE TABLE identity(identity);
INSERT INTO "identity" VALUES('B85C7CF0C4F54CEB29397CCC5B7C0681');
CREATE TABLE inbox (
    run text ,
    n bigint,
    at float8,
    kind text,
    key text,
    body text,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;
INSERT INTO "inbox" VALUES('edited',1,915334110.3825851,'signal','wake up','null');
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
INSERT INTO "limits" VALUES('rate',5,3600.0,0,0,2,915337709.8784161,915337709.8784161);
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
INSERT INTO "marks" VALUES('resumed',3,'0',2,915334109.798228,'repeated','ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO "marks" VALUES('writing',3,'',2,915334110.212527,'takeover','by f42f6c868649');
INSERT INTO "marks" VALUES('writing',3,'1',2,915334110.2237699,'repeated','ask a new Author Task(input=''checkpoint'', id=None)');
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
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/ill',2,0,'6a9ac7517f524821bec90dcfa212ad8f',915334110.329247,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", ""]','["/virtual/releases.released_features.Reader/ill","poison",{"id":"6a9ac7517f524821bec90dcfa212ad8f","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',1,'1 attempts have failed, the last with ValueError: poison in deployment 2','set_aside');
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/one',2,1,'bb6399445a8a4843882f7088b4103893',915334110.329247,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", ""]','["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"bb6399445a8a4843882f7088b4103893","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,2,'ae5ac6c68ad149e18aeca6a96abbb2f4',915334110.329247,'["actor", "/reader", "", ""]','["/reader","for a spawned actor",{"id":"ae5ac6c68ad149e18aeca6a96abbb2f4","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,3,'49f9a784d8344357afc0f2be678ddb4f',915334110.329247,'["actor", "/reader", "", ""]','["/reader","for a topic",{"id":"49f9a784d8344357afc0f2be678ddb4f","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null]',0,'','waiting');
INSERT INTO "outbox" VALUES('account/ada','topic notes',2,4,'e53b04c5b901433e958131fc74e3b1cb',915334110.329247,'["topic", "notes", "releases.released_features:Account", ""]','["for a topic",null,["/virtual/account/ada","/reader"]]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','program noted',2,5,'from the outbox',915334110.329247,'["program", "noted", "", ""]','["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"8df2f07b-acf2f3f61e691ead8526896f5d45c2d7\",[\"for a run\"],{},{}]"]]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer d63c0fb8136e471ea7999954206de76c',2,0,'timer-0a805460--d63c0fb8136e471ea7999954206de76c',915334110.365413,'["virtual", "alarm", "releases.released_features:Alarm", "once"]','["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"837ead3cf6b34c16804794883bbf7833"},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer from a tick',2,0,'timer-0a805460-6f09da10fb692450-a05b3865101a40cfa8ef6dd378a91a0d',915334110.473603,'["virtual", "alarm", "releases.released_features:Alarm", "periodic"]','["/virtual/alarm/ada","from a tick",{"headers":{}},0.1]',0,'ConnectionError','waiting');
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
INSERT INTO "progress" VALUES('patched',2,43,0,2,'93989153d63655d3	1	','"of a step"');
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
INSERT INTO "replies" VALUES('account/ada','first',915334110.329247,'Add 9f1ba57fa7b346ac','{"$ok":5}');
INSERT INTO "replies" VALUES('alarm/ada','837ead3cf6b34c16804794883bbf7833',915334110.373709,'str 73a483bef194c1ba','{"$ok":null}');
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
INSERT INTO "rests" VALUES(1,'rate',915337709.470046);
INSERT INTO "rests" VALUES(2,'rate',915337709.8784161);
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
INSERT INTO "rounds" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','["",[],{},{}]','',1,2,1,915334110.4601679,'str: of a round','',0);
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
INSERT INTO "runs" VALUES('parent','parent','parent()','6e1a161d0daa29e0','running',915334109.059659,915334109.059659,0,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,6);
INSERT INTO "runs" VALUES('yearly','yearly','yearly()','2c5e02f48c148259','running',915334109.0939701,915334109.0939701,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('independent','waiting','waiting()','31ab85a061e50c1b','running',915334109.0953391,915334109.0953391,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('cleaning','cleaning','cleaning()','9298e2d73edcb3bc','running',915334109.1265931,915334109.1265931,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('parent/50758234/1','noted','noted(''child'')','9318d3dd92ed3757','succeeded',915334109.1480119,915334109.3092289,0,'','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('failing_cleanup','failing_cleanup','failing_cleanup()','ff17a31447b6c9d7','running',915334109.148382,915334109.7592411,0,'','','',NULL,6,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('writing','writing','writing()','7a65d40de57b4691','running',915334109.1626129,915334109.1626129,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('retrying','retrying','retrying()','947b747b65ef9db1','running',915334109.215153,915334109.215153,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('impatient','impatient','impatient()','9f3ba0cb430f9c56','running',915334109.2795711,915334110.2778781,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('resumed','resumed','resumed()','6717ce105ba7d817','stuck',915334109.3102019,915334109.816442,0,'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run','','{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 332, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 332, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/0721f404/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,6,NULL,'f42f6c868649',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('limited','limited','limited()','38a3a2eeca68cfa7','running',915334109.3382411,915334109.3382411,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('other steps','other_steps','other_steps()','f6090a8f4bfc4d2f','succeeded',915334109.3872941,915334109.613904,0,'','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('failed child','declining','declining()','1ff9c0206d123e9b','failed',915334109.3874631,915334109.5144301,0,'str: declined','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('child','waiting','waiting()','31ab85a061e50c1b','running',915334109.590049,915334109.590049,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('patched','patched','patched(is_first=True)','61305ed62462cfdc','running',915334109.6385231,915334109.6385231,1,'','','',NULL,3,0.0,'',0,0,4,4,0,0,NULL,6);
INSERT INTO "runs" VALUES('child of a cleanup','waiting','waiting()','31ab85a061e50c1b','running',915334109.7589171,915334109.7589171,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('in line','limited','limited()','38a3a2eeca68cfa7','running',915334109.8477509,915334109.8477509,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('edited','edited','edited()','0cdf058e5b016fde','stuck',915334109.9507771,915334110.300992,0,'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before','{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"f42f6c868649","verbs":""}','',NULL,5,NULL,'f42f6c868649',0,0,1,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','running',915334110.4601679,915334110.4601679,1,'','','',NULL,2,0.0,'',0,0,2,2,0,1,'if_read',6);
INSERT INTO "runs" VALUES('not begun','waiting','waiting()','31ab85a061e50c1b','running',915334110.5517249,915334110.5517249,0,'','','',NULL,0,915334110.5517249,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('terminated','waiting','waiting()','31ab85a061e50c1b','cancelled',915334110.5623579,915334110.5896161,0,'it was terminated, without its cleanup','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,6);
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
INSERT INTO "signal_keys" VALUES('patched','first','item',1,915334109.6601501);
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
INSERT INTO "tickets" VALUES(2,'limited/7890370e/3','single','limited',915334109.5419991,0.0,NULL);
INSERT INTO "tickets" VALUES(4,'in line/0c926395/3','single','in line',915334109.90657,NULL,NULL);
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
