#!/usr/bin/env bash
# Lays out the files of the image `stele`:  root.sh DIRECTORY [ARCHITECTURE [ROLE]]
# They are the static programs, the public CAs, a user, a directory for data, and the records and licences of the Debian
# packages that all this is made from, also those with that role in dist/packages.txt.
# Needs dist/programs.sh to have run, and root or fakeroot.
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/dist/common.sh"
dir=${1:?usage: root.sh DIRECTORY [ARCHITECTURE [ROLE]]}
choose "${2:-$native}"
mapfile -t contents < <(packages_with linked base "${@:3}")

mkdir -p "$dir"/{etc/ssl/certs,usr/{bin,lib/ssl},var/lib/dpkg}
for program in steled stele; do "$triple-strip" -o "$dir/usr/bin/$program" "$programs/$program"; done

awk 1 "$packages"/ca-certificates/usr/share/ca-certificates/mozilla/*.crt >"$dir/etc/ssl/certs/ca-certificates.crt"
ln -s ../../../etc/ssl/certs/ca-certificates.crt "$dir/usr/lib/ssl/cert.pem"

echo 'stele:x:7835:7835:Stele:/var/lib/stele:/usr/bin/steled' >"$dir/etc/passwd"
echo 'stele:x:7835:' >"$dir/etc/group"
install -d -o 7835 -g 0 -m 775 "$dir/var/lib/stele" # OpenShift chooses any user, in group 0

# Scanners take the Debian release and the source packages' versions from these files.
install -m 644 -t "$dir/etc" "$packages"/base-files/{usr/lib/os-release,etc/debian_version}
package_records "${contents[@]}" >"$dir/var/lib/dpkg/status"
copy_licences "$dir/usr/share/doc" "$dir/usr/share/common-licenses" "${contents[@]}"
install -D -m 644 "$root/LICENSE" "$dir/usr/share/doc/stele/copyright"
install -m 644 "$scripts/licenses.txt" "$dir/usr/share/doc/stele/third-party"
