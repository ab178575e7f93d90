"""What users hold: `ActorSystem` and `self.context`; and what each operation of a program does.

Timers, `become`, events, the dump, metrics and saved states are here, too. `assembly.py` puts a
system together.
Does not belong here: the data of a system (that is in `state`); its shutdown (that is in
`lifecycle`).
"""
