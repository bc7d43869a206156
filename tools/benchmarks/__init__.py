"""Benchmarks: `./run bench`. Absolute results vary between machines; compare only within one run."""
