"""Explain a failure to people: as text, as a sequence diagram, as an HTML page.

Writing the reports:

* `facts`: the record of a failure, from which all reports are made
* `explain`: writes the text report with its replay command, and decides what fits on one screen
* `diagram`: the sequence diagram in plain text; folds repeated rounds
* `legend`: explains the signs of a diagram; shortens its texts, and spells them out below it
* `nodes`: a node is one column, and a packet is an arrow; which events of a node are routine
* `ticks`: finds the ticks of heartbeats, and chooses those that the diagrams fold
* `differences`: the events that a passing run lacks, which no diagram folds
* `kept_values`: keeps later runs from changing the values in an error
* `readable_names`: writes a sentence with the readable names of the tasks that it mentions
* `failure_page`: the HTML page, with the failing run beside a passing one
* `story`: the one sentence that names the race, and its numbered steps
* `statement_order`: finds the two SQL statements whose order decides a failure; hides routine ones
* `out_of_reach`: the line of a passing result that names the timers which need a larger `max_delay`

Collecting details from a rerun:

* `observer`: traces the run to learn the source line of each step, and what it changes
* `accesses`: which variable, field or item an instruction uses
* `statement_lines`: which line of user code sent a statement to a database
* `observed_steps`: turns all this into the steps of a diagram; which variables count as shared

Does not belong here: which records a failure depends on (that is in `shrinking.causes`); the words
for single records, and Mermaid's syntax (they are in `effactor.traces`); what the command
`effactor` prints (that is in `effactor.cli`).
"""
