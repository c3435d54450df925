#!/usr/bin/env bash
# Builds the Debian packages from a finished build, with debhelper (tools/deps.sh package).
#   package.sh [BUILD DIRECTORY [OUTPUT DIRECTORY]]      default: build/release build/package
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
STELE_BUILD=$(realpath "${1:-$root/build/release}")
export STELE_BUILD
out=${2:-$root/build/package}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022

# Releases are named by commit. The commit's time makes a later one sort higher.
version=$("$STELE_BUILD/bin/steled" --version | cut -d ' ' -f 2)
seconds=$(date +%s)
if commit=$(git -C "$root" log -1 --format='%ct %h' 2>/dev/null); then
    seconds=${commit% *}
    version+=+$(date -u -d "@$seconds" +%Y%m%d%H%M%S).g${commit#* }
fi

mkdir "$work/stele"
cp -r "$root/deploy/debian" "$work/stele"
# Whoever builds the packages maintains them. The variables are those of Debian's own tools.
name=${DEBFULLNAME:-$(git -C "$root" config user.name || id -un)}
maintainer="$name <${DEBEMAIL:-$(git -C "$root" config user.email || echo "$(id -un)@$(uname -n)")}>"
control=$(<"$root/deploy/debian/control")
echo "${control/@MAINTAINER@/"$maintainer"}" >"$work/stele/debian/control"
cat >"$work/stele/debian/changelog" <<END
stele ($version) unstable; urgency=medium

  * Built from the source tree. Its commits describe the changes.

 -- $maintainer  $(date -R -d "@$seconds")
END
# Nothing is compiled here, so build-essential is not needed.
if ! (cd "$work/stele" && DEB_BUILD_OPTIONS=noautodbgsym dpkg-buildpackage --build=binary --no-sign --no-check-builddeps) \
    >"$work/log" 2>&1; then
    tail -n 30 "$work/log" >&2
    exit 1
fi
mkdir -p "$out"
rm -f "$out"/{stele,libstele0,libstele-dev}_*.deb
mv "$work"/*.deb "$out"
ls "$out"/*.deb
