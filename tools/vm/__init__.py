"""`./run vm`: checks Kajitori in a Debian 13 guest with systemd, cgroup v2 and AppArmor."""
