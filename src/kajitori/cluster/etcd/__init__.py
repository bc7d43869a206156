"""The etcd that a cluster runs itself (`up --store etcd`): one member on each server.

`member` has its names and addresses, `certificates` its keys, and `trust` the CAs that it believes. `process`
runs it, and `move` fills it from the store of before.
"""
