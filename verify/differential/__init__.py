"""Sends the same generated inputs to a component of Kajitori and to the program that it replaces (`./run compare`)."""
