"""The `cluster` that runs in a browser tab, and its `store`, whose writes the browser saves."""
