"""This host: its processes, its systemd service, and the checks of its kernel and programs.

`doctor` runs the checks, `processes` finds a cluster's processes, and `service_unit` installs the service.
"""
