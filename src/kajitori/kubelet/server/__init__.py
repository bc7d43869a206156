"""The kubelet API (HTTPS, port 10250): logs, exec, attach, port-forward and statistics."""
