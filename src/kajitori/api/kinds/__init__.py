"""The built-in kinds: one module for each API group, with one `Resource` for each kind."""
