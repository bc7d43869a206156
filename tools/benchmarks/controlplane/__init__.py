"""Throughput of the controllers and the scheduler, and the start time of test clusters."""
