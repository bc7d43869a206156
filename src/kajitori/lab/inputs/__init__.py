"""Reads and checks everything that an experiment declares. Every mistake is a BadConfiguration with file and line."""
