"""The node side of the Container Storage Interface.

`plugin` is the volume plugin. It stages and publishes through `operations`, which records every call in `checkpoints`
first. `drivers` holds the registered drivers, `node_info` publishes them in the CSINode, `attachments` is the handshake
with the attach-detach controller, `requests` builds the arguments of calls, and `client` speaks gRPC.
"""
