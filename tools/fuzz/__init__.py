"""Sends random malformed requests to the whole API server and checks every response: `./run fuzz [--seconds N] [--seed
S]`.

`documents` creates objects and damages them, `requests` puts them into requests, `served` is the server with its
connection in memory, `response_checks` checks each response, and `__main__` repeats this until the time is over.
"""
