"""The names of the ConfigMaps that `custom_rules_sources` reads."""

NAMESPACE = "kube-system"
CUSTOM, COREDNS, KUBE_DNS = "coredns-custom", "coredns", "kube-dns"
NAMES = (COREDNS, KUBE_DNS, CUSTOM)
