"""Judges manifests as they would run, in a temporary simulated cluster that the caller provides.

`sources` reads them with their places, and `running` has the steps: `applying` creates the objects, `stand_ins` adds
what something else may provide, and `judging` keeps the findings that hold without real containers.
`custom_resources` says what an operator could create.
"""
