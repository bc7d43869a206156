"""The composition root: commands, configuration and supervised processes.

`main` connects the command line to `commands/`. `supervisor/` keeps the processes in `components/` running, and
`wiring/` connects them. `state/` describes the data directory, and `host/` the machine.
"""
