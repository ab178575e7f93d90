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
INSERT INTO "actors" VALUES('tally/cleo',2,'null','tally','cleo',NULL,'',1.79909867181151700019e+09,NULL,NULL);
INSERT INTO "actors" VALUES('account/ada',2,'5','account','ada',NULL,'',1.79909867203135609634e+09,NULL,NULL);
INSERT INTO "actors" VALUES('alarm/ada',2,'null','alarm','ada',NULL,'',1.79909867204777598379e+09,NULL,NULL);
INSERT INTO "actors" VALUES('tally/ada',2,'null','tally','ada',NULL,'',1.79909867206142401688e+09,NULL,NULL);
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
INSERT INTO "channels" VALUES('account/ada','/reader','["actor", "/reader", "", "", ""]','',1.79909867191198897355e+09,2,0);
INSERT INTO "channels" VALUES('account/ada','/virtual/releases.released_features.Reader/one','["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','',1.79909867191196393967e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','program noted','["program", "noted", "", "", ""]','',1.79909867191200494767e+09,1,0);
INSERT INTO "channels" VALUES('account/ada','topic notes','["topic", "effactor", "", "", ""]','',1.79909867191199707983e+09,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer 2af17961a0ac497cbe59181a93efd666','["virtual", "alarm", "releases.released_features:Alarm", "once", ""]','',915485872.81884,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer from a tick','["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]','',1.79909867189767694469e+09,1,0);
INSERT INTO "channels" VALUES('tally/ada','timer 5389db76a0c74f038d4dc826c72d03fa','["virtual", "tally", "releases.released_features:Tally", "once", ""]','',1.79909867282958793642e+09,1,0);
INSERT INTO "channels" VALUES('tally/ada','/virtual/tally/bob','["virtual", "tally", "releases.released_features:Tally", "", ""]','',1.79909867191201210028e+09,1,0);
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
INSERT INTO "checkpoints" VALUES('writing','9ca32c98835f7562','531e130a3e6b6217','','draft','1',1.79909867147284102434e+09,0,'{"$ok":"checkpoint in deployment 1"}');
INSERT INTO "checkpoints" VALUES('writing','50fb76cdd198b50e','46f337e35a2b3beb','','help','1',1.79909867152143597597e+09,0,'{"$ok":"subtask in deployment 1"}');
CREATE TABLE children (
    child text  PRIMARY KEY,
    parent text ,
    step text,
    is_awaited boolean
) WITHOUT ROWID;
INSERT INTO "children" VALUES('child','parent','parent/27221d03/5',1);
INSERT INTO "children" VALUES('child of a cleanup','cleaning','cleaning/25f85f8a/1',1);
INSERT INTO "children" VALUES('failed child','parent','parent/27221d03/3',0);
INSERT INTO "children" VALUES('independent','parent','parent/27221d03/0',0);
INSERT INTO "children" VALUES('parent/27221d03/1','parent','parent/27221d03/1',0);
CREATE TABLE effactor_transactions (journal text, key text, run text, seed text, at bigint, result text, PRIMARY KEY (journal, key));
INSERT INTO "effactor_transactions" VALUES('8416C1075E662AB4729F30BE24E58521','writing/c5612e76/0','writing','c5612e76',915485871,'{"$ok":"transaction in deployment 1"}');
INSERT INTO "effactor_transactions" VALUES('8416C1075E662AB4729F30BE24E58521','writing/c5612e76/1/bf380deb39bd1aba','writing','c5612e76',915485871,'{"$ok":"transaction in a step in deployment 1"}');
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
INSERT INTO "events" VALUES('child',0,915485871.56831,'start','waiting','waiting()','["03d5a8a4-a89a94eb4a0bdb49522b040862e48298",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('child of a cleanup',0,1.79909867158301210406e+09,'start','waiting','waiting()','["e4e69683-6f92fff20df11b9641208a6b76f18302",[],{},{},"cleanup"]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('cleaning',0,1.79909867142088198657e+09,'start','cleaning','cleaning()','["25f85f8a-0ae6b81b4bcc0eed2df8f7a92da1654d",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}',1,'[["0","signal","signal ''never''",null,""]]');
INSERT INTO "events" VALUES('cleaning',1,1.79909867157797789577e+09,'cancel','','cancel','','','{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}',1,'[["1","step","start the child run waiting() as ''child of a cleanup''",null,""]]');
INSERT INTO "events" VALUES('cleaning',2,1.79909867157996511454e+09,'step','1','start the child run waiting() as ''child of a cleanup''','{"$ok":"child of a cleanup"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"]]');
INSERT INTO "events" VALUES('edited',0,1.79909867165752601625e+09,'start','edited','edited()','["dd785016-583eeb73b063efc9483011749f0311f4",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}',1,'[["0","step","call effect(''right'')",null,""]]');
INSERT INTO "events" VALUES('edited',1,915485871.65927,'step','0','call effect(''right'')','{"$ok":"right in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('failed child',0,1.79909867155724406241e+09,'start','declining','declining()','["2116b5c8-e7e355203fe419552f00b9620521a975",[],{},{}]','','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('failed child',1,1.79909867155892395969e+09,'end','failed','str: declined','{"$failed":"declined"}','','{}',1,'[]');
INSERT INTO "events" VALUES('failing_cleanup',0,1.79909867142329192154e+09,'start','failing_cleanup','failing_cleanup()','["c75cd783-1fab5af457698ee409ab74c2bd749b0e",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}',1,'[["0","step","call raise_at_first(9)",null,""]]');
INSERT INTO "events" VALUES('failing_cleanup',1,1.79909867142621803285e+09,'step','0','call raise_at_first(9)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915485871.582501}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('impatient',0,1.79909867144324302668e+09,'start','impatient','impatient()','["bf93bd0e-e63e13dcf44e2759a1b157e4b71874bb",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915485871.453243,""]]');
INSERT INTO "events" VALUES('impatient',1,1.79909867151256799692e+09,'timeout','0','timeout of 0.01 s','','[0,1,0.01]','{"was_held":true,"continued_at":915485871.734097,"was_ignored":true}',1,'[]');
INSERT INTO "events" VALUES('impatient',2,915485871.74013,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0","signal","signal ''go''",null,""],["","unread","wake up",null,""]]');
INSERT INTO "events" VALUES('in line',0,1.7990986716342959404e+09,'start','limited','limited()','["c8babd46-7c8721654b43408995282068f4cbb4ed",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('in line',1,1.79909867163728594786e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["in line/c8babd46/0",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"5d84077e47de1fcf","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('in line',2,1.79909867163876390459e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('in line',3,1.79909867163956904406e+09,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('in line',4,1.79909867164117908472e+09,'step','3','take a permit of Limit ''single''','{"$ok":["in line/c8babd46/3",null]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/c8babd46/3","text":"permit of Limit ''single''"}]}',1,'[["4","signal","permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('independent',0,1.79909867142425608631e+09,'start','waiting','waiting()','["dec9f6c4-97a12320f606e5e466ac078b80ab7b5b",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('limited',0,1.79909867155659890171e+09,'start','limited','limited()','["90b43373-2a316f3a11df5e4b4f2ebcf28bbcc62e",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('limited',1,1.79909867156175208094e+09,'step','0','take a permit of Limit ''rate''','{"$ok":["limited/90b43373/0",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"6fc1420cff07937c","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""]]');
INSERT INTO "events" VALUES('limited',2,1.79909867156491303438e+09,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('limited',3,1.79909867156603789327e+09,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""]]');
INSERT INTO "events" VALUES('limited',4,1.79909867156859397882e+09,'step','3','take a permit of Limit ''single''','{"$ok":["limited/90b43373/3",0.0]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["4","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('not begun',0,1.79909867189316105846e+09,'start','waiting','waiting()','["b409d60e-f37c285ea42d510dd86561ef7cbc753c",[],{},{}]','','{}',0,'[]');
INSERT INTO "events" VALUES('other steps',0,915485871.55564,'start','other_steps','other_steps()','["d6b7c61f-e08b47496eb1b22a216dbf0c8ffbe4f6",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}',1,'[["0","step","look up /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',1,1.7990986715596189499e+09,'step','0','look up /spare','{"$ok":{"$ActorRef":"/spare"}}','succeeded','{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}',1,'[["1","step","tell /spare ''told''",null,""]]');
INSERT INTO "events" VALUES('other steps',2,1.7990986715613150596e+09,'step','1','tell /spare ''told''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}',1,'[["2","step","publish ''open'' to news",null,""]]');
INSERT INTO "events" VALUES('other steps',3,1.79909867156291198731e+09,'step','2','publish ''open'' to news','{"$ok":null}','succeeded','{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}',1,'[["3","step","subscribers of news",null,""]]');
INSERT INTO "events" VALUES('other steps',4,915485871.56437,'step','3','subscribers of news','{"$ok":{"$tuple":[]}}','succeeded','{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}',1,'[["4","step","stop /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',5,1.7990986715655140877e+09,'step','4','stop /spare','{"$ok":null}','succeeded','{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}',1,'[["5","step","join /spare",null,""]]');
INSERT INTO "events" VALUES('other steps',6,1.79909867156660509103e+09,'step','5','join /spare','{"$ok":null}','succeeded','{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}',1,'[["6","step","Perform(effect=Quote(item=''tea''))",null,""]]');
INSERT INTO "events" VALUES('other steps',7,1.79909867156781697276e+09,'step','6','Perform(effect=Quote(item=''tea''))','{"$ok":"Quote(item=''tea'')"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('other steps',8,915485871.56801,'end','succeeded','','{"$ok":"Quote(item=''tea'')"}','','{}',1,'[]');
INSERT INTO "events" VALUES('parent',0,1.79909867141443300243e+09,'start','parent','parent()','["27221d03-76c5539c19fb1c3036cda770233dac61",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}',1,'[["0","step","start the run waiting() as ''independent''",null,""]]');
INSERT INTO "events" VALUES('parent',1,1.79909867142041397097e+09,'step','0','start the run waiting() as ''independent''','{"$ok":"independent"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}',1,'[["1","step","start the child run noted(''child'')",null,""]]');
INSERT INTO "events" VALUES('parent',2,1.79909867142404198648e+09,'step','1','start the child run noted(''child'')','{"$ok":"parent/27221d03/1"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/27221d03/1","text":"child run ''parent/27221d03/1''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''parent/27221d03/1''",null,"parent/27221d03/1"]]');
INSERT INTO "events" VALUES('parent',3,1.79909867149787092207e+09,'signal','	exit	parent/27221d03/1','child run ''parent/27221d03/1''','{"$ok":"child in deployment 1"}','succeeded','{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}',1,'[["3","step","start the child run declining() as ''failed child''",null,""]]');
INSERT INTO "events" VALUES('parent',4,1.79909867154538798336e+09,'step','3','start the child run declining() as ''failed child''','{"$ok":"failed child"}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}',1,'[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"]]');
INSERT INTO "events" VALUES('parent',5,1.79909867156202507021e+09,'signal','	exit	failed child','child run ''failed child''','{"$failed":"declined"}','failed','{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}',1,'[["5","step","start the child run waiting() as ''child''",null,""]]');
INSERT INTO "events" VALUES('parent',6,1.7990986715647079944e+09,'step','5','start the child run waiting() as ''child''','{"$ok":"child"}','succeeded','{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}',1,'[["","only children","",null,""],["6","signal","child run ''child''",null,"child"]]');
INSERT INTO "events" VALUES('parent/27221d03/1',0,1.79909867143204689021e+09,'start','noted','noted(''child'')','["09d5f165-351eaac94739c62b0359ffe1f262f34a",["child"],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}',1,'[["0","step","call effect(''child'')",null,""]]');
INSERT INTO "events" VALUES('parent/27221d03/1',1,1.79909867144540810586e+09,'step','0','call effect(''child'')','{"$ok":"child in deployment 1"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('parent/27221d03/1',2,915485871.44636,'end','succeeded','','{"$ok":"child in deployment 1"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',0,1.79909867157367801661e+09,'start','patched','patched(is_first=False)','["70e5085d4a926c28-cdcc905164f3a6505d7e5dd1425bf765",[],{"is_first":false},{}]','','{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}',1,'[]');
INSERT INTO "events" VALUES('patched',1,1.79909867157367801661e+09,'signal','item','signal ''item''','"no item"','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',2,1.79909867157367801661e+09,'signal','item','signal ''item''','{"name":"tea"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',3,1.79909867157367801661e+09,'signal','never read','signal ''never read''','null','','{}',1,'[["0","step","call report()",null,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('patched',4,1.79909867157612609863e+09,'step','0','call report()','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}',1,'[["2","signal","signal ''go''",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('resumed',0,1.7990986714631431103e+09,'start','resumed','resumed()','["e2056507-7c0ecff92160e74f9361b4fcc71283e7",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO "events" VALUES('resumed',1,1.79909867151750206947e+09,'set aside','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}','resumed','{"was_held":true,"continued_at":915485871.583182,"renews_key":true}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""]]');
INSERT INTO "events" VALUES('resumed',2,1.79909867158448910718e+09,'step','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}',1,'[["1","step","call raise_at_first(1)",null,""]]');
INSERT INTO "events" VALUES('resumed',3,1.7990986715852940082e+09,'step','1','call raise_at_first(1)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"was_held":true}',0,'[]');
INSERT INTO "events" VALUES('retrying',0,1.79909867142897295956e+09,'start','retrying','retrying()','["0f934605-341f0e58b75717aec256ec934a11e006",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["0","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('retrying',1,1.79909867144394493105e+09,'step','0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}',1,'[["1","step","call attempt_number()",null,""]]');
INSERT INTO "events" VALUES('retrying',2,1.79909867145226192472e+09,'step','1','call attempt_number()','{"$ok":2}','succeeded','{"begun":[{"position":"2","kind":"group","name":"race","text":"race"},{"position":"3","kind":"group","name":"gather","text":"gather"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}],"cancelled_pauses":["2.0.0~0"]}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915486471.452262,""],["3.1.0","timer","timer 600.0 s",915486471.452262,""]]');
INSERT INTO "events" VALUES('retrying',3,1.79909867147449707984e+09,'continued','3.1.0','waits for a thread','','postponed','{}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915486471.452262,""],["3.1.0","timer","timer 600.0 s",null,""]]');
INSERT INTO "events" VALUES('retrying',4,1.79909867147648191458e+09,'step','3.0.0','call attempt_number()','{"$ok":1}','succeeded','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',5,1.79909867147864294045e+09,'continued','3.1.0','has a thread','','','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',6,1.79909867148200201987e+09,'step','3.1.0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()"}]}',1,'[["4","step","call rare_values()",null,""]]');
INSERT INTO "events" VALUES('retrying',7,1.79909867153634810445e+09,'step','4','call rare_values()','{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}','succeeded','{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["5","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('rounds',0,1.7990986718417038918e+09,'start','in_rounds','in_rounds()','["a71d8ef632b45896-aee9e45099980d0cedf2bb3f930d983d",[],{},{}]','','{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}',1,'[["0","signal","signal ''job''",null,""]]');
INSERT INTO "events" VALUES('rounds',1,1.79909867184574890136e+09,'signal','job','signal ''job''','"wait"','','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('tallying',0,915485871.53172,'start','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','["0f4053ec-7b40596949bfe5bd28dddbe88b50a159",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1}}],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}',1,'[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""]]');
INSERT INTO "events" VALUES('tallying',1,1.79909867156303310397e+09,'step','0','ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)','{"$ok":"a method as a step in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""]]');
INSERT INTO "events" VALUES('terminated',0,1.79909867189573502541e+09,'start','waiting','waiting()','["b963e768-bf74333c6a73dfc2310f062b96abfcdf",[],{},{}]','','{}',0,'[]');
INSERT INTO "events" VALUES('terminated',1,1.79909867190471196179e+09,'end','cancelled','it was terminated, without its cleanup','{"$interrupted":null}','','{}',1,'[]');
INSERT INTO "events" VALUES('writing',0,1.79909867142547893526e+09,'start','writing','writing()','["c5612e76-0a2bba07e6414e525d2c20db145b846e",[],{},{}]','','{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}',1,'[["0","step","call book(''transaction'')",null,""]]');
INSERT INTO "events" VALUES('writing',1,1.79909867143607091902e+09,'step','0','call book(''transaction'')','{"$ok":"transaction in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}',1,'[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""]]');
INSERT INTO "events" VALUES('yearly',0,1.79909867141701102256e+09,'start','yearly','yearly()','["5ec6fbda-153fdf08b0a3dc6adec41093bfc210f7",[],{},{}]','','{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.53049e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c"},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 15304928.582989 s",930790800.0,""]]');
INSERT INTO "events" VALUES('yearly',1,1.79909867173906302451e+09,'timer','0.0.0','new cron expression','','cron changed','{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.53085e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"}}]}',1,'[]');
INSERT INTO "events" VALUES('yearly',2,1.79909867173934197425e+09,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 15308528.260937 s",930794400.0,""],["","unread","wake up",null,""]]');
CREATE TABLE identity(identity);
INSERT INTO "identity" VALUES('8416C1075E662AB4729F30BE24E58521');
CREATE TABLE inbox (
    run text ,
    n bigint,
    at float8,
    kind text,
    key text,
    body text,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;
INSERT INTO "inbox" VALUES('edited',1,1.79909867181673097614e+09,'signal','wake up','null');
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
INSERT INTO "limits" VALUES('rate',5,3600.0,0,0,2,1.7991022716381669045e+09,1.7991022716381669045e+09);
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
INSERT INTO "marks" VALUES('resumed',3,'0',2,915485871.58356,'repeated','ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO "marks" VALUES('writing',3,'',2,1.799098671728276968e+09,'takeover','by 1092f9db463c');
INSERT INTO "marks" VALUES('writing',3,'1',2,1.79909867173330593106e+09,'repeated','ask a new Author Task(input=''checkpoint'', id=None)');
CREATE TABLE migrations (
    migration bigint,
    statement bigint,
    PRIMARY KEY (migration, statement)
) WITHOUT ROWID;
INSERT INTO "migrations" VALUES(1,47);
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
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/ill',2,0,'189dafd41370465f8f8eb3e447e5c79d',1.79909867178115510941e+09,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/ill","poison",{"id":"189dafd41370465f8f8eb3e447e5c79d","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',1,'1 attempts have failed, the last with ValueError: poison in deployment 2','set_aside');
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/one',2,1,'0887476288c14712b04094c853fb6d9f',1.79909867178115510941e+09,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"0887476288c14712b04094c853fb6d9f","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,2,'88815bebe56a429e9c1c7bfded194c2e',1.79909867178115510941e+09,'["actor", "/reader", "", "", ""]','["/reader","for a spawned actor",{"id":"88815bebe56a429e9c1c7bfded194c2e","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,3,'89998fa95bbe45b18e73140e9bf2e4ec',1.79909867178115510941e+09,'["actor", "/reader", "", "", ""]','["/reader","for a topic",{"id":"89998fa95bbe45b18e73140e9bf2e4ec","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null]',0,'','waiting');
INSERT INTO "outbox" VALUES('account/ada','topic notes',2,4,'9c666275cf6f48aeb360e4e45e76f444',1.79909867178115510941e+09,'["topic", "effactor", "", "", ""]','["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','program noted',2,5,'from the outbox',1.79909867178115510941e+09,'["program", "noted", "", "", ""]','["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"9b12e615-f7307f6ae2abf2257e4c541cbe0bfd77\",[\"for a run\"],{},{}]"]]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer 2af17961a0ac497cbe59181a93efd666',2,0,'timer-0a805460--2af17961a0ac497cbe59181a93efd666',1.79909867179760408397e+09,'["virtual", "alarm", "releases.released_features:Alarm", "once", ""]','["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"35801c725c4f4c31b1f704fe09655755"},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer from a tick',2,0,'timer-0a805460-6f09da10fb692450-ba6d7492f80f4c41bf999866b1607fcf',1.79909867189767694469e+09,'["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]','["/virtual/alarm/ada","from a tick",{"headers":{}},0.1]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('tally/ada','timer 5389db76a0c74f038d4dc826c72d03fa',2,0,'timer-bab975e6--5389db76a0c74f038d4dc826c72d03fa',1.79909867181091499333e+09,'["virtual", "tally", "releases.released_features:Tally", "once", ""]','["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1}},{"headers":{},"correlation_id":"06d6d484ebbf4e8eb83212e5a640c31c"},null]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('tally/ada','/virtual/tally/bob',2,0,'613cca60c4d548e3967de0bc23b3990f',1.79909867181123590473e+09,'["virtual", "tally", "releases.released_features:Tally", "", ""]','["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1}},{"id":"613cca60c4d548e3967de0bc23b3990f","correlation_id":"06d6d484ebbf4e8eb83212e5a640c31c","priority":null,"cancellation":null,"headers":{}},null]',0,'ConnectionError','waiting');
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
INSERT INTO "progress" VALUES('patched',2,43,0,2,'edce1e0fba8de11e	1	','"of a step"');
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
INSERT INTO "replies" VALUES('tally/cleo','tallying/0f4053ec/0',1.79909867156111097329e+09,'note d9d9b277bf497b5b','{"$ok":"a method as a step in deployment 1"}');
INSERT INTO "replies" VALUES('account/ada','first',1.79909867178115510941e+09,'Add 9f1ba57fa7b346ac','{"$ok":5}');
INSERT INTO "replies" VALUES('alarm/ada','35801c725c4f4c31b1f704fe09655755',1.7990986717976980209e+09,'str 73a483bef194c1ba','{"$ok":null}');
INSERT INTO "replies" VALUES('tally/ada','06d6d484ebbf4e8eb83212e5a640c31c',1.79909867181123590473e+09,'note_later aaf949423d0b013b','{"$ok":null}');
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
INSERT INTO "rests" VALUES(1,'rate',1.79910227156378388401e+09);
INSERT INTO "rests" VALUES(2,'rate',1.7991022716381669045e+09);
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
INSERT INTO "rounds" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','["",[],{},{}]','',1,2,1,1.7990986718417038918e+09,'str: of a round','',0);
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
INSERT INTO "runs" VALUES('parent','parent','parent()','6e1a161d0daa29e0','running',1.79909867141443300243e+09,1.79909867141443300243e+09,0,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,6);
INSERT INTO "runs" VALUES('yearly','yearly','yearly()','2c5e02f48c148259','running',1.79909867141701102256e+09,1.79909867141701102256e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('independent','waiting','waiting()','31ab85a061e50c1b','running',1.79909867141765594487e+09,1.79909867141765594487e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('cleaning','cleaning','cleaning()','9298e2d73edcb3bc','running',1.79909867142088198657e+09,1.79909867142088198657e+09,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('parent/27221d03/1','noted','noted(''child'')','9318d3dd92ed3757','succeeded',915485871.42314,915485871.44636,0,'','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('failing_cleanup','failing_cleanup','failing_cleanup()','ff17a31447b6c9d7','running',1.79909867142329192154e+09,1.79909867157930302618e+09,0,'','','',NULL,6,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('writing','writing','writing()','7a65d40de57b4691','running',1.79909867142547893526e+09,1.79909867142547893526e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('retrying','retrying','retrying()','947b747b65ef9db1','running',1.79909867142897295956e+09,1.79909867142897295956e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('impatient','impatient','impatient()','9f3ba0cb430f9c56','running',1.79909867144324302668e+09,915485871.741,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,6);
INSERT INTO "runs" VALUES('resumed','resumed','resumed()','6717ce105ba7d817','stuck',1.7990986714631431103e+09,1.79909867158604502681e+09,0,'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run','','{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 353, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 334, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 353, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 334, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/e2056507/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false}',NULL,6,NULL,'1092f9db463c',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('limited','limited','limited()','38a3a2eeca68cfa7','running',1.79909867149718689918e+09,1.79909867149718689918e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('tallying','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','e969e74abcf413ac','running',915485871.53172,915485871.53172,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('failed child','declining','declining()','1ff9c0206d123e9b','failed',1.79909867153230309481e+09,1.79909867155892395969e+09,0,'str: declined','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('other steps','other_steps','other_steps()','f6090a8f4bfc4d2f','succeeded',915485871.55564,915485871.56801,0,'','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('child','waiting','waiting()','31ab85a061e50c1b','running',1.79909867156365299223e+09,1.79909867156365299223e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('patched','patched','patched(is_first=True)','61305ed62462cfdc','running',1.79909867156949806218e+09,1.79909867156949806218e+09,1,'','','',NULL,3,0.0,'',0,0,4,4,0,0,NULL,6);
INSERT INTO "runs" VALUES('child of a cleanup','waiting','waiting()','31ab85a061e50c1b','running',1.7990986715790510177e+09,1.7990986715790510177e+09,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('in line','limited','limited()','38a3a2eeca68cfa7','running',1.7990986716342959404e+09,1.7990986716342959404e+09,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('edited','edited','edited()','0cdf058e5b016fde','stuck',1.79909867165752601625e+09,1.79909867173872089389e+09,0,'at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before','{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect(''right'')`, but this code begins `call effect(''wrong'')`; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"1092f9db463c","verbs":""}','',NULL,5,NULL,'1092f9db463c',0,0,1,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','running',1.7990986718417038918e+09,1.7990986718417038918e+09,1,'','','',NULL,2,0.0,'',0,0,2,2,0,1,'if_read',6);
INSERT INTO "runs" VALUES('not begun','waiting','waiting()','31ab85a061e50c1b','running',1.79909867189316105846e+09,1.79909867189316105846e+09,0,'','','',NULL,0,1.79909867189316105846e+09,'',0,0,0,0,0,0,NULL,6);
INSERT INTO "runs" VALUES('terminated','waiting','waiting()','31ab85a061e50c1b','cancelled',1.79909867189573502541e+09,1.79909867190471196179e+09,0,'it was terminated, without its cleanup','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,6);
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
INSERT INTO "signal_keys" VALUES('patched','first','item',1,1.79909867157082509992e+09);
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
INSERT INTO "tickets" VALUES(2,'limited/90b43373/3','single','limited',1.79909867156741809851e+09,0.0,NULL);
INSERT INTO "tickets" VALUES(4,'in line/c8babd46/3','single','in line',1.79909867164029407503e+09,NULL,NULL);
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
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('tickets',4);
INSERT INTO "sqlite_sequence" VALUES('rests',2);
COMMIT;
