"""What every actor and every run of a program needs: a state, a turn, and a current task.

Belongs here: the run queue, the states of a cell, the cell as asyncio's current task, the check
for the right thread.
Does not belong here: the cell itself (that is in `actors`); what runs handlers (that is in
`dispatch`); which message is next in a simulation (that is in `simulation.strategies`).
"""
