"""The API load balancer on a machine, which leads its connections to an API server that is ready."""
