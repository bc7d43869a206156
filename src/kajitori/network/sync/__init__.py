"""What the network controllers share: wake-ups, watches, status writes, and the isolation of rejected objects."""
