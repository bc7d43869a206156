"""Reads the API server's journal of writes with the user's own client. Results are plain JSON documents.

`reading` has the requests, `objects` the changes of an object or a namespace, `journey` follows one write through the
cluster, `config_maps` finds containers that run with old values, and `text` renders changes for a terminal.
"""
