"""A machine joins a cluster that runs elsewhere, as a node or as an additional server."""
