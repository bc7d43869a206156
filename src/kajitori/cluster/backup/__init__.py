"""Backups of a cluster: `save` writes one, `archive` verifies it, and `restore` restores it with its `volumes`."""
