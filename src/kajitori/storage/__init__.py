"""The datastore: etcd's semantics on memory, SQLite or etcd. It stores bytes and revisions, and has no API types.

`interface` is the contract. `memory`, `sqlite` and `etcd` implement it, and `factory` selects one by URL.
`sqlite_writer` implements group commit for `sqlite`.
"""
