"""Builds an evaluated Dockerfile with buildah.

buildah differs from Docker in many details, and its versions differ from each other. So it gets only generated
instructions without variables (`script`, `copies`, `runs`), and copies of the files that they need. `export` writes the
result with the configuration that Kajitori has computed.
"""
