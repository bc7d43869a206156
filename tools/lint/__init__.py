"""The checks of `./run lint` that no ready-made linter has."""
