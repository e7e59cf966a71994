"""Reads a cluster into backups, and writes lines back into a cluster."""
