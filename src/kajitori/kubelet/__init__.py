"""The kubelet: runs the pods that are bound to its node through CRI, and reports their status.

`kubelet` is the main loop, `pods` manages a single pod, `runtime` talks to containerd, `node` maintains the Node, and
`server` serves the kubelet API.
"""
