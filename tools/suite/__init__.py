"""Schedules the phases of `./run test`, `slow` and the other test commands, and reports their times."""
