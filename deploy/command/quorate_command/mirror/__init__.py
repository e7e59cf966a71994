"""Keeps a second cluster seconds behind the first."""
