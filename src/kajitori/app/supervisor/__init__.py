"""Only for release d4ccf4ad; see `program`. The supervisor is in `kajitori.cluster.supervisor`."""
