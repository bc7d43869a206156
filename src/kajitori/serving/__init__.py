"""The health and metrics endpoints of all components except the API server, and their authorization."""
