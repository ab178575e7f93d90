"""`ActorSystem`, and what belongs to one system as a whole.

Belongs here: its living actors by path, its events, saved states, and the table that says what each
operation of a program (ask, tell, spawn ...) does.
Does not belong here: how it ends (that is in `shutdown`); the run queue (that is in
`scheduling.scheduler`); a single actor (that is in `actors` and `lifecycle`).
"""
