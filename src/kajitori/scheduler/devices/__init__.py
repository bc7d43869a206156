"""Device allocation for ResourceClaims (dynamic resource allocation, KEP-4381).

`allocator` is a pure search over `pools`, `requests` and `usage`; `results` turns its picks into API documents.
`inventory` keeps these up to date for the plugin, and `claim_writes` stores an allocation before the pod is bound.
"""
