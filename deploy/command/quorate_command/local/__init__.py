"""A cluster on this machine, for quorate try."""
