"""Reads a cluster into backups, and writes lines back into a cluster.

Each of these packages imports only those before it: directory, backup, destination, restore.
"""
