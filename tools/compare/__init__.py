"""Comparisons of Kajitori with the programs that it replaces, on the same inputs.

`./run compare` starts `dns`, `ingress` and `scheduler`, and `./run scenarios` starts `scenarios`. `dockerfiles`
compares images with BuildKit's, and `conformance` summarizes results of upstream's tests.
"""
