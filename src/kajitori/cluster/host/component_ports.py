"""The ports on which the components listen, which are upstream's."""

KUBELET_PORT = 10250
CONTROLLERS_PORT = 10257
SCHEDULER_PORT = 10259
PROXY_HEALTH_PORT = 10256
PROXY_METRICS_PORT = 10249
