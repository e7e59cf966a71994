"""Writes for people: streams, progress, sizes and tables."""
