"""The pod network: CNI, the host's bridge, routes and VXLAN between machines, masquerading and the host firewall."""
