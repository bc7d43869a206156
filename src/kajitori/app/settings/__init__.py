"""Options of `up` and of single components, and the files that they name, become values here, once."""
