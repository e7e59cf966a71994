"""Every call against every event. table.py says how it works."""
