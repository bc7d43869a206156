"""The data directory: its layout, locks and stored cluster configuration, and the addresses derived from it.

`layout` names every path, `options` declares the options of `up`, `record` stores them, and `locks` keeps a second
cluster out.
"""
