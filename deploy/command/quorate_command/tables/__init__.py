"""Reads and checks the files that quorate import takes."""
