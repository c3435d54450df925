#!/usr/bin/env bash
# The Debian packages on a minimal Debian: installs them, runs the node as its unit would, builds and runs a group
# consumer, and verifies that removing and purging keep the data. Takes about three minutes, root and the network.
#   test_package.sh [DIRECTORY OF THE PACKAGES]      default: what `make package` builds
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
die() { echo "test_package: $*" && exit 1; }
quietly() { "$@" >/tmp/log 2>&1 || { tail -n 30 /tmp/log && die "$* fails"; }; }
apt_get() { quietly apt-get --yes --no-install-recommends "$@"; }

# The steps. Each runs inside the new root.

unit_value() { sed -n "s/^$1=//p" /lib/systemd/system/stele.service; }

start_node() {
    local command word
    read -r -a command < <(unit_value ExecStart)
    rm -f /tmp/out && mkfifo /tmp/out
    setpriv --reuid "$(unit_value User)" --regid "$(unit_value Group)" --init-groups --no-new-privs \
        env -C "$(unit_value WorkingDirectory)" "${command[@]}" >/tmp/out 2>/tmp/steled.log &
    node=$!
    if ! read -r -t 60 word _ </tmp/out || [ "$word" != ready ]; then die "no ready line: $(cat /tmp/steled.log)"; fi
}

stop_node() { kill "$node" && wait "$node"; }

step_install_programs() {
    quietly apt-get update
    apt_get install /packages/stele_*.deb
    [ ! -e /etc/systemd/system/multi-user.target.wants/stele.service ] || die "the service is enabled before it is configured"
}

step_produce() {
    start_node
    stele topic create numbers -p 3
    seq 1000 | stele produce numbers
    stop_node
    [ -z "$(find /var/lib/stele ! -user stele)" ] || die "the user stele does not own all the data"
}

step_install_library() {
    apt_get install /packages/libstele*.deb gcc pkgconf systemd
    local examples=/usr/share/doc/libstele-dev/examples flags
    read -r -a flags < <(pkg-config --cflags --libs stele)
    gcc "$examples/consume_group.c" "${flags[@]}" -o /tmp/consume_group
    ldd /tmp/consume_group | grep 'libstele.so.0 => /' >/dev/null || die "the shared library is not used"
    read -r -a flags < <(pkg-config --static --libs stele | sed 's/-lstele/-l:libstele.a/')
    gcc "$examples/consume_group.c" "${flags[@]}" -o /tmp/consume_group_static
    quietly systemd-analyze verify --man=no stele.service
    [ ! -s /tmp/log ] || die "systemd-analyze warns: $(cat /tmp/log)"
}

# The second member continues where the first has committed.
step_consume_in_a_group() {
    start_node
    timeout 60 /tmp/consume_group 127.0.0.1:7835 numbers readers 500 >/tmp/read
    timeout 60 /tmp/consume_group_static 127.0.0.1:7835 numbers readers 500 >>/tmp/read
    stop_node
    awk '{print $3}' /tmp/read | sort -n | cmp - <(seq 1000) || die "the group reads other records"
}

step_remove_purge_and_install() {
    find /var/lib/stele -type f -exec sha256sum {} + >/tmp/sums
    echo num.partitions=7 >>/etc/stele/steled.conf
    apt_get install --reinstall /packages/stele_*.deb
    apt_get remove stele libstele0 libstele-dev
    [ ! -e /usr/bin/steled ] || die "steled is not removed"
    grep -qx num.partitions=7 /etc/stele/steled.conf || die "the edited configuration is lost"
    apt_get purge stele
    [ ! -e /etc/stele ] || die "purging leaves the configuration"
    sha256sum --quiet --check /tmp/sums || die "the data has changed"
    apt_get install /packages/stele_*.deb
}

step_read_again() {
    start_node
    stele consume numbers --from beginning --to end | sort -n | cmp - <(seq 1000) || die "records are lost"
    [ -z "$(stele consume numbers --group readers --to end)" ] || die "the group's offsets are lost"
    stop_node
}

if [ "${1:-}" = --step ]; then
    "step_$2"
    exit
fi

unshare --mount --net --pid --fork true 2>/dev/null || { echo "needs root, to create namespaces" && exit 77; }
command -v debootstrap >/dev/null || { echo "needs debootstrap: tools/deps.sh long" && exit 77; }
[ $# -gt 0 ] || make -s -C "$root" package
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
"$root/deploy/minimal.sh" "$work/os"
install -D -m 644 -t "$work/os/packages" "${1:-$root/build/package}"/*.deb
install "${BASH_SOURCE[0]}" "$work/os/test_package.sh"

# Every process and mount ends with its step. A step that runs a node has a network of its own, for the fixed ports.
for step in install_programs produce install_library consume_in_a_group remove_purge_and_install read_again; do
    network=(--net)
    [[ $step != *install* ]] || network=()
    # shellcheck disable=SC2016 # the inner shell expands them
    unshare --mount --pid --fork --kill-child "${network[@]}" bash -ec '
        [ -z "$2" ] || ip link set lo up
        mount -t proc none "$0/proc"
        mount --rbind /dev "$0/dev"
        exec chroot "$0" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
            ${http_proxy:+http_proxy="$http_proxy"} ${https_proxy:+https_proxy="$https_proxy"} /test_package.sh --step "$1"
    ' "$work/os" "$step" "${network[*]}" </dev/null || die "$step fails"
    echo "ok: $step, after $SECONDS s"
done
