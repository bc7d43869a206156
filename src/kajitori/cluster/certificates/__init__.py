"""Certificates while a cluster runs: shown, renewed, and replaced together with their CAs."""
