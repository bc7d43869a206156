"""The certificates and kubeconfigs that identify the components, and the API clients that use them."""
