"""The contract with upstream: its release number, its OpenAPI definitions, and the tables that `./run upstream`
generates from its source. This package imports no other of Kajitori.

`release` names the versions, `features` holds the version and gates of this process, and `tables` reads the generated
files.
"""
