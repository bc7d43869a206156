"""The flags of upstream's components, one table each.

`table` parses them, both for the command line and for the programs that `kajitori envtest` writes.
"""
