"""The address that a healthy server holds: `keepalived` configures that program, and `process` runs it.

`candidacy` decides this server's priority, and `arp` talks to the other machines of the network.
"""
