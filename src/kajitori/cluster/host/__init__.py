"""This host: its processes, its systemd service, and the checks of its kernel and programs."""
