"""Generates the files that Kajitori derives from upstream. `docs/internals/upgrading-kubernetes.md` explains them."""
