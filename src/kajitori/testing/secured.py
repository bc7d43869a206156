"""A complete API server for tests that depend on the user. `cluster.py` has one that allows everything."""

from kajitori.apiserver.in_process import Secured, secured_server

__all__ = ["Secured", "secured_server"]
