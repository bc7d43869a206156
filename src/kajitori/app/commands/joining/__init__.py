"""A machine joins a cluster that runs elsewhere, as a node or as a further server."""
