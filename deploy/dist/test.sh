#!/usr/bin/env bash
# Tests the files in build/dist as their users meet them:  test.sh [ARCHITECTURE...]
# The other architecture runs under qemu-user. Needs root, for chroot and a network namespace, and micromamba, which
# installs the S3 server.
# shellcheck source=deploy/dist/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
unshare --net true 2>/dev/null || { echo "needs root, to create namespaces" && exit 77; }
[ $# -gt 0 ] || set -- "${architectures[@]}"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
[ "$(cut -d ' ' -f 3 "$dist/SHA256SUMS")" = "$(cd "$dist" && printf '%s\n' stele-*)" ] || die "SHA256SUMS lacks a file"

# check_image NAME SOURCE_PACKAGE...: without Docker, so that both architectures are checked.
check_image() {
    local files=$work/$arch-$1 layer program package source
    mkdir "$files"
    layer=$(tar -xOf "$(image_file "$1")" manifest.json | grep -oP '"Layers":\["\K[^"]+')
    tar -xOf "$(image_file "$1")" "$layer" | tar -xz -C "$files"
    for program in steled stele; do cmp "$files/usr/bin/$program" "$work/$arch/bin/$program"; done
    openssl x509 -noout -in "$files/etc/ssl/certs/ca-certificates.crt" || die "$1 has no CA certificates"
    grep -qx ID=debian "$files/etc/os-release" || die "$1 does not name its distribution"
    # shellcheck disable=SC2016 # The variables are dpkg's.
    dpkg-query --admindir "$files/var/lib/dpkg" --show --showformat '${Package} ${source:Package}\n' >"$work/records"
    for source in "${@:2}"; do grep -q " $source\$" "$work/records" || die "$1 has no record of $source"; done
    while read -r package source; do
        [ -s "$files/usr/share/doc/$package/copyright" ] || die "$1 lacks the licence of $package"
        grep -q "pkg:deb/debian/${package//+/%2B}@" "$dist"/*-sbom.cdx.json || die "the SBOM lacks $package"
    done <"$work/records"
}

for each; do
    choose "$each"
    archive=$dist/stele-$version-linux-$arch.tar.gz
    mkdir "$work/$arch"
    tar -xf "$archive" --strip-components=1 -C "$work/$arch"
    for file in share/man/man1/stele{,d}.1 lib/systemd/system/stele.service share/doc/stele/{LICENSE,steled.conf} \
        share/doc/stele/licenses/{libc6-dev/copyright,common-licenses/LGPL-2.1}; do
        [ -s "$work/$arch/$file" ] || die "the $arch archive lacks $file"
    done
    [ "$(stat -c %s "$work/$arch/bin/steled")" -lt 12000000 ] || die "steled for $arch is not under 12 MB"

    check_image stele glibc openssl curl
    check_image stele-kafka glibc openssl curl bash busybox
    shell_root=$work/$arch-stele-kafka
    [ ${#emulator[@]} = 0 ] || cp "$(command -v "${emulator[0]}")" "$shell_root/usr/bin"
    for command in 'bash --version' 'awk BEGIN{}' 'nc -h'; do
        # shellcheck disable=SC2086 # a program and its argument
        quietly chroot "$shell_root" "${emulator[@]}" /usr/bin/$command
    done
    echo "ok: the files for $arch"

    # shellcheck disable=SC2016 # The inner shell expands it.
    STELE_OUTER_NET=${STELE_OUTER_NET:-/proc/$$/ns/net} unshare --net bash -c 'ip link set lo up && exec "$@"' - \
        "$root/cluster-tests/compat/s3_store.sh" rclone "$work/$arch-store" \
        "$root/cluster-tests/chaos/python.sh" "$scripts/test_empty_root.py" "$archive" "$compiler" "$triple" "${emulator[@]}"
done
