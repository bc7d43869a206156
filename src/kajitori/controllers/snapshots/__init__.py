"""VolumeSnapshots of local-path volumes (decision 22).

`binder` does for them what upstream's snapshot-controller does for CSI volumes, and `contents` what a driver's sidecar
does. Both reach the same state as the snapshot-controller, so it can run beside them.
"""
