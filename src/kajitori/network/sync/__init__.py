"""Tools of the network controllers: wake-ups, watches, status writes, and the isolation of rejected objects."""
