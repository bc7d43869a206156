"""The API load balancer on a machine, which routes its connections to an API server that is ready."""
