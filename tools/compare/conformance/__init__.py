"""Turns the results of conformance runs and recorded upstream responses into the tables of the manual."""
