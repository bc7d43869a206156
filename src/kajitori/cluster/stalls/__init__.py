"""Notices a process whose event loop has stopped, and tells it from one that is merely slow.

A process counts in its `heartbeat`. Its parent runs a `watchdog`, which acts on the pure `verdict`. `own_loop` is for
the processes that no parent can restart. `suspects` lets the next run avoid the object that caused a stall.
"""
