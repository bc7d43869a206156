"""The containers of the playground.

`nodes` gives each simulated node a real `kubelet`, whose `runtime` runs a `container` as a machine of `learn.shell`.
`images` is the table of what can be pulled, and `programs/` has what only containers run. `volumes`, `network` and
`dns` are in memory. `subresources` and `tokens` replace the parts of the API server that need sockets or keys.
`notices` reports whatever is not simulated.
"""
