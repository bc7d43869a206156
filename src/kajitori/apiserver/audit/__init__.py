"""Audit logging: records the requests that an audit policy (audit.k8s.io/v1) selects."""
