"""Requests of each kind, and the relays that delay, count or spoil them."""
