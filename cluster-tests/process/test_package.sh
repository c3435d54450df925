#!/usr/bin/env bash
# The contents and dependencies of the Debian packages. deploy/test_package.sh installs them.
#   test_package.sh [DIRECTORY OF THE PROGRAMS]      default: build/release/bin
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
command -v dh >/dev/null || { echo "needs debhelper: tools/deps.sh package" && exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
die() { echo "test_package: $*" && exit 1; }

"$root/deploy/package.sh" "$(realpath "${1:-$root/build/release/bin}")/.." "$work"
cd "$work"
for package in stele libstele0 libstele-dev; do
    dpkg-deb --raw-extract "$package"_*.deb "$package"
    if dpkg-deb --contents "$package"_*.deb | grep -v ' root/root '; then die "root does not own all of $package"; fi
done

for file in stele/{usr/bin/{stele,steled},etc/stele/steled.conf,usr/share/man/man1/steled.1.gz} \
    stele/usr/share/doc/stele/{steled.conf.example,monitoring/dashboard.json} libstele0/usr/lib/libstele.so.0 \
    libstele-dev/usr/{include/stele{,/client}.h,lib/libstele.a,lib/pkgconfig/stele.pc,share/stele/stele.proto} \
    libstele-dev/usr/share/doc/libstele-dev/examples/consume_group.c; do
    [ -f "$file" ] || die "$file is missing"
done
"$root/cluster-tests/manual/check_pages.py" stele/usr/share/doc/stele ||
    die "the packaged manual has dead links; see stele.install and dh_compress in deploy/debian"
[ ! -e stele/var ] || die "dpkg would own the data directory"
grep -qx /etc/stele/steled.conf stele/DEBIAN/conffiles || die "an upgrade would overwrite the configuration"

depends() { dpkg-deb --field "$1"_*.deb Depends | grep -E "(^|, )$2" >/dev/null || die "$1 does not depend on $2"; }
depends stele adduser
depends stele libprotobuf-c
depends libstele0 libevent-core
depends libstele-dev 'libstele0 \(= '
depends libstele-dev libzstd-dev

# The unit's command accepts the packaged configuration.
read -r -a command < <(find stele -name stele.service -exec sed -n '/^ExecStart=/{s/^ExecStart=/ /;s| /| stele/|gp}' {} +)
"${command[@]}" --check 2>said || die "${command[*]}: $(cat said)"
[ ! -s said ] || die "the packaged configuration has warnings: $(cat said)"
echo "test_package: ok"
