# shellcheck shell=bash disable=SC2034
# Sourced by the scripts that make and test a release. Their output must not depend on the caller's environment.
set -euo pipefail
umask 022
export LC_ALL=C TZ=UTC
unset CFLAGS CPPFLAGS LDFLAGS CPATH C_INCLUDE_PATH LIBRARY_PATH PKG_CONFIG_PATH TAR_OPTIONS GZIP
export CCACHE_BASEDIR= # it would change __FILE__

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd -P)
PATH=$root/build/toolchain/bin:$PATH
scripts=$root/deploy/dist
dist=$root/build/dist
version=$(sed -n 's/^project(stele VERSION \([0-9.]*\) .*/\1/p' "$root/CMakeLists.txt")
architectures=(amd64 arm64)
native=$(dpkg --print-architecture)
compiler=clang-22 # Debian's GCC is too old for C23
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$root" log -1 --format=%ct 2>/dev/null || echo 0)}
export SOURCE_DATE_EPOCH

die() { echo "$(basename "$0"): $*" >&2 && exit 1; }

# choose ARCHITECTURE: sets arch, triple, emulator, and the directories that are kept between builds.
choose() {
    arch=$1
    case $arch in
    amd64) triple=x86_64-linux-gnu ;;
    arm64) triple=aarch64-linux-gnu ;;
    *) die "the architectures are ${architectures[*]}, not '$arch'" ;;
    esac
    emulator=()
    [ "$arch" = "$native" ] || emulator=("qemu-${triple%%-*}-static")
    cache=$root/build/static/$arch
    packages=$cache/packages sysroot=$cache/sysroot programs=$cache/stele/bin
}

debian_gcc_version() { /usr/bin/gcc -dumpversion; } # whose libgcc and libstdc++ the programs link

# packages_with WORD...: the names in packages.txt that have one of these words.
packages_with() {
    sed "/^#/d; s/GCC/$(debian_gcc_version)/" "$scripts/packages.txt" |
        awk -v words=" $* " 'index(words, " " $2 " ") || ($3 && index(words, " " $3 " ")) {print $1}'
}

# quietly COMMAND...: prints the output only if the command fails.
quietly() {
    local output
    output=$("$@" 2>&1) || { tail -n 40 <<<"$output" >&2 && die "failed: $*"; }
}

private_apt() { apt-get --config-file "$cache/apt/apt.conf" --quiet "$@"; } # after packages.sh

# field PACKAGE NAME: a field of a package that packages.sh has unpacked.
field() { sed -n "s/^$2: //p" "$packages/$1/DEBIAN/control"; }

# download_source PACKAGE DIRECTORY: the files of exactly the source package that it was built from.
download_source() {
    local name source_version
    read -r name source_version < <(field "$1" Source | tr -d '()') || name=$1
    source_version=${source_version:-$(field "$1" Version)}
    mkdir -p "$2"
    (cd "$2" && quietly private_apt source --download-only --only-source "$name=$source_version") ||
        die "cannot download $name $source_version, the source of $1. If Debian has replaced that version, run" \
            "make dist again. Otherwise point apt at a mirror that has the source, or at snapshot.debian.org."
}

# package_records PACKAGE...: prints them in the form of dpkg's status file.
package_records() {
    local name
    for name; do
        grep -E '^(Package|Source|Version|Architecture|Maintainer|Homepage|Description):' \
            "$packages/$name/DEBIAN/control"
        printf 'Status: install ok installed\n\n'
    done
}

# copy_licences DIRECTORY COMMON_DIRECTORY PACKAGE...: their copyright files, and the texts that those refer to.
copy_licences() {
    local name owner
    for name in "${@:3}"; do
        owner=$(readlink "$packages/$name/usr/share/doc/$name" || echo "$name")
        install -D -m 644 "$packages/$owner/usr/share/doc/$owner/copyright" "$1/$name/copyright"
    done
    cp -RT "$packages/base-files/usr/share/common-licenses" "$2"
}

# pack DIRECTORY [OPTION...] MEMBER...: writes a tar archive that depends only on names, contents, modes and owners.
pack() {
    tar --create --format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" --numeric-owner --hard-dereference \
        --directory "$1" "${@:2}"
}
pack_as_root() { pack "$1" --owner=0 --group=0 --mode=u=rwX,go=rX,a-s "${@:2}"; }

write_checksums() { (cd "$dist" && sha256sum -- stele-* >SHA256SUMS); }

image_file() { echo "$dist/$1-$version-linux-$arch.oci.tar"; } # stele|stele-kafka
