#!/bin/sh
# Runs as root. Provides what the user with the uid $1 needs for rootless clusters.
set -eu
say() { echo "$*"; }
die() { echo "::error::$*"; exit 1; }
# shellcheck source=/dev/null
. "$(dirname "$0")/../../../requirements/debian.sh"

# shellcheck disable=SC2086 # a list of words
system_packages $NODE_PACKAGES
[ -d /proc/sys/net/bridge ] || modprobe br_netfilter
# For port mappings of 80 and 443.
[ "$(sysctl -n net.ipv4.ip_unprivileged_port_start)" -le 80 ] || sysctl -w net.ipv4.ip_unprivileged_port_start=80
# A runner has no login session, whose user manager would delegate a cgroup.
if [ -d /run/systemd/system ]; then systemctl start "user@$1.service"; fi
