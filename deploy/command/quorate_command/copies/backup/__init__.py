"""Reads a cluster into a backup."""
