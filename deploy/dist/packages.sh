#!/usr/bin/env bash
# Downloads the newest versions of packages.txt from this machine's Debian mirrors:  packages.sh ARCHITECTURE
# It has an apt state of its own, so it needs no root and installs nothing. In build/static/ARCHITECTURE it writes:
#   packages/NAME   the unpacked package, with DEBIAN/control
#   versions        the packages' file names and checksums
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
choose "${1:?usage: packages.sh ARCHITECTURE}"
state=$cache/apt

mkdir -p "$state"/{lists/partial,empty}
touch "$state/status"
# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "${VERSION_CODENAME:-}")
# shellcheck disable=SC2016 # The variables are apt's.
apt-get indextargets --format '$(CODENAME) $(REPO_URI) $(RELEASE)' 'Origin: Debian' 'Created-By: Packages' | sort -u |
    awk -v release="$release" -v key='[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]' '
        $1 == release || $1 == release "-updates" || $1 == release "-security" {
            print "deb", key, $2, $3, "main"
            print "deb-src", key, $2, $3, "main"
        }' >"$state/sources.list"
[ -s "$state/sources.list" ] || die "apt knows no Debian mirror for '$release'; this needs Debian, after apt-get update"
# The machine's hooks would act on the machine's own state.
cat >"$state/apt.conf" <<END
#clear APT::Update;
#clear APT::Architectures;
APT::Architecture "$arch";
APT::Architectures { "$arch"; };
APT::Sandbox::User "$(id -un)";
Acquire::Languages "none";
Dir::State "$state";
Dir::State::status "$state/status";
Dir::Cache "$state";
Dir::Cache::pkgcache "pkgcache.bin";
Dir::Cache::srcpkgcache "srcpkgcache.bin";
Dir::Etc::SourceList "$state/sources.list";
Dir::Etc::SourceParts "$state/empty";
END

quietly private_apt update --error-on=any
mapfile -t names < <(packages_with linked build base shell)
versions=$(cd "$state/empty" && private_apt download --print-uris "${names[@]}" | cut -d ' ' -f 2- | sort)
[ "$versions" != "$(cat "$cache/versions" 2>/dev/null)" ] || exit 0

echo "$arch: downloading ${#names[@]} Debian packages"
rm -rf "$cache"/{versions,debs,packages}
mkdir "$cache"/{debs,packages}
cd "$cache/debs"
quietly private_apt download "${names[@]}"
for name in "${names[@]}"; do dpkg-deb --raw-extract "$name"_*.deb "$packages/$name"; done
rm -rf "$cache/debs"
echo "$versions" >"$cache/versions"
