#!/bin/sh
# Turns a new Debian 13 into a rootless cluster that starts at boot. See docs/tutorials/laptop.md.
set -eu
umask 022
PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/bin
PREFIX=/opt/kajitori-laptop
KAJITORI=$PREFIX/bin/kajitori
UNIT=kajitori-laptop.service
UNIT_FILE=/etc/systemd/system/$UNIT
READY_LIMIT_S=600
# What a rootless node with 110 pods needs. `kajitori doctor` computes the same values from maxPods.
KERNEL_LIMITS='fs/inotify/max_user_instances=1024 kernel/keys/maxkeys=1024 kernel/keys/maxbytes=102400'
# At a shutdown, Lima cuts the power after 30 s and WSL after 10 s. Ordinary pods get most of that, and critical
# pods the rest. A lower value would shorten every application's stop, and a power cut loses no acknowledged write.
# On any other machine, each pod has its own grace period.
LIMA_GRACE_S=20
WSL_GRACE_S=5

say() { printf '== %s\n' "$*" >&2; }
die() { printf 'provision.sh: %s\n' "$*" >&2; exit 1; }

usage() {
    cat <<'TEXT'
usage: sudo provision.sh [--user NAME] [--install-only] [SOURCE]

Installs the latest commit of SOURCE, and starts a cluster now and at each boot.
Run it again to upgrade. The cluster keeps its data.

  SOURCE          a clone or a git URL (default: the clone that contains this script)
  --user NAME     the cluster's owner (default: the user who ran sudo)
  --install-only  install the programs without starting a cluster, as for a disk image
TEXT
}

read_options() {
    user=${SUDO_USER:-root} source='' install_only=''
    while [ $# -gt 0 ]; do
        case $1 in
            --user) [ $# -gt 1 ] || die "--user needs a name"; user=$2; shift ;;
            --user=*) user=${1#*=} ;;
            --install-only) install_only=1 ;;
            -h | --help) usage; exit ;;
            -*) die "unknown option $1: see --help" ;;
            *) [ -z "$source" ] || die "$1: only one source is allowed"; source=$1 ;;
        esac
        shift
    done
    source=${source:-$(dirname "$0")/..}
    case $source in
        *:*) ;;
        *) [ -e "$source/.git" ] || die "$source is not a git clone: pass a clone of Kajitori, or its git URL" ;;
    esac
    # git reads a clone only for its owner, and a URL may need the user's credentials.
    reader=$user
    if [ -d "$source" ]; then
        source=$(realpath "$source")
        reader=$(stat -c %U "$source")
    fi
    uid=$(id -u -- "$user" 2>/dev/null) || die "the user $user does not exist: name another with --user"
    [ "$uid" != 0 ] || die "the cluster belongs to an ordinary user: run this with sudo as that user, or pass --user NAME"
}

has_systemd() { [ -d /run/systemd/system ]; }
is_wsl() { grep -qi microsoft /proc/sys/kernel/osrelease; }
is_lima() { [ -d /mnt/lima-cidata ]; }

check_machine() {
    command -v apt-get >/dev/null || die "this system is not Debian: see docs/tutorials/laptop.md"
    [ "$(id -u)" = 0 ] || die "installing needs root: run this with sudo"
    grep -qx VERSION_CODENAME=trixie /etc/os-release || say "warning: this script is tested only on Debian 13"
    [ -n "$install_only" ] || has_systemd ||
        die "systemd is not running. In WSL 2, add the lines [boot] and systemd=true to /etc/wsl.conf, run 'wsl --shutdown' in PowerShell, and try again"
    [ ! -e $UNIT_FILE ] || grep -qx "User=$uid" $UNIT_FILE ||
        die "$UNIT_FILE starts another user's cluster: name that user with --user"
    [ ! -e /usr/local/bin/kajitori ] || [ "$(readlink /usr/local/bin/kajitori)" = $KAJITORI ] ||
        die "/usr/local/bin/kajitori belongs to another installation: uninstall that one first"
}

# Runs Kajitori as the cluster's owner, without root's variables, which could select another cluster.
kajitori() {
    env -i PATH="$PATH" XDG_RUNTIME_DIR="/run/user/$uid" runuser -u "$user" -- $KAJITORI "$@"
}

install_git() {
    say "installing git"
    apt-get update -q || die "apt-get update failed: check the network"
    DEBIAN_FRONTEND=noninteractive apt-get install -q -y -o DPkg::Lock::Timeout=300 --no-remove --no-install-recommends git ca-certificates
}

read_source() {
    runuser -u "$reader" -- git "$@" || die "git could not read $source (see its message above)"
}

# The environment stops working if its Python is removed.
has_environment() { $PREFIX/bin/python -c 'import pip' 2>/dev/null; }

is_up_to_date() {
    latest=$(read_source ls-remote -- "$source" HEAD) || exit 1
    [ -s $PREFIX/commit ] && [ "$(cat $PREFIX/commit)" = "${latest%%[!0-9a-f]*}" ] && has_environment
}

# Copies the source into $work/source, because a build writes there and a clone may be read-only.
fetch_source() {
    say "fetching the source"
    chown "$reader" "$work"
    read_source clone -q --no-local --depth 1 -- "$source" "$work/source"
    chown -R root "$work"
    [ -e "$work/source/laptop/provision.sh" ] || die "$source is not Kajitori, or is older than this script"
}

install_packages() (
    # shellcheck source=/dev/null
    . "$work/source/requirements/debian.sh"
    # shellcheck disable=SC2086 # a list of words
    system_packages $LAPTOP_PACKAGES
)

pip() {
    $PREFIX/bin/pip --disable-pip-version-check --no-cache-dir "$@" ||
        die "pip failed (see its message above): check the network and the free disk space, and run this again"
}

# Debian's Python is too old, so it only installs uv, which downloads a newer one if the machine has none.
prepare_environment() {
    version=$(cat "$work/source/.python-version")
    if has_environment && [ -d "$PREFIX/lib/python$version" ]; then return; fi
    say "preparing Python $version"
    python3 -m venv "$work/uv"
    awk '/^[^ ]/ { wanted = /^uv==/ } wanted' "$work/source/requirements/tested.txt" > "$work/uv.txt"
    "$work/uv/bin/pip" install -q --disable-pip-version-check --no-cache-dir --require-hashes -r "$work/uv.txt" ||
        die "pip could not install uv (see its message above): check the network, and run this again"
    export UV_PYTHON_INSTALL_DIR=$PREFIX-python UV_SYSTEM_CERTS=1 UV_NO_CACHE=1
    "$work/uv/bin/uv" venv -q --python "$version" "$work/probe" ||
        die "uv could not get Python $version (see its message above): check the network, and run this again"
    # The running release loses its files.
    stop_cluster
    "$work/probe/bin/python" -m venv --clear $PREFIX
}

# Unless Python changes, the cluster stops only after everything is installed, so that the new release's
# `down` stops it.
install_kajitori() {
    commit=$(git -C "$work/source" rev-parse HEAD)
    say "installing commit $commit in $PREFIX"
    prepare_environment
    rm -f $PREFIX/commit
    pip install --no-deps --require-hashes -r "$work/source/requirements/demo.txt"
    pip wheel --no-deps --no-build-isolation --wheel-dir "$work" "$work/source"
    pip install --no-deps --force-reinstall "$work"/kajitori-*.whl
    stop_cluster
    sync -f $PREFIX
    echo "$commit" > $PREFIX/commit
}

link_programs() {
    for program in kajitori kubectl; do
        [ -e /usr/local/bin/$program ] || ln -sf $PREFIX/bin/$program /usr/local/bin/
    done
}

# Prints the unit's lines that raise the kernel's limits. Unlike a file in /etc/sysctl.d, they never lower one.
limit_commands() {
    for limit in $KERNEL_LIMITS; do
        file=/proc/sys/${limit%=*} needed=${limit#*=}
        echo "ExecStartPre=-+sh -c '[ \$\$(cat $file) -ge $needed ] || echo $needed > $file'"
    done
}

# The cluster runs in a scope of the user's manager, which delegates a cgroup. A unit of the system stops before that
# manager kills the scope, so that everything shuts down cleanly. Unlike a user's unit, it can also prepare the kernel.
# The data directory is the user's default one, so that no command needs --name.
install_service() {
    stop=down
    if is_wsl; then stop="down --grace-period $WSL_GRACE_S"; fi
    if is_lima; then stop="down --grace-period $LIMA_GRACE_S"; fi
    cat > $UNIT_FILE <<TEXT
[Unit]
Description=Kajitori, the Kubernetes cluster of $user
BindsTo=user@$uid.service
After=user@$uid.service network.target

[Service]
Type=oneshot
RemainAfterExit=yes
User=$uid
WorkingDirectory=~
Environment=XDG_RUNTIME_DIR=/run/user/$uid
EnvironmentFile=-/etc/environment
ExecStartPre=-+modprobe -a br_netfilter overlay tun
$(limit_commands)
# This also fails if the cluster already runs, or is still starting on a slow machine. ExecStop must run then too.
ExecStart=-$KAJITORI up --name kajitori --data-dir .local/state/kajitori --detach --wait
ExecStart=$KAJITORI kubeconfig --merge
ExecStop=-$KAJITORI $stop
SyslogIdentifier=kajitori
TimeoutStartSec=15min
TimeoutStopSec=30min
LimitNOFILE=1048576

[Install]
WantedBy=multi-user.target
TEXT
    systemctl enable --quiet $UNIT
    systemctl start dbus.service systemd-logind.service
    loginctl enable-linger "$user"
}

stop_cluster() {
    has_systemd && [ -e $UNIT_FILE ] || return 0
    say "stopping the cluster"
    # The user may have started it without the service, whose own stop may also leave the pods less time.
    kajitori down || true
    systemctl stop $UNIT
}

is_running() { kajitori status -o json 2>/dev/null | grep -q '^  "running": true'; }

start_user_manager() {
    systemctl start "user@$uid.service" && return
    journalctl --unit "user@$uid.service" --lines 10 --output cat --no-pager >&2
    is_wsl || die "user@$uid.service, which the cluster needs for its cgroups, did not start: fix what is reported above, and run this again"
    die "user@$uid.service did not start. WSL's distributions share their cgroups, so it fails while another one runs with the uid $uid. Run 'wsl --shutdown' in PowerShell, open this distribution first, and run this again"
}

start_cluster() {
    say "starting the cluster of $user"
    start_user_manager
    systemctl start $UNIT || report_failure
    # After the user's own `down`, the service is still active.
    is_running || systemctl restart $UNIT || report_failure
    deadline=$(($(date +%s) + READY_LIMIT_S))
    until kajitori status; do
        if ! is_running || [ "$(date +%s)" -gt $deadline ]; then report_failure; fi
        say "waiting for the cluster to become ready"
        sleep 30
    done
}

report_failure() {
    journalctl --identifier kajitori --lines 20 --output cat --no-pager >&2
    kajitori doctor >&2 || true
    die "the cluster is not ready: fix what is reported above, and run this again"
}

read_options "$@"
check_machine
cd /
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
command -v git >/dev/null || install_git
if is_up_to_date; then
    say "the latest commit is already installed"
else
    fetch_source
    install_packages
    install_kajitori
fi
link_programs
[ -z "$install_only" ] || exit 0
install_service
start_cluster
say "the cluster is ready. Next, run as $user: kubectl get nodes"
