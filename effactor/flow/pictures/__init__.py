"""Pictures of flows, as Mermaid and as SVG.

Belongs here: the layout that all pictures share (`shapes`), and one module for each format. Does
not belong here: pictures of runs (see `effactor.traces`).
"""
