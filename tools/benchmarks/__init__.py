"""Benchmarks: `./run bench`. Absolute figures vary between machines; compare only within one run."""
