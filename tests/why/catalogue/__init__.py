"""Failures that users meet, each with its root cause and its repair.

The situations follow the problem lists of SREGym, Robusta's kubernetes-demos and k8sgpt's analyzers, and common
knowledge of Kubernetes. The manifests are our own, and the expected causes are model-labelled.
"""
