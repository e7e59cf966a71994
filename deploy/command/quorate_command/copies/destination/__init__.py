"""Copies backups to a destination and back, with rclone."""
