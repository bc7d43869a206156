"""Teaches Kubernetes: the `course`, the terminal's `shell`, simulated `traffic`, and the `playground`'s cluster."""
