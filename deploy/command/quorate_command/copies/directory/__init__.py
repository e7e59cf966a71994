"""Keeps backups in a directory: their files, their histories, and when they are deleted."""
