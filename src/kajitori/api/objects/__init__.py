"""Pure functions that read objects of one kind, for the components that must agree on their meaning."""
