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
INSERT INTO "actors" VALUES('tally/cleo',2,'null','tally','cleo',NULL,'',915964973.3574941,NULL,NULL);
INSERT INTO "actors" VALUES('desk/one',4,'[{"$ActorRef":"inbox:queueing/queueing/a266bbc433f6aa0684d62428"}]','desk','one',NULL,'',915964973.840307,NULL,NULL);
INSERT INTO "actors" VALUES('account/ada',2,'5','account','ada',NULL,'',915964973.8077371,NULL,NULL);
INSERT INTO "actors" VALUES('alarm/ada',2,'null','alarm','ada',NULL,'',915964973.81831,NULL,NULL);
INSERT INTO "actors" VALUES('tally/ada',2,'null','tally','ada',NULL,'',915964973.830339,NULL,NULL);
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
INSERT INTO "channels" VALUES('account/ada','/reader','["actor", "/reader", "", "", "", "1"]','',915964974.561569,2,0);
INSERT INTO "channels" VALUES('account/ada','/virtual/releases.released_features.Reader/one','["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", "", "1"]','',915964974.561415,1,0);
INSERT INTO "channels" VALUES('account/ada','program noted','["program", "noted", "", "", "", "1"]','',915964974.5618119,1,0);
INSERT INTO "channels" VALUES('account/ada','topic notes','["topic", "effactor", "", "", "2a2f489c0acb4adeb574c6de355b8421", "1"]','',915964974.561687,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer 01bd4f9bdd5244e3a5384f318e8b25bd','["virtual", "alarm", "releases.released_features:Alarm", "once", "", "1"]','',915964974.5771129,1,0);
INSERT INTO "channels" VALUES('alarm/ada','timer from a tick','["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]','',915964973.6679549,1,0);
INSERT INTO "channels" VALUES('tally/ada','timer 903335f6d34e46cf92a3b96fcbcf0a74','["virtual", "tally", "releases.released_features:Tally", "once", "", "1"]','',915964974.590061,1,0);
INSERT INTO "channels" VALUES('tally/ada','/virtual/tally/bob','["virtual", "tally", "releases.released_features:Tally", "", "", "1"]','',915964974.5833089,1,0);
INSERT INTO "channels" VALUES('desk/one','inbox:queueing/queueing/a266bbc433f6aa0684d62428','["inbox", "queueing", "", "", "", "1"]','',915964974.5925219,1,0);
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
INSERT INTO "checkpoints" VALUES('writing','82df8483dd5fa21c','c46fb541836c7af4','','draft','1',915964973.005151,0,'{"$ok":"checkpoint in deployment 1"}');
INSERT INTO "checkpoints" VALUES('writing','d2ab156fd0e03edf','dc4f5da16f61222f','','help','1',915964973.0355799,0,'{"$ok":"subtask in deployment 1"}');
CREATE TABLE children (
    child text  PRIMARY KEY,
    parent text ,
    step text,
    is_awaited boolean
) WITHOUT ROWID;
INSERT INTO "children" VALUES('child','parent','parent/17c0a916/5',1);
INSERT INTO "children" VALUES('child of a cleanup','cleaning','cleaning/b02f7670/1',1);
INSERT INTO "children" VALUES('failed child','parent','parent/17c0a916/3',0);
INSERT INTO "children" VALUES('independent','parent','parent/17c0a916/0',0);
INSERT INTO "children" VALUES('parent/17c0a916/1','parent','parent/17c0a916/1',0);
CREATE TABLE effactor_transactions (journal text, key text, run text, seed text, at bigint, result text, PRIMARY KEY (journal, key));
INSERT INTO "effactor_transactions" VALUES('A14D5A9D3F08221F15F5E8077313D018','writing/6eef9bed/0','writing','6eef9bed',915964972,'{"$ok":"transaction in deployment 1"}');
INSERT INTO "effactor_transactions" VALUES('A14D5A9D3F08221F15F5E8077313D018','writing/6eef9bed/1/266680c7140d0b18','writing','6eef9bed',915964973,'{"$ok":"transaction in a step in deployment 1"}');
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
INSERT INTO "events" VALUES('child',0,915964973.1139081,'start','waiting','waiting()','["24675505-300cb2fb951eb66fcc8a3c615bd9f8c0",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('child of a cleanup',0,915964973.179138,'start','waiting','waiting()','["4f710ca8-58235ab89bfa76fb78aae87a967b05bd",[],{},{},7,"cleanup"]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('cleaning',0,915964972.9588671,'start','cleaning','cleaning()','["b02f7670-4157b5edf2178d254153d830425782de",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal never","text":"signal ''never''"}]}',1,'[["0","signal","signal ''never''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('cleaning',1,915964973.1631899,'cancel','','cancel','','','{"begun":[{"position":"1","kind":"step","name":"run waiting","digest":"bc1482e681888763","text":"start the child run waiting() as ''child of a cleanup''"}],"cancelled":["0"]}',1,'[["1","step","start the child run waiting() as ''child of a cleanup''",null,""],["","repeatable","",915964973.16319,""]]');
INSERT INTO "events" VALUES('cleaning',2,915964973.1693671,'step','1','start the child run waiting() as ''child of a cleanup''','{"$ok":"child of a cleanup"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tchild of a cleanup","text":"child run ''child of a cleanup''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''child of a cleanup''",null,"child of a cleanup"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('edited',0,915964973.2587011,'start','edited','edited()','["83b9d178-cb28dc9531d9ab030f356850af19ef06",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"e1472c468e8a5d0a","text":"call effect(''right'')","arguments":{"name":"''right''"}}]}',1,'[["0","step","call effect(''right'')",null,""],["","repeatable","",915964973.258701,""]]');
INSERT INTO "events" VALUES('edited',1,915964973.2634499,'step','0','call effect(''right'')','{"$ok":"right in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('failed child',0,915964973.0700381,'start','declining','declining()','["b0768b86-3fc1d05e01e6692dd0401761eb0de1d9",[],{},{},7]','','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('failed child',1,915964973.077987,'end','failed','str: declined','{"$failed":"declined"}','','{}',1,'[]');
INSERT INTO "events" VALUES('failing_cleanup',0,915964972.964576,'start','failing_cleanup','failing_cleanup()','["62f7589b-e2a264fc1842d558973d64f4f70235de",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call raise_at_first","digest":"b59e044d84bdda96","text":"call raise_at_first(9)","arguments":{"attempts":"9"}}]}',1,'[["0","step","call raise_at_first(9)",null,""],["","repeatable","",915964972.964576,""]]');
INSERT INTO "events" VALUES('failing_cleanup',1,915964972.971951,'step','0','call raise_at_first(9)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#1: call raise_at_first(9)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 330, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"raises":1,"unwindings":{"1":[{"point":1,"error":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#1: call raise_at_first(9)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 330, in raise_at_first\",\"in step(program): call raise_at_first(9)\"],\"!class\":{\"bases\":[\"Exception\"]}}}}"}]},"final_errors":1,"was_held":true,"continued_at":915964973.177145}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('filling',0,915964973.3151569,'start','filling','filling()','["f3d33e7f-2b3b2cd8b467befd1048f7aedeab0968",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call fill","digest":"611eb5348b3198ba","text":"call fill([])","arguments":{"items":"[]"}}]}',1,'[["0","step","call fill([])",null,""],["","repeatable","",915964973.315157,""]]');
INSERT INTO "events" VALUES('filling',1,915964973.320303,'step','0','call fill([])','{"$ok":1}','succeeded','{"was_held":true,"has_changed_arguments":true}',0,'[["","repeatable","",0.0,""]]');
INSERT INTO "events" VALUES('impatient',0,915964972.994293,'start','impatient','impatient()','["30e6e457-e8dcaa4233db65a194354fef9f4c77d1",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["0","timer","timer 0.01 s",915964973.004293,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('impatient',1,915964973.0227599,'timeout','0','timeout of 0.01 s','','[0,1,0.01]','{"was_held":true,"continued_at":915964973.428385,"was_ignored":true}',1,'[]');
INSERT INTO "events" VALUES('impatient',2,915964973.43874,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
INSERT INTO "events" VALUES('in line',0,915964973.230926,'start','limited','limited()','["2e5bcf7f-1c99005913774bda24dd576937d785a7",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915964973.230926,""]]');
INSERT INTO "events" VALUES('in line',1,915964973.236933,'step','0','take a permit of Limit ''rate''','{"$ok":["in line/2e5bcf7f/0p",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"4624f14d9d5070cf","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915964973.236933,""]]');
INSERT INTO "events" VALUES('in line',2,915964973.2402141,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""],["","repeatable","",915964973.240214,""]]');
INSERT INTO "events" VALUES('in line',3,915964973.2422121,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915964973.242212,""]]');
INSERT INTO "events" VALUES('in line',4,915964973.245599,'step','3','take a permit of Limit ''single''','{"$ok":["in line/2e5bcf7f/3p",null]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \tpermit\tsingle\tin line/2e5bcf7f/3p","text":"permit of Limit ''single''"}]}',1,'[["4","signal","permit of Limit ''single''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('independent',0,915964972.9669421,'start','waiting','waiting()','["c8dc075d-6c6191cc7dcf564c2b02f3ed9610734f",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('limited',0,915964973.0184779,'start','limited','limited()','["ea0c1a2b-544938b2890b1341103281345dbbee40",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"permit: take rate","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''rate''"}]}',1,'[["0","step","take a permit of Limit ''rate''",null,""],["","repeatable","",915964973.018478,""]]');
INSERT INTO "events" VALUES('limited',1,915964973.0512199,'step','0','take a permit of Limit ''rate''','{"$ok":["limited/ea0c1a2b/0p",0.0]}','succeeded','{"begun":[{"position":"1","kind":"step","name":"permit: return rate","digest":"a0781477f3164a0f","text":"return a permit of Limit ''rate''"}]}',1,'[["1","step","return a permit of Limit ''rate''",null,""],["","repeatable","",915964973.05122,""]]');
INSERT INTO "events" VALUES('limited',2,915964973.0797119,'step','1','return a permit of Limit ''rate''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["2","step","call attempt_number()",null,""],["","repeatable","",915964973.079712,""]]');
INSERT INTO "events" VALUES('limited',3,915964973.0874529,'step','2','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"3","kind":"step","name":"permit: take single","digest":"0406a3da341ab5b8","text":"take a permit of Limit ''single''"}]}',1,'[["3","step","take a permit of Limit ''single''",null,""],["","repeatable","",915964973.087453,""]]');
INSERT INTO "events" VALUES('limited',4,915964973.097347,'step','3','take a permit of Limit ''single''','{"$ok":["limited/ea0c1a2b/3p",0.0]}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["4","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('not begun',0,915964973.6630499,'start','waiting','waiting()','["0e77eaf0-bc0ac51d7e2ce113d5709eb88151195b",[],{},{},7]','','{}',0,'[]');
INSERT INTO "events" VALUES('other steps',0,915964973.0790479,'start','other_steps','other_steps()','["e3ec9355-18ced3ced402fa022134d6ee23724905",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"look up /spare","digest":"536fd5a56c585c00","text":"look up /spare"}]}',1,'[["0","step","look up /spare",null,""],["","repeatable","",915964973.079048,""]]');
INSERT INTO "events" VALUES('other steps',1,915964973.0905931,'step','0','look up /spare','{"$ok":{"$ActorRef":"/spare"}}','succeeded','{"begun":[{"position":"1","kind":"step","name":"tell /spare str","digest":"ff93d2a6741786e1","text":"tell /spare ''told''","arguments":{"message":"''told''"}}]}',1,'[["1","step","tell /spare ''told''",null,""],["","repeatable","",915964973.090593,""]]');
INSERT INTO "events" VALUES('other steps',2,915964973.094846,'step','1','tell /spare ''told''','{"$ok":null}','succeeded','{"begun":[{"position":"2","kind":"step","name":"publish news","digest":"900ca01c56f61eb2","text":"publish ''open'' to news","arguments":{"message":"''open''"}}]}',1,'[["2","step","publish ''open'' to news",null,""],["","repeatable","",915964973.094846,""]]');
INSERT INTO "events" VALUES('other steps',3,915964973.1031711,'step','2','publish ''open'' to news','{"$ok":null}','succeeded','{"begun":[{"position":"3","kind":"step","name":"subscribers of news","digest":"536fd5a56c585c00","text":"subscribers of news"}]}',1,'[["3","step","subscribers of news",null,""],["","repeatable","",915964973.103171,""]]');
INSERT INTO "events" VALUES('other steps',4,915964973.1082261,'step','3','subscribers of news','{"$ok":{"$tuple":[]}}','succeeded','{"begun":[{"position":"4","kind":"step","name":"stop /spare","digest":"bba8d1bc865f3200","text":"stop /spare"}]}',1,'[["4","step","stop /spare",null,""],["","repeatable","",915964973.108226,""]]');
INSERT INTO "events" VALUES('other steps',5,915964973.112376,'step','4','stop /spare','{"$ok":null}','succeeded','{"begun":[{"position":"5","kind":"step","name":"join /spare","digest":"536fd5a56c585c00","text":"join /spare"}]}',1,'[["5","step","join /spare",null,""],["","repeatable","",915964973.112376,""]]');
INSERT INTO "events" VALUES('other steps',6,915964973.115448,'step','5','join /spare','{"$ok":null}','succeeded','{"begun":[{"position":"6","kind":"step","name":"perform Quote","digest":"55dbe28d8812d319","text":"Perform(effect=Quote(item=''tea''))","arguments":{"effect":"Quote(item=''tea'')"}}]}',1,'[["6","step","Perform(effect=Quote(item=''tea''))",null,""],["","repeatable","",915964973.115448,""]]');
INSERT INTO "events" VALUES('other steps',7,915964973.1181669,'step','6','Perform(effect=Quote(item=''tea''))','{"$ok":"Quote(item=''tea'')"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('other steps',8,915964973.11952,'end','succeeded','','{"$ok":"Quote(item=''tea'')"}','','{}',1,'[]');
INSERT INTO "events" VALUES('paging',0,915964973.056272,'start','paging','paging()','["56fe8bdc-ceecd1bb69b7fb9b22e6aa6c0ef877ef",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call values_of_format_8","digest":"0406a3da341ab5b8","text":"call values_of_format_8()"}]}',1,'[["0","step","call values_of_format_8()",null,""],["","repeatable","",915964973.056272,""]]');
INSERT INTO "events" VALUES('paging',1,915964973.0745239,'step','0','call values_of_format_8()','{"$ok":[{"$generic releases.released_features/Page[typing/Union[int,NoneType]]":{"items":[1],"made":{"$datetime":"2027-01-01 00:00:00+01:00"}}},{"$unlisted releases.released_features/Decline":["OTHER",57]}]}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent',0,915964972.9422131,'start','parent','parent()','["17c0a916-363a042f52fde8fd19cf62cf66684209",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"start waiting","digest":"08bc9b73604f7d0a","text":"start the run waiting() as ''independent''"}]}',1,'[["0","step","start the run waiting() as ''independent''",null,""],["","repeatable","",915964972.942213,""]]');
INSERT INTO "events" VALUES('parent',1,915964972.9575601,'step','0','start the run waiting() as ''independent''','{"$ok":"independent"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"run noted","digest":"2e222d50ec69cd20","text":"start the child run noted(''child'')"}]}',1,'[["1","step","start the child run noted(''child'')",null,""],["","repeatable","",915964972.95756,""]]');
INSERT INTO "events" VALUES('parent',2,915964972.96629,'step','1','start the child run noted(''child'')','{"$ok":"parent/17c0a916/1"}','succeeded','{"begun":[{"position":"2","kind":"signal","name":"signal \texit\tparent/17c0a916/1","text":"child run ''parent/17c0a916/1''"}]}',1,'[["","only children","",null,""],["2","signal","child run ''parent/17c0a916/1''",null,"parent/17c0a916/1"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent',3,915964973.0053871,'signal','	exit	parent/17c0a916/1','child run ''parent/17c0a916/1''','{"$ok":"child in deployment 1"}','succeeded','{"begun":[{"position":"3","kind":"step","name":"run declining","digest":"53c55248caa73d70","text":"start the child run declining() as ''failed child''"}],"received":{"2":3}}',1,'[["3","step","start the child run declining() as ''failed child''",null,""],["","repeatable","",915964973.005387,""]]');
INSERT INTO "events" VALUES('parent',4,915964973.0358231,'step','3','start the child run declining() as ''failed child''','{"$ok":"failed child"}','succeeded','{"begun":[{"position":"4","kind":"signal","name":"signal \texit\tfailed child","text":"child run ''failed child''"}]}',1,'[["","only children","",null,""],["4","signal","child run ''failed child''",null,"failed child"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent',5,915964973.088886,'signal','	exit	failed child','child run ''failed child''','{"$failed":"declined"}','failed','{"begun":[{"position":"5","kind":"step","name":"run waiting","digest":"3acd14800e3e9972","text":"start the child run waiting() as ''child''"}],"received":{"4":5}}',1,'[["5","step","start the child run waiting() as ''child''",null,""],["","repeatable","",915964973.088886,""]]');
INSERT INTO "events" VALUES('parent',6,915964973.0988581,'step','5','start the child run waiting() as ''child''','{"$ok":"child"}','succeeded','{"begun":[{"position":"6","kind":"signal","name":"signal \texit\tchild","text":"child run ''child''"}]}',1,'[["","only children","",null,""],["6","signal","child run ''child''",null,"child"],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('parent/17c0a916/1',0,915964972.9830411,'start','noted','noted(''child'')','["b2a88f33-32318cd3472e9e7f98f6b73d68c7c77d",["child"],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call effect","digest":"85d4bf9dfe71bdd2","text":"call effect(''child'')","arguments":{"name":"''child''"}}]}',1,'[["0","step","call effect(''child'')",null,""],["","repeatable","",915964972.983041,""]]');
INSERT INTO "events" VALUES('parent/17c0a916/1',1,915964972.996011,'step','0','call effect(''child'')','{"$ok":"child in deployment 1"}','succeeded','{"has_ended":true}',1,'[]');
INSERT INTO "events" VALUES('parent/17c0a916/1',2,915964972.9979081,'end','succeeded','','{"$ok":"child in deployment 1"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',0,915964973.151721,'start','patched','patched(is_first=False)','["cd1dc670e2fab4cc-24ddfff6da2a7e555c3682ff3766ec86",[],{"is_first":false},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call report","digest":"0406a3da341ab5b8","text":"call report()"}]}',1,'[]');
INSERT INTO "events" VALUES('patched',1,915964973.151721,'signal','item','signal ''item''','"no item"','{"effactor-key":"1/first"}','{}',1,'[]');
INSERT INTO "events" VALUES('patched',2,915964973.151721,'signal','item','signal ''item''','{"name":"tea"}','','{}',1,'[]');
INSERT INTO "events" VALUES('patched',3,915964973.151721,'signal','never read','signal ''never read''','null','{"effactor-key":"3/second"}','{}',1,'[["0","step","call report()",null,""],["","repeatable","",915964973.151721,""],["","unread","item",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('patched',4,915964973.15874,'step','0','call report()','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal item","text":"signal ''item''"},{"position":"2","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"1":2},"converted":{"1":"{\"$releases.released_runs:Item\":{\"name\":\"tea\",\"?count\":1,\"?tags\":[]}}"},"set_aside":{"1":"it does not fit Item: expected `object`, got `str`"},"patches":["new"]}',1,'[["2","signal","signal ''go''",null,""],["","repeatable","",null,""],["","unread","never read",null,""]]');
INSERT INTO "events" VALUES('plain answer',0,915964972.774554,'start','waiting','waiting()','["0b33cbee-6c9ef40ae71f5972a25a1b03a4b50cb3",[],{},{},7]','','{"interrupts":true,"unwindings":{"0":[{"point":1,"error":""}]},"was_held":true,"continued_at":915964972.849384,"has_ended":true,"plain_answers":["Signal 1"]}',1,'[]');
INSERT INTO "events" VALUES('plain answer',1,915964972.8501229,'end','cancelled','','{"$interrupted":null}','','{}',1,'[]');
INSERT INTO "events" VALUES('queueing',0,915964973.099216,'start','queueing','queueing()','["54ec1251-bb034b61f1011851da0ccffeb0f65dc0",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"ask /virtual/desk/one enter","digest":"c1e0f82629b86bfd","text":"ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/a266bbc4ecac482745768d83''), numbers=ActorRef.at(''inbox:queueing/queueing/a266bbc433f6aa0684d62428''))","arguments":{"message":"Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/a266bbc4ecac482745768d83''), numbers=ActorRef.at(''inbox:queueing/queueing/a266bbc433f6aa0684d62428''))"}}]}',1,'[["0","step","ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/a266bbc4ecac482745768d83''), numbers=ActorRef.at(''inbox:queueing/queueing/a266bbc433f6aa0684d62428''))",null,""],["","repeatable","",915964973.099216,""]]');
INSERT INTO "events" VALUES('queueing',1,915964973.123477,'step','0','ask /virtual/desk/one Desk.enter(greetings=ActorRef.at(''inbox:queueing/queueing/a266bbc4ecac482745768d83''), numbers=ActorRef.at(''inbox:queueing/queueing/a266bbc433f6aa0684d62428''))','{"$ok":null}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal \tinbox a266bbc4ecac482745768d83","text":"message in the inbox of str"}]}',1,'[["1","signal","a message in the inbox of str",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('queueing',2,915964973.132272,'signal','	inbox a266bbc4ecac482745768d83','message for an inbox','"welcome"','{"effactor-message":"8c024d1f4235b3d03508a01a"}','{"begun":[{"position":"2","kind":"signal","name":"signal \tinbox a266bbc433f6aa0684d62428","text":"message in the inbox of int"}],"received":{"1":2}}',1,'[["2","signal","a message in the inbox of int",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('resumed',0,915964973.003098,'start','resumed','resumed()','["4ddb8c21-2e45eefaf9e852c41ee45c425ba6e608",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"ask /moody Charge","digest":"7ef0a765f93fad8e:83760fcce0fc19d2:3d6298d29d2a18f0","text":"ask /moody Charge(cents=1, currency=''EUR'')","arguments":{"message":"Charge(cents=1, currency=''EUR'')"}}]}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915964973.003098,""]]');
INSERT INTO "events" VALUES('resumed',1,915964973.027283,'set aside','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$failed":{"$releases.released_runs:DeclinedError":{"!args":["code 0"],".code":0,"!class":{"bases":["Exception"]}}}}','resumed','{"was_held":true,"continued_at":915964973.180303,"renews_key":true}',1,'[["0","step","ask /moody Charge(cents=1, currency=''EUR'')",null,""],["","repeatable","",915964973.003098,""]]');
INSERT INTO "events" VALUES('resumed',2,915964973.184305,'step','0','ask /moody Charge(cents=1, currency=''EUR'')','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call raise_at_first","digest":"91c72e80b4f940cb","text":"call raise_at_first(1)","arguments":{"attempts":"1"}}]}',1,'[["1","step","call raise_at_first(1)",null,""],["","repeatable","",915964973.184305,""]]');
INSERT INTO "events" VALUES('resumed',3,915964973.1872351,'step','1','call raise_at_first(1)','{"$died":{"$releases.released_runs:DeclinedError":{"!args":["code 1"],".code":1,"!notes":["in /service/call#2: call raise_at_first(1)","Raised at (most recent call last):\n  File \"tests/support/releases/released_runs.py\", line 330, in raise_at_first"],"!class":{"bases":["Exception"]}}}}','failed','{"was_held":true}',0,'[["","repeatable","",0.0,""]]');
INSERT INTO "events" VALUES('retrying',0,915964972.977298,'start','retrying','retrying()','["d68f0666-8301258fc2026981c8b63c7c9893a74f",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()"}]}',1,'[["0","step","call attempt_number()",null,""],["","repeatable","",915964972.977298,""]]');
INSERT INTO "events" VALUES('retrying',1,915964972.9969101,'step','0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"1","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","repeats":"0","earlier_attempts":1,"rejected_results":1}],"attempts":[2]}',1,'[["1","step","call attempt_number()",null,""],["","repeatable","",915964972.977298,""]]');
INSERT INTO "events" VALUES('retrying',2,915964973.0066881,'step','1','call attempt_number()','{"$ok":2}','succeeded','{"begun":[{"position":"2","kind":"group","name":"race","text":"race","key":"1"},{"position":"3","kind":"group","name":"gather","text":"gather","key":"2"},{"position":"3.0.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.0.0"},{"position":"3.1.0","kind":"step","name":"call attempt_number","digest":"0406a3da341ab5b8","text":"call attempt_number()","key":"2.1.0"}],"cancelled_pauses":["2.0.0~0"]}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915965573.006688,""],["3.1.0","timer","timer 600.0 s",915965573.006688,""],["","repeatable","",915964973.006688,""]]');
INSERT INTO "events" VALUES('retrying',3,915964973.030906,'continued','3.1.0','waits for a thread','','postponed','{}',1,'[["3.0.0","step","call attempt_number()",null,""],["3.1.0","step","call attempt_number()",null,""],["3.0.0","timer","timer 600.0 s",915965573.006688,""],["3.1.0","timer","timer 600.0 s",null,""],["","repeatable","",915964973.006688,""]]');
INSERT INTO "events" VALUES('retrying',4,915964973.0383041,'step','3.0.0','call attempt_number()','{"$ok":1}','succeeded','{}',1,'[]');
INSERT INTO "events" VALUES('retrying',5,915964973.0388889,'continued','3.1.0','has a thread','','','{}',1,'[["3.1.0","step","call attempt_number()",null,""],["3.1.0","timer","timer 600.0 s",915965573.038889,""],["","repeatable","",915964973.006688,""]]');
INSERT INTO "events" VALUES('retrying',6,915964973.0501859,'step','3.1.0','call attempt_number()','{"$ok":1}','succeeded','{"begun":[{"position":"4","kind":"step","name":"call rare_values","digest":"0406a3da341ab5b8","text":"call rare_values()","key":"3"}]}',1,'[["4","step","call rare_values()",null,""],["","repeatable","",915964973.050186,""]]');
INSERT INTO "events" VALUES('retrying',7,915964973.067049,'step','4','call rare_values()','{"$ok":[{"$IPv4Address":"192.0.2.1"},{"$IPv6Address":"2001:db8::1"},{"$IPv4Network":"192.0.2.1/32"},{"$IPv6Network":"2001:db8::1/128"},{"$IPv4Interface":"192.0.2.1/32"},{"$IPv6Interface":"2001:db8::1/128"},{"$PurePosixPath":"a"},{"$PureWindowsPath":"a"},{"$defaultdict":["int",[["a",1]]]},{"$IO":1},{"$IOSuccess":1},{"$IOFailure":1},{"$UNSET":null},{"$unset":null},{"$registered":["releases.released_features:Money","1 EUR","1 EUR"]},{"$releases.released_features:Login":{"password":{"$hidden":"word"}}},{"$KeyError":{"!args":["with a part that cannot be stored"],".part":{"$omitted":["KeyError.part","type","<class ''memoryview''>",null,"type"]},"!cause":{"$OmittedError":"a cause whose class was not found"}}}]}','succeeded','{"begun":[{"position":"5","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["5","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('rounds',0,915964973.606456,'start','in_rounds','in_rounds()','["813b62b068564f1d-e9ee82f5d3abfd0ee5db7e08886478a9",[],{},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal job","text":"signal ''job''"}]}',1,'[["0","signal","signal ''job''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('rounds',1,915964973.6119101,'signal','job','signal ''job''','"wait"','{"effactor-start":"02c7652d4d73760a","effactor-seed":"813b62b068564f1d-e9ee82f5d3abfd0ee5db7e08886478a9/1"}','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}],"received":{"0":1}}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('sorting',0,915964973.135572,'start','sorting','sorting(is_first=False)','["72be4003ae96bf79-088fc5ca340c8c8960340f618bd6a2e4",[],{"is_first":false},{},7]','','{"begun":[{"position":"0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('tallying',0,915964973.0622399,'start','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','["6e7ee4da-f08b10bc1d2ec06862879172b15fd2d1",[{"$releases.released_features:Tally.note":{"text":"a method as an argument","?times":1,"._effactor_spelling":{"$hidden":"text"}}}],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"ask /virtual/tally/cleo note","digest":"c80586f71a66a7e6:fee253cac5490bea:a055491dd8ea5659","text":"ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)","arguments":{"message":"Tally.note(text=''a method as a step'', times=1)"}}]}',1,'[["0","step","ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)",null,""],["","repeatable","",915964973.06224,""]]');
INSERT INTO "events" VALUES('tallying',1,915964973.110868,'step','0','ask /virtual/tally/cleo Tally.note(text=''a method as a step'', times=1)','{"$ok":"a method as a step in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["1","signal","signal ''go''",null,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('terminated',0,915964973.6648481,'start','waiting','waiting()','["cec56e17-b1e975e0b3fecf8e101ddfddf4c32085",[],{},{},7]','','{}',0,'[]');
INSERT INTO "events" VALUES('terminated',1,915964973.6684091,'end','cancelled','it was terminated, without its cleanup','{"$interrupted":null}','','{}',1,'[]');
INSERT INTO "events" VALUES('writing',0,915964972.9703071,'start','writing','writing()','["6eef9bed-6f46b72b12a393ff41d3d7f3cf436c7e",[],{},{},7]','','{"begun":[{"position":"0","kind":"step","name":"call book","digest":"aec11b400a3ea65d","text":"call book(''transaction'')","arguments":{"name":"''transaction''"}}]}',1,'[["0","step","call book(''transaction'')",null,""],["","repeatable","",915964972.970307,""]]');
INSERT INTO "events" VALUES('writing',1,915964972.99265,'step','0','call book(''transaction'')','{"$ok":"transaction in deployment 1"}','succeeded','{"begun":[{"position":"1","kind":"step","name":"ask a new Author","digest":"127ea01233d32967:8b2579f24be5c136:1018075062c5ca7a","text":"ask a new Author Task(input=''checkpoint'', id=None)","arguments":{"message":"Task(input=''checkpoint'', id=None)"}}]}',1,'[["1","step","ask a new Author Task(input=''checkpoint'', id=None)",null,""],["","repeatable","",915964972.99265,""]]');
INSERT INTO "events" VALUES('yearly',0,915964972.949384,'start','yearly','yearly()','["121bc1fd-11bfee01b0558a3a6c17e103e5f48bba",[],{},{},7]','','{"begun":[{"position":"0","kind":"group","name":"race","text":"race"},{"position":"0.0.0","kind":"sleep","name":"sleep","text":"sleep 1.48258e+07 s","arguments":{"cron":"0 3 1 7 * Europe/Berlin"},"branch":"e39525d748a06e2c","due":930790800},{"position":"0.1.0","kind":"signal","name":"signal go","text":"signal ''go''"}]}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.0","timer","timer 14825827.050616 s",930790800.0,""],["","repeatable","",null,""]]');
INSERT INTO "events" VALUES('yearly',1,915964973.4340611,'timer','0.0.0','new cron expression','','cron changed','{"begun":[{"position":"0.0.1","kind":"sleep","name":"sleep","text":"sleep 1.48294e+07 s","arguments":{"cron":"0 4 1 7 * Europe/Berlin"},"due":930794400}]}',1,'[]');
INSERT INTO "events" VALUES('yearly',2,915964973.4347141,'signal','wake up','signal ''wake up''','null','','{}',1,'[["0.1.0","signal","signal ''go''",null,""],["0.0.1","timer","timer 14829426.565939 s",930794400.0,""],["","repeatable","",null,""],["","unread","wake up",null,""]]');
CREATE TABLE identity(identity);
INSERT INTO "identity" VALUES('A14D5A9D3F08221F15F5E8077313D018');
CREATE TABLE inbox (
    run text ,
    n bigint,
    at float8,
    kind text,
    key text,
    body text,
    PRIMARY KEY (run, n)
) WITHOUT ROWID;
INSERT INTO "inbox" VALUES('edited',1,915964973.5929329,'signal','wake up','null');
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
INSERT INTO "limits" VALUES('rate',5,3600.0,0,0,2,915968573.2389469,915968573.2389469);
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
INSERT INTO "marks" VALUES('resumed',3,'0',2,915964973.1819229,'repeated','ask /moody Charge(cents=1, currency=''EUR'')');
INSERT INTO "marks" VALUES('writing',3,'',2,915964973.4190021,'takeover','by 5fd2102d9b22');
INSERT INTO "marks" VALUES('writing',3,'1',2,915964973.424933,'repeated','ask a new Author Task(input=''checkpoint'', id=None)');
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
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/ill',2,0,'c9d3e2e7bded4679906b72433e73944d',915964973.5570791,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/ill","poison",{"id":"c9d3e2e7bded4679906b72433e73944d","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-aa100a72b6ec6a281fb6df3bf7313c37"]',1,'1 attempts have failed, the last with ValueError: poison in deployment 2','set_aside');
INSERT INTO "outbox" VALUES('account/ada','/virtual/releases.released_features.Reader/one',2,1,'ac936d16f1ae47b9a547ba4778cea0b6',915964973.5570791,'["virtual", "releases.released_features.Reader", "releases.released_features:Reader", "", ""]','["/virtual/releases.released_features.Reader/one","for a virtual actor",{"id":"ac936d16f1ae47b9a547ba4778cea0b6","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-a35c7d2f4dc859deb2c82a0717a5a41a"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,2,'1021e6420799413f9815b683157aa136',915964973.5570791,'["actor", "/reader", "", "", ""]','["/reader","for a spawned actor",{"id":"1021e6420799413f9815b683157aa136","correlation_id":"first","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-86ff545c76616fa85bfdbee59fad988c"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','/reader',2,3,'0e522d70344a411baa50e30afb46f568',915964973.5570791,'["actor", "/reader", "", "", ""]','["/reader","for a topic",{"id":"0e522d70344a411baa50e30afb46f568","correlation_id":"first","priority":null,"cancellation":null,"headers":{"topic":"notes","key":null}},null,"effactor-seed-3641e4d6e5d2ccfec45c0ce5a4036c73"]',0,'','waiting');
INSERT INTO "outbox" VALUES('account/ada','topic notes',2,4,'e67bdd9b02d74b97aafb4892edf992e6',915964973.5570791,'["topic", "effactor", "", "", ""]','["for a topic",null,["/virtual/account/ada","/reader"],"notes",1,false,false]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('account/ada','program noted',2,5,'from the outbox',915964973.5570791,'["program", "noted", "", "", ""]','["from the outbox",["noted","noted(''for a run'')","1b7afc0d8ad31a8e","[\"d2c80e04-12642f6b7fe61d7468b9407451b830a8\",[\"for a run\"],{},{}]"],true]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer 01bd4f9bdd5244e3a5384f318e8b25bd',2,0,'timer-0a805460--01bd4f9bdd5244e3a5384f318e8b25bd',915964973.567647,'["virtual", "alarm", "releases.released_features:Alarm", "once", ""]','["/virtual/alarm/ada","from a timer",{"headers":{},"correlation_id":"f01c0395c77a459b82429490aebb6aa0"},null,"effactor-seed-89e15385bf9f4f9b7b1947ecc3364d2c"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('alarm/ada','timer from a tick',2,0,'timer-0a805460-6f09da10fb692450-0b8f65e97f864fc2a5ace51562647f82',915964973.6679549,'["virtual", "alarm", "releases.released_features:Alarm", "periodic", ""]','["/virtual/alarm/ada","from a tick",{"headers":{}},0.1,"effactor-seed-627951e469e617c41956a7b69c6a9c2c"]',0,'','waiting');
INSERT INTO "outbox" VALUES('tally/ada','timer 903335f6d34e46cf92a3b96fcbcf0a74',2,0,'timer-bab975e6--903335f6d34e46cf92a3b96fcbcf0a74',915964973.5788851,'["virtual", "tally", "releases.released_features:Tally", "once", ""]','["/virtual/tally/ada",{"$releases.released_features:Tally.note":{"text":"a method from a timer","?times":1,"._effactor_spelling":{"$hidden":"text"}}},{"headers":{},"correlation_id":"10f092055b87440398d21f5f1e0b1e7e"},null,"effactor-seed-6f4ae9e2c95a7686f3c2f9379a5e092b"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('tally/ada','/virtual/tally/bob',2,0,'66f0ac532485483daa28c6816ea1bf3a',915964973.5797961,'["virtual", "tally", "releases.released_features:Tally", "", ""]','["/virtual/tally/bob",{"$releases.released_features:Tally.note":{"text":"a method from the outbox","?times":1,"._effactor_spelling":{"$hidden":"text"}}},{"id":"66f0ac532485483daa28c6816ea1bf3a","correlation_id":"10f092055b87440398d21f5f1e0b1e7e","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-51fd95e7d73f34872d4c6330894ccf3d"]',0,'ConnectionError','waiting');
INSERT INTO "outbox" VALUES('desk/one','inbox:queueing/queueing/a266bbc433f6aa0684d62428',4,0,'9e89c63162c14d5186d74cc6bbc420a9',915964973.589746,'["inbox", "queueing", "", "", ""]','["inbox:queueing/queueing/a266bbc433f6aa0684d62428",1,{"id":"9e89c63162c14d5186d74cc6bbc420a9","correlation_id":"7a2ae719b4614ce6adac9e81837092fe","priority":null,"cancellation":null,"headers":{}},null,"effactor-seed-1677c3160bc57ff365303117f092ba95"]',0,'ConnectionError','waiting');
CREATE TABLE owners (
    subject text PRIMARY KEY,
    name text NOT NULL
);
INSERT INTO "owners" VALUES('classes','lives+releases');
INSERT INTO "owners" VALUES('class tally','releases');
INSERT INTO "owners" VALUES('class desk','releases');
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
INSERT INTO "progress" VALUES('patched',2,43,0,2,'64ea1b426bc280b4	1	','"of a step"');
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
INSERT INTO "replies" VALUES('tally/cleo','tallying/6e7ee4da/0',915964973.106216,'note d9d9b277bf497b5b','{"$ok":"a method as a step in deployment 1"}');
INSERT INTO "replies" VALUES('desk/one','queueing/54ec1251/0',915964973.1192091,'enter d4e895558f5125ea','{"$ok":null}');
INSERT INTO "replies" VALUES('account/ada','first',915964973.5570791,'Add 9f1ba57fa7b346ac','{"$ok":5}');
INSERT INTO "replies" VALUES('alarm/ada','f01c0395c77a459b82429490aebb6aa0',915964973.568044,'str 73a483bef194c1ba','{"$ok":null}');
INSERT INTO "replies" VALUES('tally/ada','10f092055b87440398d21f5f1e0b1e7e',915964973.5797961,'note_later aaf949423d0b013b','{"$ok":null}');
INSERT INTO "replies" VALUES('desk/one','7a2ae719b4614ce6adac9e81837092fe',915964973.589746,'call 5ed582dd3df6f8ad','{"$ok":null}');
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
INSERT INTO "rests" VALUES(1,'rate',915968573.0686441);
INSERT INTO "rests" VALUES(2,'rate',915968573.2389469);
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
INSERT INTO "rounds" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','["",[],{},{}]','',1,1,915964973.606456,'str: of a round','',0);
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
INSERT INTO "runs" VALUES('plain answer','waiting','waiting()','31ab85a061e50c1b','cancelled',915964972.774554,915964972.8501229,0,'','','',NULL,5,NULL,'',0,0,1,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('parent','parent','parent()','6e1a161d0daa29e0','running',915964972.9422131,915964972.9422131,0,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,7);
INSERT INTO "runs" VALUES('yearly','yearly','yearly()','2c5e02f48c148259','running',915964972.949384,915964972.949384,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('independent','waiting','waiting()','31ab85a061e50c1b','running',915964972.951139,915964972.951139,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('cleaning','cleaning','cleaning()','9298e2d73edcb3bc','running',915964972.9588671,915964972.9588671,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('parent/17c0a916/1','noted','noted(''child'')','9318d3dd92ed3757','succeeded',915964972.964232,915964972.9979081,0,'','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('failing_cleanup','failing_cleanup','failing_cleanup()','ff17a31447b6c9d7','running',915964972.964576,915964973.167156,0,'','','',NULL,6,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('writing','writing','writing()','7a65d40de57b4691','running',915964972.9703071,915964972.9703071,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('retrying','retrying','retrying()','947b747b65ef9db1','running',915964972.977298,915964972.977298,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('impatient','impatient','impatient()','9f3ba0cb430f9c56','running',915964972.994293,915964973.441314,0,'','','',NULL,3,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('resumed','resumed','resumed()','6717ce105ba7d817','stuck',915964973.003098,915964973.1900539,0,'its step `raise_at_first` has raised DeclinedError: code 1; fix the cause and resume the run, or fail the run','','{"event":3,"cause":"its step `raise_at_first` has raised DeclinedError: code 1","way_out":"fix the cause and resume the run, or fail the run","body":"{\"$died\":{\"$releases.released_runs:DeclinedError\":{\"!args\":[\"code 1\"],\".code\":1,\"!notes\":[\"in /service/call#2: call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_runs.py\\\", line 330, in raise_at_first\",\"in step(program): call raise_at_first(1)\",\"Raised at (most recent call last):\\n  File \\\"tests/support/releases/released_features.py\\\", line 408, in resumed\\n  File \\\"tests/support/releases/released_runs.py\\\", line 330, in raise_at_first\"],\"!class\":{\"bases\":[\"Exception\"]}}}}","traceback":"Traceback (most recent call last):\n  File \"tests/support/releases/released_features.py\", line 408, in resumed\n    yield from free_call(raise_at_first, 1)\n  File \"tests/support/releases/released_runs.py\", line 330, in raise_at_first\n    raise DeclinedError(1)\nreleases.released_runs.DeclinedError: code 1\nin /service/call#2: call raise_at_first(1)\nin step(program): call raise_at_first(1)","position":"1","step":"call raise_at_first(1)","key":"resumed/4ddb8c21/1","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false,"plain_answer":""}',NULL,6,NULL,'5fd2102d9b22',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('limited','limited','limited()','38a3a2eeca68cfa7','running',915964973.0184779,915964973.0184779,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('failed child','declining','declining()','1ff9c0206d123e9b','failed',915964973.02127,915964973.077987,0,'str: declined','','',NULL,2,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('queueing','queueing','queueing()','4abec1094988942d','running',915964973.0369861,915964973.0369861,0,'','','',NULL,4,0.0,'',0,0,1,1,0,0,NULL,7);
INSERT INTO "runs" VALUES('paging','paging','paging()','b1fbeb2e2517f767','running',915964973.056272,915964973.056272,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,8);
INSERT INTO "runs" VALUES('tallying','tallying','tallying(Tally.note(text=''a method as an argument'', times=1))','e969e74abcf413ac+9fe068807fe16c5e','running',915964973.0622399,915964973.0622399,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('other steps','other_steps','other_steps()','f6090a8f4bfc4d2f','succeeded',915964973.0790479,915964973.11952,0,'','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('child','waiting','waiting()','31ab85a061e50c1b','running',915964973.096585,915964973.096585,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('sorting','sorting','sorting(is_first=True)','fad79732a8b03a7a','running',915964973.1232491,915964973.1232491,1,'','','',NULL,3,0.0,'',0,0,2,2,0,0,NULL,7);
INSERT INTO "runs" VALUES('patched','patched','patched(is_first=True)','61305ed62462cfdc','running',915964973.1363671,915964973.1363671,1,'','','',NULL,3,0.0,'',0,0,4,4,0,0,NULL,7);
INSERT INTO "runs" VALUES('child of a cleanup','waiting','waiting()','31ab85a061e50c1b','running',915964973.1667521,915964973.1667521,0,'','','',NULL,4,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('in line','limited','limited()','38a3a2eeca68cfa7','running',915964973.230926,915964973.230926,0,'','','',NULL,3,0.0,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('edited','edited','edited()','0cdf058e5b016fde','stuck',915964973.2587011,915964973.4526739,0,'at event 1 its journal has `call effect`, but this code begins it with other arguments; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before','{"position":"0","stored":"`call effect(''right'')`","found":"begins `call effect(''wrong'')`","misfit":"at event 1 its journal has `call effect`, but this code begins it with other arguments; restore the code, and put the change behind free_patched; if the code is unchanged, it may read a clock, random numbers or a database outside of a step, so use free_now, free_random, free_uuid or a step; or it may depend on the order of a set, which differs between processes, so use sorted(...); if the values are equal, check that the codec encodes Money as it did before","misfit_by":"5fd2102d9b22","verbs":"","stop":""}','',NULL,5,NULL,'5fd2102d9b22',0,0,1,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('filling','filling','filling()','2cb07eeaf846a7e0','stuck',915964973.3151569,915964973.3233349,0,'its step `fill` has changed its arguments, and a replay would not see that change; let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run','','{"event":1,"cause":"its step `fill` has changed its arguments, and a replay would not see that change","way_out":"let the step return the new value, or change a copy; resume does not repeat the step, and continues the run with the arguments as they were before it; or fail the run","body":"{\"$died\":{\"$effactor.interpreters:WorkflowRefused\":{\"!args\":[\"its step `fill` has changed its arguments, and a replay would not see that change\"],\".has_line\":false,\"!unnamed\":[[\"Exception\"],\"its step `fill` has changed its arguments, and a replay would not see that change\"]}}}","traceback":"effactor_interpreters.fibers.outcomes.WorkflowRefused: its step `fill` has changed its arguments, and a replay would not see that change","position":"","step":"","key":"","retry_position":"","is_interruptible":true,"is_resumable":true,"limits":[],"children":[],"is_in_cleanup":false,"plain_answer":""}',NULL,3,NULL,'5fd2102d9b22',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('rounds','in_rounds','in_rounds()','02c7652d4d73760a','running',915964973.606456,915964973.606456,1,'','','',NULL,2,0.0,'',0,0,2,2,0,1,'if_read',7);
INSERT INTO "runs" VALUES('not begun','waiting','waiting()','31ab85a061e50c1b','running',915964973.6630499,915964973.6630499,0,'','','',NULL,0,915964973.6630499,'',0,0,0,0,0,0,NULL,7);
INSERT INTO "runs" VALUES('terminated','waiting','waiting()','31ab85a061e50c1b','cancelled',915964973.6648481,915964973.6684091,0,'it was terminated, without its cleanup','','',NULL,1,NULL,'',0,0,0,0,0,0,NULL,7);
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
INSERT INTO "signal_keys" VALUES('patched','second','never read',3,915964973.147326);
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
INSERT INTO "tickets" VALUES(2,'limited/ea0c1a2b/3p','single','limited',915964973.0935381,0.0,NULL);
INSERT INTO "tickets" VALUES(4,'in line/2e5bcf7f/3p','single','in line',915964973.244132,NULL,NULL);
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
