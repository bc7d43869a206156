"""NetworkPolicies in nftables: the connections that are allowed to and from this node's pods.

`documents` reads policies as values, `allowed` adds up those that select one pod, `chains` writes the sum as rules.
`selections` knows the pods behind every selector, change by change. `rules` joins all of them to the table's content,
and `controller` reconciles the kernel with it.
"""
