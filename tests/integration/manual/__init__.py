"""Types the commands of the manual, and compares what they print."""
