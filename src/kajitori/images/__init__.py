"""Images without a registry: built from a Dockerfile or an image.toml, and loaded into the nodes."""
