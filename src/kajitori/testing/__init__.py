"""Fakes and fixtures for this project's tests and for those of its users.

`pool` creates clusters that any program can reach, and `fixtures` provides them to pytest. In the test's process,
`simulated` runs a complete cluster in virtual time, `secured` an API server with RBAC and admission, and `cluster` an
API server that allows everything.
"""
