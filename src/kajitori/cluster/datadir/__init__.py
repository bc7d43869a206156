"""The data directory: its layout, locks and stored cluster configuration, and the addresses derived from it."""
