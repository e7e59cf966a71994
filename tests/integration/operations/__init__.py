"""The operator's work: the command, backups, incidents and etcd."""
