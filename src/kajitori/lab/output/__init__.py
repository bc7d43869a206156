"""Turns the records of runs into metrics, CSV files, figures and the report."""
