#!/bin/sh
# Runs a Windows program in Debian 13's Wine. Call it in new mount, network and PID namespaces.
# Usage: enter.sh ROOT WINDOWS REPOSITORY PROGRAM [ARGUMENT...]. WINDOWS holds Python (drive P) and the prefix.
set -eu
root=$1 windows=$2 repository=$3
shift 3
ip link set lo up
mkdir -p "$root/mnt/windows" "$root/mnt/repository"
mount --rbind /dev "$root/dev"
mount --rbind /sys "$root/sys"
mount -t proc proc "$root/proc"
mount -t tmpfs tmpfs "$root/tmp"
mount --bind "$windows" "$root/mnt/windows"
mount --bind "$repository" "$root/mnt/repository"

# numpy needs Microsoft's C runtime. Without drive Z, no Linux path such as /proc exists.
# Python cannot use standard streams that are Unix sockets or files opened for appending, so they become pipes.
exec chroot "$root" /usr/bin/env -i PATH=/usr/lib/wine:/usr/bin HOME=/root LANG=C.UTF-8 XDG_RUNTIME_DIR=/tmp \
    WINEPREFIX=/mnt/windows/prefix WINEDEBUG=-all WINEPATH='P:\env\Scripts;P:\python;P:\python\Library\bin' \
    WINEDLLOVERRIDES='ucrtbase=n,b;mscoree,mshtml,winedbg.exe,winemenubuilder.exe=' PYTHONPYCACHEPREFIX='P:\bytecode' \
    /usr/bin/dash -euc '
    drives=$WINEPREFIX/dosdevices
    if [ ! -e "$drives/r:" ]; then
        wine64 wineboot --init </dev/null >/dev/null 2>&1
        wineserver -w
        rm -f "$drives/z:"
        ln -sfn /mnt/windows "$drives/p:"
        ln -sfn /mnt/repository "$drives/r:"
    fi
    cd /mnt/repository
    wineserver -p >/dev/null 2>&1
    wine64 cmd /c exit </dev/null >/dev/null 2>&1
    { code=0; : | wine64 "$@" 2>&1 || code=$?; echo $code > /tmp/code; wineserver -k; wineserver -w; } | cat
    exit "$(cat /tmp/code)"' sh "$@"
