"""The history of one trial of the oracle: what clients and handlers on all replicas have done."""
