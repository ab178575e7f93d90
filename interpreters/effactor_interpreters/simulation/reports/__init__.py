"""Explain a failure to people: as text, as a sequence diagram, as an HTML page.

Belongs here: what a report says and draws, and what it leaves out.
Does not belong here: which records a failure depends on (that is in `shrinking.causes`); the words
for single records, and Mermaid (they are in `effactor.traces`); what the command `effactor` prints
(that is in `effactor.cli`).
"""
