"""Sets machines up from a cluster file: quorate new, join, run, renew and rotate."""
