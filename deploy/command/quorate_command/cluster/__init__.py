"""Talks to a cluster through its proxies."""
