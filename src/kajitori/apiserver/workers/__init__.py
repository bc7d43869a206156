"""One API server in several processes (docs/internals/decisions/0025-api-server-processes.md).

The main process runs `acceptor` and `call_router`, and each worker `barrier`. They import little, to keep the main
process small.
"""
