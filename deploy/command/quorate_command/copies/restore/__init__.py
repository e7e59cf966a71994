"""Chooses a backup, and writes lines into a cluster."""
