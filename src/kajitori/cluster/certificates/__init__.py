"""Certificates while a cluster runs: shown, renewed, and replaced together with their CAs.

`inventory` lists them, `renewal` and `node_renewal` renew them, and `ca_rotation` replaces the CAs.
"""
