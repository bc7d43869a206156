"""External inputs of the API server: reloaded configuration files and remote servers such as webhooks."""
