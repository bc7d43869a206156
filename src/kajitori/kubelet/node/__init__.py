"""The node: its Node object, its resources, and node-pressure eviction."""
