"""Responses to `kajitori why`, and the dump of the state."""
