"""Decides whether a fix is printed as a command. People and programs run such a command unread.

`review` is the only way from a `Command` to a command line. It judges what the command writes, not which check has
proposed it, and it fails closed: `fields` lists the changes that are safe by themselves, and `bystanders` verifies that
no other workload is affected. Anything else, or anything that cannot be read, gets one of the `risks` instead.
"""
