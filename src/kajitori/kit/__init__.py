"""Utilities that every component uses: clock, backoff, bounded queues, logging and metrics."""
