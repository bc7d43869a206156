#!/bin/bash
# Installs this checkout. Later steps of the job find its kind, kubectl and kajitori first.
set -euo pipefail
home=$RUNNER_TEMP/kajitori

if [ ! -e "$home/bin/kind" ]; then
    "$PYTHON" -m venv "$home/venv"
    "$home/venv/bin/pip" install --quiet --disable-pip-version-check "$(realpath "$GITHUB_ACTION_PATH/../../..")[node]"
    mkdir -p "$home/bin"
    ln -sf "$home"/venv/bin/{kajitori,kajitori-kind,kubectl} "$home/bin"
    ln -s kajitori-kind "$home/bin/kind"
fi
echo "$home/bin" >> "$GITHUB_PATH"
if [ -z "${XDG_RUNTIME_DIR:-}" ] && [ -d "/run/user/$UID" ]; then echo "XDG_RUNTIME_DIR=/run/user/$UID" >> "$GITHUB_ENV"; fi
