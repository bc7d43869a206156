"""Images on a node: pulls, credential checks and garbage collection."""
