"""The Envoy process: start, adoption, restarts, its admin interface and validation of configurations."""
