"""Judges recorded runs. Every module is pure.

A run follows one of the `plans`, and its record is an `outcome`. The `baseline` consists of the runs without faults.
They give the `catalog` of fault `points`, of which a budget allows a `sample`. The baseline lists the `problems` of
another run: in the objects (`states`) at its `checkpoints`, in its deletions (`losses`), in its creations (`surplus`)
and in its repeated writes (`loops`). `results` decides from the runs of one fault point whether it fails,
`races` does so where the baseline varies, and `findings` groups the points by cause.
"""
