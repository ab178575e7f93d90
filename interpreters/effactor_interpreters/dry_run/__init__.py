"""The dry run: record what a program would do, without doing any of it.

Belongs here: the stubs and zero values that operations return, the actors that the program has
stopped, and the record of operations.
Does not belong here: running actors on virtual time (that is in `simulation`); printing the trace
as a tree (that is in `effactor.traces._tree`).
"""
