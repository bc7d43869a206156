"""Runs the same manifests and commands against two clusters with simulated pods, and reports the differences."""
