"""Adds and removes nodes while a cluster runs, on this machine and as whole machines."""
