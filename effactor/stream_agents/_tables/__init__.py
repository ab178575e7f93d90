"""Tables: their stores, the changes of an event, and the changelogs."""
