"""Machines, containers and other systems, and the packages that are installed on them."""
