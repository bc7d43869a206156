"""Builds the same Dockerfiles with BuildKit and with buildah, and compares the images."""
