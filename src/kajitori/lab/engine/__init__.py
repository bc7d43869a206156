"""Runs one policy with one seed in virtual time, in the fast or the full mode."""
