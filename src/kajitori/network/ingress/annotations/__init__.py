"""Reads the annotations of ingress-nginx and of other controllers. `table` has the class of each."""
