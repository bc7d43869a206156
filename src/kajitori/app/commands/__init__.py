"""The implementation of the commands that a user runs, one module each."""
