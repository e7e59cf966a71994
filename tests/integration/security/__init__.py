"""Tokens, rights and TLS, and clusters that demand them."""
