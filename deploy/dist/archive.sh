#!/usr/bin/env bash
# Writes build/dist/stele-VERSION-linux-ARCHITECTURE.tar.gz, after programs.sh:  archive.sh ARCHITECTURE
# Its one directory has the layout of /usr/local.
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
choose "${1:?usage: archive.sh ARCHITECTURE}"
name=stele-$version-linux-$arch
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
top=$work/$name doc=$work/$name/share/doc/stele

quietly env -u DESTDIR cmake --install "$cache/stele" --component programs --strip --prefix "$top"
mkdir -p "$top/lib/systemd/system"
sed 's|^ExecStart=/usr/|&local/|' "$root/deploy/debian/stele.service" >"$top/lib/systemd/system/stele.service"
sed 's|/usr/share/|/usr/local/share/|' "$root/deploy/debian/steled.conf" >"$doc/steled.conf"

mapfile -t linked < <(packages_with linked)
copy_licences "$doc/licenses" "$doc/licenses/common-licenses" "${linked[@]}"
package_records "${linked[@]}" >"$doc/licenses/packages"
cp "$scripts/licenses.txt" "$doc/licenses/README"

mkdir -p "$dist"
pack_as_root "$work" "$name" | gzip --no-name >"$dist/$name.tar.gz"
