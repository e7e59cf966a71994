"""What nodes keep on disk: damaged, cut off by a crash, or written by an earlier release."""
