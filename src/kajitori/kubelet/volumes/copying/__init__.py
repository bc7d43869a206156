"""Copies a volume as it was at one moment, for backups, clones and snapshots (decision 71).

`moment` has the routine. `source` reads the state of the files, `changes` finds what the first pass has missed, and
`directory` builds a directory from the result. `kubelet/runtime/pause.py` holds the containers still.
"""
