"""The protocol between a test cluster and the test's own client. It imports nothing, so that tests start quickly."""

UNDISTURBED = "x-kajitori-undisturbed"
"""Requests with this header meet no faults."""
UNDISTURBED_KUBECONFIG = "undisturbed.kubeconfig"
"""The file beside a cluster's kubeconfig whose client certificate has the same effect."""
