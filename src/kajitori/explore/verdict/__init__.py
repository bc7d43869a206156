"""Judges recorded runs. Every module is pure.

A run is an `outcome`. The `baseline` consists of the runs without faults, and lists the `problems` of another run: in
its final objects (`states`), in its deletions (`losses`) and in its repeated writes (`loops`). `results` decides from
the runs of one fault point whether it fails, and `findings` groups the points by cause.
"""
